//! Compares random scripts with the results of Kafka's coordinator in
//! `tests/kafka/golden/classic_groups.txt`.

use std::collections::BTreeSet;

use crate::group::test_scripts::{TestGroup, answered, caller};

const GOLDEN: &str = include_str!("../../../../../tests/kafka/golden/classic_groups.txt");

#[test]
fn scripts_match_kafka() {
    for script in GOLDEN.split_terminator("\n\n") {
        let answered = answered(script);
        let mut test = TestGroup::default();
        test.config.group_max_size = 4;
        for step in script.split("> ").skip(1) {
            let (event, expected) = step.split_once('\n').unwrap();
            let happened = as_kafka_text(&mut test, event, &answered);
            assert_eq!(happened, expected.trim_end(), "{event}, in\n{script}");
        }
    }
}

fn as_kafka_text(test: &mut TestGroup, event: &str, answered: &BTreeSet<&str>) -> String {
    let happened = test.handle_event(event);
    let mut result: Vec<String> = Vec::new();
    for effect in &happened {
        // Kafka never responds to some requests (KAFKA-20938).
        if caller(effect).is_some_and(|caller| answered.contains(caller))
            || effect.starts_with("write")
        {
            result.push(effect.clone());
        }
    }
    result.sort();
    for timer in ["join", "sync"] {
        let of_timer =
            |effect: &&String| effect.strip_prefix("no ").unwrap_or(effect).starts_with(timer);
        let last = happened.iter().rfind(of_timer);
        result.extend(last.filter(|effect| !effect.starts_with("no ")).cloned());
    }
    result.push(match test.group.describe_classic() {
        Some(group) => {
            let ids = group.members.iter().map(|member| format!(" {}", member.id));
            format!("{}{}", group.state, ids.collect::<String>())
        }
        None => "Dead".into(),
    });
    result.join("; ")
}
