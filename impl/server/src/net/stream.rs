//! The connection of a client, with or without TLS.

use std::io::{self, BufRead, Write};
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use kraftig_host::net::TcpStream;
use tokio::io::{AsyncRead, ReadBuf};
use tokio_rustls::server::TlsStream;

use super::low_water::LowWater;

/// Maximum size of an encrypted TLS record.
const MAX_RECORD_BYTES: usize = (16 << 10) + (2 << 10) + 5;
/// Maximum number of encrypted bytes that are read by one system call.
const MAX_READ_BYTES: usize = 96 << 10;
/// Minimum size of a read that waits for more than the first bytes.
const LARGE_READ_BYTES: usize = 2 * MAX_RECORD_BYTES;

/// The connection of a client.
#[derive(Debug)]
pub(super) enum ClientStream {
    /// Without TLS.
    Plain(Unencrypted),
    /// With TLS. On the heap, because its state is large.
    Tls(Box<Encrypted>),
}

impl ClientStream {
    /// Returns the socket.
    pub(super) fn tcp(&self) -> &TcpStream {
        match self {
            Self::Plain(stream) => &stream.socket,
            Self::Tls(stream) => stream.tls.get_ref().0,
        }
    }

    /// With `waits_for_all`, a pending read is not woken before it can fill `buffer`.
    fn poll_receive(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
        waits_for_all: bool,
    ) -> Poll<io::Result<()>> {
        match self {
            Self::Plain(stream) => stream.poll_read(context, buffer, waits_for_all),
            Self::Tls(stream) if stream.has_space_for_records(buffer) => {
                stream.poll_read_records(context, buffer, waits_for_all)
            }
            Self::Tls(stream) => stream.poll_read_record(context, buffer),
        }
    }
}

/// A reader must offer space for [`LARGE_READ_BYTES`] or more only if the client has to send them,
/// as in the body of a frame. Other readers use [`Available`].
impl AsyncRead for ClientStream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let waits_for_all = buffer.remaining() >= LARGE_READ_BYTES;
        self.get_mut().poll_receive(context, buffer, waits_for_all)
    }
}

/// Reads a stream as soon as it has any bytes, however large the buffer is.
pub(super) struct Available<'a>(pub(super) &'a mut ClientStream);

impl AsyncRead for Available<'_> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.get_mut().0.poll_receive(context, buffer, false)
    }
}

/// A connection without TLS.
#[derive(Debug)]
pub(super) struct Unencrypted {
    pub(super) socket: TcpStream,
    low_water: LowWater,
}

impl Unencrypted {
    pub(super) fn new(socket: TcpStream) -> Self {
        Self { socket, low_water: LowWater::default() }
    }

    fn poll_read(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
        waits_for_all: bool,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.socket).poll_read(context, buffer);
        if read.is_ready() {
            self.low_water.received();
        } else if waits_for_all {
            self.low_water.wait_for(&self.socket, buffer.remaining(), context);
        } else {
            self.low_water.reset(&self.socket);
        }
        read
    }
}

/// An encrypted connection. Dropping it sends `close_notify`, without which some clients report an
/// error.
#[derive(Debug)]
pub(super) struct Encrypted {
    pub(super) tls: TlsStream<TcpStream>,
    low_water: LowWater,
}

impl Encrypted {
    pub(super) fn new(tls: TlsStream<TcpStream>) -> Self {
        Self { tls, low_water: LowWater::default() }
    }

    /// Returns decrypted bytes as soon as there are any.
    fn poll_read_record(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.low_water.reset(self.tls.get_ref().0);
        match ready!(Pin::new(&mut self.tls).poll_read(context, buffer)) {
            // The client has closed the connection without `close_notify`. Frames have a length, so
            // an attacker who cuts the connection cannot shorten a request.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Poll::Ready(Ok(())),
            read => Poll::Ready(read),
        }
    }

    /// Returns whether the next bytes have to come from the socket, and `buffer` can hold several
    /// records.
    fn has_space_for_records(&self, buffer: &ReadBuf<'_>) -> bool {
        buffer.remaining() >= LARGE_READ_BYTES && self.tls.get_ref().1.wants_read()
    }

    /// Reads and decrypts several records with one system call. rustls by itself needs one for
    /// every 4 KiB.
    #[inline(never)] // Other reads do not need its stack.
    fn poll_read_records(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
        waits_for_all: bool,
    ) -> Poll<io::Result<()>> {
        let (socket, session) = self.tls.get_mut();
        #[expect(clippy::large_stack_arrays, reason = "an idle connection needs no buffer")]
        let mut space = [MaybeUninit::uninit(); MAX_READ_BYTES];
        // The session may hold the beginning of a record. With space for that one, everything that
        // is read fits into `buffer`.
        let limit = MAX_READ_BYTES.min(buffer.remaining() - MAX_RECORD_BYTES);
        let filled = buffer.filled().len();
        while buffer.filled().len() == filled && session.wants_read() {
            let mut received = ReadBuf::uninit(&mut space[..limit]);
            if Pin::new(&mut *socket).poll_read(context, &mut received)?.is_pending() {
                if waits_for_all {
                    self.low_water.wait_for(socket, limit, context);
                } else {
                    self.low_water.reset(socket);
                }
                return Poll::Pending;
            }
            self.low_water.received();
            let mut encrypted = received.filled();
            if encrypted.is_empty() {
                break;
            }
            // The session accepts nothing after `close_notify`.
            while !encrypted.is_empty() && session.read_tls(&mut encrypted)? > 0 {
                session.process_new_packets().map_err(io::Error::other)?;
                let mut reader = session.reader();
                while buffer.remaining() > 0
                    && let Ok(decrypted @ [_, ..]) = reader.fill_buf()
                {
                    let count = decrypted.len().min(buffer.remaining());
                    buffer.put_slice(&decrypted[..count]);
                    reader.consume(count);
                }
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl Drop for Encrypted {
    fn drop(&mut self) {
        let (socket, session) = self.tls.get_mut();
        session.send_close_notify();
        // The client may have disconnected, or its receive buffer may be full.
        let _ = session.write_tls(&mut WithoutWaiting(socket));
    }
}

/// Writes as much as the socket accepts at once.
struct WithoutWaiting<'a>(&'a TcpStream);

impl Write for WithoutWaiting<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use kraftig_security::tls;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::super::connection::tests::tls::settings;
    use super::super::security::SecuredListener;
    use super::*;

    async fn connect() -> (tokio_rustls::client::TlsStream<TcpStream>, ClientStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (accepted, _) = listener.accept().await.unwrap();
        let server = SecuredListener::for_test(Some(&settings())).tls.as_ref().unwrap().load_full();
        let connector = tls::Client::new(&settings()).unwrap();
        let (client, peer) =
            tokio::join!(connector.connect("localhost", client), server.accept(accepted));
        (client.unwrap(), ClientStream::Tls(Box::new(Encrypted::new(peer.unwrap().stream))))
    }

    #[tokio::test]
    async fn reads_of_any_size_return_records_of_any_size() {
        let sent: Vec<u8> = (0..1_000_000u32).map(|number| (number % 251) as u8).collect();
        for (write_bytes, sends_close_notify) in [(1000, true), (16_383, false), (300_000, true)] {
            let (mut client, mut stream) = connect().await;
            let write = async {
                for part in sent.chunks(write_bytes) {
                    client.write_all(part).await.unwrap();
                    client.flush().await.unwrap();
                }
                if sends_close_notify {
                    client.shutdown().await.unwrap();
                } else {
                    client.get_mut().0.shutdown().await.unwrap();
                }
            };
            let read = async {
                let mut received = Vec::new();
                for size in [LARGE_READ_BYTES, 7, 200_000, 200_000].into_iter().cycle() {
                    let mut buffer = vec![0; size];
                    match stream.read(&mut buffer).await.unwrap() {
                        0 => break,
                        count => received.extend_from_slice(&buffer[..count]),
                    }
                }
                received
            };
            let ((), received) = tokio::join!(write, read);
            assert!(received == sent, "{} bytes in writes of {write_bytes}", received.len());
        }
    }

    #[tokio::test]
    async fn bytes_of_a_slow_client_are_returned() {
        let (mut client, mut stream) = connect().await;
        for size in [100_000, 100_000, 1] {
            let mut buffer = vec![0; size];
            let write = async {
                client.write_all(b"a").await.unwrap();
                client.flush().await.unwrap();
            };
            // The read begins first, so it has to wait.
            let (read, ()) = tokio::join!(biased; stream.read(&mut buffer), write);
            assert_eq!(read.unwrap(), 1);
        }
    }

    #[tokio::test]
    async fn bytes_of_a_slow_client_without_tls_are_returned() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut stream = ClientStream::Plain(Unencrypted::new(listener.accept().await.unwrap().0));
        // The second request is complete, and leaves a high mark for the third.
        for (size, sent) in [(100_000, 1), (40_000, 40_000), (1, 1)] {
            let (mut buffer, bytes) = (vec![0; size], vec![7; sent]);
            let read = async {
                let mut received = 0;
                while received < sent {
                    received += stream.read(&mut buffer[received..]).await.unwrap();
                }
            };
            let ((), written) = tokio::join!(biased; read, client.write_all(&bytes));
            written.unwrap();
            assert!(buffer[..sent] == bytes);
        }
    }

    #[tokio::test]
    async fn a_forged_record_is_an_error() {
        let (mut client, mut stream) = connect().await;
        let record = [&[23, 3, 3, 0, 100][..], &[0; 100]].concat();
        client.get_mut().0.write_all(&record).await.unwrap();
        assert!(stream.read(&mut vec![0; 100_000]).await.is_err());
    }
}
