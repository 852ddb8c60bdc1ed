//! The central claim: a running cluster refines the model.
//!
//! Three nodes run in this process, with real sockets, files and clocks, and write traces. The
//! replay passes every traced event to the functions that the checker explores. The run refines the
//! model if these functions return the traced effects, every received message was sent, and the
//! invariants hold after each step. The second test shows that the replay can fail.

#[path = "../../impl/server/tests/common/mod.rs"]
mod common;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use kraftig_refinement::replay::{ReplayError, Together, Trace, replay_together};
use kraftig_refinement::{brokers, decisions};
use kraftig_server::{Node, ServerOptions};
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::create_topics_request::CreatableReplicaAssignment;
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use tokio::time::{sleep, timeout};

use common::{BROKER, CONTROLLER, Cluster, connect};

const NODES: [i32; 3] = [1, 2, 3];
const TOPIC: &str = "orders";
/// Number of records that each leader of the partition acknowledges.
const RECORDS: i64 = 5;
const RETRY: Duration = Duration::from_millis(10);

/// The text of each trace, by the name of its file and by node.
type Traces = BTreeMap<&'static str, [String; 3]>;
const QUORUM: &str = "quorum.jsonl";
const DECISIONS: &str = "controller.jsonl";
const PARTITIONS: &str = "partitions.jsonl";

/// The traces of the run that both tests share.
static TRACES: LazyLock<Traces> = LazyLock::new(|| {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let run = async { timeout(Duration::from_mins(5), Box::pin(run(directory.path()))).await };
    runtime.block_on(run).expect("the run ends");
    let read =
        |id, file| fs::read_to_string(directory.path().join(format!("{id}/{file}"))).unwrap();
    [QUORUM, DECISIONS, PARTITIONS].map(|file| (file, NODES.map(|id| read(id, file)))).into()
});

#[test]
fn three_nodes_over_tcp_refine_the_model() {
    let (quorum, decisions, partitions) = replay(&TRACES).unwrap_or_else(|error| panic!("{error}"));

    // The run was not vacuous.
    let elections: u64 = quorum.nodes.iter().map(|(_, node)| node.elections).sum();
    assert!(elections >= 2 && quorum.messages > 0, "{elections} elections");
    assert!(decisions.terms >= 2 && decisions.decisions > 0, "{decisions:?}");
    let leaders = TRACES[PARTITIONS].iter().filter(|trace| trace.contains(r#""leads""#));
    assert!(leaders.count() >= 2, "the partition had only one leader");
    assert!(partitions.committed >= 2 * RECORDS, "{partitions:?}");
}

#[test]
fn a_tampered_trace_is_refused() {
    for (file, before, after) in [
        // The voters deny the votes that elected the leaders.
        (QUORUM, r#""granted":true"#, r#""granted":false"#),
        // The controller creates another topic than the requested one.
        (DECISIONS, r#""name":"orders""#, r#""name":"others""#),
        // The replicas commit records that do not exist.
        (PARTITIONS, r#"{"highWatermark":"#, r#"{"highWatermark":9"#),
    ] {
        let mut traces = TRACES.clone();
        traces.insert(file, TRACES[file].each_ref().map(|trace| trace.replace(before, after)));
        assert!(traces != *TRACES, "no {file} contains {before}");
        let error = replay(&traces).expect_err(file).to_string();
        assert!(error.contains(file) && error.contains("the model "), "{error}");
    }
}

/// Replays the quorum, the controllers and the partitions, each with the traces of all nodes.
fn replay(
    traces: &Traces,
) -> Result<(Together, decisions::Replayed, brokers::Replayed), ReplayError> {
    let directory = tempfile::tempdir().unwrap();
    let files = |file| {
        let paths = NODES.map(|id| directory.path().join(format!("{id}-{file}")));
        paths.iter().zip(&traces[file]).for_each(|(path, text)| fs::write(path, text).unwrap());
        paths
    };
    let voters = files(QUORUM).map(|path| Trace::files(&[path]).unwrap());
    Ok((
        replay_together(voters.into())?,
        decisions::replay(&files(DECISIONS))?,
        brokers::replay(&files(PARTITIONS))?,
    ))
}

/// Writes to a replicated topic while the node that leads it and the quorum is restarted.
async fn run(traces: &Path) {
    let cluster = Cluster::combined(3);
    let start = async |id: i32, controlled_shutdown: &str| {
        // A slow machine must not fence a broker.
        let session = ("broker.session.timeout.ms", "300000");
        let config =
            cluster.config(id, &[session, ("controlled.shutdown.enable", controlled_shutdown)]);
        let options = ServerOptions { trace: None, trace_dir: Some(traces.join(id.to_string())) };
        (id, Node::start(config, options).await.unwrap())
    };
    let started = tokio::join!(start(1, "true"), start(2, "true"), start(3, "true"));
    let mut nodes = BTreeMap::from(<[_; 3]>::from(started));

    let leader = active_controller(&nodes[&1]).await;
    create_topic(&nodes[&leader], leader).await;
    produce(&nodes).await;

    nodes.remove(&leader).unwrap().stop().await;
    produce(&nodes).await;

    // This node stops last. It has no majority then, which a controlled shutdown would wait for.
    let (_, restarted) = start(leader, "false").await;
    let mut client = connect(&restarted, BROKER).await;
    client.partition(TOPIC, |partition| partition.isr_nodes.len() == 3).await;
    for node in nodes.into_values().chain([restarted]) {
        node.stop().await;
    }
}

async fn active_controller(node: &Node) -> i32 {
    let mut client = connect(node, CONTROLLER).await;
    let request = DescribeClusterRequest { endpoint_type: 2, ..Default::default() };
    loop {
        match client.call(2, &request).await.controller_id {
            -1 => sleep(RETRY).await,
            id => return id,
        }
    }
}

/// Creates a topic with one partition, which has a replica on each node.
async fn create_topic(node: &Node, leader: i32) {
    let mut broker_ids = NODES.to_vec();
    broker_ids.sort_by_key(|id| *id != leader);
    let mut request = common::requests::create(&[TOPIC], -1);
    request.topics[0].replication_factor = -1;
    request.topics[0].assignments =
        vec![CreatableReplicaAssignment { partition_index: 0, broker_ids }];
    let mut client = connect(node, BROKER).await;
    // If the active controller changes, a repeated request may find the topic of the first one.
    let created = [ErrorCode::NONE.0, ErrorCode::TOPIC_ALREADY_EXISTS.0];
    while !created.contains(&client.call(7, &request).await.topics[0].error_code) {
        sleep(RETRY).await;
    }
}

/// Writes records with `acks=all`. Tries one node after the other, because only the leader accepts
/// them.
async fn produce(nodes: &BTreeMap<i32, Node>) {
    let mut acknowledged = 0;
    for node in nodes.values().cycle() {
        let mut client = connect(node, BROKER).await;
        while client.produce(TOPIC, 0, b"value").await.0 == ErrorCode::NONE.0 {
            acknowledged += 1;
            if acknowledged == RECORDS {
                return;
            }
        }
        sleep(RETRY).await;
    }
}
