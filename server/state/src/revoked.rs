//! The certificates and tokens that were revoked. To the state they are only text; `access` gives them their meaning.

use std::{collections::BTreeSet, sync::Arc};

use super::{FieldViolation, Rejection, State};

/// All entries that were ever revoked. It only grows, so its length says how far a member has come.
pub type RevokedEntries = Arc<BTreeSet<String>>;

/// Keeps the set to a few megabytes, since it is stored whole whenever it grows.
const MAX_ENTRIES: usize = 65_536;

impl State {
    pub fn revoked(&self) -> &RevokedEntries {
        &self.revoked
    }

    /// Completes a restored state. The entries are stored apart from the cluster record, which every batch rewrites.
    #[must_use]
    pub fn with_revoked(self, entries: BTreeSet<String>) -> Self {
        Self { revoked: Arc::new(entries), ..self }
    }

    pub(super) fn revoke(&mut self, entries: Vec<String>) -> Result<(), Rejection> {
        if self.revoked.len() + entries.len() > MAX_ENTRIES {
            let sentence = format!(
                "a cluster keeps at most {MAX_ENTRIES} revocations; list further ones in access.yaml, or replace \
                 token.key or the CA"
            );
            return Err(Rejection::InvalidRequest { violations: vec![FieldViolation { field: "entries", sentence }] });
        }
        Arc::make_mut(&mut self.revoked).extend(entries);
        Ok(())
    }
}
