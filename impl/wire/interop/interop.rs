//! Compares our codec with other libraries: they must decode the messages that are generated from
//! the schemas, and encode them to the same bytes.
//!
//! This is a separate workspace, because the two libraries take longer to build than all of
//! `kraftig-wire`.

#[path = "../tests/wire/frames.rs"]
mod frames;

use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::{Decodable, Encodable, Message};

use crate::frames::{ROUNDS, each};

/// Decodes and encodes a message with `kafka_protocol`. Invalid bytes can abort the process, so
/// this must only be called with valid ones.
fn kafka_protocol<T: Decodable + Encodable + Message>(
    mut body: Bytes,
    version: i16,
) -> Option<Bytes> {
    if version < T::VERSIONS.min || version > T::VERSIONS.max {
        return None;
    }
    let message = T::decode(&mut body, version)
        .unwrap_or_else(|error| panic!("{} v{version}: {error}", std::any::type_name::<T>()));
    assert!(body.is_empty(), "kafka-protocol leaves bytes");
    let mut out = BytesMut::new();
    message.encode(&mut out, version).expect("kafka-protocol writes it");
    Some(out.freeze())
}

macro_rules! kafka_protocol_names {
    ($($name:ident,)*) => {
        fn kafka_protocol_by_name(name: &str, version: i16, body: Bytes) -> Option<Bytes> {
            match name {
                $(stringify!($name) => kafka_protocol::<kafka_protocol::messages::$name>(body, version),)*
                _ => None,
            }
        }
    };
}

kafka_protocol_names! {
    RequestHeader, ResponseHeader,
    ProduceRequest, ProduceResponse,
    FetchRequest, FetchResponse,
    ListOffsetsRequest, ListOffsetsResponse,
    MetadataRequest, MetadataResponse,
    FindCoordinatorRequest, FindCoordinatorResponse,
    ApiVersionsRequest, ApiVersionsResponse,
    CreateTopicsRequest, CreateTopicsResponse,
    DeleteTopicsRequest, DeleteTopicsResponse,
    InitProducerIdRequest, InitProducerIdResponse,
    DescribeConfigsRequest, DescribeConfigsResponse,
    DescribeLogDirsRequest, DescribeLogDirsResponse,
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    DescribeClusterRequest, DescribeClusterResponse,
    VoteRequest, VoteResponse,
    BeginQuorumEpochRequest, BeginQuorumEpochResponse,
    EndQuorumEpochRequest, EndQuorumEpochResponse,
    FetchSnapshotRequest, FetchSnapshotResponse,
    AddRaftVoterRequest, AddRaftVoterResponse,
    RemoveRaftVoterRequest, RemoveRaftVoterResponse,
    UpdateRaftVoterRequest, UpdateRaftVoterResponse,
    // `LeaderChangeMessage` and `VotersRecord` are omitted: the library uses their field named
    // `Version` as the version to decode.
    SnapshotHeaderRecord, SnapshotFooterRecord, KRaftVersionRecord,
}

#[test]
fn kafka_protocol_agrees() {
    let mut compared = 0;
    each(|message, version, body| {
        if let Some(theirs) = kafka_protocol_by_name(message.name(), version, body.clone()) {
            assert_eq!(theirs, body, "{} v{version}", message.name());
            compared += 1;
        }
    });
    assert_eq!(compared, ROUNDS * COMPARED_WITH_KAFKA_PROTOCOL);
}

/// The number of message versions that the library supports.
const COMPARED_WITH_KAFKA_PROTOCOL: u64 = 224;

macro_rules! kacrab_names {
    ($($name:ident = $theirs:ident,)*) => {
        /// Decodes and encodes a message with `kacrab`.
        fn kacrab_by_name(name: &str, version: i16, mut body: Bytes) -> Option<Bytes> {
            let mut out = BytesMut::new();
            match name {
                $(stringify!($name) => {
                    let message = kacrab_protocol::generated::$theirs::read(&mut body, version);
                    let message = message.expect("kacrab reads it");
                    message.write(&mut out, version).expect("kacrab writes it");
                })*
                _ => return None,
            }
            assert!(body.is_empty(), "kacrab leaves bytes");
            Some(out.freeze())
        }
    };
}

kacrab_names! {
    ListOffsetsRequest = ListOffsetsRequestData, ListOffsetsResponse = ListOffsetsResponseData,
    ProduceRequest = ProduceRequestData, ProduceResponse = ProduceResponseData,
    FetchRequest = FetchRequestData, FetchResponse = FetchResponseData,
    MetadataRequest = MetadataRequestData, MetadataResponse = MetadataResponseData,
    VoteRequest = VoteRequestData, VoteResponse = VoteResponseData,
    LeaderChangeMessage = LeaderChangeMessageData, VotersRecord = VotersRecordData,
}

#[test]
fn kacrab_agrees() {
    let mut compared = 0;
    each(|message, version, body| {
        if let Some(theirs) = kacrab_by_name(message.name(), version, body.clone()) {
            assert_eq!(theirs, body, "{} v{version}", message.name());
            compared += 1;
        }
    });
    assert_eq!(compared, ROUNDS * (2 * (11 + 11 + 15 + 14 + 3) + 2 + 1));
}
