//! The simulated network behaves like TCP on Linux in the cases that a node depends on.

use std::io::{self, ErrorKind};
use std::net::Ipv4Addr;
use std::time::Duration;

use kraftig_host::net::{self, ListenOptions, TcpListener, TcpStream};
use kraftig_host::simulated::Process;
use kraftig_host::simulated::network::{self, Verdict};
use kraftig_server::net::client::{ClientError, ClientOptions, Connection, SharedSecurity};
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::api_versions_response::ApiVersionsResponse;
use kraftig_wire::{Request as _, encode_response_frame};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

const PORT: u16 = 9092;
/// Much longer than any latency.
const LONG: Duration = Duration::from_secs(1);

/// Runs a test on the host `server`, which the process `client` shares.
pub(super) fn simulate(test: impl Future<Output = ()> + 'static) {
    let mut builder = turmoil::Builder::new();
    network::configure(&mut builder);
    let mut sim = builder.simulation_duration(Duration::from_mins(1)).build();
    sim.client("server", async {
        test.await;
        Ok(())
    });
    sim.run().unwrap();
}

fn listen() -> (Process, TcpListener) {
    let process = Process::new("server", 1);
    let options = ListenOptions { backlog: 1, receive_buffer_bytes: None };
    let bound = process.enter(|| net::listen((Ipv4Addr::UNSPECIFIED, PORT).into(), options));
    (process, TcpListener::from_std(bound.unwrap()).unwrap())
}

async fn connect() -> io::Result<TcpStream> {
    let connect = async { TcpStream::connect(net::resolve("server", PORT)?[0]).await };
    Process::new("client", 2).run(connect).await.unwrap()
}

/// Returns the server's process, the client's socket and the server's socket.
async fn connection() -> (Process, TcpStream, TcpStream) {
    let (process, listener) = listen();
    let client = connect().await.unwrap();
    (process, client, listener.accept().await.unwrap().0)
}

/// Returns the remaining bytes of a stream, and the error that has ended it.
async fn rest(stream: &mut TcpStream) -> (String, Option<ErrorKind>) {
    let mut bytes = Vec::new();
    let error = stream.read_to_end(&mut bytes).await.err();
    (String::from_utf8(bytes).unwrap(), error.map(|error| error.kind()))
}

async fn is_silent(stream: &mut TcpStream) -> bool {
    timeout(LONG, stream.read_u8()).await.is_err()
}

#[test]
fn only_a_machine_without_a_listener_refuses() {
    simulate(async {
        let (server, _listener) = listen();
        server.pause();
        connect().await.unwrap();
        server.kill();
        assert_eq!(connect().await.unwrap_err().kind(), ErrorKind::ConnectionRefused);
        network::cut("server", "client");
        assert!(timeout(LONG, connect()).await.is_err());
        network::heal_all();
        network::vanish("server");
        assert!(timeout(LONG, connect()).await.is_err());
    });
}

#[test]
fn bytes_outlast_a_cut_and_their_socket_unless_it_resets() {
    simulate(async {
        let (_, listener) = listen();
        for expected in [("late", None), ("", Some(ErrorKind::ConnectionReset))] {
            let mut client = connect().await.unwrap();
            let (mut server, _) = listener.accept().await.unwrap();
            if expected.1.is_some() {
                client.set_zero_linger().unwrap();
            }
            network::cut("client", "server");
            client.write_all(b"late").await.unwrap();
            drop(client);
            assert!(is_silent(&mut server).await);
            network::heal("client", "server");
            assert_eq!(rest(&mut server).await, (expected.0.to_owned(), expected.1));
        }
    });
}

#[test]
fn held_bytes_are_not_overtaken() {
    simulate(async {
        let (_, mut client, mut server) = connection().await;
        network::set_tap(|write| {
            (1, if write.bytes[0] == b'a' { Verdict::Hold(2 * LONG) } else { Verdict::Deliver })
        });
        client.write_all(b"abc").await.unwrap();
        drop(client);
        assert!(is_silent(&mut server).await);
        assert_eq!(rest(&mut server).await, ("abc".to_owned(), None));
    });
}

#[test]
fn lost_bytes_reset_both_ends() {
    simulate(async {
        let (_, mut client, mut server) = connection().await;
        network::set_tap(|write| {
            (1, if write.bytes[0] == b'b' { Verdict::Lose } else { Verdict::Deliver })
        });
        client.write_all(b"abc").await.unwrap();
        assert_eq!(rest(&mut server).await, ("a".to_owned(), Some(ErrorKind::ConnectionReset)));
        assert_eq!(rest(&mut client).await, (String::new(), Some(ErrorKind::ConnectionReset)));
    });
}

#[test]
fn a_power_loss_in_the_tap_spares_its_bytes_and_is_silent_until_the_restart() {
    simulate(async {
        let (process, mut client, mut server) = connection().await;
        network::set_tap(move |_| {
            network::vanish("server");
            process.kill();
            (1, Verdict::Deliver)
        });
        server.write_all(b"ab").await.unwrap_err();
        drop(server);
        assert_eq!(client.read_u8().await.unwrap(), b'a');
        assert!(is_silent(&mut client).await);
        let _restarted = listen();
        assert_eq!(rest(&mut client).await, (String::new(), Some(ErrorKind::ConnectionReset)));
    });
}

#[test]
fn probes_distinguish_a_closed_socket_from_one_that_has_finished_sending() {
    simulate(async {
        let (_, mut client, server) = connection().await;
        client.write_all(b"a").await.unwrap();
        client.shutdown().await.unwrap();
        net::finished_sending(&server).await;
        assert_eq!(net::unread_bytes(&server).unwrap(), 1);
        assert!(timeout(3 * LONG, net::disconnected(&server, LONG)).await.is_err());
        drop(client);
        sleep(LONG).await;
        net::disconnected(&server, LONG).await;
    });
}

#[test]
fn an_outdated_name_misleads_only_one_process() {
    simulate(async {
        let resolve = |asker| Process::new(asker, 1).enter(|| net::resolve("former", PORT).ok());
        let server = Process::new("client", 1).enter(|| net::resolve("server", PORT).ok());
        network::misdirect("client", "former", "server");
        assert_eq!((resolve("client"), resolve("other")), (server, None));
        network::misdirect("client", "former", "former");
        assert_eq!(resolve("client"), None);
    });
}

#[test]
fn each_stage_of_a_new_connection_has_the_whole_timeout() {
    simulate(async {
        let (_server, listener) = listen();
        let options = ClientOptions {
            client_id: "client".to_owned(),
            connect_timeout: 4 * LONG,
            max_response_bytes: 1000,
            resets: false,
            security: SharedSecurity::default(),
        };
        let client = Process::new("client", 2);
        let open = || client.run(Connection::open("server", PORT, &options));
        // The handshake of TCP and the response each take three quarters of the timeout.
        network::set_delay("server", "client", 3 * LONG);
        let respond = async {
            let mut stream = listener.accept().await.unwrap().0;
            stream.read_u32().await.unwrap();
            let response = ApiVersionsResponse::default();
            let frame = encode_response_frame(0, ApiVersionsRequest::KEY, 3, &response).unwrap();
            stream.write_all(&frame).await.unwrap();
            stream
        };
        let (opened, _stream) = tokio::join!(open(), respond);
        opened.unwrap().unwrap();
        let silent = open().await.unwrap();
        assert!(matches!(silent, Err(ClientError::ConnectTimeout(_))), "{silent:?}");
    });
}
