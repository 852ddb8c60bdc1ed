//! A response on its way to a client: a frame, and records that are sent directly from their files
//! (`sendfile`), unless they have to be encrypted.

mod encrypted;
mod fetched;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kraftig_host::net::{self, TcpStream};
use kraftig_log::ReadSlice;
use kraftig_log::disk::DiskError;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::slot::{ConnectionSlot, GaveUp, SMALL, Transfer};
use super::stream::ClientStream;
use crate::threads::on_disk;
use encrypted::{CHUNK_BYTES, EncryptedPeer};

/// Maximum time for which the sending of a response occupies the cache of remote records.
const MAX_CACHE_USE: Duration = Duration::from_secs(1);

/// The frame of a response, or of several consecutive responses.
#[derive(Debug)]
pub struct Answer {
    /// The encoded bytes without the records that are sent from files.
    frame: BytesMut,
    /// The slices and their positions in `frame`, in ascending order.
    slices: Vec<(usize, ReadSlice)>,
}

impl From<BytesMut> for Answer {
    fn from(frame: BytesMut) -> Self {
        Self { frame, slices: Vec::new() }
    }
}

impl Answer {
    /// Appends another response.
    pub(super) fn push(&mut self, next: Self) {
        let before = self.frame.len();
        self.slices.extend(next.slices.into_iter().map(|(place, slice)| (before + place, slice)));
        self.frame.unsplit(next.frame);
    }

    /// Returns the frame without the records that are sent from files.
    #[cfg(test)]
    pub(crate) fn frame(&self) -> &[u8] {
        &self.frame
    }

    /// Returns the bytes that the client receives, including those in files.
    pub(crate) fn read(&self) -> Result<Bytes, DiskError> {
        let (mut bytes, mut copied) = (BytesMut::new(), 0);
        for (place, slice) in &self.slices {
            bytes.put_slice(&self.frame[copied..*place]);
            bytes.put_slice(&slice.read()?);
            copied = *place;
        }
        bytes.put_slice(&self.frame[copied..]);
        Ok(bytes.freeze())
    }

    /// Returns the memory in bytes that sending it needs.
    pub(super) fn held(&self, stream: &ClientStream) -> usize {
        let is_read = matches!(stream, ClientStream::Tls(_)) && !self.slices.is_empty();
        self.frame.len() + if is_read { CHUNK_BYTES } else { 0 }
    }

    /// Sends the response. `limit` limits the threads that wait for the disk of a file.
    pub(super) async fn send(
        self,
        stream: &mut ClientStream,
        slot: &ConnectionSlot,
        limit: impl Fn(&Path) -> Option<Arc<Semaphore>>,
    ) -> Result<(), SendError> {
        let remote = self.slices_in_memory();
        if remote.is_empty() {
            return self.write(stream, slot, limit).await;
        }
        let mut writing = Box::pin(self.write(stream, slot, limit));
        if let Ok(written) = timeout(MAX_CACHE_USE, writing.as_mut()).await {
            return written;
        }
        // A few clients that do not read would otherwise stop all remote reads. The copies count as
        // memory of the connection, whose limit displaces stalled clients.
        let copied: usize = remote.iter().map(ReadSlice::detach).sum();
        drop(remote);
        slot.holds(SMALL + slot.entry().held() + copied);
        let written = writing.await;
        slot.holds(SMALL + slot.entry().held().saturating_sub(copied));
        written
    }

    fn slices_in_memory(&self) -> Vec<ReadSlice> {
        let slices = self.slices.iter().map(|(_, slice)| slice);
        slices.filter(|slice| slice.is_in_memory()).cloned().collect()
    }

    async fn write(
        self,
        stream: &mut ClientStream,
        slot: &ConnectionSlot,
        limit: impl Fn(&Path) -> Option<Arc<Semaphore>>,
    ) -> Result<(), SendError> {
        let Self { mut frame, slices } = self;
        // Most responses fit into the socket's buffer, and need no supervision of their progress.
        // The regular write below handles errors.
        if slices.is_empty()
            && let ClientStream::Plain(stream) = stream
            && let Ok(written) = stream.socket.try_write(&frame)
        {
            if written == frame.len() {
                return Ok(());
            }
            frame.advance(written);
        }
        let in_files: usize = slices.iter().map(|(_, slice)| slice.len()).sum();
        let transfer = slot.transfer(frame.len() + in_files);
        let stream = match stream {
            ClientStream::Plain(stream) => &stream.socket,
            ClientStream::Tls(stream) => {
                let mut peer = EncryptedPeer { stream: &mut stream.tls, slot, transfer };
                // On the heap, because connections without TLS do not need it.
                return Box::pin(peer.send(frame, slices, limit)).await;
            }
        };
        let mut peer = Peer { stream, slot, transfer };
        let mut sent = 0;
        for (place, slice) in slices {
            let mut part = frame.split_to(place - sent);
            sent = place;
            while part.has_remaining() {
                let write = || net::send_before_more(stream, &part);
                let taken = peer.take(write).await?.map_err(|_| SendError::Disconnected)?;
                part.advance(taken);
            }
            let limit = limit(slice.path());
            let mut done = 0;
            while done < slice.len() {
                let read = || Ok(slice.read().map_err(io::Error::other)?.slice(done..));
                let write = || {
                    net::send_file(stream, |socket| slice.send_with_disk_errors(socket, done), read)
                };
                let taken = peer.take(write);
                let taken = on_disk(limit.as_ref(), taken).await?;
                done += taken.map_err(SendError::of_slice)?;
            }
        }
        while frame.has_remaining() {
            let write = || net::send(stream, &frame);
            let taken = peer.take(write).await?.map_err(|_| SendError::Disconnected)?;
            frame.advance(taken);
        }
        Ok(())
    }
}

/// The recipient of a response.
struct Peer<'a> {
    stream: &'a TcpStream,
    slot: &'a ConnectionSlot,
    transfer: Transfer<'a>,
}

impl Peer<'_> {
    /// Runs `write` when the socket is writable. Fails if the peer makes no progress for too long.
    /// The total time is not limited.
    async fn take(
        &mut self,
        write: impl FnMut() -> io::Result<usize>,
    ) -> Result<io::Result<usize>, GaveUp> {
        let taken = self.slot.guard(net::when_writable(self.stream, write)).await?;
        if let Ok(bytes) = taken {
            self.transfer.moved(bytes);
        }
        Ok(taken)
    }
}

/// The reason why a response was not sent completely.
#[derive(Debug)]
pub(super) enum SendError {
    /// The peer made no progress for too long, or the connection was displaced.
    GaveUp(GaveUp),
    /// The client has disconnected.
    Disconnected,
    /// The file is damaged or cannot be read.
    File(DiskError),
}

impl From<GaveUp> for SendError {
    fn from(reason: GaveUp) -> Self {
        Self::GaveUp(reason)
    }
}

impl SendError {
    /// Converts an error of [`ReadSlice::send_with_disk_errors`].
    fn of_slice(error: io::Error) -> Self {
        error.downcast().map_or(Self::Disconnected, Self::File)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kraftig_log::{Log, LogConfig};
    use kraftig_spec::types::TopicId;
    use kraftig_wire::batch::BatchBuilder;
    use kraftig_wire::messages::fetch_request::FetchRequest;
    use kraftig_wire::messages::fetch_response::{
        FetchResponse, FetchableTopicResponse, PartitionData,
    };
    use kraftig_wire::{Message, Request, encode_response_frame};
    use tokio::io::AsyncReadExt;

    use super::super::limits::tests::{admit, limits};
    use super::super::stream::Unencrypted;
    use super::*;

    /// A response with some partitions, whose records are present or null.
    fn response(version: i16, partitions: &[Option<Bytes>]) -> FetchResponse {
        let partition = |(index, records): (usize, &Option<Bytes>)| PartitionData {
            partition_index: index as i32,
            records: records.clone(),
            ..PartitionData::default()
        };
        let topic = FetchableTopicResponse {
            topic: if version < 13 { "topic".into() } else { "".into() },
            partitions: partitions.iter().enumerate().map(partition).collect(),
            ..FetchableTopicResponse::default()
        };
        FetchResponse { responses: vec![topic], ..FetchResponse::default() }
    }

    #[tokio::test]
    async fn records_from_files_are_where_they_belong() {
        let root = tempfile::tempdir().unwrap();
        let config = Arc::new(LogConfig::default());
        let mut log =
            Log::create(&root.path().join("t-0"), TopicId::METADATA, None, config, 0).unwrap();
        // Lengths with varints of one to four bytes, and more data than a socket buffers.
        let slices: Vec<ReadSlice> = [10, 1000, 100_000, 3_000_000]
            .into_iter()
            .map(|size| {
                let mut batch = BatchBuilder::new(log.end_offset(), 0, 0);
                batch.push(None, Some(&vec![size as u8; size]));
                let base = log.append(&batch.build(), 0).unwrap().first_offset;
                log.read(base, usize::MAX, true, base + 1).unwrap().unwrap()
            })
            .collect();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut server = ClientStream::Plain(Unencrypted::new(listener.accept().await.unwrap().0));
        let slot = admit(&limits(8, 8 << 20, &[]), 1).await.expect("a slot");
        for version in FetchResponse::MIN_VERSION..=FetchResponse::MAX_VERSION {
            let read = |index: usize| Some(slices[index].read().unwrap());
            let copied = Some(Bytes::from_static(b"copied"));
            let whole = [read(0), copied.clone(), read(1), Some(Bytes::new()), read(2), read(3)];
            let expected =
                encode_response_frame(7, FetchRequest::KEY, version, &response(version, &whole))
                    .unwrap();
            let with_holes = [None, copied, None, Some(Bytes::new()), None, None];
            let with_holes = response(version, &with_holes);
            let fetched =
                || Answer::fetched(7, version, with_holes.clone(), slices.clone()).unwrap();
            let mut got = vec![0; expected.len()];
            let (sent, received) = tokio::join!(
                fetched().send(&mut server, &slot, |_| None),
                client.read_exact(&mut got)
            );
            sent.unwrap();
            received.unwrap();
            assert!(got == expected, "version {version}");
            // TLS encrypts the bytes that this stream receives.
            let (mut stream, mut client) = tokio::io::duplex(1 << 20);
            let transfer = slot.transfer(expected.len());
            let mut peer = EncryptedPeer { stream: &mut stream, slot: &slot, transfer };
            let Answer { frame, slices } = fetched();
            let (sent, received) =
                tokio::join!(peer.send(frame, slices, |_| None), client.read_exact(&mut got));
            sent.unwrap();
            received.unwrap();
            assert!(got == expected, "version {version} with TLS");
        }
    }

    #[tokio::test]
    async fn a_client_that_does_not_read_retains_only_a_copy_of_remote_records() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let socket = listener.accept().await.unwrap().0;
        net::set_send_buffer_size(&socket, 16 << 10).unwrap();
        let mut server = ClientStream::Plain(Unencrypted::new(socket));
        let slot = admit(&limits(8, 32 << 20, &[]), 1).await.expect("a slot");
        let cached: Arc<[u8]> = [1_u8, 2, 3].repeat(1 << 20).into();
        let slice = ReadSlice::from_bytes(Bytes::from_owner(cached.clone())).unwrap();
        let answer = Answer { frame: BytesMut::new(), slices: vec![(0, slice)] };
        let receive = async {
            while Arc::strong_count(&cached) > 1 {
                tokio::time::sleep(MAX_CACHE_USE / 10).await;
            }
            let mut got = vec![0; cached.len()];
            client.read_exact(&mut got).await.unwrap();
            got
        };
        let (sent, got) = tokio::join!(answer.send(&mut server, &slot, |_| None), receive);
        sent.unwrap();
        assert!(got[..] == cached[..]);
        assert_eq!(slot.entry().held(), 0);
    }
}
