//! The known bugs of cordons and levels, from `known_bugs.txt`.

kraftig_mutable::known_bugs!();
