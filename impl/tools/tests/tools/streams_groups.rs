//! Calls `kraftig streams-groups` as a user does, with a running node.

use kraftig_client::To;
use kraftig_wire::messages::streams_group_heartbeat_request::{
    StreamsGroupHeartbeatRequest, Subtopology, TopicInfo, Topology,
};
use kraftig_wire::messages::streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;
use serde_json::{Value, json};

use super::consumer_groups::table;
use super::json::parsed;
use super::records::{client, write};
use super::*;

const REPARTITION: &str = "app-words-repartition";
const CHANGELOG: &str = "app-counts-changelog";
const RESET: &str = "--reset-offsets --group app";

fn heartbeat(
    node: &Node,
    member_epoch: i32,
    fields: StreamsGroupHeartbeatRequest,
) -> StreamsGroupHeartbeatResponse {
    let (group_id, member_id) = ("app".into(), "member".into());
    let request = StreamsGroupHeartbeatRequest { group_id, member_id, member_epoch, ..fields };
    let client = client(node);
    let response = client.send(To::Group("app"), &request, |response| response.error_code);
    let response = tokio::runtime::Runtime::new().unwrap().block_on(response).unwrap();
    assert_eq!(response.error_code, 0, "{:?}", response.error_message);
    response
}

/// Joins the group `app`, and waits for the tasks. The first subtopology reads the topics `in` and
/// `table`, which is also a changelog. The second one reads a repartition topic.
fn join(node: &Node) {
    let topic = |name: &str| TopicInfo { name: name.into(), ..TopicInfo::default() };
    let first = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["in".into(), "table".into()],
        state_changelog_topics: vec![topic("table")],
        repartition_sink_topics: vec![REPARTITION.into()],
        ..Subtopology::default()
    };
    let second = Subtopology {
        subtopology_id: "1".into(),
        repartition_source_topics: vec![topic(REPARTITION)],
        state_changelog_topics: vec![topic(CHANGELOG)],
        ..Subtopology::default()
    };
    let joining = StreamsGroupHeartbeatRequest {
        rebalance_timeout_ms: 300_000,
        process_id: Some("process".into()),
        topology: Some(Topology { epoch: 0, subtopologies: vec![first, second] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..StreamsGroupHeartbeatRequest::default()
    };
    let mut response = heartbeat(node, 0, joining);
    while response.active_tasks.as_ref().is_none_or(Vec::is_empty) {
        response = heartbeat(node, response.member_epoch, StreamsGroupHeartbeatRequest::default());
    }
}

fn leave(node: &Node) {
    heartbeat(node, -1, StreamsGroupHeartbeatRequest::default());
}

fn groups(node: &Node, flags: &str) -> (String, i32) {
    node.run(&format!("streams-groups {flags}"))
}

/// Returns a node with five records in `in`. The group `app` has no member, the offset 2 there, and
/// an offset in its repartition topic.
fn stopped() -> Node {
    let at_once = [
        ("group.streams.initial.rebalance.delay.ms", "0"),
        ("group.streams.assignment.interval.ms", "0"),
    ];
    let node = Node(DevNode::start(&at_once).unwrap());
    for topic in ["in", "table"] {
        assert_eq!(node.run(&format!("topics --create --topic {topic} --partitions 1")).1, 0);
    }
    write(&node, "in", 5);
    join(&node);
    leave(&node);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("offsets.csv");
    std::fs::write(&file, format!("in,0,2\n{REPARTITION},0,0\n")).unwrap();
    let reset = groups(&node, &format!("{RESET} --from-file {} --execute", file.display()));
    assert_eq!(reset.1, 0, "{}", reset.0);
    node
}

/// Returns the topic and the offset of each partition in the description of the group.
fn offsets(node: &Node) -> Value {
    let described = parsed(node, "streams-groups --describe --group app");
    let partitions = described[0]["partitions"].as_array().unwrap();
    partitions.iter().map(|it| json!([it["topic"], it["currentOffset"]])).collect()
}

/// Waits until the broker lists exactly these topics.
fn await_topics(node: &Node, expected: &[&str]) {
    let list = || node.run("topics --list --exclude-internal").0;
    let mut listed = list();
    while listed.lines().count() > expected.len() {
        listed = list();
    }
    assert_eq!(listed.lines().collect::<Vec<_>>(), expected);
}

#[test]
fn a_member_is_shown_and_protects_its_group() {
    let node = stopped();
    assert_eq!(groups(&node, "--describe --group app"), (String::new(), 0));
    join(&node);
    assert_eq!(table(&groups(&node, "--list --state stable").0)[1], ["app", "Stable"]);
    assert_eq!(table(&node.run("groups --list --streams").0)[1], ["app", "Streams", "streams"]);
    assert_eq!(
        table(&groups(&node, "--describe --group app --verbose").0)[1..],
        [
            ["app", REPARTITION, "0", "0", "-", "0", "0"],
            ["app", "in", "0", "2", "-", "5", "3"],
            ["app", "table", "0", "-", "-", "0", "0"],
        ]
    );
    let members = groups(&node, "--describe --all-groups --members").0;
    assert!(members.ends_with(" ACTIVE: 0:[0]; 1:[0]; \n"), "{members}");
    let described = parsed(&node, "streams-groups --describe --group app --members");
    assert_eq!(described[0]["members"][0]["assignment"]["active"], json!({"0": [0], "1": [0]}));
    let state = groups(&node, "--describe --group app --state").0;
    assert_eq!(table(&state)[1][3..], ["sticky", "Stable", "1"]);
    let missing = "\nError: No topology description is stored for streams group 'app'.\n";
    assert_eq!(groups(&node, "--describe --group app --topology"), (missing.to_owned(), 1));

    let status: Value = serde_json::from_str(&node.run("status --json").0).unwrap();
    let summary = ["type", "state", "members", "lag"].map(|it| status["groups"][0][it].clone());
    assert_eq!(summary, [json!("streams"), json!("Stable"), json!(1), json!(3)]);

    for refused in ["--delete", "--reset-offsets --all-input-topics --to-latest --execute"] {
        let call = format!("--group app {refused} --delete-all-internal-topics");
        assert_eq!(groups(&node, &call).1, 1, "{refused}");
    }
    assert_eq!(groups(&node, "--delete-offsets --group app --all-input-topics").1, 1);
    assert_eq!(offsets(&node)[1], json!(["in", 2]));
    await_topics(&node, &[CHANGELOG, REPARTITION, "in", "table"]);
}

#[test]
fn offsets_of_input_topics_are_reset_and_deleted() {
    let node = stopped();
    let export = format!("{RESET} --all-input-topics --to-latest --dry-run --export");
    assert_eq!(groups(&node, &export), ("in,0,5\n\n".to_owned(), 0));
    assert_eq!(groups(&node, &format!("{RESET} --input-topic in:0 --shift-by 1 --execute")).1, 0);
    assert_eq!(offsets(&node), json!([[REPARTITION, 0], ["in", 3]]));
    assert_eq!(groups(&node, "--delete-offsets --group app --all-input-topics").1, 0);
    assert_eq!(offsets(&node), json!([[REPARTITION, 0]]));
}

#[test]
fn the_tool_of_consumer_groups_names_the_other_kind_and_resets_its_offsets() {
    let node = stopped();
    let (text, status) = node.run("consumer-groups --describe --group app");
    assert!(text.ends_with("Group app is not a consumer group.\n") && status == 1, "{text}");
    let reset = format!("consumer-groups {RESET} --all-topics --to-latest --execute");
    assert_eq!(node.run(&reset).1, 0);
    assert_eq!(offsets(&node)[1], json!(["in", 5]));
}

#[test]
fn only_internal_topics_are_deleted_and_only_after_a_reset() {
    let node = stopped();
    let reset = |flags: &str| groups(&node, &format!("{RESET} --to-earliest {flags}"));
    for (flags, why) in [
        ("--all-input-topics --execute --delete-internal-topic table", "no internal topic"),
        ("--input-topic table --execute --delete-all-internal-topics", "not part of the group"),
        ("--all-input-topics --dry-run --delete-all-internal-topics", ""),
    ] {
        let (text, status) = reset(flags);
        assert!(text.contains(why) && status == 1, "{flags}: {text}");
    }
    assert_eq!(offsets(&node)[1], json!(["in", 2]));
    let one = format!("--all-input-topics --execute --delete-internal-topic {CHANGELOG}");
    assert_eq!(reset(&one).1, 0);
    await_topics(&node, &[REPARTITION, "in", "table"]);
    assert_eq!(offsets(&node)[1], json!(["in", 0]));
}

#[test]
fn a_group_is_deleted_with_its_internal_topics() {
    let node = stopped();
    for flag in ["--dry-run", "--all-input-topics", "--members", "--delete-internal-topic x"] {
        let refused = groups(&node, &format!("--delete --group app {flag}"));
        assert_eq!(refused, (String::new(), 1), "{flag}");
    }
    let consumers = "consumer-groups --reset-offsets --group c --topic in --to-latest --execute";
    assert_eq!(node.run(consumers).1, 0);
    let (text, status) =
        groups(&node, "--delete --group app --group c --delete-all-internal-topics");
    assert!(text.contains("Group 'c' does not exist or is not a streams group."), "{text}");
    assert!(text.ends_with("streams groups ('app') was successful.\n") && status == 1, "{text}");
    assert_eq!(groups(&node, "--list"), (String::new(), 0));
    assert_eq!(node.run("consumer-groups --list").0, "c\n");
    await_topics(&node, &["in", "table"]);
}
