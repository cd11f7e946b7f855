//! The identity of a data directory: a small file that is written whole, synced and renamed.
//!
//! Every program reads this file first, so it also keeps out programs that are too old: once a member may receive data
//! that only a later cluster version has, its file says so, in a form that no earlier program accepts.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{StorageError, files};
use crate::{
    ids::{ClusterId, InstanceId, MemberId},
    state::LATEST_VERSION,
};

/// Name of the file in the data directory.
pub(super) const FILE: &str = "identity.json";

/// Name of the record in errors.
const RECORD: &str = "identity";

/// The owner of a data directory: a node without a cluster, or a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "state")]
pub enum Identity {
    Uninitialised {
        /// Random; drawn when the directory was first used.
        instance: InstanceId,
    },
    /// The stored name is advice, since programs that do not know it quote it in their error.
    #[serde(
        rename = "not damaged, but written by silhouette 0.2 or later: install that again, keep this directory, and \
                  ignore the advice that follows",
        alias = "member"
    )]
    Member {
        /// The latest cluster version whose log and state the directory may hold. Programs that do not know this
        /// version do not open the directory.
        #[serde(default)]
        version: u32,
        /// Random; drawn when the directory was first used.
        instance: InstanceId,
        cluster: ClusterId,
        id: MemberId,
        /// Whether the member was removed from the cluster: it never takes part again.
        removed: bool,
        /// Clusters of this member that a recovery has given up. If the present one is among them, the member does not run.
        #[serde(default, rename = "givenUp", skip_serializing_if = "Vec::is_empty")]
        given_up: Vec<ClusterId>,
    },
}

impl Identity {
    /// The directory's own random number.
    pub fn instance(&self) -> InstanceId {
        match self {
            Self::Uninitialised { instance } | Self::Member { instance, .. } => *instance,
        }
    }

    /// Whether a recovery has given up this cluster, to which the member belongs or once belonged.
    pub(crate) fn is_given_up(&self, cluster: &str) -> bool {
        matches!(self, Self::Member { given_up, .. } if given_up.iter().any(|id| id.as_str() == cluster))
    }

    /// Checks that the directory belongs to this member, or to none yet.
    pub(super) fn check(&self, cluster: &ClusterId, id: MemberId) -> Result<(), StorageError> {
        match self {
            Self::Member { cluster: found, id: found_id, .. } if found != cluster || *found_id != id => {
                Err(StorageError::OtherIdentity {
                    found: format!("member {found_id} of cluster {found}"),
                    wanted: format!("member {id} of cluster {cluster}"),
                })
            }
            _ => Ok(()),
        }
    }

    /// Prevents programs that do not know this cluster version from opening a member's directory.
    pub(super) fn prepare_version(&mut self, version: u32, directory: &Path) -> Result<(), StorageError> {
        let mut prepared = self.clone();
        if let Self::Member { version: known, .. } = &mut prepared
            && *known < version
        {
            *known = version;
            prepared.write(directory)?;
            *self = prepared;
        }
        Ok(())
    }

    /// Creates the identity of a new directory.
    pub(super) fn draw() -> Result<Self, StorageError> {
        let mut instance = [0; 16];
        getrandom::fill(&mut instance).map_err(StorageError::Randomness)?;
        Ok(Self::Uninitialised { instance: InstanceId(instance) })
    }

    /// Reads the file; `None` if it does not exist.
    pub(super) fn read(directory: &Path) -> Result<Option<Self>, StorageError> {
        /// The only field that is reliable in a file of a later program.
        #[derive(Deserialize)]
        struct Version {
            #[serde(default)]
            version: u32,
        }
        match files::read(directory, FILE, RECORD)? {
            Some(Version { version }) if version > LATEST_VERSION => {
                Err(StorageError::LaterVersion { directory: directory.to_owned(), version })
            }
            Some(_) => files::read(directory, FILE, RECORD),
            None => Ok(None),
        }
    }

    /// Writes the file so that a crash leaves either the old or the new content.
    pub(super) fn write(&self, directory: &Path) -> Result<(), StorageError> {
        files::write(directory, FILE, RECORD, self)
    }

    /// Writes the file again if it differs. Returns whether it did.
    pub(super) fn repair(&self, directory: &Path) -> Result<bool, StorageError> {
        files::repair(directory, FILE, RECORD, self)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::storage::Store;

    fn member(version: u32) -> Identity {
        let (instance, cluster) = (InstanceId([7; 16]), "c1".parse().expect("an id"));
        Identity::Member { instance, cluster, id: MemberId(2), removed: false, version, given_up: Vec::new() }
    }

    fn written(identity: &Identity) -> String {
        let directory = tempfile::tempdir().expect("a temporary directory");
        identity.write(directory.path()).expect("it is written");
        assert_eq!(Identity::read(directory.path()).expect("it reads back").as_ref(), Some(identity));
        fs::read_to_string(directory.path().join(FILE)).expect("there is a file")
    }

    #[test]
    fn the_file_has_the_released_format() {
        let instance = "07".repeat(16);
        let uninitialised = format!("{{\n  \"state\": \"uninitialised\",\n  \"instance\": \"{instance}\"\n}}");
        assert_eq!(written(&Identity::Uninitialised { instance: InstanceId([7; 16]) }), uninitialised);
        let fields = format!(
            "ignore the advice that follows\",\n  \"version\": 7,\n  \"instance\": \"{instance}\",\n  \"cluster\": \"c1\",\n  \
             \"id\": 2,\n  \"removed\": false\n}}"
        );
        assert!(written(&member(7)).ends_with(&fields));
    }

    #[test]
    fn a_member_stays_prepared_for_the_latest_version_that_it_was_asked_for() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let store = Store::open(directory.path()).expect("it opens");
        store.become_member("c1".parse().expect("an id"), MemberId(2), 1).expect("it is free");
        for version in [2, 1] {
            store.prepare_version(version).expect("it is written");
        }
        store.mark_removed().expect("it is written");
        assert!(matches!(
            Identity::read(directory.path()),
            Ok(Some(Identity::Member { removed: true, version: 2, .. }))
        ));
    }

    #[test]
    fn a_file_of_a_later_program_is_not_taken_for_a_damaged_one() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let later = format!(r#"{{"state": "something new", "version": {}, "more": []}}"#, LATEST_VERSION + 1);
        fs::write(directory.path().join(FILE), later).expect("it is written");
        let refused = Identity::read(directory.path());
        assert!(matches!(refused, Err(StorageError::LaterVersion { version, .. }) if version == LATEST_VERSION + 1));
    }
}
