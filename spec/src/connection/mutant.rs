//! The known bugs of connections, from `known_bugs.txt`.

kraftig_mutable::known_bugs!();
