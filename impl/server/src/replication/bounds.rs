//! The requests for the offsets at which the log of another replica starts and ends.

use kraftig_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kraftig_wire::messages::list_offsets_response::ListOffsetsResponse;
use kraftig_wire::{ErrorCode, Str};

use crate::storage::Partition;

/// An offset of a log. Its number is the timestamp that means it in `ListOffsets`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Bound {
    End = -1,
    Start = -2,
    LocalStart = -4,
}

impl Bound {
    /// Returns the request for this offset. `leader_epoch` is the expected one, or -1.
    pub(crate) fn request(
        self,
        replica_id: i32,
        partition: &Partition,
        leader_epoch: i32,
    ) -> ListOffsetsRequest {
        let of_partition = ListOffsetsPartition {
            partition_index: partition.index,
            current_leader_epoch: leader_epoch,
            timestamp: self as i64,
        };
        let name = Str::from(&*partition.topic);
        ListOffsetsRequest {
            replica_id,
            topics: vec![ListOffsetsTopic { name, partitions: vec![of_partition] }],
            ..ListOffsetsRequest::default()
        }
    }

    /// Returns the offset in the response to a [request](Self::request).
    pub(crate) fn offset_in(response: &ListOffsetsResponse) -> Result<i64, ErrorCode> {
        let found = response.topics.first().and_then(|topic| topic.partitions.first());
        let found = found.ok_or(ErrorCode::UNKNOWN_SERVER_ERROR)?;
        match ErrorCode(found.error_code) {
            ErrorCode::NONE => Ok(found.offset),
            error => Err(error),
        }
    }
}
