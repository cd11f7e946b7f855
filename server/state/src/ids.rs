//! Types for names and numbers, so that identifiers of different kinds cannot be confused.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// Why a text is not a valid identifier.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{kind} {rule}")]
pub struct IdError {
    kind: &'static str,
    rule: &'static str,
}

/// Declares a newtype over an integer that prints as the integer.
macro_rules! number {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number!(
    /// A member's number within its cluster. It is never 0 and never reused.
    MemberId
);
number!(
    /// An index in the Raft log.
    LogIndex
);
number!(Term);
number!(
    /// Replicated time in milliseconds. It pauses while there is no leader, and never goes back.
    ClusterTime
);

impl MemberId {
    /// The member that founds a cluster.
    pub const FOUNDER: Self = Self(1);
}

impl ClusterTime {
    /// The time `milliseconds` later.
    #[must_use]
    pub fn after(self, milliseconds: u64) -> Self {
        Self(self.0.saturating_add(milliseconds))
    }
}

/// Declares a newtype over bytes that prints, parses and serialises as lower-case hexadecimal digits.
macro_rules! bytes_id {
    ($(#[$doc:meta])* $name:ident, $length:literal, $kind:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub [u8; $length]);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                // Records of the state contain many ids, and `hex::encode` would allocate for each.
                let mut text = [0; 2 * $length];
                hex::encode_to_slice(self.0, &mut text).map_err(|_| fmt::Error)?;
                f.write_str(str::from_utf8(&text).map_err(|_| fmt::Error)?)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self)
            }
        }

        impl FromStr for $name {
            type Err = IdError;

            fn from_str(text: &str) -> Result<Self, IdError> {
                let mut bytes = [0; $length];
                hex::decode_to_slice(text, &mut bytes)
                    .map(|()| Self(bytes))
                    .map_err(|_| IdError {
                        kind: $kind,
                        rule: concat!("must be ", stringify!($length), " bytes in hexadecimal"),
                    })
            }
        }

        impl TryFrom<&[u8]> for $name {
            type Error = IdError;

            fn try_from(bytes: &[u8]) -> Result<Self, IdError> {
                bytes.try_into().map(Self).map_err(|_| IdError {
                    kind: $kind,
                    rule: concat!("must be ", stringify!($length), " bytes"),
                })
            }
        }

        impl Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer)?
                    .parse()
                    .map_err(serde::de::Error::custom)
            }
        }
    };
}

bytes_id!(
    /// Identifies a round uniquely, even among deleted ones. Drawn at random by the leader that creates the round.
    RoundUid,
    16,
    "round uid"
);
bytes_id!(
    /// Identifies a run uniquely, even among ended ones. Drawn at random by the leader that creates the run.
    RunUid,
    16,
    "run uid"
);
bytes_id!(
    /// Identifies one attempt to publish. Drawn at random by the publisher.
    UploadId,
    16,
    "upload id"
);
bytes_id!(
    /// Identifies a data directory. Drawn at random when the directory is first used.
    InstanceId,
    16,
    "instance id"
);
bytes_id!(
    /// Matches a log entry to the call that waits for it. Drawn at random for each proposal.
    ProposalId,
    16,
    "proposal id"
);
bytes_id!(Digest, 32, "digest");

/// Declares a newtype over a string with a validation rule.
macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident, $kind:literal, $rule:literal, $valid:expr) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $name(String);

        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl TryFrom<String> for $name {
            type Error = IdError;

            fn try_from(text: String) -> Result<Self, IdError> {
                let valid: fn(&str) -> bool = $valid;
                if valid(&text) {
                    Ok(Self(text))
                } else {
                    Err(IdError { kind: $kind, rule: $rule })
                }
            }
        }

        impl FromStr for $name {
            type Err = IdError;

            fn from_str(text: &str) -> Result<Self, IdError> {
                text.to_owned().try_into()
            }
        }

        impl From<$name> for String {
            fn from(id: $name) -> Self {
                id.0
            }
        }
    };
}

text_id!(
    /// The id that users give to a round.
    RoundId,
    "round id",
    "must be 1 to 128 letters, digits, '-', '_', '.' or '/', beginning with a letter or digit",
    |text| {
        (1..=128).contains(&text.len())
            && text.starts_with(|c: char| c.is_ascii_alphanumeric())
            && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c))
    }
);
text_id!(
    /// The name that workers give to a run. It leaves room for the rest of its rounds' ids.
    RunName,
    "run name",
    "must be 1 to 100 letters, digits, '-', '_', '.' or '/', beginning with a letter or digit",
    |text| text.len() <= 100 && text.parse::<RoundId>().is_ok()
);

impl RunName {
    /// The id of the round of one of its steps.
    pub fn step_id(&self, number: u64) -> RoundId {
        RoundId(format!("{self}/step-{number}"))
    }

    /// What the ids of all of its rounds begin with.
    pub(crate) fn prefix(&self) -> RoundId {
        RoundId(format!("{self}/step-"))
    }
}

impl RoundId {
    /// The name of the run whose step would have this id, and the step's number. Release 0.10 gave each step a second round, whose
    /// id ends in `-public`.
    pub(crate) fn as_step(&self) -> Option<(RunName, u64)> {
        let (name, digits) = self.0.strip_suffix("-public").unwrap_or(&self.0).rsplit_once("/step-")?;
        // Steps count from 1. The upper bound leaves room to count on.
        let is_step = |number: &u64| (1..=u64::MAX / 2).contains(number) && number.to_string() == digits;
        let number = digits.parse().ok().filter(is_step)?;
        Some((name.parse().ok()?, number))
    }
}

text_id!(
    /// The name under which a worker publishes.
    WorkerName,
    "worker name",
    "must be 1 to 128 bytes without control characters",
    |text| (1..=128).contains(&text.len()) && !text.chars().any(char::is_control)
);
text_id!(
    /// The name of a cluster, chosen once when it is created.
    ClusterId,
    "cluster id",
    "must be 1 to 64 lower-case letters, digits or '-'",
    |text| {
        (1..=64).contains(&text.len()) && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
    }
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identifiers_read_back_what_they_print() {
        let uid = RoundUid([7; 16]);
        assert_eq!(uid.to_string().parse(), Ok(uid));
        assert_eq!("demo/r-1".parse::<RoundId>().map(String::from), Ok("demo/r-1".to_owned()));
    }

    #[test]
    fn invalid_identifiers_are_refused() {
        for text in ["", "-a", "a b", "a\n", &"a".repeat(129)] {
            assert!(text.parse::<RoundId>().is_err(), "{text:?}");
        }
        assert!("Cluster".parse::<ClusterId>().is_err());
        assert!("zz".parse::<RoundUid>().is_err());
        assert!("a\0".parse::<WorkerName>().is_err());
    }
}
