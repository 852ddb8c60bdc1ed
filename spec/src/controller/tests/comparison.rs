//! Elections that compare logs.

use super::*;
use crate::partition::{EpochEnd, LogReport};

/// A log: its epochs and their ends, the last one first.
type Epochs<'a> = &'a [(i32, i64)];

/// Returns a controller with the brokers 1, 2 and 3, which have the partition `t-0` in this order.
fn cluster(configs: &[(&str, &str)]) -> Controller {
    let mut controller = Controller::active();
    for broker in 1..=3 {
        controller.start(broker);
    }
    let mut topic = controller.topic("t", -1, -1);
    topic.assignments = vec![(0, ids(&[1, 2, 3]))];
    topic.configs = configs.iter().map(|(k, v)| ((*k).to_owned(), Some((*v).to_owned()))).collect();
    assert_eq!(controller.create(vec![topic])[0].error, None);
    controller
}

/// Returns a cluster whose brokers have all crashed and are fenced. The ELR has the brokers 2 and
/// 3, and 3 was the last leader.
fn after_outage(min_isr: &str) -> Controller {
    let mut controller = cluster(&[("min.insync.replicas", min_isr)]);
    controller.expire_all();
    controller
}

impl Controller {
    /// Starts a broker after a crash.
    fn start(&mut self, broker: i32) {
        self.sessions.ended(NodeId(broker), self.beat(broker).broker_epoch);
        let mut request = self.registration(broker, None);
        request.features.push(log_comparison_feature());
        self.try_register(&request).unwrap();
        self.unfence(broker);
    }

    fn expire_all(&mut self) {
        self.now_ms += SESSION_MS + 1;
        while self.expire().is_some() {}
    }

    fn reports_of(&self, broker: i32, epochs: Epochs<'_>) -> ReportLogs {
        let Heartbeat { broker_id, broker_epoch, .. } = self.beat(broker);
        let epoch =
            |(epoch, end): &(i32, i64)| EpochEnd { epoch: Epoch(*epoch), end: Offset(*end) };
        let log = LogReport {
            leader_epoch: Epoch(self.partition("t", 0).leader_epoch),
            end: Offset(epochs.first().map_or(0, |last| last.1)),
            epochs: epochs.iter().map(epoch).collect(),
        };
        let logs = vec![(self.image().topic("t").unwrap().id, 0, log)];
        ReportLogs { broker_id, broker_epoch, logs }
    }

    fn report(&mut self, broker: i32, epochs: Epochs<'_>) -> Option<i32> {
        self.decide(&Event::ReportLogs(self.reports_of(broker, epochs))).unwrap();
        self.leader()
    }

    fn returns(&mut self, broker: i32, epochs: Epochs<'_>) -> Option<i32> {
        self.start(broker);
        self.report(broker, epochs)
    }

    /// Lets time pass, in which these brokers send heartbeats.
    fn wait(&mut self, ms: i64, running: &[i32]) -> Vec<LogElection> {
        self.now_ms += ms;
        for broker in running {
            self.unfence(*broker);
        }
        let Ok(Response::CompareLogs(elections)) = self.decide(&Event::CompareLogs) else {
            unreachable!()
        };
        elections
    }

    fn leader(&self) -> Option<i32> {
        self.partition("t", 0).leader.map(|id| id.0)
    }

    fn waiting(&self) -> Waiting {
        waiting_partitions(self.image(), &self.sessions, self.now_ms, &self.settings).remove(0)
    }
}

#[test]
fn the_most_complete_former_candidate_is_elected_when_all_have_reported() {
    for (damaged, first, second) in [(3, 3, 2), (3, 2, 3), (2, 3, 2), (2, 2, 3)] {
        let mut controller = after_outage("2");
        let log = |broker| [(0, if broker == damaged { 300 } else { 600 })];
        assert_eq!(controller.returns(first, &log(first)), None);
        assert_eq!(controller.returns(second, &log(second)), Some(5 - damaged));
        // The winner may lose its records, too, before the other one is in sync.
        assert_eq!(controller.partition("t", 0).last_known_elr, ids(&[damaged]));
        assert!(!controller.sessions.has_log_reports());
    }
}

#[test]
fn another_replica_wins_only_if_it_extends_the_best_former_candidate() {
    let cases: [(Epochs<'_>, i32); 5] = [
        (&[(0, 7)], 1),
        (&[(1, 7), (0, 5)], 1),
        (&[(1, 7), (0, 4)], 2),
        (&[(0, 5)], 2),
        (&[(0, 4)], 2),
    ];
    for (log, winner) in cases {
        let mut controller = after_outage("2");
        controller.returns(1, log);
        controller.returns(2, &[(0, 5)]);
        assert_eq!(controller.returns(3, &[(0, 3)]), Some(winner), "{log:?}");
    }
}

#[test]
fn a_running_broker_is_awaited_for_one_session() {
    let mut controller = after_outage("1");
    controller.start(1);
    assert_eq!(controller.returns(3, &[(0, 3)]), None);
    assert_eq!(controller.waiting().pending, ids(&[1]));
    assert_eq!(controller.wait(SESSION_MS - 1, &[1, 3]), []);
    assert_eq!(controller.wait(1, &[1, 3])[0].leader, NodeId(3));
}

/// Returns a cluster after an outage whose controller waits for followers.
fn awaiting_followers(min_isr: &str) -> Controller {
    let mut controller = after_outage(min_isr);
    controller.settings.static_config.insert(FOLLOWERS_TIMEOUT.to_owned(), "60000".to_owned());
    controller
}

#[test]
fn with_a_minimum_isr_of_one_all_followers_are_awaited() {
    let mut controller = awaiting_followers("1");
    assert_eq!(controller.returns(3, &[(0, 3)]), None);
    assert_eq!(controller.returns(1, &[(0, 4)]), None);
    assert_eq!(controller.returns(2, &[(0, 5)]), Some(2));
}

#[test]
fn the_wait_for_followers_ends() {
    let mut controller = awaiting_followers("1");
    assert_eq!(controller.returns(3, &[(0, 3)]), None);
    assert_eq!(controller.wait(59_999, &[3]), []);
    let Waiting { missing, pending, remaining_ms, .. } = controller.waiting();
    assert!(missing.is_empty() && pending.is_empty() && remaining_ms.is_some());
    assert_eq!(controller.wait(1, &[3])[0].leader, NodeId(3));
}

#[test]
fn an_unregistered_follower_is_not_awaited() {
    let mut controller = awaiting_followers("1");
    controller.returns(3, &[(0, 3)]);
    assert_eq!(controller.returns(1, &[(0, 4)]), None);
    controller.unregister(2).unwrap();
    assert_eq!(controller.wait(1, &[1, 3])[0].leader, NodeId(1));
}

#[test]
fn with_a_larger_minimum_isr_the_former_candidates_suffice() {
    let mut controller = awaiting_followers("2");
    controller.returns(3, &[(0, 3)]);
    assert_eq!(controller.returns(2, &[(0, 5)]), Some(2));
}

#[test]
fn an_only_former_candidate_that_has_lost_all_records_loses_against_any_longer_log() {
    for (end, winner) in [(4, 1), (5, 3), (6, 3)] {
        let mut controller = awaiting_followers("1");
        let epoch = controller.partition("t", 0).leader_epoch - 2;
        controller.returns(1, &[(epoch, 5)]);
        controller.returns(2, &[(0, 2)]);
        controller.start(3);
        let mut request = controller.reports_of(3, &[]);
        let log = &mut request.logs[0].2;
        *log = LogReport { end: Offset(end), ..log.clone() }.of_short_log();
        controller.decide(&Event::ReportLogs(request)).unwrap();
        assert_eq!(controller.leader(), Some(winner), "{end}");
    }
}

#[test]
fn an_only_former_candidate_without_records_loses_against_a_longer_log_of_its_epoch() {
    for (epochs_ago, end, winner) in [(1, 4, 1), (1, 5, 3), (1, 6, 3), (2, 4, 3)] {
        let mut controller = awaiting_followers("1");
        let epoch = controller.partition("t", 0).leader_epoch - epochs_ago;
        controller.returns(1, &[(epoch, 5)]);
        controller.returns(2, &[(0, 2)]);
        controller.start(3);
        let mut request = controller.reports_of(3, &[]);
        request.logs[0].2.end = Offset(end);
        controller.decide(&Event::ReportLogs(request)).unwrap();
        assert_eq!(controller.leader(), Some(winner), "{epochs_ago}, {end}");
    }
}

#[test]
fn a_log_that_retention_has_emptied_counts_by_its_end() {
    let mut controller = after_outage("2");
    controller.returns(2, &[(0, 5)]);
    controller.start(3);
    let mut request = controller.reports_of(3, &[]);
    request.logs[0].2.end = Offset(9);
    controller.decide(&Event::ReportLogs(request)).unwrap();
    assert_eq!(controller.leader(), Some(3));
}

#[test]
fn a_report_counts_only_for_its_process_and_leader_epoch() {
    let mut controller = after_outage("2");
    controller.returns(2, &[(0, 9)]);
    let of_earlier_process = controller.reports_of(2, &[(0, 9)]);
    controller.start(2);
    let error = controller.decide(&Event::ReportLogs(of_earlier_process)).unwrap_err();
    assert_eq!(error.code, ErrorCode::StaleBrokerEpoch);
    assert_eq!(controller.returns(3, &[(0, 5)]), None);
    let mut of_earlier_epoch = controller.reports_of(2, &[(0, 9)]);
    of_earlier_epoch.logs[0].2.leader_epoch.0 -= 1;
    controller.decide(&Event::ReportLogs(of_earlier_epoch)).unwrap();
    assert_eq!(controller.leader(), None);
    assert_eq!(controller.report(2, &[(0, 1)]), Some(3));
}

#[test]
fn a_new_controller_needs_the_reports_again() {
    let mut controller = after_outage("2");
    controller.returns(2, &[(0, 9)]);
    controller.activate();
    assert_eq!(controller.returns(3, &[(0, 5)]), None);
    assert_eq!(controller.report(2, &[(0, 9)]), Some(2));
}

/// Returns a cluster in which both former candidates have registered, and then only one runs.
fn waiting_for_the_other_than(running: i32) -> Controller {
    let mut controller = after_outage("2");
    controller.settings.static_config.insert(COMPARISON_TIMEOUT.to_owned(), "60000".to_owned());
    controller.start(5 - running);
    controller.expire_all();
    assert_eq!(controller.returns(running, &[(0, 5)]), None);
    controller
}

#[test]
fn after_the_timeout_the_last_known_leader_suffices() {
    let mut controller = waiting_for_the_other_than(3);
    assert_eq!(controller.wait(59_999, &[3]), []);
    let Waiting { missing, waited_ms, remaining_ms, most_complete, .. } = controller.waiting();
    assert_eq!((missing, waited_ms, remaining_ms), (ids(&[2]), 59_999, Some(1)));
    assert_eq!(most_complete, Some((NodeId(3), Offset(5))));
    let LogElection { leader, end, missing, .. } = controller.wait(1, &[3]).remove(0);
    assert_eq!((leader, end, missing), (NodeId(3), Offset(5), ids(&[2])));
    assert_eq!(controller.partition("t", 0).last_known_elr, []);

    let mut controller = waiting_for_the_other_than(2);
    assert_eq!(controller.wait(60_000, &[2]), []);
    assert_eq!(controller.waiting().remaining_ms, None);
}

#[test]
fn an_unregistered_former_candidate_is_not_awaited_but_named() {
    let mut controller = waiting_for_the_other_than(2);
    controller.unregister(3).unwrap();
    let LogElection { leader, missing, .. } = controller.wait(1, &[2]).remove(0);
    assert_eq!((leader, missing), (NodeId(2), ids(&[3])));
}

#[test]
fn an_unclean_election_takes_the_latest_epoch_and_then_the_longest_log() {
    let cases: [(Epochs<'_>, Epochs<'_>, i32); 3] =
        [(&[(0, 3)], &[(0, 5)], 2), (&[(0, 9)], &[(1, 5), (0, 4)], 2), (&[(0, 5)], &[(0, 5)], 1)];
    for (first, second, winner) in cases {
        for is_forced in [false, true] {
            let is_enabled = (!is_forced).to_string();
            let mut controller = cluster(&[("unclean.leader.election.enable", &is_enabled)]);
            controller.expire_all();
            controller.start(1);
            controller.start(2);
            let request = ElectLeaders { election: ElectionType::Unclean, partitions: None };
            let awaits =
                |it: &Controller| awaits_reports(it.image(), &it.sessions, &request, it.now_ms);
            assert_eq!(controller.report(1, first), None);
            assert!(awaits(&controller));
            assert_eq!(controller.report(2, second).is_none(), is_forced);
            assert!(!awaits(&controller));
            controller.decide(&Event::ElectLeaders(request)).unwrap();
            assert_eq!(controller.leader(), Some(winner));
        }
    }
}

#[test]
fn a_node_of_kafka_brings_back_its_rule() {
    let mut controller = after_outage("2");
    controller.register(2, None);
    controller.start(3);
    assert_eq!(controller.leader(), Some(3));

    let mut controller = waiting_for_the_other_than(3);
    controller.register_controller();
    controller.wait(1, &[3]);
    assert_eq!(controller.leader(), Some(3));
    assert_eq!(controller.partition("t", 0).last_known_elr, []);
}

#[test]
fn a_controller_of_kafka_finds_only_the_last_known_leader() {
    let mut controller = waiting_for_the_other_than(2);
    assert!(is_compared(controller.image(), controller.partition("t", 0)));
    controller.register_controller();
    assert_eq!(controller.partition("t", 0).last_known_elr, ids(&[3]));
    assert!(!is_compared(controller.image(), controller.partition("t", 0)));

    let mut controller = after_outage("2");
    controller.returns(2, &[]);
    controller.returns(3, &[]);
    controller.register_controller();
    assert_eq!(controller.partition("t", 0).last_known_elr, []);
}

#[test]
fn after_a_broker_of_kafka_has_registered_no_former_candidate_is_taken_for_the_last_leader() {
    let with_kafka = || {
        let mut controller = after_outage("2");
        controller.returns(3, &[(0, 300)]);
        assert_eq!(controller.returns(2, &[(0, 600)]), Some(2));
        controller.register(1, None);
        assert_eq!(controller.partition("t", 0).last_known_elr, ids(&[3]));
        controller
    };
    let mut controller = with_kafka();
    controller.start(2);
    assert_eq!(controller.leader(), Some(2));

    let mut controller = with_kafka();
    controller.register_controller();
    assert_eq!(controller.partition("t", 0).last_known_elr, []);
}

#[test]
fn a_replica_on_a_new_disk_is_no_former_candidate() {
    let mut controller = waiting_for_the_other_than(3);
    let mut request = controller.registration(2, None);
    request.features.push(log_comparison_feature());
    request.log_dirs = vec![directory(12)];
    let broker_epoch = controller.try_register(&request).unwrap();
    let topic_id = controller.image().topic("t").unwrap().id;
    let assignments = vec![Assignment { topic_id, partition: 0, directory: directory(12) }];
    let request = AssignReplicas { broker_id: NodeId(2), broker_epoch, assignments };
    controller.decide(&Event::AssignReplicas(request)).unwrap();
    assert_eq!(controller.partition("t", 0).last_known_elr, ids(&[3]));
}

#[test]
fn no_former_candidate_replaces_a_last_leader_on_a_new_disk_without_a_comparison() {
    let mut controller = after_outage("2");
    controller.start(2);
    let mut of_kafka = controller.registration(3, None);
    of_kafka.log_dirs = vec![directory(13)];
    let broker_epoch = controller.try_register(&of_kafka).unwrap();
    assert_eq!(controller.partition("t", 0).last_known_elr, ids(&[3, 2]));
    let topic_id = controller.image().topic("t").unwrap().id;
    let assignments = vec![Assignment { topic_id, partition: 0, directory: directory(13) }];
    let request = AssignReplicas { broker_id: NodeId(3), broker_epoch, assignments };
    controller.decide(&Event::AssignReplicas(request)).unwrap();
    assert_eq!(controller.leader(), None);
}

#[test]
fn a_replica_that_is_offline_after_its_report_is_not_elected() {
    let mut controller = after_outage("2");
    controller.returns(2, &[(0, 9)]);
    controller.expire_all();
    assert_eq!(controller.returns(3, &[(0, 5)]), None);
    assert_eq!(controller.wait(1, &[2, 3])[0].leader, NodeId(2));
}

#[test]
fn reports_from_before_the_last_leader_are_replaced() {
    let mut controller = after_outage("2");
    controller.returns(1, &[(0, 4)]);
    controller.returns(2, &[(0, 9)]);
    let request = ElectLeaders { election: ElectionType::Unclean, partitions: None };
    controller.decide(&Event::ElectLeaders(request)).unwrap();
    assert_eq!(controller.leader(), Some(2));
    controller.start(2);
    let Controller { sessions, now_ms, settings, .. } = &controller;
    assert_eq!(waiting_partitions(controller.image(), sessions, *now_ms, settings), []);
    assert_eq!(controller.report(2, &[(0, 5)]), None);
    assert_eq!(controller.report(1, &[(0, 9)]), Some(1));
}

#[test]
fn a_partition_that_is_reported_twice_changes_once() {
    let mut controller = waiting_for_the_other_than(3);
    controller.register_controller();
    let mut request = controller.reports_of(3, &[(0, 5)]);
    request.logs.push(request.logs[0].clone());
    let before = controller.records.len();
    controller.decide(&Event::ReportLogs(request)).unwrap();
    assert_eq!((controller.leader(), controller.records.len()), (Some(3), before + 1));
}

#[test]
fn the_timeout_begins_when_the_elr_is_empty() {
    let mut controller = after_outage("2");
    controller.returns(3, &[(0, 5)]);
    assert_eq!(controller.wait(DEFAULT_COMPARISON_TIMEOUT_MS, &[3]), []);
    controller.start(2);
    assert_eq!(controller.wait(1, &[2, 3]), []);
    assert_eq!(controller.waiting().remaining_ms, Some(DEFAULT_COMPARISON_TIMEOUT_MS));
}

#[test]
fn a_running_broker_is_not_awaited_beyond_the_timeout() {
    let mut controller = after_outage("1");
    controller.settings.static_config.insert(COMPARISON_TIMEOUT.to_owned(), "100".to_owned());
    controller.start(1);
    assert_eq!(controller.returns(3, &[(0, 3)]), None);
    assert_eq!(controller.wait(100, &[1, 3])[0].leader, NodeId(3));
}

#[test]
fn a_broker_in_controlled_shutdown_is_not_awaited() {
    let mut controller = after_outage("1");
    controller.start(1);
    controller.returns(2, &[]);
    let mut topic = controller.topic("u", -1, -1);
    topic.assignments = vec![(0, ids(&[1, 2]))];
    controller.create(vec![topic]);
    assert!(!controller.shut_down(1).should_shut_down);
    assert_eq!(controller.returns(3, &[(0, 3)]), Some(3));
}

#[test]
fn after_the_timeout_a_later_epoch_still_does_not_suffice() {
    let mut controller = waiting_for_the_other_than(3);
    controller.returns(1, &[(1, 7), (0, 4)]);
    assert_eq!(controller.wait(60_000, &[1, 3])[0].leader, NodeId(3));
}

#[test]
fn a_controller_that_compares_logs_keeps_the_former_candidates() {
    let mut controller = waiting_for_the_other_than(3);
    let request = RegisterController {
        controller_id: NodeId(1),
        incarnation_id: controller.new_id(),
        zk_migration_ready: false,
        end_points: vec![endpoint("CONTROLLER", 19502)],
        features: [features(), vec![log_comparison_feature()]].concat(),
    };
    controller.take(register_controller(controller.image(), request).unwrap());
    assert_eq!(controller.partition("t", 0).last_known_elr, ids(&[3, 2]));
}

#[test]
fn an_only_replica_leads_without_a_report() {
    let mut controller = cluster(&[]);
    let topic = controller.topic("u", 1, 1);
    controller.create(vec![topic]);
    let only = controller.partition("u", 0).replicas[0];
    controller.expire_all();
    controller.start(only.0);
    assert_eq!(controller.partition("u", 0).leader, Some(only));
}

#[test]
fn an_emptied_log_loses_only_if_a_former_candidate_is_as_long() {
    for (end, winner) in [(8, 3), (9, 1)] {
        let mut controller = after_outage("2");
        controller.returns(1, &[(0, 12)]);
        controller.returns(2, &[(0, end)]);
        controller.start(3);
        let mut request = controller.reports_of(3, &[]);
        request.logs[0].2.end = Offset(9);
        controller.decide(&Event::ReportLogs(request)).unwrap();
        // Broker 1 extends the log of broker 2, but no report shows that it extends an empty one.
        assert_eq!(controller.leader(), Some(winner));
    }
}

#[test]
fn an_unclean_election_awaits_only_the_reports_of_its_partitions() {
    let mut controller = after_outage("2");
    controller.start(1);
    for (name, number, awaits) in [("t", 0, true), ("t", 1, false), ("u", 0, false)] {
        let partitions = Some(vec![(name.to_owned(), vec![number])]);
        let request = ElectLeaders { election: ElectionType::Unclean, partitions };
        let Controller { sessions, now_ms, .. } = &controller;
        assert_eq!(awaits_reports(controller.image(), sessions, &request, *now_ms), awaits);
    }
}

#[test]
fn a_crashed_follower_is_a_former_candidate_only_if_nothing_is_committed_without_it() {
    for (min_isr, former) in [("2", ids(&[])), ("3", ids(&[2]))] {
        let mut controller = cluster(&[("min.insync.replicas", min_isr)]);
        controller.start(2);
        assert_eq!(controller.partition("t", 0).last_known_elr, former);
    }
}

#[test]
fn the_last_leader_in_the_elr_is_no_former_candidate_beside_a_new_leader() {
    let mut controller = after_outage("2");
    controller.unfence(2);
    assert_eq!(controller.leader(), Some(2));
    assert_eq!(controller.partition("t", 0).last_known_elr, []);
}

#[test]
fn moved_and_lost_directories_do_not_change_the_former_candidates() {
    let mut controller = waiting_for_the_other_than(3);
    let mut request = controller.registration(2, None);
    request.features.push(log_comparison_feature());
    request.log_dirs.push(directory(12));
    controller.try_register(&request).unwrap();
    let topic_id = controller.image().topic("t").unwrap().id;
    let lost = DirectoryId::LOST;
    for (broker, directory) in [(1, lost), (2, directory(12)), (2, lost), (2, directory(12))] {
        let Heartbeat { broker_id, broker_epoch, .. } = controller.beat(broker);
        let assignments = vec![Assignment { topic_id, partition: 0, directory }];
        let request = AssignReplicas { broker_id, broker_epoch, assignments };
        controller.decide(&Event::AssignReplicas(request)).unwrap();
        assert_eq!(controller.partition("t", 0).last_known_elr, ids(&[3, 2]));
    }
}
