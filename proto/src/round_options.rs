//! The options of a round that have a few named values. Nodes, clients and the command line all use these types.
//!
//! Nodes store them in their logs, so the names and the order of the variants must stay.

use serde::{Deserialize, Serialize};

use crate::v1;

/// An option of a round that has a few named values.
pub trait RoundOption: Copy + 'static {
    /// All its values.
    const ALL: &[Self];

    /// The name of a value on the command line, in JSON and in Python.
    fn name(self) -> &'static str;

    /// The value with this name.
    fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|value| value.name() == name)
    }
}

/// Declares an option, and its conversions to and from the protocol's enum of the same name.
macro_rules! round_option {
    ($(#[$doc:meta])* $option:ident { $($(#[$attribute:meta])* $value:ident = $name:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
        pub enum $option {
            $($(#[$attribute])* $value,)*
        }

        impl RoundOption for $option {
            const ALL: &[Self] = &[$(Self::$value),*];

            fn name(self) -> &'static str {
                match self {
                    $(Self::$value => $name,)*
                }
            }
        }

        impl From<v1::$option> for $option {
            fn from(value: v1::$option) -> Self {
                match value {
                    v1::$option::Unspecified => Self::default(),
                    $(v1::$option::$value => Self::$value,)*
                }
            }
        }

        impl From<$option> for v1::$option {
            fn from(value: $option) -> Self {
                match value {
                    $($option::$value => Self::$value,)*
                }
            }
        }
    };
}

round_option! {
    /// What happens if two workers publish the same key. A duplicate key within one publication is always an error.
    OnConflict {
        /// The later publication is refused as a whole.
        #[default]
        Reject = "reject",
        /// Both succeed; the key has the value of the worker that committed first.
        First = "first",
        /// Both succeed; the key has the value of the worker that committed last.
        Last = "last",
    }
}

round_option! {
    /// What happens to an open round at its deadline.
    OnDeadline {
        /// The round fails.
        #[default]
        Fail = "fail",
        /// The round is sealed with the publications received so far.
        Seal = "seal",
    }
}

round_option! {
    /// Whether clients may download a round's whole masked encoding.
    Downloads {
        /// Clients download the encoding unless queries take far fewer bytes.
        #[default]
        Allowed = "allowed",
        /// Values can only be read by private queries.
        Forbidden = "forbidden",
    }
}

round_option! {
    /// Result of looking up a key that nobody published.
    AbsentKeys {
        /// The key is reported as absent.
        #[default]
        Reported = "reported",
        /// An arbitrary value, since rows have no tag. All values must have the same length.
        Undefined = "undefined",
    }
}

impl OnConflict {
    /// Whether several publications may have the same key.
    pub const fn allows_overlap(self) -> bool {
        !matches!(self, Self::Reject)
    }
}
