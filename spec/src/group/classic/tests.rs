//! The rules of the classic protocol as test scripts: the events of a group, each followed by its
//! effects.

mod kafka;

use bytes::Bytes;

use super::known_to_all;
use crate::group::test_scripts::{Embedded, TestGroup, check};
use crate::group::{Commit, Error, Kind, Protocol};

const RULES: &[&str] = &[
    "A group is created, assigns its partitions, rebalances and becomes empty (KIP-62)
     > sessions
     > 1 join old new=a
       write 0; session a in 300000; join in 3000
     > 2 join old new=b
       session b in 300000
     > fire join
       join in 3000
     > fire join
       no join; 1 a is in 1 range, a leads, a=t, b=t; session a in 10000; 2 b is in 1 range, a leads; session b
       in 10000; sync in 60000
     > 3 sync b 1
     > describe
       CompletingRebalance consumer, a/host wants nothing reads nothing, b/host wants nothing reads nothing
     > 4 sync a 1 a=p0 b=p1
       no sync; write 1 range, a leads, a reads p0, b reads p1; 4 reads p0; session a in 10000; 3 reads p1;
       session b in 10000
     > describe
       Stable consumer range, a/host wants t reads p0, b/host wants t reads p1
     > 5 heartbeat a 1
       session a in 10000; 5 ok
     > 6 leave b
       no session b; no sync; join in 60000; 6 b left
     > 7 heartbeat a 1
       session a in 10000; 7 RebalanceInProgress
     > 8 join a
       no join; 8 a is in 2 range, a leads, a=t; session a in 10000; sync in 60000
     > 9 leave a
       no session a; no sync; no join; write 3; 9 a left
     > describe
       Empty consumer
     > replay
     > describe
       Empty consumer",
    "A new member receives its id and joins with it; a rebalance waits for members with an unused id (KIP-394)
     > 1 join new=a
       write 0; pending a in 10000; 1 MemberIdRequired a
     > 2 join a
       no pending a; join in 3000
     > fire join
       no join; 2 a is in 1 range, a leads, a=t; sync in 60000
     > 3 sync a 1 a=p0
       no sync; write 1 range, a leads, a reads p0; 3 reads p0
     > 4 join new=b
       pending b in 10000; 4 MemberIdRequired b
     > 5 join new=c
       pending c in 10000; 5 MemberIdRequired c
     > 6 join a
       no sync; join in 60000
     > 7 join b
       no pending b
     > fire pending c
       no join; 6 a is in 2 range, a leads, a=t, b=t; 7 b is in 2 range, a leads; sync in 60000
     > 8 join c
       8 UnknownMemberId c",
    "A member that leaves before it has joined with its id does not cause or delay a rebalance (KAFKA-7909)
     > stable a
     > 1 join new=b
       pending b in 10000; 1 MemberIdRequired b
     > 2 leave b
       no pending b; 2 b left
     > 3 heartbeat a 1
       3 ok
     > 4 join new=c
       pending c in 10000; 4 MemberIdRequired c
     > 5 join a
       no sync; join in 60000
     > 6 leave c
       no pending c; no join; 5 a is in 2 range, a leads, a=t; sync in 60000; 6 c left",
    "Each new member extends the delay of the first rebalance, up to the rebalance timeout (KIP-134)
     > 1 join old new=a rebalance=7000
       write 0; join in 3000
     > 2 join old new=b rebalance=7000
     > fire join
       join in 3000
     > 3 join old new=c rebalance=7000
     > fire join
       join in 1000
     > 4 join old new=d rebalance=7000
     > fire join
       no join; 1 a is in 1 range, a leads, a=t, b=t, c=t, d=t; 2 b is in 1 range, a leads; 3 c is in 1 range, a
       leads; 4 d is in 1 range, a leads; sync in 7000",
    "Each member votes for its preferred protocol of those that all members support
     > 1 join old new=a x=1 y=1 z=1
       write 0; join in 3000
     > 2 join old new=b y=2 z=2
     > 3 join old new=c w=3 y=3 z=3
     > 4 join old new=d w=4
       4 InconsistentGroupProtocol
     > 5 join old new=d type=connect y=4
       5 InconsistentGroupProtocol
     > fire join
       join in 3000
     > fire join
       no join; 1 a is in 1 y, a leads, a=1, b=2, c=3; 2 b is in 1 y, a leads; 3 c is in 1 y, a leads; sync in
       60000",
    "A group is not created by a member without a protocol
     > 1 join type=consumer
       1 InconsistentGroupProtocol
     > 2 join type= x=1
       2 InconsistentGroupProtocol
     > 3 join a
       3 UnknownMemberId a
     > describe
       no group",
    "Session timeouts have bounds; for old clients without a rebalance timeout, the session timeout applies
     > 1 join a session=5999
       1 InvalidSessionTimeout a
     > 2 join a session=1800001
       2 InvalidSessionTimeout a
     > 3 join old new=b session=6000 rebalance=-1
       write 0; join in 3000
     > fire join
       no join; 3 b is in 1 range, b leads, b=t; sync in 6000",
    "A new member whose JoinGroup is pending for 5 minutes is removed (KAFKA-7610); existing members are not
     > stable a b
     > 1 join old new=c
       no sync; join in 60000
     > 2 join a
     > fire session a
     > fire session c
       1 UnknownMemberId; c is out: it was silent for longer than its session timeout
     > 3 join b
       no join; 2 a is in 2 range, a leads, a=t, b=t; 3 b is in 2 range, a leads; sync in 60000
     > 4 sync b 2
     > fire session b",
    "Members that do not join a rebalance in time are removed
     > stable a b
     > 1 join b range=u
       no sync; join in 60000
     > fire join
       no join; a is out: it did not join the rebalance in time; 1 b is in 2 range, b leads, b=u; sync in 60000
     > 2 heartbeat a 1
       2 UnknownMemberId",
    "A member that joins again causes a rebalance if it leads or has changed; otherwise it receives the generation
     > joined a b
     > 1 join a
       1 a is in 1 range, a leads, a=t, b=t
     > 2 join b
       2 b is in 1 range, a leads
     > 3 sync a 1
       write 1 range, a leads, a reads nothing, b reads nothing; 3 reads nothing
     > 4 join b
       4 b is in 1 range, a leads
     > 5 join a
       no sync; join in 60000
     > 6 join b range=u
       no join; 5 a is in 2 range, a leads, a=t, b=u; 6 b is in 2 range, a leads; sync in 60000
     > 7 join b range=v
       no sync; join in 60000",
    "Every request has a response, even if the member repeats it (KAFKA-20938)
     > joined a b
     > 1 sync b 1
     > 2 sync b 1
       1 NotCoordinator
     > 3 join b range=u
       2 RebalanceInProgress; no sync; join in 60000
     > 4 join b range=u
       3 NotCoordinator b",
    "The pending request of a removed member is answered before the request that removes it
     > joined a b
     > 1 sync b 1
     > 2 leave b
       1 UnknownMemberId; no sync; join in 60000; 2 b left
     > 3 join old new=c
     > 4 leave c
       3 UnknownMemberId; 4 c left",
    "A rebalance ends requests that wait for the assignment
     > joined a b
     > 1 sync b 1
     > 2 join old new=c
       no sync; 1 RebalanceInProgress; join in 60000
     > 3 sync a 1 a=p0
       3 RebalanceInProgress
     > 4 join a
     > 5 join b
       no join; 4 a is in 2 range, a leads, a=t, b=t, c=t; 5 b is in 2 range, a leads; 2 c is in 2 range, a
       leads; sync in 60000",
    "Members that do not sync in time are removed (KAFKA-12890)
     > joined a b
     > 1 sync a 1 a=p0 b=p1
       write 1 range, a leads, a reads p0, b reads p1; 1 reads p0
     > 2 heartbeat b 1
       2 ok
     > fire sync
       b is out: it did not ask for its assignment in time; no sync; join in 60000
     > 3 join a
       no join; 3 a is in 2 range, a leads, a=t; sync in 60000",
    "Requests must name a member, its generation and its protocol
     > 1 sync a 1
       1 UnknownMemberId
     > 2 heartbeat a 1
       2 UnknownMemberId
     > 3 leave a
       3 a UnknownMemberId
     > joined a
     > 4 sync b 1
       4 UnknownMemberId
     > 5 sync a 0
       5 IllegalGeneration
     > 6 sync a 1 type=connect
       6 InconsistentGroupProtocol
     > 7 sync a 1 protocol=x
       7 InconsistentGroupProtocol
     > 8 heartbeat a 0
       8 IllegalGeneration
     > 9 heartbeat a 1
       9 ok
     > 10 heartbeat a 1 static=i
       10 UnknownMemberId
     > 11 sync a 1 type=consumer protocol=range
       no sync; write 1 range, a leads, a reads nothing; 11 reads nothing",
    "A restarted static member replaces its previous id without a rebalance, and that id is fenced (KIP-345, KAFKA-10284)
     > stable a=i b=j
     > 1 join new=c static=j host=/other
       write 1 range, a leads, a reads pa, c reads pb; 1 c is in 1 range, a leads
     > 2 sync c 1 static=j
       2 reads pb
     > 3 heartbeat b 1 static=j
       3 FencedInstanceId
     > 4 heartbeat b 1
       4 UnknownMemberId
     > 5 join b static=j
       5 FencedInstanceId b
     > 6 leave b static=j
       6 j FencedInstanceId
     > replay
     > 7 heartbeat c 1 static=j
       7 ok
     > describe
       Stable consumer range, a/host wants t reads pa, c/other wants t reads pb",
    "A restarted static leader skips the assignment (KIP-814); a client that does not support this does not lead
     > stable a=i b
     > 1 join new=c static=i skip
       write 1 range, c leads, b reads pb, c reads pa; 1 c is in 1 range, c leads, b=t, c=t, nothing to assign
     > 2 join new=d static=i
       write 1 range, d leads, b reads pb, d reads pa; 2 d is in 1 range, c leads",
    "A restarted static member with other topics causes a rebalance (KAFKA-12759)
     > 1 join old new=a static=i range=t,u
       write 0; join in 3000
     > fire join
       no join; 1 a is in 1 range, a leads, a=t,u; sync in 60000
     > 2 sync a 1 a=p0
       no sync; write 1 range, a leads, a reads p0; 2 reads p0
     > 3 join new=b static=i range=u,t
       write 1 range, b leads, b reads p0; 3 b is in 1 range, a leads
     > 4 join new=c static=i range=u
       no sync; no join; 4 c is in 2 range, c leads, c=u; sync in 60000",
    "A restarted static member causes a rebalance if the selected protocol changes
     > 1 join old new=a static=i x=t y=t
       write 0; join in 3000
     > fire join
       no join; 1 a is in 1 x, a leads, a=t; sync in 60000
     > 2 sync a 1 a=p0
       no sync; write 1 x, a leads, a reads p0; 2 reads p0
     > 3 join new=b static=i y=t
       no sync; no join; 3 b is in 2 y, b leads, b=t; sync in 60000",
    "A static member that restarts during the assignment causes a rebalance (KAFKA-9801)
     > joined a=i b=j
     > 1 sync b 1
     > 2 join new=c static=j
       1 FencedInstanceId; no sync; join in 60000
     > 3 sync a 1
       3 RebalanceInProgress
     > 4 join a
       no join; 4 a is in 2 range, a leads, a=t, c=t; 2 c is in 2 range, a leads; sync in 60000
     > 5 join new=d static=i
       no sync; join in 60000
     > 6 join new=e static=i
       5 FencedInstanceId d",
    "Static members that do not join a rebalance remain until their sessions end (KAFKA-8220)
     > stable a=i b
     > 1 join b range=u
       no sync; join in 60000
     > fire join
       no join; 1 b is in 2 range, b leads, a=t, b=u; sync in 60000
     > 2 sync b 2 a=p0 b=p1
       no sync; write 2 range, b leads, a reads p0, b reads p1; 2 reads p1
     > 3 leave b
       no sync; join in 60000; 3 b left
     > fire join
       no join; join in 60000
     > fire session a
       a is out: it was silent for longer than its session timeout; no join; write 3",
    "One request removes several members; a static member can be named by its group.instance.id alone
     > stable a b c=i
     > 1 leave static=i
       no sync; join in 60000; 1 i left
     > 2 leave static=i
       2 i UnknownMemberId
     > 3 leave
       3 unnamed UnknownMemberId
     > 4 leave a b x a
       no join; write 2; 4 a left, b left, x UnknownMemberId, a UnknownMemberId",
    "A group has at most group.max.size members
     > max 2
     > 1 join old new=a
       write 0; join in 3000
     > 2 join old new=b
     > 3 join old new=c
       3 GroupMaxSizeReached
     > fire join
       join in 3000
     > fire join
       no join; 1 a is in 1 range, a leads, a=t, b=t; 2 b is in 1 range, a leads; sync in 60000
     > 4 join new=c
       4 GroupMaxSizeReached
     > 5 join b
       5 b is in 1 range, a leads",
    "If the limit was lowered, the first members to join remain
     > stable a b c
     > max 2
     > replay
       no sync; join in 60000
     > 1 join b
     > 2 join c
     > 3 join a
       3 GroupMaxSizeReached; no join; 1 b is in 2 range, b leads, b=t, c=t; 2 c is in 2 range, b leads; sync in
       60000",
    "A generation that is too large for the log is rejected, and the other members continue to wait
     > joined a b
     > capacity 5
     > 1 sync b 1
     > 2 sync a 1 a=p0 b=p1
       2 TooLarge
     > describe
       CompletingRebalance consumer, a/host wants nothing reads nothing, b/host wants nothing reads nothing
     > 3 sync a 1 a=0 b=1
       no sync; write 1 range, a leads, a reads 0, b reads 1; 3 reads 0; 1 reads 1",
    "A restarted static member causes a rebalance if its generation is too large for the log
     > stable a=i
     > capacity 3
     > 1 join new=b static=i range=t
       write 1 range, b leads, b reads pa; 1 b is in 1 range, a leads
     > capacity 2
     > 2 join new=c static=i range=t
       no sync; no join; 2 c is in 2 range, c leads, c=t; sync in 60000",
    "A rebalance timeout of 0 does not cause a busy loop
     > 1 join old new=a static=i rebalance=0
       write 0; join in 3000
     > fire join
       no join; 1 a is in 1 range, a leads, a=t; sync in 0
     > 2 sync a 1 a=p0
       no sync; write 1 range, a leads, a reads p0; 2 reads p0
     > 3 join old new=b rebalance=0
       no sync; join in 0
     > 4 leave b
       3 UnknownMemberId; 4 b left
     > fire join
       no join; join in 1000",
    "One request may name several members; each has its own error
     > stable a=i b=j c
     > 1 leave a b static=i
       no sync; join in 60000; 1 i left, i UnknownMemberId
     > 2 leave c static=j
       2 j FencedInstanceId",
    "A new coordinator loads the last generation, and an unfinished rebalance has to be repeated
     > stable a b
     > 1 join a
       no sync; join in 60000
     > 2 join b
       no join; 1 a is in 2 range, a leads, a=t, b=t; 2 b is in 2 range, a leads; sync in 60000
     > sessions
     > replay
       session a in 10000; session b in 10000
     > describe
       Stable consumer range, a/host wants t reads pa, b/host wants t reads pb
     > 3 sync a 2 a=p1
       3 IllegalGeneration
     > 4 heartbeat b 1
       session b in 10000; 4 ok
     > 5 join a
       no sync; join in 60000",
];

#[test]
fn classic_group_rules() {
    for rule in RULES {
        check(rule);
    }
}

#[test]
fn selected_protocol_is_supported_by_all() {
    let protocols = |names: &str| -> Vec<Protocol> {
        let protocol =
            |name: char| Protocol { name: name.to_string().into(), metadata: Bytes::new() };
        names.chars().map(protocol).collect()
    };
    let known = |names, others: &[&str]| {
        let names = protocols(names);
        let others: Vec<_> = others.iter().map(|names| protocols(names)).collect();
        let known = known_to_all(&names, others.iter().map(|names| &names[..]));
        known.into_iter().map(|name| &**name).collect::<String>()
    };
    assert_eq!(known("abc", &[]), "abc");
    assert_eq!(known("abc", &["cbd", "bc"]), "bc");
    // A duplicate name of one member does not count for another one.
    assert_eq!(known("ab", &["aab", "b"]), "b");
    assert_eq!(known("a", &["a", ""]), "");
}

/// Commits by state and member, as in Kafka's `ClassicGroup.validateOffsetCommit`.
#[test]
fn commits_require_the_current_generation() {
    const OUTSIDER: (&str, Option<&str>, i32) = ("", None, -1);
    let unknown = Err(Error::UnknownMemberId);
    let cases = [
        // Events; the member, `group.instance.id` and generation of a commit; its result outside
        // and inside of a transaction.
        ("1 join new=b", OUTSIDER, Ok(()), Ok(())),
        ("1 join new=b", ("a", None, -1), Ok(()), Ok(())),
        ("1 join new=b", ("a", None, 0), unknown.clone(), unknown.clone()),
        ("stable a=i", OUTSIDER, unknown.clone(), Ok(())),
        ("stable a=i", ("a", None, 1), Ok(()), Ok(())),
        ("stable a=i", ("a", Some("i"), 1), Ok(()), Ok(())),
        ("stable a=i", ("b", None, 1), unknown.clone(), unknown),
        (
            "stable a=i",
            ("b", Some("i"), 1),
            Err(Error::FencedInstanceId),
            Err(Error::FencedInstanceId),
        ),
        (
            "stable a=i",
            ("a", None, 0),
            Err(Error::IllegalGeneration),
            Err(Error::IllegalGeneration),
        ),
        ("joined a", ("a", None, 1), Err(Error::RebalanceInProgress), Ok(())),
    ];
    for (before, (member, instance, epoch), alone, in_transaction) in cases {
        let mut test = TestGroup::default();
        test.handle_event(before);
        let Kind::Classic(group) = &test.group.kind else { panic!("{before}") };
        let commit = Commit {
            member: member.into(),
            instance: instance.map(Into::into),
            epoch,
            knows_epochs: true,
            retention_ms: None,
            offsets: Vec::new(),
        };
        let answers = (group.may_commit(&commit, false), group.may_commit(&commit, true));
        assert_eq!(answers, (alone, in_transaction), "{before}, {member} {instance:?} {epoch}");
    }
}

/// The coordinator retains offsets by the subscribed topics that it knows.
#[test]
fn topics_include_all_subscriptions() {
    let topics = |events: &[&str]| {
        let mut test = TestGroup::default();
        for event in events {
            test.handle_event(event);
        }
        let Kind::Classic(group) = &test.group.kind else { panic!("{events:?}") };
        group
            .topics(&Embedded)
            .map(|topics| topics.iter().map(|name| &**name).collect::<Vec<_>>().join(","))
    };
    let joined = ["1 join old new=a x=t,u", "2 join old new=b x=v,t", "fire join", "fire join"];
    assert_eq!(topics(&joined).as_deref(), Some("t,u,v"));
    assert_eq!(topics(&joined[..2]), None, "no protocol is chosen");
    assert_eq!(topics(&["1 join old new=a type=connect x=t", "fire join"]), None);
}
