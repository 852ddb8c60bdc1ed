//! The known bugs of a coordinator, from `known_bugs.txt`.

kraftig_mutable::known_bugs!();
