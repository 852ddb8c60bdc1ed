//! The same rules for clients with TLS.

use kraftig_security::{Settings, tls};
use tokio_rustls::client::TlsStream;

use super::*;

const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../security/tests/data");

pub(in crate::net) fn settings() -> Settings {
    let mut settings = Settings::default();
    for (key, value) in [
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", &format!("{DATA}/node.pem")),
        ("ssl.truststore.location", &format!("{DATA}/trust.jks")),
        ("ssl.endpoint.identification.algorithm", ""),
    ] {
        settings.set(key, key, value);
    }
    settings
}

/// A client that has sent requests over TLS.
async fn ask_for(
    limits: &Arc<Limits>,
    requests: [(i16, u8); 3],
) -> (TlsStream<TcpStream>, Arc<Echo>, JoinHandle<()>) {
    let listener = SecuredListener::for_test(Some(&settings()));
    let (client, service, connection) = connect(limits, listener).await;
    let client = tls::Client::new(&settings()).unwrap().connect("localhost", client).await;
    let mut client = client.unwrap();
    client.write_all(&frames(&requests)).await.unwrap();
    client.flush().await.unwrap();
    (client, service, connection)
}

#[tokio::test]
async fn a_client_that_stops_sending_receives_all_responses() {
    let limits = limits(8, 8 << 20, &[]);
    let requests = [(WAITING, 1), (OTHER, 2), (WAITING, 3)];
    let (mut client, service, connection) = ask_for(&limits, requests).await;
    client.shutdown().await.unwrap();
    for id in [1, 2, 3] {
        yield_now().await;
        service.permits[usize::from(id)].add_permits(1);
        assert_eq!(client.read_u8().await.unwrap(), id);
    }
    // Without `close_notify` this would be an error.
    assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
    connection.await.unwrap();
}

#[tokio::test]
async fn requests_of_a_client_that_has_disconnected_are_processed_in_order() {
    for key in [OVERLAPPING, OTHER, WAITING] {
        let limits = limits(8, 8 << 20, &[]);
        let requests = [(WAITING, 1), (key, 2), (OTHER, 3)];
        let (client, service, connection) = ask_for(&limits, requests).await;
        drop(client);
        service.permits.iter().for_each(|permit| permit.add_permits(1));
        connection.await.unwrap();
        assert_eq!(*service.done.lock().await, [1, 2, 3], "API {key}");
    }
}

#[tokio::test]
async fn stalled_handshakes_delay_no_other_client() {
    let limits = limits(100, 8 << 20, &[]);
    let mut stalled = Vec::new();
    for _ in 0..20 {
        let listener = SecuredListener::for_test(Some(&settings()));
        let (mut client, _, _) = connect(&limits, listener).await;
        // The beginning of a handshake.
        client.write_all(&[22, 3, 1]).await.unwrap();
        stalled.push(client);
        yield_now().await;
    }
    let (mut client, service, _) = ask_for(&limits, [(OTHER, 1), (OTHER, 2), (OTHER, 3)]).await;
    service.permits[1].add_permits(1);
    assert_eq!(client.read_u8().await.unwrap(), 1);
}
