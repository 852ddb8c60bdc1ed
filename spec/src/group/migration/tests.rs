//! The rules for migrations between the protocols as test scripts.

mod kafka;

use crate::group::test_scripts::check;

const RULES: &[&str] = &[
    "A consumer of KIP-848 joins a classic group, and no partition ever has two readers
     > 1 join old new=a
       write 0; join in 3000
     > fire join
       no join; 1 a is in 1 range, a leads, a=t; sync in 60000
     > 2 sync a 1 a=t0123
       no sync; write 1 range, a leads, a reads t0123; 2 reads t0123
     > 3 live m 0 topics=t owned=
       no join; no sync; no classic group; a speaks classic; epoch 1; a is to read t0123; targets of 1; a in 1
       reads t0123; m speaks consumer; epoch 2; a is to read t01; m is to read t23; targets of 2; m in 2 reads
       nothing; 3 m is in 2, reads nothing
     > 4 heartbeat a 1
       revocation a in 60000; 4 RebalanceInProgress
     > 5 join a range=t/t0123
       a speaks classic; a in 1 reads t01 gives up t23; revocation a in 60000; 5 a is in 1 range, no leader
     > 6 sync a 1
       no revocation a; 6 reads t01
     > 7 live m 2
       m in 2 reads nothing; 7 m is in 2
     > 8 heartbeat a 1
       revocation a in 60000; 8 RebalanceInProgress
     > 9 join a range=t/t01
       a speaks classic; a in 2 reads t01; revocation a in 60000; 9 a is in 2 range, no leader
     > 10 sync a 2 protocol=range type=consumer
       no revocation a; 10 reads t01
     > 11 heartbeat a 2
       11 ok
     > 12 live m 2
       m in 2 reads t23; 12 m is in 2, reads t23
     > replay",
    "When a classic group migrates to the consumer protocol, members with pending requests have to join again
     > joined a b
     > 1 sync b 1
     > 2 join new=c
       pending c in 10000; 2 MemberIdRequired c
     > 3 live m 0 topics=t owned=
       no join; no sync; no pending c; 1 RebalanceInProgress; no classic group; a speaks classic; b speaks
       classic; epoch 1; a is to read nothing; b is to read nothing; targets of 1; a in 1 reads nothing; b in 1
       reads nothing; m speaks consumer; epoch 2; a is to read t0; b is to read t1; m is to read t23; targets of
       2; m in 2 reads t23; 3 m is in 2, reads t23
     > 4 join c
       c speaks classic; epoch 3; c is to read t3; m is to read t2; targets of 3; c in 3 reads nothing;
       revocation c in 60000; 4 c is in 3 range, no leader
     > 5 join new=d
       5 MemberIdRequired d",
    "A static member that migrates a classic group with unassigned partitions begins an epoch
     > 1 join old new=a static=i
       write 0; join in 3000
     > fire join
       no join; 1 a is in 1 range, a leads, a=t; sync in 60000
     > 2 sync a 1 a=t01
       no sync; write 1 range, a leads, a reads t01; 2 reads t01
     > 3 live m 0 topics=t owned= static=i
       no join; no sync; no classic group; a speaks classic; epoch 1; a is to read t01; targets of 1; a in 1
       reads t01; a reads nothing; no target of a; no a; m speaks classic; m is to read t01; m
       in 0 reads t01; m speaks consumer; epoch 2; m is to read t0123; targets of 2; m in 2 reads t0123; 3 m is
       in 2, reads t0123",
    "A classic group does not migrate if its assignor has assigned a partition to two members
     > joined a b
     > 1 sync a 1 a=t01 b=t12
       write 1 range, a leads, a reads t01, b reads t12; 1 reads t01
     > 2 live m 0 topics=t owned=
       2 GroupIdNotFound",
    "A classic group does not migrate if the policy forbids it, or if its members or assignments do not support it
     > policy downgrade
     > stable a
     > 1 live m 0 topics=t owned=
       1 GroupIdNotFound
     > policy upgrade
     > 2 join old new=b type=connect x=1
       2 InconsistentGroupProtocol
     > 3 join a
       no sync; no join; 3 a is in 2 range, a leads, a=t; sync in 60000
     > 4 sync a 2 a=t01!
       no sync; write 2 range, a leads, a reads t01!; 4 reads t01!
     > 5 live m 0 topics=t owned=
       5 GroupIdNotFound
     > 6 join a
       no sync; no join; 6 a is in 3 range, a leads, a=t; sync in 60000
     > 7 sync a 3 a=t01
       no sync; write 3 range, a leads, a reads t01; 7 reads t01
     > 8 live m 3 topics=t owned=
       8 GroupIdNotFound
     > 9 heartbeat a 3
       9 ok",
    "When the last member with the consumer protocol leaves, the remaining ones form a classic group
     > 1 live m 0 topics=t owned=
       m speaks consumer; epoch 1; m is to read t0123; targets of 1; m in 1 reads t0123; 1 m is in 1, reads
       t0123
     > 2 join new=a
       2 MemberIdRequired a
     > 3 join a range=t/
       a speaks classic; epoch 2; a is to read t23; m is to read t01; targets of 2; a in 2 reads nothing;
       revocation a in 60000; 3 a is in 2 range, no leader
     > 4 live m 1 owned=t0123
       m in 1 reads t01 gives up t23; revocation m in 60000; 4 m is in 1, reads t01
     > 5 live m 1 owned=t01
       m in 2 reads t01; no revocation m; 5 m is in 2
     > 6 heartbeat a 2
       6 RebalanceInProgress
     > 7 join a range=t/
       a in 2 reads t23; revocation a in 60000; 7 a is in 2 range, no leader
     > 8 sync a 2
       no revocation a; 8 reads t23
     > 9 live m -1
       no revocation a; no revocation m; a reads nothing; m reads nothing; no target of a; no target of m; no
       targets; no a; no m; no consumer group; write 2 range, a reads t23; no sync; join in 60000; 9 m is in -1
     > 10 heartbeat a 2
       10 RebalanceInProgress
     > 11 join a
       no join; 11 a is in 3 range, a leads, a=t; sync in 60000
     > 12 sync a 3 a=t0123
       no sync; write 3 range, a leads, a reads t0123; 12 reads t0123
     > replay
     > describe
       Stable consumer range, a/host wants t reads t0123",
    "The rebalance after a migration to a classic group continues on the next coordinator
     > 1 live m 0 topics=t owned=
       m speaks consumer; epoch 1; m is to read t0123; targets of 1; m in 1 reads t0123; 1 m is in 1, reads
       t0123
     > 2 join old new=a
       a speaks classic; epoch 2; a is to read t23; m is to read t01; targets of 2; a in 2 reads nothing;
       revocation a in 60000; 2 a is in 2 range, no leader
     > 3 sync a 2
       no revocation a; 3 reads nothing
     > 4 live m -1
       no revocation a; no revocation m; a reads nothing; m reads nothing; no target of a; no target of m; no
       targets; no a; no m; no consumer group; write 2 range, a reads t23; no sync; join in 60000; 4 m is in -1
     > replay
       no sync; join in 60000
     > 5 heartbeat a 2
       5 RebalanceInProgress
     > 6 join a
       no join; 6 a is in 3 range, a leads, a=t; sync in 60000
     > 7 sync a 3 a=t0123
       no sync; write 3 range, a leads, a reads t0123; 7 reads t0123
     > replay
     > 8 heartbeat a 3
       8 ok",
    "A migration back to a consumer group does not end the rebalance that was due
     > 1 live m 0 topics=t owned= static=i
       m speaks consumer; epoch 1; m is to read t0123; targets of 1; m in 1 reads t0123; 1 m is in 1, reads
       t0123
     > 2 join old new=a
       a speaks classic; epoch 2; a is to read t23; m is to read t01; targets of 2; a in 2 reads nothing;
       revocation a in 60000; 2 a is in 2 range, no leader
     > 3 sync a 2
       no revocation a; 3 reads nothing
     > 4 join old new=b static=i
       m reads nothing; no target of m; no m; b speaks consumer; b is to read t01; b in 0 reads t0123; b speaks
       classic; no revocation a; no revocation b; a reads nothing; b reads nothing; no target of a; no target of
       b; no targets; no a; no b; no consumer group; write 2 range, a reads t23, b reads t01; no sync; join in 60000
     > 5 live n 0 topics=t owned= static=i
       no join; no sync; 4 RebalanceInProgress b; no classic group; a speaks classic; b speaks classic; epoch 2; a
       is to read t23; b is to read t01; targets of 2; a in 2 reads t23; b in 2 reads t01; b reads nothing; no
       target of b; no b; n speaks classic; n is to read t01; n in 0 reads t01; n speaks consumer; epoch 3;
       targets of 3; n in 3 reads t01; 5 n is in 3, reads t01
     > 6 heartbeat a 2
       revocation a in 60000; 6 RebalanceInProgress",
    "If the policy forbids the migration to a classic group, a group may consist of classic members only
     > policy upgrade
     > 1 live m 0 topics=t owned=
       m speaks consumer; epoch 1; m is to read t0123; targets of 1; m in 1 reads t0123; 1 m is in 1, reads
       t0123
     > 2 join old new=a
       a speaks classic; epoch 2; a is to read t23; m is to read t01; targets of 2; a in 2 reads nothing;
       revocation a in 60000; 2 a is in 2 range, no leader
     > 3 live m -1
       m reads nothing; no target of m; no m; epoch 3; 3 m is in -1
     > 4 heartbeat a 2
       4 RebalanceInProgress
     > 5 join a
       a is to read t0123; targets of 3; a in 3 reads t0123; revocation a in 60000; 5 a is in 3 range, no
       leader
     > 6 leave a b
       a reads nothing; no target of a; no a; no revocation a; epoch 4; targets of 4; 6 a left, b
       UnknownMemberId
     > 7 join b
       7 UnknownMemberId b
     > 8 join old new=c
       no targets; no consumer group; write 0; join in 3000",
    "Classic members cannot join if the policy forbids migrations (KAFKA-20640)
     > policy disabled
     > 1 live m 0 topics=t owned=
       m speaks consumer; epoch 1; m is to read t0123; targets of 1; m in 1 reads t0123; 1 m is in 1, reads
       t0123
     > 2 join old new=a
       2 InconsistentGroupProtocol
     > 3 live m -1
       m reads nothing; no target of m; no m; epoch 2; targets of 2; 3 m is in -1
     > 4 join old new=a
       no targets; no consumer group; write 0; join in 3000",
    "The only member, a static one, restarts with the classic protocol, and the group migrates (KAFKA-17317)
     > 1 live m 0 topics=t owned= static=i
       m speaks consumer; epoch 1; m is to read t0123; targets of 1; m in 1 reads t0123; 1 m is in 1, reads
       t0123
     > 2 join old new=a static=i
       m reads nothing; no target of m; no m; a speaks consumer; a is to read t0123; a in 0 reads t0123; a
       speaks classic; no revocation a; a reads nothing; no target of a; no targets; no a; no consumer group;
       write 1 range, a reads t0123; no sync; join in 60000; no join; 2 a is in 2 range, a leads, a=t; sync in 60000
     > 3 sync a 2 a=t0123
       no sync; write 2 range, a leads, a reads t0123; 3 reads t0123",
    "A new member with the same group.instance.id fences the previous one, also in a group with both protocols
     > 1 live m 0 topics=t owned=
       m speaks consumer; epoch 1; m is to read t0123; targets of 1; m in 1 reads t0123; 1 m is in 1, reads
       t0123
     > 2 join old new=a static=i
       a speaks classic; epoch 2; a is to read t23; m is to read t01; targets of 2; a in 2 reads nothing;
       revocation a in 60000; 2 a is in 2 range, no leader
     > 3 join old new=b static=i
       a reads nothing; no target of a; no a; no revocation a; b speaks classic; b is to read t23; b in 0 reads
       nothing; b in 2 reads nothing; revocation b in 60000; 3 b is in 2 range, no leader
     > 4 heartbeat a 2 static=i
       4 FencedInstanceId
     > 5 sync a 2 static=i
       5 FencedInstanceId
     > 6 join a static=i
       6 FencedInstanceId
     > 7 heartbeat b 1 static=i
       7 IllegalGeneration
     > 8 heartbeat m 1
       8 UnknownMemberId
     > 9 leave a static=i
       9 i FencedInstanceId
     > 10 leave static=i
       b reads nothing; no target of b; no b; no revocation b; epoch 3; 10 i left",
    "Classic members must join and sync in time
     > 1 live m 0 topics=t owned=
       m speaks consumer; epoch 1; m is to read t0123; targets of 1; m in 1 reads t0123; 1 m is in 1, reads
       t0123
     > 2 join old new=a session=20000
       a speaks classic; epoch 2; a is to read t23; m is to read t01; targets of 2; a in 2 reads nothing;
       revocation a in 60000; 2 a is in 2 range, no leader
     > sessions
     > 3 sync a 2
       no revocation a; session a in 20000; 3 reads nothing
     > 4 live n 0 topics=t owned=
       n speaks consumer; epoch 3; m is to read t0; n is to read t1; targets of 3; n in 3 reads nothing; session
       n in 45000; 4 n is in 3, reads nothing
     > 5 heartbeat a 2
       session a in 20000; revocation a in 60000; 5 RebalanceInProgress
     > 6 heartbeat a 2
       session a in 20000; 6 RebalanceInProgress
     > fire revocation a
       a is out: it did not join or sync in time; a reads nothing; no target of a; no a; no session a; no
       revocation a; epoch 4",
];

#[test]
fn migration_rules() {
    for rule in RULES {
        check(rule);
    }
}
