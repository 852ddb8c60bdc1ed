//! The ways in which a run can fail, except for deviations of its traces.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A violated guarantee.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Anomaly {
    /// The name of the rule.
    pub rule: String,
    /// What has happened, and what the rule requires.
    pub(crate) why: String,
    /// The simulated time at which it was detected, or at which the faulty response has arrived.
    pub(crate) at: Duration,
}

impl fmt::Display for Anomaly {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} at {:.3} s: {}", self.rule, self.at.as_secs_f64(), self.why)
    }
}

/// Declares the enum `Rule` of a workload, and its table `RULES`. Each call of a rule, except for
/// `broken`, counts as one of its [cases](super::cases).
///
/// ```text
/// anomalies! {
///     /// Each acknowledged record is read.
///     NoLostWrite,
/// }
/// Rule::NoLostWrite.require(is_read, || format!("no consumer has read {record}"))?;
/// Rule::NoLostWrite.require_unless(is_old.then_some("retention"), is_read, why)?;
/// ```
macro_rules! anomalies {
    ($($(#[doc = $sentence:literal])+ $rule:ident,)+) => {
        /// A guarantee that every run must keep.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[allow(clippy::enum_variant_names, reason = "reports show a name without its enum")]
        #[allow(unreachable_pub, reason = "the tests name only some of these")]
        pub enum Rule {
            $($(#[doc = $sentence])+ $rule,)+
        }

        /// The name and the sentence of each rule.
        #[allow(unreachable_pub, reason = "the tests name only some of these")]
        pub const RULES: &[(&str, &str)] = &[$((stringify!($rule), concat!($($sentence),+)),)+];

        #[allow(dead_code, reason = "not every workload needs all functions")]
        #[allow(unreachable_pub, reason = "the tests name only some of these")]
        impl Rule {
            /// Returns a violation of this rule at the current time.
            pub(crate) fn broken(self, why: impl Into<String>) -> $crate::cluster::anomaly::Anomaly {
                $crate::cluster::anomaly::Anomaly {
                    rule: RULES[self as usize].0.to_owned(),
                    why: why.into(),
                    at: kraftig_host::simulated::now(),
                }
            }

            /// Counts a checked case, and fails unless it `holds`.
            pub fn require(
                self,
                holds: bool,
                why: impl FnOnce() -> String,
            ) -> Result<(), $crate::cluster::anomaly::Anomaly> {
                self.require_unless(None, holds, why)
            }

            /// Counts an excused case if there is an `excuse`, and is otherwise like `require`.
            pub fn require_unless(
                self,
                excuse: Option<&'static str>,
                holds: bool,
                why: impl FnOnce() -> String,
            ) -> Result<(), $crate::cluster::anomaly::Anomaly> {
                self.case(excuse);
                if excuse.is_some() || holds { Ok(()) } else { Err(self.broken(why())) }
            }

            /// Counts a case, which is checked unless it has an `excuse`.
            pub(crate) fn case(self, excuse: Option<&'static str>) {
                $crate::cluster::cases::add(RULES[self as usize], excuse);
            }

            /// Counts a checked case, whose violation the caller reports with `broken`.
            pub(crate) fn checked(self) {
                self.case(None);
            }

            /// Counts an excused case. The reason is a short phrase without variable parts.
            pub(crate) fn excused(self, reason: &'static str) {
                self.case(Some(reason));
            }
        }
    };
}
