//! The link between the models and the proofs in `spec/proof`.
//!
//! A proof holds for any number of nodes, epochs and records, but it is about an abstract protocol:
//! relations, and steps with rules and updates. `spec/prove --export` writes these formulas to
//! `spec/proof/exported`, and this module evaluates them. A model supplies only an abstraction, in
//! its `proved.rs`: the tuples that its state determines, and the proof's steps that each of its
//! own steps consists of.
//!
//! The relations also contain history, which the states of a model forget. So there are two checks:
//!
//! * [`link`] carries all relations along the paths of a model. Each rule must be true, and so must
//!   the invariant, if it is exported.
//! * The property [`NAME`] checks each step of any search by itself. Forgotten tuples are unknown,
//!   and no rule may be false.
//!
//! `papers/proofs.md` states what each of them shows.
//!
//! | file | content |
//! |---|---|
//! | `formula.rs` | formulas, and their evaluation |
//! | `parse.rs` | the exported text |
//! | `relations.rs` | a state of a proof |
//! | `abstraction.rs` | what a model supplies, and the check of one step |
//! | `link.rs` | the search with history |
//! | `long_state.rs`, `offsets.rs` | a state of a proof for real runs, whose logs are long |

mod abstraction;
mod formula;
mod link;
mod long_state;
mod offsets;
mod parse;
mod relations;

use std::fmt;

pub use abstraction::AbstractStep;
pub(in crate::model) use abstraction::{Abstraction, Call, explain_path, is_allowed};
pub use link::{Link, LinkError, Refusal, StepCount, link};
pub use long_state::LongState;
pub(in crate::model) use parse::Proof;
pub(in crate::model) use relations::Relations;

/// The name of the property in reports: each step consists of steps of the proved protocol, or
/// changes nothing in it.
pub const NAME: &str = "StepsAreProved";

/// The property as a sentence.
pub const MEANING: &str =
    "Each step follows the rules of a protocol that is proved for any number of nodes.";

/// The step of an exported proof whose rules are the parts of the invariant. It has no updates.
pub(in crate::model) const INVARIANT: &str = "invariant";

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
    /// The name of the step in the proof. Empty if all rules hold, but the proof's updates result
    /// in another state than the step of the model.
    pub step: &'static str,
    /// The name of the rule in the proof, or else of the relation that differs.
    pub rule: &'static str,
}

impl fmt::Display for BrokenRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.step {
            "" => write!(f, "the updates of the relation \"{}\"", self.rule),
            INVARIANT => write!(f, "the invariant \"{}\"", self.rule),
            step => write!(f, "the rule \"{}\" of the step \"{step}\"", self.rule),
        }
    }
}
