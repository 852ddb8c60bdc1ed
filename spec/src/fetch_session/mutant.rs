//! The known bugs of fetch sessions, from `known_bugs.txt`.

kraftig_mutable::known_bugs!();
