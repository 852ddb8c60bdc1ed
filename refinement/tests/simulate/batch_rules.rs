//! Tests of `cluster::batch::rules`.

use kraftig_refinement::cluster::batch::rules::Rules;

fn example() -> Rules {
    let mut rules = Rules::default();
    for (name, checked, excused) in [("A", 7, 0), ("B", 0, 0), ("C", 95, 5), ("D", 94, 5)] {
        rules.simulation.add_checked(name, checked);
        rules.simulation.add_excused(name, "a gap", excused);
    }
    rules
}

#[test]
fn a_rule_may_excuse_exactly_the_limit() {
    let mut rules = example();
    rules.replay.add_excused("A", "a gap", 1);
    assert_eq!(rules.excusing_more_than(5), ["D", "A (replay)"]);
    assert!(rules.excusing_more_than(100).is_empty());
}

#[test]
fn only_a_rule_with_an_excuse_has_a_row() {
    let mut text = String::new();
    example().write(&mut text).unwrap();
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let expected = [
        "The cases of the rules of the simulation:",
        "all checked A 7",
        "no case B",
        "rule checked excused",
        "C 95 5 5.0 %: a gap (5)",
        "D 94 5 5.1 %: a gap (5)",
    ];
    assert_eq!(text.trim().lines().map(words).collect::<Vec<_>>(), expected);
}
