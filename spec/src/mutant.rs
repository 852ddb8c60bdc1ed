//! Known bugs of the protocols, which show that the model checker finds such bugs.
//!
//! Each protocol lists its bugs in `known_bugs.txt`, with the expressions that they replace and the
//! expected results of the checker. Only builds with the feature `mutants` contain them. Each
//! protocol has its own enum, and the names are unique across protocols.

/// The mutants of every protocol.
#[cfg(feature = "mutants")]
#[allow(clippy::enum_glob_use, reason = "an edit names a variant and not its protocol")]
pub(crate) mod names {
    pub(crate) use crate::authorizer::mutant::Mutant::*;
    pub(crate) use crate::broker::mutant::Mutant::*;
    pub(crate) use crate::cleanup::mutant::Mutant::*;
    pub(crate) use crate::connection::mutant::Mutant::*;
    pub(crate) use crate::controller::mutant::Mutant::*;
    pub(crate) use crate::coordinator::mutant::Mutant::*;
    pub(crate) use crate::fetch_session::mutant::Mutant::*;
    pub(crate) use crate::group::mutant::Mutant::*;
    pub(crate) use crate::moves::mutant::Mutant::*;
    pub(crate) use crate::partition::mutant::Mutant::*;
    pub(crate) use crate::producer::mutant::Mutant::*;
    pub(crate) use crate::quorum::mutant::Mutant::*;
    pub(crate) use crate::quota::mutant::Mutant::*;
    pub(crate) use crate::repair::mutant::Mutant::*;
    pub(crate) use crate::sasl::mutant::Mutant::*;
    pub(crate) use crate::sender::mutant::Mutant::*;
    pub(crate) use crate::share::mutant::Mutant::*;
    pub(crate) use crate::tiering::mutant::Mutant::*;
    pub(crate) use crate::transaction::mutant::Mutant::*;
}

/// `mutants! { Name = "name": "description" ["expected result", ...], ...
/// }` defines a protocol's enum `Mutant`, and the functions that enable its variants.
#[cfg(feature = "mutants")]
macro_rules! mutants {
    ($($mutant:ident = $name:literal: $bug:literal [$($expected:literal),*],)+) => {
        named_enum! {
            /// A known bug that can be enabled.
            pub enum Mutant { $(#[doc = $bug] $mutant = $name,)+ }
        }

        impl_known_bug!();

        impl Mutant {
            /// A description of the bug, and where it was seen.
            pub fn bug(self) -> &'static str {
                match self {
                    $(Self::$mutant => $bug,)+
                }
            }

            /// The expected results of the checker, such as
            /// `found by ElectionSafety in 8 steps with check quorum --epochs 1`.
            pub fn expected(self) -> &'static [&'static str] {
                match self {
                    $(Self::$mutant => &[$($expected),*],)+
                }
            }

            /// Whether the mutant is enabled in this thread.
            pub(crate) fn is_on(self) -> bool {
                ON.get().0 & 1 << self as u32 != 0
            }
        }

        /// A set of mutants.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct Mutants(u128);

        const _: () = assert!(Mutant::ALL.len() <= 128, "a set has a bit for each mutant");

        impl Mutants {
            /// No mutants: the correct protocol.
            pub const NONE: Self = Self(0);

            /// Returns the set of these mutants.
            pub const fn of(mutants: &[Mutant]) -> Self {
                let (mut set, mut index) = (0, 0);
                while index < mutants.len() {
                    set |= 1 << mutants[index] as u32;
                    index += 1;
                }
                Self(set)
            }

            /// Returns the mutants in the set.
            pub fn iter(self) -> impl Iterator<Item = Mutant> {
                Mutant::ALL.into_iter().filter(move |mutant| self.0 & 1 << *mutant as u32 != 0)
            }
        }

        thread_local! {
            static ON: std::cell::Cell<Mutants> = const { std::cell::Cell::new(Mutants::NONE) };
        }

        /// Runs `work` with exactly these mutants enabled in this thread.
        pub fn within<T>(mutants: Mutants, work: impl FnOnce() -> T) -> T {
            struct Restore(Mutants);
            impl Drop for Restore {
                fn drop(&mut self) {
                    ON.set(self.0);
                }
            }
            let _restore = Restore(ON.replace(mutants));
            work()
        }
    };
}

/// Implements `KnownBug` with the items `Mutant`, `Mutants` and `within` of the module.
#[cfg(feature = "mutants")]
macro_rules! impl_known_bug {
    () => {
        #[cfg(feature = "model")]
        impl crate::model::KnownBug for Mutant {
            type Set = Mutants;

            fn bug(self) -> &'static str {
                self.bug()
            }

            fn expected(self) -> &'static [&'static str] {
                self.expected()
            }

            fn set(mutants: &[Self]) -> Mutants {
                Mutants::of(mutants)
            }

            fn within<T>(mutants: Mutants, work: impl FnOnce() -> T) -> T {
                within(mutants, work)
            }
        }
    };
}
