//! Tests of `counterexample`.

use kraftig_spec::model::quorum::{Bounds, QuorumModel};
use kraftig_spec::model::{Diagram, Drawing, Lane, PathStep, draw_path};

use kraftig_checker::counterexample::{Counterexample, table};
use serde_json::json;

#[test]
fn every_path_can_be_walked_again() {
    let model = QuorumModel::new(Bounds::of((3, 2, 1), Some(1))).unwrap();
    let mut states = vec![model.initial()];
    for step in 0..12 {
        let mut found = model.transitions(&states[step]);
        states.push(found.swap_remove(step * 7 % found.len()).next);
    }
    let path = draw_path(&model, &states);

    assert_eq!(path.steps.len(), 13);
    for steps in path.steps.windows(2) {
        assert_ne!(steps[0].0.lanes, steps[1].0.lanes, "{} changes nothing", steps[1].0.action);
    }
    let table = table(0, "twelve steps", &path.lanes, &path.steps);
    // Every step must be listed with its changes.
    assert!(table.lines().any(|line| line.starts_with("12 ")), "{table}");
    assert!(table.contains("times out") && table.contains("log ["), "{table}");
}

fn step(action: &str, epoch: &str) -> (PathStep, Drawing) {
    let lanes = vec![vec![("epoch", epoch.to_owned())]];
    (PathStep { action: action.to_owned(), message: None, lanes }, Drawing::default())
}

#[test]
fn a_loop_is_separate_from_its_stem() {
    let steps = vec![step("start", "0"), step("a", "1"), step("b", "2"), step("c", "1")];
    let path = Diagram::new(vec![Lane::node("node 1")], steps);
    let title = "never".to_owned();
    let mut it = Counterexample { title, why: String::new(), path, begins: Some(1), bug: None };
    let wanted = "\
never:

     what happens  node 1
-------------------------
     start         e0
1    a             e1

the loop, for ever:

     what happens    node 1
---------------------------
     here it begins  e1
2    b               e2
3    c               e1
";
    assert_eq!(it.text(), wanted);
    assert_eq!(it.json(), json!({ "title": "never", "stem": ["a"], "loop": ["b", "c"] }));

    it.begins = Some(3);
    assert_eq!(it.round(), None);
    assert!(
        it.text()
            .ends_with("3    c             e1\n\nso it stays for ever: nothing happens any more\n")
    );
    assert_eq!(it.json()["loop"], json!([]));
}

#[test]
fn what_did_not_change_is_left_out() {
    let step = |action: &str, epoch: &str, log: &str| PathStep {
        action: action.to_owned(),
        message: None,
        lanes: vec![
            vec![("role", "Leader".into()), ("epoch", epoch.into()), ("log", log.into())],
            vec![("", "[]".to_owned())],
        ],
    };
    let steps = [
        step("start", "1", "[|]"),
        step("1 times out; 1 crashes", "2", "[|]"),
        step("1 appends", "2", "[|2:v1]"),
    ];
    let steps = steps.map(|step| (step, Drawing::default()));
    let lanes = [Lane::node("node 1"), Lane::other("committed")];
    let wanted = "\
two steps:

     what happens  node 1       committed
-----------------------------------------
     start         Leader e1    []
                   log [|]
1    1 times out;  Leader e2
     1 crashes     log [|]
2    1 appends     Leader e2
                   log [|2:v1]
";
    assert_eq!(table(0, "two steps", &lanes, &steps), wanted);
}
