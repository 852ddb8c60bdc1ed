//! The configuration of a producer.

use std::time::Duration;

use kraftig_wire::batch::Compression;

use crate::options::parse;
use crate::{InvalidOption, Options, Properties};

/// The configuration of a producer. The defaults are those of Kafka. `request.timeout.ms` and the
/// delays between attempts are those of the client.
#[derive(Clone, Debug)]
pub struct ProducerOptions {
    /// Whether a leader acknowledges records only when all in-sync replicas have them: `acks=all`.
    /// With `acks=0`, the producer waits for the leader, as with `acks=1`.
    pub acks_all: bool,
    /// Whether records are written once and in order, even if requests are repeated:
    /// `enable.idempotence`.
    pub is_idempotent: bool,
    /// Delay of a batch that is not full: `linger.ms`.
    pub linger: Duration,
    /// Maximum size of a batch with several records in bytes, before compression: `batch.size`.
    pub batch_size: usize,
    /// Maximum size of all records that are not delivered yet in bytes: `buffer.memory`.
    pub buffer_memory: usize,
    /// The codec and its level: `compression.type`, `compression.gzip.level`,
    /// `compression.zstd.level`.
    pub compression: (Compression, Option<i32>),
    /// Maximum number of further attempts for each batch: `retries`.
    pub retries: u32,
    /// Maximum time from adding a record to its delivery: `delivery.timeout.ms`.
    pub delivery_timeout: Duration,
    /// Maximum time that the producer waits for its topic, and for memory: `max.block.ms`.
    pub max_block: Duration,
    /// Maximum size of a request in bytes: `max.request.size`.
    pub max_request_size: usize,
    /// Maximum number of unacknowledged batches of a partition:
    /// `max.in.flight.requests.per.connection`.
    pub max_in_flight: usize,
    /// Whether a record's key has no influence on its partition: `partitioner.ignore.keys`.
    pub ignores_keys: bool,
    /// Interval at which the producer looks for new partitions: `metadata.max.age.ms`.
    pub metadata_max_age: Duration,
    /// `transactional.id`. With it, all records belong to transactions, which
    /// [`Producer::commit`](super::Producer::commit) or [`Producer::abort`](super::Producer::abort)
    /// ends.
    pub transactional_id: Option<String>,
    /// Time after which the coordinator aborts a transaction: `transaction.timeout.ms`.
    pub transaction_timeout: Duration,
}

impl Default for ProducerOptions {
    fn default() -> Self {
        Self {
            acks_all: true,
            is_idempotent: true,
            linger: Duration::from_millis(5),
            batch_size: 16 << 10,
            buffer_memory: 32 << 20,
            compression: (Compression::None, None),
            retries: i32::MAX as u32,
            delivery_timeout: Duration::from_mins(2),
            max_block: Duration::from_mins(1),
            max_request_size: 1 << 20,
            max_in_flight: 5,
            ignores_keys: false,
            metadata_max_age: Duration::from_mins(5),
            transactional_id: None,
            transaction_timeout: Duration::from_mins(1),
        }
    }
}

impl ProducerOptions {
    /// Reads the keys of a producer's properties file. Other keys are ignored.
    pub fn from_properties(properties: &Properties) -> Result<Self, InvalidOption> {
        let mut options = Self::default();
        let acks = |value: &str| match value {
            "all" | "-1" => Some(true),
            "0" | "1" => Some(false),
            _ => None,
        };
        if let Some(all) = parse(properties, "acks", "write all, 1 or 0", acks)? {
            options.acks_all = all;
        }
        for (key, option) in [
            ("linger.ms", &mut options.linger),
            ("delivery.timeout.ms", &mut options.delivery_timeout),
            ("max.block.ms", &mut options.max_block),
            ("metadata.max.age.ms", &mut options.metadata_max_age),
            ("transaction.timeout.ms", &mut options.transaction_timeout),
        ] {
            let ms = |value: &str| u64::try_from(value.parse::<i64>().ok()?).ok();
            let rule = "write a number of milliseconds, such as 5000";
            if let Some(ms) = parse(properties, key, rule, ms)? {
                // More would overflow when it is added to the current time.
                *option = Duration::from_millis(ms.min(i32::MAX as u64));
            }
        }
        for (key, option) in [
            ("batch.size", &mut options.batch_size),
            ("buffer.memory", &mut options.buffer_memory),
            ("max.request.size", &mut options.max_request_size),
        ] {
            let bytes = |value: &str| value.parse::<u32>().ok();
            if let Some(bytes) =
                parse(properties, key, "write a number of bytes below 4 GiB", bytes)?
            {
                *option = bytes as usize;
            }
        }
        let retries = |value: &str| u32::try_from(value.parse::<i32>().ok()?).ok();
        if let Some(retries) = parse(properties, "retries", "write a number, such as 0", retries)? {
            options.retries = retries;
        }
        let codec = |value: &str| match value {
            "none" => Some(Compression::None),
            "gzip" => Some(Compression::Gzip),
            "snappy" => Some(Compression::Snappy),
            "lz4" => Some(Compression::Lz4),
            "zstd" => Some(Compression::Zstd),
            _ => None,
        };
        let rule = "write none, gzip, snappy, lz4 or zstd";
        if let Some(codec) = parse(properties, "compression.type", rule, codec)? {
            let level = |range: std::ops::RangeInclusive<i32>| {
                move |value: &str| value.parse::<i32>().ok().filter(|level| range.contains(level))
            };
            let level = match codec {
                Compression::Gzip => {
                    let rule = "write a number from 1 to 9, or -1 for the default";
                    parse(properties, "compression.gzip.level", rule, level(-1..=9))?
                        .filter(|level| *level > 0)
                }
                Compression::Zstd => {
                    let rule = "write a number from -131072 to 22";
                    parse(properties, "compression.zstd.level", rule, level(-131_072..=22))?
                }
                Compression::None | Compression::Snappy | Compression::Lz4 => None,
            };
            options.compression = (codec, level);
        }
        let key = "max.in.flight.requests.per.connection";
        let positive = |value: &str| value.parse::<usize>().ok().filter(|number| *number > 0);
        if let Some(count) = parse(properties, key, "write a number, such as 5", positive)? {
            options.max_in_flight = count;
        }
        let flag = |value: &str| value.to_ascii_lowercase().parse::<bool>().ok();
        let rule = "write true or false";
        if let Some(ignores_keys) = parse(properties, "partitioner.ignore.keys", rule, flag)? {
            options.ignores_keys = ignores_keys;
        }
        // Brokers remember the last 5 batches of a producer.
        let can_be_idempotent =
            options.acks_all && options.max_in_flight <= 5 && options.retries > 0;
        let rule =
            "write false, or set acks=all, retries above 0, and at most 5 requests in flight";
        let idempotence = |value: &str| flag(value).filter(|on| !on || can_be_idempotent);
        options.is_idempotent = parse(properties, "enable.idempotence", rule, idempotence)?
            .unwrap_or(can_be_idempotent);
        let rule = "write a name, and use a producer with enable.idempotence=true and acks=all";
        let id = |id: &str| (options.is_idempotent && !id.is_empty()).then(|| id.to_owned());
        options.transactional_id = parse(properties, "transactional.id", rule, id)?;
        options.outlast_linger(properties)?;
        check_classes(properties)?;
        Ok(options)
    }

    /// Ensures that a batch does not expire before it is sent.
    fn outlast_linger(&mut self, properties: &Properties) -> Result<(), InvalidOption> {
        let rule = "write more milliseconds than linger.ms";
        let is_longer = |_: &str| (self.delivery_timeout > self.linger).then_some(());
        if parse(properties, "delivery.timeout.ms", rule, is_longer)?.is_none() {
            let least = self.linger + Options::default().request_timeout;
            self.delivery_timeout = self.delivery_timeout.max(least);
        }
        Ok(())
    }
}

pub(super) const ROUND_ROBIN: &str = "org.apache.kafka.clients.producer.RoundRobinPartitioner";

/// Refuses Java classes that would change the records or their partitions.
fn check_classes(properties: &Properties) -> Result<(), InvalidOption> {
    let rule = "Java classes cannot be loaded. Remove the property, or write \
        org.apache.kafka.clients.producer.RoundRobinPartitioner";
    let is_known = |class: &str| {
        let is_default = class.is_empty() || class.ends_with(".internals.DefaultPartitioner");
        (is_default || class == ROUND_ROBIN).then_some(())
    };
    parse(properties, "partitioner.class", rule, is_known)?;
    let rule = "Java classes cannot be loaded. Remove the property";
    parse(properties, "interceptor.classes", rule, |list| list.is_empty().then_some(()))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<ProducerOptions, InvalidOption> {
        let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
        let pairs = pairs.map(|(key, value)| (key.to_owned(), value.to_owned()));
        ProducerOptions::from_properties(&pairs.collect())
    }

    #[test]
    fn keys_are_those_of_kafka() {
        let options = read("compression.type=gzip compression.gzip.level=3 linger.ms=0").unwrap();
        assert_eq!(options.compression, (Compression::Gzip, Some(3)));
        assert!(options.linger.is_zero() && options.is_idempotent);
        let options = read("linger.ms=600000").unwrap();
        assert!(options.delivery_timeout > options.linger);
        assert!(!read("acks=1").unwrap().is_idempotent);
        assert!(!read("retries=0").unwrap().is_idempotent);
        for wrong in [
            "acks=2",
            "acks=1 enable.idempotence=true",
            "linger.ms=x",
            "batch.size=-1",
            "linger.ms=9 delivery.timeout.ms=9",
            "partitioner.class=x.Y",
            "interceptor.classes=x.Y",
        ] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
