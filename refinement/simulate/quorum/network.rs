//! The simulated network: it loses, delays, duplicates, reorders and damages messages, and can be
//! partitioned.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use kraftig_spec::quorum::{Request, Response};
use kraftig_spec::types::Offset;
use kraftig_wire::batch::BatchHeader;

use super::random::Random;
use crate::lasting::{Link, retransmissions};

/// The position of a batch's checksum, which covers all that follows it.
const CHECKSUM_AT: usize = 17;
/// Maximum delay of a message.
pub(super) const MAX_DELAY: Duration = Duration::from_secs(4);

pub(super) struct Network {
    /// Disconnected pairs: sender and receiver.
    cut: BTreeSet<(usize, usize)>,
    /// The percentage of lost messages.
    loss: u64,
    /// The percentage of lost packets. They only delay their messages.
    packet_loss: u64,
    /// A node that accepts no connections. Its own requests get their responses.
    pub(super) closed: Option<usize>,
    /// The range of the delay of most messages, in microseconds.
    delay_us: RangeInclusive<u64>,
    /// Whether a few messages are delayed for seconds, duplicated or damaged.
    has_anomalies: bool,
}

impl Network {
    /// Returns a network that delivers all messages within ten milliseconds.
    pub(super) fn good() -> Self {
        Self::steady(100..=10_000, 0)
    }

    /// Returns a network that delivers all messages, with this delay and loss of packets.
    pub(super) fn steady(delay_us: RangeInclusive<u64>, packet_loss: u64) -> Self {
        let cut = BTreeSet::new();
        Self { cut, loss: 0, packet_loss, closed: None, delay_us, has_anomalies: false }
    }

    /// Changes the quality of the network randomly, but not its partitions.
    pub(super) fn change(&mut self, random: &mut Random) {
        self.loss = random.pick(&[0, 0, 2, 10, 30]);
        self.delay_us = 100..=random.pick(&[1_000, 10_000, 50_000, 300_000]);
        self.has_anomalies = true;
    }

    pub(super) fn isolate(&mut self, node: usize, nodes: usize) {
        for other in 0..nodes {
            self.cut.extend([(node, other), (other, node)]);
        }
    }

    pub(super) fn split(&mut self, random: &mut Random, nodes: usize) {
        let side: Vec<bool> = (0..nodes).map(|_| random.percent(50)).collect();
        let pairs = (0..nodes).flat_map(|a| (0..nodes).map(move |b| (a, b)));
        self.cut.extend(pairs.filter(|(a, b)| side[*a] != side[*b]));
    }

    /// Disconnects one direction between two nodes.
    pub(super) fn cut_one_way(&mut self, from: usize, to: usize) {
        self.cut.insert((from, to));
    }

    pub(super) fn cut_links(&mut self, links: &[Link]) {
        self.cut.extend(links);
    }

    pub(super) fn reconnect(&mut self) {
        self.cut.clear();
    }

    pub(super) fn is_cut(&self) -> bool {
        !self.cut.is_empty()
    }

    pub(super) fn passes(&self, from: usize, to: usize) -> bool {
        !self.cut.contains(&(from, to))
    }

    /// Returns the delays of the copies of a message: none, one or two.
    pub(super) fn delays(&self, random: &mut Random, from: usize, to: usize) -> Vec<Duration> {
        if !self.passes(from, to) || random.percent(self.loss) {
            return Vec::new();
        }
        let copies = if self.has_anomalies && random.percent(2) { 2 } else { 1 };
        let delay = |_| {
            let is_late = self.has_anomalies && random.percent(1);
            let most = if is_late { MAX_DELAY.as_micros() as u64 } else { *self.delay_us.end() };
            random.micros(*self.delay_us.start()..=most) + retransmissions(self.packet_loss, random)
        };
        (0..copies).map(delay).collect()
    }

    /// Damages the records of a few responses at positions that the checksum covers.
    pub(super) fn damage_some(
        &self,
        random: &mut Random,
        response: Response<Bytes>,
    ) -> Response<Bytes> {
        if !self.has_anomalies || !random.percent(1) {
            return response;
        }
        let damaged = |records: &Bytes| {
            let mut bytes = records.to_vec();
            if let Ok(header) = BatchHeader::parse(&bytes) {
                let place = random.within(CHECKSUM_AT as u64..=header.size() as u64 - 1) as usize;
                bytes[place] ^= 1 << random.below(8);
            }
            bytes.into()
        };
        response.map(damaged)
    }
}

/// Changes a request in a harmless way. Only a comparison of received and sent messages can detect
/// this.
pub(super) fn forged(request: Request) -> Request {
    match request {
        Request::Fetch(mut fetch) => {
            fetch.high_watermark = Offset(fetch.high_watermark.0.saturating_sub(1).max(0));
            Request::Fetch(fetch)
        }
        other => other,
    }
}
