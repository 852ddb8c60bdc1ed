//! The error codes in responses.

use kraftig_wire::messages::fetch_response::{
    FetchResponse, FetchableTopicResponse, PartitionData,
};
use kraftig_wire::{ErrorCode, Message};

#[test]
fn errors_are_found_on_every_level() {
    let topic = |codes: &[i16]| FetchableTopicResponse {
        partitions: codes
            .iter()
            .map(|code| PartitionData { error_code: *code, ..PartitionData::default() })
            .collect(),
        ..FetchableTopicResponse::default()
    };
    let responses = vec![topic(&[0, 6]), topic(&[]), topic(&[6, -1, 0])];
    let response = FetchResponse { error_code: 70, responses, ..FetchResponse::default() };
    let mut found = Vec::new();
    response.for_each_error(&mut |error| found.push(error));
    assert_eq!(found, [70, 6, 6, -1].map(ErrorCode));
}
