//! The known bugs of share groups, from `known_bugs.txt`.

kraftig_mutable::known_bugs!();
