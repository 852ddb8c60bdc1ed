//! The link between the models and the proofs in `spec/proof`.
//!
//! A proof holds for any number of nodes, epochs and records, but it is about an abstract protocol:
//! a few steps, each with named rules. A model therefore explains each of its steps by steps of the
//! proved protocol, and evaluates their rules on the nodes that the step involves, before and after
//! it. Within its bounds, the code then does only what is proved without bounds. `papers/proofs.md`
//! has the argument.

use std::fmt;

/// The name of the property in reports: each step consists of steps of the proved protocol, or
/// changes nothing in it.
pub const NAME: &str = "StepsAreProved";

/// The property as a sentence.
pub const MEANING: &str =
    "Each step follows the rules of a protocol that is proved for any number of nodes.";

/// The steps of the proved protocol that a step of a model consists of.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Explanation {
    /// The names of the steps in their order. Empty if nothing changes in the proved protocol.
    pub steps: Vec<&'static str>,
    /// The first rule that does not hold.
    pub broken: Option<BrokenRule>,
}

/// A rule of a proved protocol that a step of a model breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokenRule {
    /// The name of the step in the proof.
    pub step: &'static str,
    /// The name of the rule in the proof.
    pub rule: &'static str,
}

impl Explanation {
    /// Adds a step, and evaluates its rules.
    pub(super) fn add(&mut self, step: &'static str, rules: &[(&'static str, bool)]) {
        self.steps.push(step);
        #[cfg(test)]
        tests::EVALUATED.with_borrow_mut(|all| all.insert(step));
        for &(rule, holds) in rules {
            self.require(step, rule, holds);
        }
    }

    /// Evaluates a rule of a step that may follow later: what the rule depends on is known only
    /// now.
    pub(super) fn require(&mut self, step: &'static str, rule: &'static str, holds: bool) {
        #[cfg(test)]
        tests::EVALUATED.with_borrow_mut(|all| all.insert(rule));
        if !holds && self.broken.is_none() {
            self.broken = Some(BrokenRule { step, rule });
        }
    }
}

impl fmt::Display for BrokenRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the rule \"{}\" of the step \"{}\"", self.rule, self.step)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::cell::RefCell;
    use std::collections::BTreeSet;

    thread_local! {
        /// The names of all steps and rules that were evaluated in this thread.
        pub(in crate::model) static EVALUATED: RefCell<BTreeSet<&'static str>> = const { RefCell::new(BTreeSet::new()) };
    }

    /// Checks that the rules which were evaluated in this thread are those of the proof with this
    /// source, except for some steps that a model cannot distinguish.
    pub(in crate::model) fn all_rules_were_evaluated(proof: &'static str, except: &[&str]) {
        let steps = proof.split_once("def steps(").unwrap().1;
        let steps = steps.split_once("\n    def ").unwrap().0;
        // Names of relations have no spaces.
        let is_phrase = |text: &&str| text.contains(' ');
        // The keys of dictionaries.
        let keys = steps.split("\":").filter_map(|before| Some(before.rsplit_once('"')?.1));
        let expected: BTreeSet<&str> =
            keys.filter(is_phrase).filter(|phrase| !except.contains(phrase)).collect();
        let evaluated =
            EVALUATED.with_borrow(|all| all.iter().copied().filter(is_phrase).collect());
        assert_eq!(expected, evaluated);
    }
}
