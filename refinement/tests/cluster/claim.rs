//! The central claims: the nodes of a running cluster follow the cores, and a run with two
//! failovers is a path of the models `quorum` and `lifecycle`, and of the quorum's proof. This says
//! nothing about other runs.

use std::fs;
use std::path::Path;

use kraftig_checker::runs::{self, Followed, NotFollowed};
use kraftig_spec::model::lifecycle::ActionKind as Broker;
use kraftig_spec::model::quorum::ActionKind as Voter;
use kraftig_spec::share::partition::Acknowledgement;
use kraftig_spec::transaction::verification::Support;
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::batches;
use tokio::time::sleep;

use crate::admin::{OFFSETS, TRANSACTIONS};
use crate::common::client::Client;
use crate::common::consumer::{Consumer, TOPIC};
use crate::common::producer::Producer;
use crate::common::requests;
use crate::nodes::{Cluster, NODES, RETRY};
use crate::run::{Run, describe, replay};
use crate::share_member::{ShareMember, initialize};

/// Maximum number of tries for what a slow machine can prevent.
const ATTEMPTS: usize = 5;

#[test]
fn three_nodes_over_tcp_refine_the_model() {
    let (run, checked) = Run::refining(|cluster| Box::pin(crash_and_controlled_shutdown(cluster)));
    for (subject, count) in checked.counts() {
        assert!(count > 0, "the run shows nothing about {subject}: {checked:?}");
    }

    for (file, before, after) in [
        // The voters deny the votes that elected the leaders.
        ("quorum.jsonl", r#""granted":true"#, r#""granted":false"#),
        // The controller creates another topic than the requested one.
        ("controller.jsonl", r#""name":"orders""#, r#""name":"others""#),
        // The replicas commit records that do not exist.
        ("partitions.jsonl", r#"{"highWatermark":"#, r#"{"highWatermark":9"#),
    ] {
        let error = replay_tampered(run.path(), file, before, after);
        assert!(error.contains(file) && error.contains("breaks the rule"), "{error}");
    }
}

#[test]
fn three_nodes_over_tcp_take_a_path_of_both_models() {
    let (run, [quorum, lifecycle]) = mapped_run();
    let require = |followed: &Followed, kinds: &[&str]| {
        for kind in kinds {
            assert!(followed.kinds[*kind] > 0, "the run has no action '{kind}': {followed:?}");
        }
    };

    // A slow leader may lose its majority before it stops, so a resignation is not required.
    let followed = quorum.unwrap_or_else(|error| panic!("{error}"));
    require(&followed, &[Voter::Timeout, Voter::PreVote, Voter::Vote].map(Voter::name));
    require(&followed, &[Voter::Propose, Voter::Fetch, Voter::Crash].map(Voter::name));

    let proved = runs::proof::follow(&[run.path().to_owned()]);
    require(&proved.unwrap_or_else(|error| panic!("{error}")), &["vote", "commit", "crash"]);

    let followed = lifecycle.unwrap_or_else(|error| panic!("{error}"));
    require(&followed, &[Broker::Start, Broker::Failover, Broker::Stop].map(Broker::name));
    require(&followed, &[Broker::CreatePartition, Broker::JoinIsr].map(Broker::name));
    // The kill of a process whose logs are flushed is mapped to a power loss.
    let crashes = [Broker::Kill, Broker::PowerLoss].map(|kind| followed.kinds[kind.name()]);
    assert_ne!(crashes, [0, 0], "{followed:?}");
    assert!(followed.controlled_shutdowns > 0, "no controlled shutdown is complete: {followed:?}");
}

#[test]
fn a_change_of_voters_and_a_loaded_snapshot_are_a_path_of_the_proof() {
    let (run, _) = Run::refining(|cluster| Box::pin(snapshot_and_removal(cluster)));
    let proved = runs::proof::follow(&[run.path().to_owned()]);
    let Followed { kinds, notes, .. } = proved.unwrap_or_else(|error| panic!("{error}"));
    assert!(kinds["change the voters"] > 0, "{kinds:?}");
    assert!(!notes.iter().any(|note| note == "loaded snapshots: 0"), "{notes:?}");
}

/// The third voter begins with a snapshot. Then the voters become dynamic, and remove their leader.
async fn snapshot_and_removal(cluster: &mut Cluster) {
    cluster.set("metadata.log.max.record.bytes.between.snapshots", "200");
    cluster.spawn(1);
    cluster.start(2).await;
    cluster.ready(1).await;
    for id in [1, 2] {
        cluster.written(id, "quorum.jsonl", "snapshotTaken", 0).await;
    }
    cluster.start(3).await;
    cluster.make_voters_dynamic().await;
    cluster.remove_voter(cluster.active_controller().await).await;
    cluster.create_topic(TOPIC, &NODES, &[]).await;
}

/// Returns a run, and its paths in `quorum` and `lifecycle`. A correct run may have no mapping, for
/// example with two late requests of one broker. It is then repeated, unless a model refuses it.
fn mapped_run() -> (Run, [Result<Followed, NotFollowed>; 2]) {
    let mut attempts = 0;
    loop {
        attempts += 1;
        let (run, _) = Run::refining(|cluster| Box::pin(two_failovers(cluster)));
        let traces = [run.path().to_owned()];
        let paths = [runs::quorum::follow(&traces), runs::lifecycle::follow(&traces)];
        let errors: Vec<_> = paths.iter().filter_map(|path| path.as_ref().err()).collect();
        let is_refused = errors.iter().any(|error| !matches!(error, NotFollowed::Unmapped(_)));
        // A stalled machine can empty the ISR, and the path then has no real partition.
        let has_partition = |it: &Followed| it.kinds[Broker::CreatePartition.name()] > 0;
        let is_mapped = errors.is_empty() && paths[1].as_ref().is_ok_and(has_partition);
        if is_mapped || is_refused || attempts == ATTEMPTS {
            return (run, paths);
        }
    }
}

/// The active controller crashes, and its successor shuts down. Each restarts after the election.
async fn two_failovers(cluster: &mut Cluster) {
    // A new controller has not seen the crashed broker's listener, and waits for its session.
    cluster.set("broker.session.timeout.ms", "4000");
    cluster.start_all().await;
    cluster.create_topic(TOPIC, &NODES, &[("min.insync.replicas", "2")]).await;

    let crashed = cluster.active_controller().await;
    cluster.kill(crashed);
    cluster.active_controller().await;
    cluster.start(crashed).await;
    cluster.in_sync(TOPIC).await;

    // A broker gives up its controlled shutdown if a heartbeat times out.
    for _ in 0..ATTEMPTS {
        let stopped = cluster.active_controller().await;
        cluster.stop(stopped).await;
        cluster.active_controller().await;
        cluster.start(stopped).await;
        cluster.in_sync(TOPIC).await;
        if cluster.count(stopped, "partitions.jsonl", "controlledShutdownComplete") > 0 {
            break;
        }
    }
}

/// A producer, a transactional producer and a group work while the leader of their partition
/// crashes, and while their coordinator shuts down. A transaction is open during each fault. Then a
/// share group accepts a record.
async fn crash_and_controlled_shutdown(cluster: &mut Cluster) {
    cluster.start_all().await;
    // With one segment, a fetch returns the whole log.
    cluster.create_topic(TOPIC, &NODES, &[("message.timestamp.type", "LogAppendTime")]).await;
    let mut transactions = client_of(cluster, TRANSACTIONS).await;
    let mut producer = Producer::start(&mut transactions, "copier", Support::Adds).await;

    begin(cluster, producer, 1).await;
    let crashed = cluster.leader(TOPIC).await;
    cluster.kill(crashed);
    finish(cluster, &mut producer, true).await;
    restart(cluster, crashed).await;

    begin(cluster, producer, 2).await;
    let stopped = cluster.leader(TRANSACTIONS).await;
    cluster.stop(stopped).await;
    finish(cluster, &mut producer, false).await;
    restart(cluster, stopped).await;

    let mut groups = client_of(cluster, OFFSETS).await;
    assert_eq!(Consumer::new("members").fetch(&mut groups, true).await, Ok(2));
    assert_eq!(Consumer::new("copier").fetch(&mut groups, true).await, Ok(1));
    // Each round has a plain batch, a transactional one, and a marker. A new leader may need a
    // moment until its high watermark covers them.
    while !matches!(read_committed(cluster).await, (6.., 1)) {
        sleep(RETRY).await;
    }

    let topic_id = initialize(cluster).await;
    let mut member = ShareMember::new("member", client_of(cluster, TOPIC).await, topic_id);
    assert_eq!(member.fetch(1).await, [(0..=0, 1)]);
    assert_eq!(member.acknowledge(0, Acknowledgement::ACCEPT).await, ErrorCode::NONE);
}

/// Writes a record, lets a member of a group commit an offset, and opens a transaction.
async fn begin(cluster: &Cluster, producer: Producer, offset: i64) {
    let mut leader = client_of(cluster, TOPIC).await;
    assert_eq!(leader.produce(TOPIC, 0, b"value").await.0, ErrorCode::NONE.0);

    let mut groups = client_of(cluster, OFFSETS).await;
    let mut member = Consumer::new("members");
    member.join_alone(&mut groups).await;
    member.commit(&mut groups, offset).await;
    assert_eq!(member.leave(&mut groups, 5).await, ErrorCode::NONE);

    assert_eq!(producer.produce(&mut leader, TOPIC, 0).await, ErrorCode::NONE);
    let committed = producer.commit_offset(&mut groups, "copier", TOPIC, offset).await;
    assert_eq!(committed, ErrorCode::NONE);
    read_committed(cluster).await;
}

/// Ends the open transaction, and waits for its markers.
async fn finish(cluster: &Cluster, producer: &mut Producer, commits: bool) {
    let mut coordinator = client_of(cluster, TRANSACTIONS).await;
    assert_eq!(producer.end(&mut coordinator, commits).await, ErrorCode::NONE);
    producer
        .reaches(&mut coordinator, if commits { "CompleteCommit" } else { "CompleteAbort" })
        .await;
}

async fn restart(cluster: &mut Cluster, id: i32) {
    cluster.start(id).await;
    for topic in [TOPIC, OFFSETS, TRANSACTIONS] {
        cluster.in_sync(topic).await;
    }
}

/// Connects to the leader of a topic.
async fn client_of(cluster: &Cluster, topic: &str) -> Client {
    let id =
        if topic == TOPIC { cluster.leader(topic).await } else { cluster.coordinator(topic).await };
    cluster.client(id).await
}

/// Returns the numbers of batches and of aborted transactions that a consumer receives.
async fn read_committed(cluster: &Cluster) -> (usize, usize) {
    let mut request = requests::fetch(TOPIC, 0, 0);
    request.isolation_level = 1;
    loop {
        let mut response = client_of(cluster, TOPIC).await.call(12, &request).await;
        let read = response.responses.remove(0).partitions.remove(0);
        if read.error_code == ErrorCode::NONE.0 {
            let aborted = read.aborted_transactions.map_or(0, |aborted| aborted.len());
            return (batches(read.records.unwrap_or_default()).count(), aborted);
        }
        sleep(RETRY).await;
    }
}

/// Replaces a text in one trace of each node, and returns why the replay refuses the result.
fn replay_tampered(directory: &Path, file: &str, before: &str, after: &str) -> String {
    let paths = NODES.map(|id| directory.join(id.to_string()).join(file));
    let originals = paths.each_ref().map(|path| fs::read_to_string(path).unwrap());
    assert!(originals.iter().any(|text| text.contains(before)), "no {file} contains {before}");
    let write = |change: &dyn Fn(&str) -> String| {
        for (path, text) in paths.iter().zip(&originals) {
            fs::write(path, change(text)).unwrap();
        }
    };
    write(&|text| text.replace(before, after));
    let errors = replay(directory).expect_err(file);
    write(&str::to_owned);
    describe(&errors)
}
