//! Tests of `known_bugs`.

use kraftig_checker::known_bugs::{Bug, Expected, Row, Rows};

#[test]
fn every_mutant_and_every_property_has_its_row() {
    for model in kraftig_checker::catalog::ALL.iter().filter(|model| model.has_known_bugs()) {
        let Rows { check, live } = Rows::of(model).unwrap();
        for Bug { name, .. } in (model.known_bugs)() {
            let is_checked = check.iter().any(|row| row.changes.mutants.contains(&name));
            assert!(is_checked || live.iter().any(|row| row.mutant == name), "{name}");
        }
        for property in model.necessary_properties() {
            let needs =
                |row: &Row| matches!(row.expected, Expected::FoundOnlyBy(by, _) if by == property);
            assert!(check.iter().any(needs), "{property}");
        }
    }
}

/// A property that finds a bug within some bounds applies within them.
#[test]
fn no_property_that_finds_a_bug_is_left_out() {
    for model in kraftig_checker::catalog::ALL {
        for Row { flags, changes, expected, .. } in Rows::of(model).unwrap().check {
            let (Expected::Found(property, _)
            | Expected::FoundOnlyBy(property, _)
            | Expected::FoundWithAnother(property, _)) = expected
            else {
                continue;
            };
            let left_out = flags.instantiate(&changes).unwrap().subject.left_out;
            assert!(!left_out.contains(&property), "{property} for {:?}", changes.mutants);
        }
    }
}
