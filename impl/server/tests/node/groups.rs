//! Consumer groups from the view of their members.

use std::path::Path;
use std::time::Duration;

use kraftig_log::disk::simulated::Disk;
use kraftig_server::Node;
use kraftig_wire::messages::describe_groups_request::DescribeGroupsRequest;
use kraftig_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use kraftig_wire::messages::heartbeat_request::HeartbeatRequest;
use kraftig_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use kraftig_wire::messages::join_group_response::JoinGroupResponse;
use kraftig_wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use kraftig_wire::messages::list_groups_request::ListGroupsRequest;
use kraftig_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use kraftig_wire::{ErrorCode, Str, encode_request_frame};

use crate::client::Client;
use crate::{BROKER, connect, format, fresh, start};

/// Settings for groups on a single broker, without an initial delay.
pub(crate) const ALONE: [(&str, &str); 2] =
    [("offsets.topic.replication.factor", "1"), ("group.initial.rebalance.delay.ms", "0")];
pub(crate) const GROUP: Str = Str::from_static("g");

/// A member with the classic protocol, and its connection.
struct Member {
    client: Client,
    group: Str,
    id: Str,
    generation: i32,
}

impl Member {
    async fn new(node: &Node) -> Self {
        Self::of(GROUP, node).await
    }

    async fn of(group: Str, node: &Node) -> Self {
        Self { client: connect(node, BROKER).await, group, id: Str::default(), generation: -1 }
    }

    async fn try_join(&mut self) -> JoinGroupResponse {
        let request = self.join_request();
        self.client.call(9, &request).await
    }

    fn join_request(&self) -> JoinGroupRequest {
        let protocol = JoinGroupRequestProtocol {
            name: Str::from_static("range"),
            metadata: vec![7; 10].into(),
        };
        JoinGroupRequest {
            group_id: self.group.clone(),
            session_timeout_ms: 30_000,
            rebalance_timeout_ms: 30_000,
            member_id: self.id.clone(),
            protocol_type: Str::from_static("consumer"),
            protocols: vec![protocol],
            ..JoinGroupRequest::default()
        }
    }

    /// Joins the group. Returns the members if this one is the leader.
    async fn join(&mut self) -> Vec<Str> {
        self.join_with_id().await.unwrap()
    }

    async fn join_with_id(&mut self) -> Result<Vec<Str>, ErrorCode> {
        let mut joined = self.try_join().await;
        if joined.error_code == ErrorCode::MEMBER_ID_REQUIRED.0 {
            self.id = joined.member_id.clone();
            joined = self.try_join().await;
        }
        if joined.error_code != ErrorCode::NONE.0 {
            return Err(ErrorCode(joined.error_code));
        }
        assert_eq!(joined.member_id, self.id);
        self.generation = joined.generation_id;
        Ok(joined.members.into_iter().map(|member| member.member_id).collect())
    }

    /// Sends an assignment for each of `members`. Returns the own assignment.
    async fn sync(&mut self, members: &[Str]) -> Vec<u8> {
        self.try_sync(members).await.unwrap()
    }

    async fn try_sync(&mut self, members: &[Str]) -> Result<Vec<u8>, ErrorCode> {
        let assignment = |member: &Str| SyncGroupRequestAssignment {
            member_id: member.clone(),
            assignment: member.to_string().into(),
        };
        let request = SyncGroupRequest {
            group_id: self.group.clone(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            protocol_type: Some(Str::from_static("consumer")),
            protocol_name: Some(Str::from_static("range")),
            assignments: members.iter().map(assignment).collect(),
            ..SyncGroupRequest::default()
        };
        let synced = self.client.call(5, &request).await;
        match ErrorCode(synced.error_code) {
            ErrorCode::NONE => Ok(synced.assignment.to_vec()),
            error => Err(error),
        }
    }

    async fn heartbeat(&mut self) -> ErrorCode {
        let request = HeartbeatRequest {
            group_id: self.group.clone(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            group_instance_id: None,
        };
        ErrorCode(self.client.call(4, &request).await.error_code)
    }
}

/// Finds the coordinator, and retries until there is one.
pub(crate) async fn find(node: &Node) {
    let mut client = connect(node, BROKER).await;
    for version in 0..=6 {
        loop {
            let request = FindCoordinatorRequest {
                key: if version < 4 { GROUP } else { Str::default() },
                coordinator_keys: if version < 4 { Vec::new() } else { vec![GROUP] },
                ..FindCoordinatorRequest::default()
            };
            let found = client.call(version, &request).await;
            let (error, id, port) = match found.coordinators.first() {
                Some(found) => (found.error_code, found.node_id, found.port),
                None => (found.error_code, found.node_id, found.port),
            };
            if error == ErrorCode::NONE.0 {
                let address = node.address(BROKER).unwrap();
                assert_eq!((id, port), (1, i32::from(address.port())), "version {version}");
                break;
            }
            assert_eq!(ErrorCode(error), ErrorCode::COORDINATOR_NOT_AVAILABLE);
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_members_share_and_go_on_after_a_restart() {
    let (dir, node) = fresh(&ALONE).await;
    find(&node).await;
    let mut first = Member::new(&node).await;
    assert_eq!(first.join().await, [first.id.clone()]);
    assert_eq!(first.sync(&[first.id.clone()]).await, first.id.as_bytes());
    assert_eq!(first.heartbeat().await, ErrorCode::NONE);

    let mut second = Member::new(&node).await;
    let joined = tokio::spawn(async move {
        let members = second.join().await;
        (second, members)
    });
    while first.heartbeat().await != ErrorCode::REBALANCE_IN_PROGRESS {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let members = first.join().await;
    let (mut second, others) = joined.await.unwrap();
    assert_eq!((members.len(), others.len()), (2, 0), "the first one leads");
    assert_eq!(first.generation, second.generation);
    let (one, other) = tokio::join!(first.sync(&members), second.sync(&[]));
    assert_eq!((one, other), (first.id.as_bytes().to_vec(), second.id.as_bytes().to_vec()));
    node.stop().await;

    let node = start(dir.path(), &ALONE).await;
    // Until the group is loaded, the coordinator accepts any member.
    let states = states(&mut connect(&node, BROKER).await, &[GROUP, GROUP]).await;
    assert_eq!(states, ["Stable"], "what is asked for repeatedly is answered once");
    for member in [&mut first, &mut second] {
        member.client = connect(&node, BROKER).await;
        assert_eq!(member.heartbeat().await, ErrorCode::NONE);
    }
    first.generation -= 1;
    assert_eq!(first.heartbeat().await, ErrorCode::ILLEGAL_GENERATION);

    let listed = second.client.call(5, &ListGroupsRequest::default()).await;
    let [group] = &listed.groups[..] else { panic!("{listed:?}") };
    assert_eq!(
        (&*group.group_id, &*group.group_state, &*group.group_type),
        ("g", "Stable", "classic")
    );

    let leaving = MemberIdentity { member_id: first.id.clone(), ..MemberIdentity::default() };
    let leave = LeaveGroupRequest {
        group_id: GROUP,
        members: vec![leaving],
        ..LeaveGroupRequest::default()
    };
    let left = second.client.call(5, &leave).await;
    assert_eq!((left.error_code, left.members[0].error_code), (0, 0));
    assert_eq!(first.heartbeat().await, ErrorCode::UNKNOWN_MEMBER_ID);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_requests_are_refused_without_a_coordinator() {
    let (_dir, node) = fresh(&ALONE).await;
    let mut client = connect(&node, BROKER).await;
    for (version, protocol) in [(6, Some(Str::default())), (7, None)] {
        let joined = client
            .call(version, &JoinGroupRequest { group_id: GROUP, ..JoinGroupRequest::default() })
            .await;
        assert_eq!(ErrorCode(joined.error_code), ErrorCode::INVALID_SESSION_TIMEOUT);
        assert_eq!(joined.protocol_name, protocol);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_protocol_of_a_member_is_read_once() {
    let (_dir, node) = fresh(&ALONE).await;
    find(&node).await;
    let protocol = |number: usize| JoinGroupRequestProtocol {
        name: Str::from(number.to_string()),
        metadata: vec![7].into(),
    };
    let request = JoinGroupRequest {
        group_id: GROUP,
        session_timeout_ms: 30_000,
        rebalance_timeout_ms: 30_000,
        protocol_type: Str::from_static("consumer"),
        protocols: (0..150_000).map(protocol).collect(),
        ..JoinGroupRequest::default()
    };
    let joined = connect(&node, BROKER).await.call(3, &request).await;
    assert_eq!((joined.error_code, joined.members.len()), (0, 1));
    node.stop().await;
}

/// A rebalance may wait for members that never join. The connections of waiting members do not
/// delay other requests, and may be closed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_that_wait_for_a_generation_do_not_delay_others() {
    let (_dir, node) = fresh(&ALONE).await;
    find(&node).await;
    let mut first = Member::new(&node).await;
    let members = first.join().await;
    first.sync(&members).await;
    let mut waiting = Vec::new();
    for _ in 0..20 {
        let mut member = Member::new(&node).await;
        waiting.push(tokio::spawn(async move { member.join().await }));
    }
    while first.heartbeat().await != ErrorCode::REBALANCE_IN_PROGRESS {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    for member in waiting {
        assert!(!member.is_finished());
        member.abort();
    }
    assert_eq!(first.heartbeat().await, ErrorCode::REBALANCE_IN_PROGRESS);
    node.stop().await;
}

/// A closing consumer does not wait for a response. The group must be able to rebalance without it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_leaves_and_disconnects_while_its_join_is_pending() {
    let (_dir, node) = fresh(&ALONE).await;
    find(&node).await;
    let mut first = Member::new(&node).await;
    let members = first.join().await;
    first.sync(&members).await;

    for is_half_closed in [false, true] {
        let mut second = Member::new(&node).await;
        second.id = second.try_join().await.member_id;
        // No timeout removes this member.
        let join = JoinGroupRequest {
            session_timeout_ms: 600_000,
            rebalance_timeout_ms: 600_000,
            ..second.join_request()
        };
        let leaving = MemberIdentity { member_id: second.id.clone(), ..MemberIdentity::default() };
        let leave = LeaveGroupRequest {
            group_id: GROUP,
            members: vec![leaving],
            ..LeaveGroupRequest::default()
        };
        second.client.send(&encode_request_frame(1, None, 9, &join).unwrap()).await;
        while first.heartbeat().await != ErrorCode::REBALANCE_IN_PROGRESS {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        second.client.send(&encode_request_frame(2, None, 5, &leave).unwrap()).await;
        if is_half_closed {
            second.client.finish_sending().await;
            for id in 1..=2i32 {
                let response = second.client.receive().await.expect("a response");
                assert_eq!(response[..4], id.to_be_bytes());
            }
        }
        drop(second);

        let mut observer = connect(&node, BROKER).await;
        let has_left = async {
            while count_members(&mut observer).await != 1 {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(Duration::from_mins(1), has_left).await.expect("the member has left");
        let members = first.join().await;
        assert_eq!(members, [first.id.clone()]);
        first.sync(&members).await;
    }
    node.stop().await;
}

/// Returns the number of members of the group.
async fn count_members(client: &mut Client) -> usize {
    let request = DescribeGroupsRequest { groups: vec![GROUP], ..DescribeGroupsRequest::default() };
    client.call(5, &request).await.groups[0].members.len()
}

/// Returns the state of each group as soon as its coordinator has loaded it.
pub(crate) async fn states(client: &mut Client, groups: &[Str]) -> Vec<String> {
    let request = DescribeGroupsRequest { groups: groups.to_vec(), ..Default::default() };
    loop {
        let described = client.call(5, &request).await.groups;
        if described.iter().all(|group| group.error_code == 0) {
            return described.into_iter().map(|group| group.group_state.into()).collect();
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn groups_keep_their_acknowledged_state_on_a_full_disk() {
    let metadata = tempfile::tempdir().unwrap();
    let disk = Disk::mount(Path::new("/simulated/groups"));
    format(metadata.path());
    format(disk.path());
    let one_partition = [
        ("log.dirs", "/simulated/groups"),
        ("metadata.log.dir", metadata.path().to_str().unwrap()),
        ("offsets.topic.num.partitions", "1"),
    ];
    let node = start(metadata.path(), &[&ALONE[..], &one_partition].concat()).await;
    find(&node).await;
    form(&node, "g0").await.unwrap();
    disk.set_room(0);
    let mut groups = vec![Str::from_static("g0")];
    let refused = loop {
        let group = format!("g{}", groups.len());
        groups.push(Str::from(&group));
        if let Err(error) = form(&node, &group).await {
            break error;
        }
    };
    assert_eq!(refused, ErrorCode::NOT_COORDINATOR);
    disk.set_room(1 << 30);
    let mut client = connect(&node, BROKER).await;
    let states = states(&mut client, &groups).await;
    let (last, acknowledged) = states.split_last().unwrap();
    assert_eq!(acknowledged, vec!["Stable"; groups.len() - 1]);
    assert_ne!(last, "Stable");
    form(&node, groups.last().unwrap()).await.unwrap();
    node.stop().await;
}

/// Creates a group with one member.
async fn form(node: &Node, group: &str) -> Result<(), ErrorCode> {
    let mut member = Member::of(Str::from(group), node).await;
    let members = member.join_with_id().await?;
    member.try_sync(&members).await.map(drop)
}
