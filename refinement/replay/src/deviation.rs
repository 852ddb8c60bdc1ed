//! The ways in which a trace can differ from the model.

use std::fmt;

/// A line of a trace that breaks a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deviation {
    /// The name of the rule.
    pub rule: &'static str,
    /// What the line has, and what the rule requires.
    pub why: String,
}

impl Deviation {
    /// Adds the partition, group or transaction that it is about.
    #[must_use]
    pub(crate) fn of(self, subject: impl fmt::Display) -> Self {
        Self { why: format!("{subject}: {}", self.why), ..self }
    }
}

/// Declares the enum `Rule` of a part of the replay.
///
/// ```text
/// deviations! {
///     /// A consumer reads only committed records.
///     ReadsCommitted,
/// }
/// Rule::ReadsCommitted.require(end <= high_watermark, || format!("reads up to {end}"))?;
/// ```
///
/// `require` counts a [case](crate::Cases) of the rule. Code that uses `broken` instead calls
/// `checked` for each case that it judges, and code that lets a case pass calls `excused`.
macro_rules! deviations {
    ($($(#[doc = $sentence:literal])+ $rule:ident,)+) => {
        /// A rule that every trace must follow.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[allow(unreachable_pub, reason = "the tests name only some of these")]
        pub enum Rule {
            $($(#[doc = $sentence])+ $rule,)+
        }

        /// The name and the sentence of each rule.
        pub(crate) const RULES: &[(&str, &str)] = &[$((stringify!($rule), concat!($($sentence),+)),)+];

        #[allow(dead_code, reason = "not every part needs all functions")]
        impl Rule {
            /// Returns a deviation from this rule.
            pub(crate) fn broken(self, why: impl Into<String>) -> $crate::Deviation {
                $crate::Deviation { rule: RULES[self as usize].0, why: why.into() }
            }

            /// Counts a case that this rule has judged.
            pub(crate) fn checked(self) {
                $crate::Cases::count(|cases| cases.add_checked(RULES[self as usize].0, 1));
            }

            /// Counts a case that this rule applies to, but cannot judge or lets pass.
            pub(crate) fn excused(self, reason: &'static str) {
                $crate::Cases::count(|cases| cases.add_excused(RULES[self as usize].0, reason, 1));
            }

            /// Counts a checked case, and fails unless `holds`.
            pub(crate) fn require(
                self,
                holds: bool,
                why: impl FnOnce() -> String,
            ) -> Result<(), $crate::Deviation> {
                self.checked();
                if holds { Ok(()) } else { Err(self.broken(why())) }
            }
        }
    };
}
