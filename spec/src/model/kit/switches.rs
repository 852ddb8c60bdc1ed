//! Optional kinds of actions and variants of a model: named switches, and sets of them.

/// `switches! { u8; /// Description. Name = "name", ... }` defines the enum `Switch`, and the set
/// `Switches` with this integer type.
macro_rules! switches {
    ($bits:ty; $($(#[$doc:meta])+ $name:ident = $text:literal,)+) => {
        named_enum! {
            /// An optional kind of action, or a variant of the model.
            pub enum Switch { $($(#[$doc])+ $name = $text,)+ }
        }

        /// A set of [`Switch`]es.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct Switches($bits);

        impl Switches {
            /// The empty set.
            pub const NONE: Self = Self(0);

            /// The set of these switches.
            pub const fn of(switches: &[Switch]) -> Self {
                let (mut set, mut index) = (0, 0);
                while index < switches.len() {
                    set |= 1 << switches[index] as $bits;
                    index += 1;
                }
                Self(set)
            }

            /// The union of both sets.
            #[must_use]
            pub const fn and(self, others: Self) -> Self {
                Self(self.0 | others.0)
            }

            /// The set without `others`.
            #[must_use]
            pub const fn without(self, others: Self) -> Self {
                Self(self.0 & !others.0)
            }

            /// Whether the set contains `switch`.
            pub const fn has(self, switch: Switch) -> bool {
                self.0 >> switch as $bits & 1 == 1
            }

            /// The switches in the set.
            pub fn iter(self) -> impl Iterator<Item = Switch> {
                Switch::ALL.into_iter().filter(move |switch| self.has(*switch))
            }
        }

        impl From<Vec<Switch>> for Switches {
            fn from(switches: Vec<Switch>) -> Self {
                Self::of(&switches)
            }
        }

        /// A list of the names.
        impl serde::Serialize for Switches {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_seq(self.iter().map(Switch::name))
            }
        }

        impl std::fmt::Display for Switches {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&self.iter().map(Switch::name).collect::<Vec<_>>().join(","))
            }
        }
    };
}

pub(crate) use switches;
