//! Tests of `html::diagram`.

use kraftig_checker::counterexample::Counterexample;
use kraftig_checker::html::diagram::picture;
use kraftig_spec::model::{Diagram, Drawing, Lane, PathStep, Transit};

/// Draws one step, in which node 1 becomes the leader and appends to its log.
fn drawn(drawing: Drawing) -> String {
    let step = |role: &str, log: &str| {
        let node = vec![("role", role.to_owned()), ("log", log.to_owned())];
        let lanes = vec![node, Vec::new(), vec![("", "[]".to_owned())]];
        PathStep { action: "acts".to_owned(), message: None, lanes }
    };
    let lanes = vec![Lane::node("node 1"), Lane::node("node 2"), Lane::other("committed")];
    let steps = vec![
        (step("Follower", "[|]"), Drawing::default()),
        (step("Leader", "[1:L1|2:v1]"), drawing),
    ];
    picture(&Counterexample::new("a path".to_owned(), String::new(), Diagram::new(lanes, steps)))
}

#[test]
fn arrows_show_how_far_a_message_gets() {
    let count = |transit| {
        let svg = drawn(Drawing::default().request(0, 1, "Vote", transit));
        ["\"tip\"", "\"flight\"", "\"cross\""].map(|class| svg.matches(class).count())
    };
    assert_eq!(count(Transit::Delivered), [1, 0, 0]);
    assert_eq!(count(Transit::Sent), [0, 1, 0]);
    assert_eq!(count(Transit::Arrived), [1, 1, 0]);
    assert_eq!(count(Transit::Lost), [0, 0, 1]);
}

#[test]
fn a_late_message_names_the_step_that_sent_it() {
    let drawn = |transits: &[Transit]| {
        let action = "2 acts".to_owned();
        let step = PathStep { action, message: None, lanes: vec![Vec::new(); 2] };
        let votes = transits.iter().map(|it| Drawing::default().request(0, 1, "Vote", *it));
        let steps = [Drawing::default()].into_iter().chain(votes).map(|it| (step.clone(), it));
        let path = Diagram::new(["node 1", "node 2"].map(Lane::node).into(), steps.collect());
        picture(&Counterexample::new(String::new(), String::new(), path))
    };
    let late = drawn(&[Transit::Sent, Transit::Delivered, Transit::Arrived]);
    assert!(late.contains(">Vote (sent in step 1)<"), "{late}");
    assert!(late.contains(">node 2 acts<"), "{late}");
    let ambiguous = drawn(&[Transit::Sent, Transit::Sent, Transit::Arrived]);
    assert!(!ambiguous.contains("sent in step"), "{ambiguous}");
}

#[test]
fn nodes_have_lifelines_roles_and_logs() {
    let svg = drawn(Drawing::default().crash(1, "crashes"));
    assert_eq!(svg.matches("class=\"lane\"").count(), 2);
    let parts =
        ["own crash", "now leader", "life leads", "entry epoch-1", "entry epoch-2 unflushed"];
    for class in parts {
        assert_eq!(svg.matches(&format!("class=\"{class}\"")).count(), 1, "{class}: {svg}");
    }
}
