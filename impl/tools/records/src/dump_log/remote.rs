//! Prints the records of `__remote_log_metadata`.

use bytes::Bytes;
use kraftig_wire::batch::Record;
use kraftig_wire::decode_all;
use kraftig_wire::messages::remote_log_segment_metadata_record::RemoteLogSegmentMetadataRecord;
use kraftig_wire::messages::remote_log_segment_metadata_update_record::RemoteLogSegmentMetadataUpdateRecord;

const STATES: [&str; 4] = [
    "COPY_SEGMENT_STARTED",
    "COPY_SEGMENT_FINISHED",
    "DELETE_SEGMENT_STARTED",
    "DELETE_SEGMENT_FINISHED",
];

/// Returns a record as Kafka prints it, or as JSON. Returns a message if it cannot be decoded.
pub(super) fn describe(record: &Record, is_json: bool) -> String {
    decode(record.value.unwrap_or_default(), is_json)
        .unwrap_or_else(|why| format!("Error at offset {}, skipping. {why}", record.offset))
}

fn decode(value: &[u8], is_json: bool) -> Result<String, String> {
    // The version of the frame, the type, and the version of the record.
    let [1, kind @ (0 | 1), 0, fields @ ..] = value else {
        return Err("The record has an unknown type or version.".to_owned());
    };
    let fields = Bytes::copy_from_slice(fields);
    let text = if *kind == 0 {
        decode_all::<RemoteLogSegmentMetadataRecord>(fields, 0)
            .map(|it| if is_json { json("SEGMENT", &it.to_json(0)) } else { added(&it) })
    } else {
        decode_all::<RemoteLogSegmentMetadataUpdateRecord>(fields, 0)
            .map(|it| if is_json { json("UPDATE", &it.to_json(0)) } else { changed(&it) })
    };
    text.map_err(|error| error.to_string())
}

fn json(kind: &str, fields: &str) -> String {
    format!(r#"{{"type":"{kind}","version":0,"data":{fields}}}"#)
}

fn added(record: &RemoteLogSegmentMetadataRecord) -> String {
    let segment = &record.remote_log_segment_id;
    let topic = &segment.topic_id_partition;
    let epochs = record.segment_leader_epochs.iter();
    let epochs: Vec<_> = epochs.map(|it| format!("{}={}", it.leader_epoch, it.offset)).collect();
    format!(
        "RemoteLogSegmentMetadata{{remoteLogSegmentId=RemoteLogSegmentId{{topicIdPartition=\
         {}:{}-{}, id={}}}, startOffset={}, endOffset={}, brokerId={}, maxTimestampMs={}, \
         eventTimestampMs={}, segmentLeaderEpochs={{{}}}, segmentSizeInBytes={}, \
         customMetadata={}, state={}, txnIdxEmpty={}}}",
        topic.id,
        topic.name,
        topic.partition,
        segment.id,
        record.start_offset,
        record.end_offset,
        record.broker_id,
        record.max_timestamp_ms,
        record.event_timestamp_ms,
        epochs.join(", "),
        record.segment_size_in_bytes,
        custom(record.custom_metadata.as_deref()),
        state(record.remote_log_segment_state),
        record.txn_index_empty,
    )
}

fn changed(record: &RemoteLogSegmentMetadataUpdateRecord) -> String {
    let segment = &record.remote_log_segment_id;
    let topic = &segment.topic_id_partition;
    format!(
        "RemoteLogSegmentMetadataUpdate{{remoteLogSegmentId=RemoteLogSegmentId{{topicIdPartition=\
         {}:{}-{}, id={}}}, customMetadata={}, state={}, eventTimestampMs={}, brokerId={}}}",
        topic.id,
        topic.name,
        topic.partition,
        segment.id,
        custom(record.custom_metadata.as_deref()),
        state(record.remote_log_segment_state),
        record.event_timestamp_ms,
        record.broker_id,
    )
}

fn custom(bytes: Option<&[u8]>) -> String {
    match bytes {
        Some(bytes) => format!("Optional[CustomMetadata{{{} bytes}}]", bytes.len()),
        None => "Optional.empty".to_owned(),
    }
}

fn state(number: i8) -> &'static str {
    usize::try_from(number).ok().and_then(|at| STATES.get(at).copied()).unwrap_or("UNKNOWN")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_update_has_the_text_of_kafka() {
        let parts: [&[u8]; 7] = [
            b"\x01\x01\x00\x02t",
            &[0; 16],
            &[0, 0, 0, 3, 0],
            &[0; 17],
            &2_i32.to_be_bytes(),
            &6_i64.to_be_bytes(),
            &[0, 1, 0],
        ];
        let (value, id) = (parts.concat(), "A".repeat(22));
        let expected = format!(
            "RemoteLogSegmentMetadataUpdate{{remoteLogSegmentId=RemoteLogSegmentId{{\
             topicIdPartition={id}:t-3, id={id}}}, customMetadata=Optional.empty, \
             state=COPY_SEGMENT_FINISHED, eventTimestampMs=6, brokerId=2}}"
        );
        assert_eq!(decode(&value, false), Ok(expected));
        assert!(decode(&value, true).unwrap().contains(r#""brokerId":2"#));
        assert!(decode(&value[..9], false).is_err() && decode(&[1, 2, 0], false).is_err());
    }
}
