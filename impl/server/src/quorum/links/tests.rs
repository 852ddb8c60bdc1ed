//! Tests the links to other voters.

use kraftig_spec::controller::record::Endpoint;
use kraftig_spec::quorum::Fetch;
use kraftig_spec::types::{DirectoryId, Epoch, Offset};
use kraftig_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::{Message, Reader, Request as _, decode_request_header, encode_response_frame};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::*;
use crate::quorum::{KRAFT_VERSIONS, Voter};

const LISTENER: &str = "CONTROLLER";

fn peer(port: u16) -> Peer {
    Peer { id: NodeId(2), host: "127.0.0.1".to_owned(), port }
}

/// An unused port.
const CLOSED: u16 = 1;

const LOCAL: ReplicaKey = ReplicaKey { id: NodeId(1), directory: DirectoryId::ABSENT };

/// Voters in the log, with their ports.
fn logged<const N: usize>(nodes: [(i32, u16); N]) -> Arc<Voters> {
    let voter = |(id, port)| {
        let endpoint = Endpoint {
            name: LISTENER.to_owned(),
            host: "127.0.0.1".to_owned(),
            port,
            security_protocol: 0,
        };
        let directory = DirectoryId(kraftig_wire::Uuid([2; 16]));
        let replica = ReplicaKey { id: NodeId(id), directory };
        Voter { replica, endpoints: vec![endpoint], kraft_versions: KRAFT_VERSIONS }
    };
    Arc::new(Voters { kraft_version: 1, voters: nodes.map(voter).into() })
}

/// Node 1 without any links.
fn links(commands: &Arc<channel::Sender<Command>>) -> Links {
    let options = LinksOptions {
        local: LOCAL,
        own_check: OwnCheck::new(LOCAL),
        listener: LISTENER.to_owned(),
        sender: Sender {
            cluster_id: "cluster".into(),
            endpoints: Vec::new(),
            claim: crate::quorum::claims::OwnClaim::default(),
            limits: crate::quorum::FetchLimits::default(),
        },
        timeout: Duration::from_mins(1),
        security: SharedSecurity::default(),
        commands: Arc::downgrade(commands),
        addresses: Addresses::default(),
        outcomes: Outcomes::default(),
    };
    Links::start(options, Vec::new())
}

fn fetch() -> Fetch {
    Fetch {
        epoch: Epoch(1),
        replica: LOCAL,
        offset: Offset(0),
        last_fetched_epoch: Epoch(0),
        high_watermark: Offset(0),
        may_park: false,
    }
}

#[tokio::test]
async fn a_leader_that_moved_is_found_by_the_addresses_in_responses() {
    let (commands, mut received) = channel::to_thread(16);
    let commands = Arc::new(commands);
    let mut links = links(&commands);
    links.voters(&logged([(2, CLOSED)]));
    let addresses = links.addresses.clone();
    let at = || lock(&addresses)[&NodeId(2)].port;
    links.located(peer(9002));
    assert_eq!(at(), CLOSED, "it may be there");

    links.send(NodeId(2), 7, Request::Fetch(fetch()));
    let first_two = tokio::task::spawn_blocking(move || {
        let mut next = || kraftig_host::thread::block_on(received.recv(None)).unwrap();
        let first_two = (next(), next());
        (received, first_two)
    });
    let (mut received, first_two) = first_two.await.unwrap();
    assert!(matches!(first_two.0, Command::Unreachable { node: NodeId(2) }));
    assert!(matches!(first_two.1, Command::Failed { to: NodeId(2), correlation: 7 }));
    links.located(peer(9002));
    assert_eq!(at(), 9002);
    let ended = received.try_recv().unwrap();
    assert!(matches!(ended, Command::Failed { to: NodeId(2), correlation: 7 }));
    links.located(peer(9003));
    assert_eq!(at(), 9002, "it may be there");
    // The leader is not there either, so the address in the log is tried again.
    lock(&links.shared.lost).insert(NodeId(2), peer(9002));
    links.located(peer(9002));
    assert_eq!(at(), CLOSED);
    links.voters(&logged([(2, 9005)]));
    assert_eq!(at(), 9005);
}

fn port(links: &Links) -> u16 {
    lock(&links.addresses)[&NodeId(2)].port
}

/// Marks the current address of node 2 as failed.
fn fail(links: &Links) {
    let failed = peer(port(links));
    lock(&links.shared.lost).insert(NodeId(2), failed);
}

/// The tasks of the links never run, because the test does not yield.
#[tokio::test]
async fn a_voter_that_moved_is_found_among_the_bootstrap_servers() {
    let (commands, _received) = channel::to_thread(16);
    let commands = Arc::new(commands);
    let mut links = links(&commands);
    let server = NodeId(-2);
    links.reach(Peer { id: server, ..peer(9102) });
    let voters = logged([(2, 9002), (3, 9003)]);
    let voter = voters.voters[0].replica;
    links.voters(&voters);
    links.responded(server, voter, Error::NotLeaderOrFollower);
    assert_eq!(port(&links), 9002, "the link has not failed");

    fail(&links);
    let reformatted = ReplicaKey { directory: DirectoryId(kraftig_wire::Uuid([3; 16])), ..voter };
    links.responded(server, reformatted, Error::NotLeaderOrFollower);
    links.responded(server, voter, Error::InvalidRequest);
    links.responded(NodeId(3), voter, Error::NotLeaderOrFollower);
    assert_eq!(port(&links), 9002, "another directory, another history, no bootstrap server");
    // An outdated address of the leader does not hide the failure.
    links.located(peer(8002));
    assert_eq!(port(&links), 8002);
    links.responded(server, voter, Error::NotLeaderOrFollower);
    assert_eq!(port(&links), 9102);
    links.located(peer(9002));
    links.voters(&logged([(2, 9002), (3, 9103)]));
    links.send(NodeId(2), 7, Request::Fetch(fetch()));
    assert_eq!(port(&links), 9102, "the link has not failed there");

    fail(&links);
    links.send(NodeId(2), 8, Request::Fetch(fetch()));
    links.responded(server, voter, Error::NotLeaderOrFollower);
    assert_eq!(port(&links), 9002, "the address in the log is tried first");
    fail(&links);
    links.responded(server, voter, Error::NotLeaderOrFollower);
    assert_eq!(port(&links), 9102);
    links.voters(&logged([(2, 9202), (3, 9103)]));
    assert_eq!(port(&links), 9202);
}

/// The check never runs, because the test does not yield.
#[tokio::test]
async fn a_voter_sends_no_request_before_the_check_of_its_address() {
    let (commands, mut received) = channel::to_thread(16);
    let commands = Arc::new(commands);
    let mut links = links(&commands);
    links.voters(&logged([(1, 9001), (2, 9002)]));
    links.send(NodeId(2), 7, Request::Fetch(fetch()));
    let ended = received.try_recv().unwrap();
    assert!(matches!(ended, Command::Failed { to: NodeId(2), correlation: 7 }));
    assert!(links.pending[&NodeId(2)].borrow().is_none());
}

#[tokio::test]
async fn links_to_former_voters_are_closed() {
    let (commands, mut received) = channel::to_thread(16);
    let commands = Arc::new(commands);
    let mut links = links(&commands);
    links.reach(Peer { id: NodeId(-2), ..peer(9000) });
    let known = |links: &Links| links.pending.keys().map(|id| id.0).collect::<Vec<_>>();
    links.voters(&logged([(2, 9002), (3, 9003), (4, 9004)]));
    links.leads(Some(NodeId(3)));
    links.voters(&logged([(2, 9002)]));
    assert_eq!(known(&links), [-2, 2, 3], "node 3 leads until it hears that it is removed");
    links.leads(None);
    assert_eq!(known(&links), [-2, 2, 3], "no other leader");
    links.leads(Some(NodeId(2)));
    assert_eq!(known(&links), [-2, 2]);
    assert_eq!(lock(&links.addresses).keys().map(|id| id.0).collect::<Vec<_>>(), [-2, 2]);

    // A leader that is not in the log, then another one.
    links.located(Peer { id: NodeId(5), ..peer(9005) });
    links.leads(Some(NodeId(4)));
    assert_eq!(known(&links), [-2, 2, 5], "it may not be known yet that it leads");
    links.leads(Some(NodeId(5)));
    links.send(NodeId(5), 7, Request::Fetch(fetch()));
    links.leads(Some(NodeId(2)));
    assert_eq!(known(&links), [-2, 2]);
    let ended = received.try_recv().unwrap();
    assert!(matches!(ended, Command::Failed { to: NodeId(5), correlation: 7 }));
    // A task for each that is left.
    while Arc::strong_count(&links.shared) > 3 {
        tokio::task::yield_now().await;
    }
}

async fn next_request(stream: &mut TcpStream) -> Reader {
    let mut frame = vec![0; stream.read_u32().await.unwrap() as usize];
    stream.read_exact(&mut frame).await.unwrap();
    Reader::new(frame.into())
}

async fn respond_with_versions(stream: &mut TcpStream, mut to: Reader, api_keys: Vec<ApiVersion>) {
    let header = decode_request_header(&mut to).unwrap();
    let response = ApiVersionsResponse { api_keys, ..Default::default() };
    let (key, version) = (header.request_api_key, header.request_api_version);
    let frame = encode_response_frame(header.correlation_id, key, version, &response).unwrap();
    stream.write_all(&frame).await.unwrap();
}

#[tokio::test]
async fn a_connection_to_a_node_that_is_no_controller_is_closed() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (commands, _queue) = channel::to_thread(10_000);
    let commands = Arc::new(commands);
    let mut links = links(&commands);
    links.reach(peer(listener.local_addr().unwrap().port()));
    let ask = async {
        for correlation in 0..600 {
            links.send(NodeId(2), correlation, Request::Fetch(fetch()));
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let serve_nothing = async {
        let mut stream = listener.accept().await.unwrap().0;
        let request = next_request(&mut stream).await;
        respond_with_versions(&mut stream, request, Vec::new()).await;
        stream.read_to_end(&mut Vec::new()).await.unwrap();
    };
    tokio::select! {
        () = ask => panic!("the connection stays open"),
        () = serve_nothing => {}
    }
}

#[tokio::test]
async fn a_leader_stays_seen_when_it_is_lost() {
    let (commands, _queue) = channel::to_thread(1);
    let mut links = links(&Arc::new(commands));
    for (is_following, has_seen_leader) in [(false, false), (true, true), (false, true)] {
        links.status(&QuorumStatus { is_following, ..QuorumStatus::default() });
        assert_eq!(links.shared.has_seen_leader.load(Ordering::Relaxed), has_seen_leader);
    }
}

#[tokio::test]
async fn a_connection_that_took_longer_than_its_request_serves_the_next_one() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (commands, _queue) = channel::to_thread(10);
    let commands = Arc::new(commands);
    let mut links = links(&commands);
    links.reach(peer(listener.local_addr().unwrap().port()));
    links.send(NodeId(2), 1, Request::Fetch(fetch()));
    let mut stream = listener.accept().await.unwrap().0;
    let request = next_request(&mut stream).await;

    links.send(NodeId(2), 2, Request::Fetch(Fetch { epoch: Epoch(2), ..fetch() }));
    let served = ApiVersion { api_key: FetchRequest::KEY, min_version: 17, max_version: 17 };
    respond_with_versions(&mut stream, request, vec![served]).await;

    let mut reader = next_request(&mut stream).await;
    decode_request_header(&mut reader).unwrap();
    let request = FetchRequest::decode(&mut reader, 17).unwrap();
    assert_eq!(request.topics[0].partitions[0].current_leader_epoch, 2);
}
