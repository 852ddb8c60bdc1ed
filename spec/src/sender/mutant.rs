//! The known bugs of a producer's sender, from `known_bugs.txt`.

kraftig_mutable::known_bugs!();
