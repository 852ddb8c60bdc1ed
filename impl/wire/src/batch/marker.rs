//! The control batches that end transactions (KIP-98).

use bytes::Bytes;
use kraftig_spec::producer::Marker;

use super::{BatchBuilder, CONTROL_BIT, TRANSACTIONAL_BIT};

/// The version of a marker's key and value.
const VERSION: [u8; 2] = [0, 0];
/// The record types in the keys of control records.
const ABORT: i16 = 0;
const COMMIT: i16 = 1;

/// Returns the batch with this marker, as Kafka writes it. Its base offset and leader epoch must be
/// set afterwards.
pub fn marker_batch(marker: &Marker) -> Bytes {
    let attributes = TRANSACTIONAL_BIT | CONTROL_BIT;
    let mut batch = BatchBuilder::new(0, -1, marker.timestamp);
    (batch.attributes, batch.producer) = (attributes, (marker.producer_id, marker.epoch));
    let kind = if marker.aborts { ABORT } else { COMMIT };
    let key = [VERSION, kind.to_be_bytes()].concat();
    let value = [&VERSION[..], &marker.coordinator_epoch.to_be_bytes()].concat();
    batch.push(Some(&key), Some(&value));
    batch.build()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch::set_base_offset_and_epoch;

    /// Written by Kafka 4.2.0, as the leader of epoch 3.
    #[test]
    fn markers_are_written_as_by_kafka() {
        let of_both = |crc: &str, kind: &str| {
            format!(
                "0000000000000000000000420000000302{crc}003000000000000001a2018f6807000001a2018f6807\
                 00000000000003e80005ffffffff00000001200000000800{kind}0c00000000000900"
            )
        };
        for (aborts, expected) in
            [(false, of_both("8d34a86c", "000001")), (true, of_both("790a7e24", "000000"))]
        {
            let marker = Marker {
                producer_id: 1000,
                epoch: 5,
                aborts,
                coordinator_epoch: 9,
                timestamp: 0x01a2_018f_6807,
            };
            let mut batch = marker_batch(&marker).to_vec();
            set_base_offset_and_epoch(&mut batch, 0, 3).unwrap();
            let text = batch.iter().fold(String::new(), |text, byte| text + &format!("{byte:02x}"));
            assert_eq!(text, expected);
        }
    }
}
