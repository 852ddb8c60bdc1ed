//! The known bugs of the drivers, from `known_bugs.txt`. They show that replay detects such bugs.

pub(crate) mod kept_states;

kraftig_mutable::known_bugs_of_drivers!();
