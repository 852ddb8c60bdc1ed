//! Tests of the link between models and proofs.

use std::hash::Hash;

use kraftig_spec_instrumented::model::Walk;
use kraftig_spec_instrumented::model::proof::*;
use kraftig_spec_instrumented::model::transaction::{Bounds, Protocol, TransactionModel};

const FORMULAS: &str = include_str!("../../../../../spec/proof/exported/transaction.txt");

/// Checks that the proof allows all paths of the models, and returns its steps that occur in none.
pub(super) fn unused_steps<M: Walk<State: Hash>>(
    models: impl IntoIterator<Item = M>,
) -> Vec<&'static str> {
    let mut unused: Option<Vec<&'static str>> = None;
    for model in models {
        let link = link(&model, usize::MAX, None).unwrap();
        assert!(link.refusal.is_none() && link.violating == 0, "{:?}", link.refusal);
        let names = link.steps.iter().filter(|step| step.executions == 0).map(|step| step.name);
        let is_unused = |name: &&str| unused.as_ref().is_none_or(|all| all.contains(name));
        unused = Some(names.filter(is_unused).collect());
    }
    unused.unwrap_or_default()
}

/// Links a small model to the proof of transactions, in which a text is replaced.
fn with_change(from: &str, to: &str) -> Result<Option<BrokenRule>, LinkError> {
    assert!(FORMULAS.contains(from));
    let (protocol, faults) = (Protocol::Current, None);
    let bounds = Bounds { protocol, producers: 1, epochs: 2, late: 0, is_exhausted: false, faults };
    let formulas = FORMULAS.replace(from, to).leak();
    let link = link(&TransactionModel::new(bounds).unwrap(), usize::MAX, Some(formulas))?;
    Ok(link.refusal.map(|refusal| refusal.broken))
}

#[test]
fn a_stronger_rule_is_broken() {
    let broken = BrokenRule { step: "mark", rule: "the outcome is decided" };
    let stronger = "(and (decided epoch outcome) (forall ((p Partition)) (wrote p epoch)))";
    assert_eq!(with_change("(decided epoch outcome)", stronger), Ok(Some(broken)));
}

#[test]
fn another_update_results_in_another_state() {
    let broken = BrokenRule { step: "", rule: "wrote" };
    assert_eq!(with_change("(or (wrote p e)", "(or (= e epoch)"), Ok(Some(broken)));
}

#[test]
fn a_missing_step_is_not_skipped() {
    let broken = BrokenRule { step: "write", rule: "the proof has this step" };
    assert_eq!(with_change("(step \"write\"", "(step \"other\""), Ok(Some(broken)));
}

#[test]
fn invalid_formulas_are_refused() {
    let nested = "(".repeat(100_000);
    for to in [
        "(decided epoch",
        "(decided epoch outcome))",
        "(decided epoch)",
        "(decided outcome epoch)",
        "(decided epoch unknown)",
        "(unknown epoch outcome)",
        "(forall ((y Unknown)) (and))",
        "\"",
        &nested,
    ] {
        let result = with_change("(decided epoch outcome)", to);
        assert!(matches!(result, Err(LinkError::Formulas(_))), "{result:?}");
    }
}
