//! Encodes the response to a fetch, with gaps for the records that are sent from files.

use bytes::{BufMut, Bytes, BytesMut};
use kraftig_log::ReadSlice;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_response::{FetchResponse, PartitionData};
use kraftig_wire::messages::response_header::ResponseHeader;
use kraftig_wire::{Message, Request, header_version_response};

use super::Answer;
use crate::net::RequestError;

/// Usually more than the encoded size in bytes of a partition without its records, of a topic
/// without its name, and of the remaining fields of a frame.
const FIELDS_BYTES: usize = 48;
/// Maximum size of a length in bytes.
const MAX_LENGTH_BYTES: usize = 5;

impl Answer {
    /// Builds the response to a fetch: each partition with null records receives the next one of
    /// `slices`.
    pub fn fetched(
        correlation_id: i32,
        version: i16,
        mut response: FetchResponse,
        slices: Vec<ReadSlice>,
    ) -> Result<Self, RequestError> {
        let encode = |response: &FetchResponse| encode(correlation_id, version, response);
        if slices.is_empty() {
            return Self::from(encode(&response)?).with_length();
        }
        // Null and empty records differ only in their encoded length, so the response is encoded
        // with both to find the positions of the records.
        let records: Vec<_> = partitions(&mut response).map(|one| one.records.take()).collect();
        let with_null = encode(&response)?;
        partitions(&mut response).for_each(|one| one.records = Some(Bytes::new()));
        let with_empty = encode(&response)?;
        let is_compact = FetchResponse::flexible(version);
        let copied: usize = records.iter().flatten().map(Bytes::len).sum();
        let capacity = with_empty.len() + MAX_LENGTH_BYTES * records.len() + copied;
        let mut frame = BytesMut::with_capacity(capacity);
        let mut placed = Vec::with_capacity(slices.len());
        let mut slices = slices.into_iter();
        let mut from = 0;
        for records in records {
            let same = std::iter::zip(&with_null[from..], &with_empty[from..])
                .position(|(null, empty)| null != empty)
                .expect("each partition has records");
            frame.put_slice(&with_empty[from..from + same]);
            from += same + if is_compact { 1 } else { 4 };
            if let Some(records) = records {
                put_length(&mut frame, records.len(), is_compact)?;
                frame.put_slice(&records);
            } else {
                let slice = slices.next().expect("each partition with null records has a slice");
                put_length(&mut frame, slice.len(), is_compact)?;
                placed.push((frame.len(), slice));
            }
        }
        frame.put_slice(&with_empty[from..]);
        Self { frame, slices: placed }.with_length()
    }

    /// Sets the length at the start of the frame.
    fn with_length(mut self) -> Result<Self, RequestError> {
        let in_files: usize = self.slices.iter().map(|(_, slice)| slice.len()).sum();
        let length = i32::try_from(self.frame.len() - 4 + in_files);
        self.frame[..4].copy_from_slice(&length.map_err(|_| RequestError::TooLarge)?.to_be_bytes());
        Ok(self)
    }
}

fn partitions(response: &mut FetchResponse) -> impl Iterator<Item = &mut PartitionData> {
    response.responses.iter_mut().flat_map(|topic| &mut topic.partitions)
}

/// Encodes a frame whose length is still 0. Its buffer is allocated at once, because growing it
/// would copy the records again.
fn encode(
    correlation_id: i32,
    version: i16,
    response: &FetchResponse,
) -> Result<BytesMut, RequestError> {
    let mut capacity = FIELDS_BYTES;
    for topic in &response.responses {
        capacity += topic.topic.len() + FIELDS_BYTES * (1 + topic.partitions.len());
        let records = topic.partitions.iter().filter_map(|one| one.records.as_ref());
        capacity += records.map(Bytes::len).sum::<usize>();
    }
    let mut frame = BytesMut::with_capacity(capacity);
    frame.put_i32(0);
    let header_version = header_version_response(FetchRequest::KEY, version).unwrap_or_default();
    ResponseHeader { correlation_id }.encode(&mut frame, header_version)?;
    response.encode(&mut frame, version)?;
    Ok(frame)
}

/// Appends the length of records. A compact one is an unsigned varint of the length plus 1.
fn put_length(frame: &mut BytesMut, length: usize, is_compact: bool) -> Result<(), RequestError> {
    let length = i32::try_from(length).map_err(|_| RequestError::TooLarge)?;
    if !is_compact {
        frame.put_i32(length);
        return Ok(());
    }
    let mut value = length.unsigned_abs() + 1;
    while value > 0x7f {
        frame.put_u8(value as u8 | 0x80);
        value >>= 7;
    }
    frame.put_u8(value as u8);
    Ok(())
}
