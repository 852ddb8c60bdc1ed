//! Compares random groups of both protocols with the results of Kafka's coordinator in
//! `tests/kafka/golden/mixed_groups.txt`.

use std::collections::BTreeSet;

use crate::group::Kind;
use crate::group::test_scripts::{TestGroup, answered, caller};

const GOLDEN: &str = include_str!("../../../../../tests/kafka/golden/mixed_groups.txt");

#[test]
fn scripts_match_kafka() {
    for script in GOLDEN.split_terminator("\n\n") {
        let answered = answered(script);
        let mut test = TestGroup::default();
        for step in script.split("> ").skip(1) {
            let (event, expected) = step.split_once('\n').unwrap();
            let happened = as_kafka_text(&mut test, event, &answered);
            assert_eq!(happened, expected.trim_end(), "{event}, in\n{script}");
        }
    }
}

fn as_kafka_text(test: &mut TestGroup, event: &str, answered: &BTreeSet<&str>) -> String {
    let happened = test.handle_event(event);
    let (state, members): (_, Vec<_>) = match &test.group.kind {
        Kind::Consumer(group) => ("consumers", group.members.keys().cloned().collect()),
        _ => test.group.describe_classic().map_or(("Dead", Vec::new()), |group| {
            (group.state, group.members.into_iter().map(|member| member.id).collect())
        }),
    };
    let mut result: Vec<&str> = happened
        .iter()
        .map(|effect| effect.split('(').next().unwrap_or_default())
        .filter(|effect| !is_timer(effect) && !effect.contains(" is out: "))
        // Kafka never responds to some requests (KAFKA-20938).
        .filter(|effect| caller(effect).is_none_or(|caller| answered.contains(caller)))
        // An empty group has the target assignment of its epoch (KAFKA-20442).
        .filter(|effect| !members.is_empty() || !effect.starts_with("targets of"))
        .collect();
    result.sort_unstable();
    result.dedup();
    let members = members.iter().map(|member| &**member);
    let state = std::iter::once(state).chain(members).collect::<Vec<_>>().join(" ");
    result.push(&state);
    result.join("; ")
}

fn is_timer(effect: &str) -> bool {
    let timer = effect.strip_prefix("no ").unwrap_or(effect);
    ["join", "sync", "pending ", "revocation "].iter().any(|name| timer.starts_with(name))
}
