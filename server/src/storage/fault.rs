//! Why a member has stopped or a disk is not writable: a cause for programs, and a message for people.

use std::fmt;

use silhouette_proto::v1::CheckReason;

use super::StorageError;

/// What remains of a [`StorageError`] or an internal error once it has stopped a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    pub cause: FaultCause,
    pub message: String,
}

/// The causes of faults that call for different remedies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultCause {
    AheadOfLeader,
    GivenUp,
    CopyOfRunningMember,
    LostWrites,
    DirectoryMoved,
    DiskFull,
    TooManyOpenFiles,
    /// A call to the operating system has failed for any other reason.
    SystemCall,
    /// Damaged data, or a broken invariant.
    Other,
}

impl Fault {
    /// A fault that has no particular remedy.
    pub(crate) fn other(message: impl Into<String>) -> Self {
        Self { cause: FaultCause::Other, message: message.into() }
    }

    /// Whether the cause may go away, so that a restart could help.
    pub(crate) const fn may_pass(&self) -> bool {
        use FaultCause::{DirectoryMoved, DiskFull, SystemCall, TooManyOpenFiles};
        matches!(self.cause, DirectoryMoved | DiskFull | TooManyOpenFiles | SystemCall)
    }

    /// Whether the member has stopped only to protect its data or its cluster, so that a cluster may be recovered from it.
    pub(crate) const fn has_sound_data(&self) -> bool {
        matches!(self.cause, FaultCause::AheadOfLeader | FaultCause::GivenUp | FaultCause::CopyOfRunningMember)
    }

    /// The reason that the failing check `disk` gives.
    pub(crate) const fn reason(&self) -> CheckReason {
        match self.cause {
            FaultCause::AheadOfLeader => CheckReason::AheadOfLeader,
            FaultCause::GivenUp => CheckReason::GivenUp,
            FaultCause::CopyOfRunningMember => CheckReason::CopyOfRunningMember,
            FaultCause::LostWrites => CheckReason::LostWrites,
            FaultCause::DirectoryMoved => CheckReason::DirectoryMoved,
            FaultCause::TooManyOpenFiles => CheckReason::TooManyOpenFiles,
            FaultCause::DiskFull | FaultCause::SystemCall | FaultCause::Other => CheckReason::StorageFailed,
        }
    }
}

impl From<&StorageError> for Fault {
    fn from(error: &StorageError) -> Self {
        let cause = match error {
            StorageError::AheadOfLeader => FaultCause::AheadOfLeader,
            StorageError::GivenUp => FaultCause::GivenUp,
            StorageError::CopyOfRunningMember { .. } => FaultCause::CopyOfRunningMember,
            StorageError::LogCut { .. } => FaultCause::LostWrites,
            StorageError::Moved { .. } => FaultCause::DirectoryMoved,
            _ if error.is_disk_full() => FaultCause::DiskFull,
            _ if error.is_too_many_open_files() => FaultCause::TooManyOpenFiles,
            _ if error.is_failed_system_call() => FaultCause::SystemCall,
            _ => FaultCause::Other,
        };
        Self { cause, message: error.to_string() }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

#[cfg(test)]
mod tests {
    use nix::errno::Errno;

    use super::*;
    use crate::ids::{LogIndex, Term};

    fn failed_write(path: &str, errno: Errno) -> Fault {
        Fault::from(&StorageError::file("write", path)(errno.into()))
    }

    #[test]
    fn a_full_disk_is_distinguished_from_other_failed_calls() {
        use FaultCause::{DiskFull, SystemCall, TooManyOpenFiles};
        let errors = [Errno::ENOSPC, Errno::EDQUOT, Errno::EMFILE, Errno::EIO];
        let causes = errors.map(|errno| failed_write("keys/slots", errno).cause);
        assert_eq!(causes, [DiskFull, DiskFull, TooManyOpenFiles, SystemCall]);
    }

    #[test]
    fn failed_writes_and_moves_may_pass_but_lost_writes_do_not() {
        let errors = [
            StorageError::file("write", "keys/slots")(Errno::EROFS.into()),
            StorageError::Moved { directory: "data".into() },
            StorageError::LogCut { last: LogIndex(1), confirmed: LogIndex(2), term: Term(1) },
        ];
        assert_eq!(errors.map(|error| Fault::from(&error).may_pass()), [true, true, false]);
    }

    #[test]
    fn words_in_a_path_do_not_make_a_broken_disk_a_survivor() {
        let ahead = Fault::from(&StorageError::AheadOfLeader);
        assert!(ahead.has_sound_data());
        assert!(!failed_write(&ahead.message, Errno::EIO).has_sound_data());
    }
}
