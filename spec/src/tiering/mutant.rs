//! The known bugs of tiered storage, from `known_bugs.txt`.

kraftig_mutable::known_bugs!();
