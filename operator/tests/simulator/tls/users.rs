//! What users and issuers do to certificates and keys.

use silhouette_operator::api::Plaintext;

use super::Tls;
use crate::world::World;

impl Tls {
    fn once_in(&mut self, seconds: u64) -> bool {
        self.rng.u64(..seconds) == 0
    }

    pub(super) fn users(&mut self, world: &mut World) {
        if self.once_in(250) {
            self.desired = match self.rng.u32(..4) {
                0 => None,
                1 => Some(Plaintext::Accepted),
                _ => Some(Plaintext::Refused),
            };
            world.resource.template = world.version() as u32;
            world.count("TLS changed");
            world.log_event(format!("TLS asked for: {:?}", self.desired));
        }
        if self.once_in(200) && self.authority.is_some() {
            self.is_rotation_requested = true;
            world.count("authority replaced");
        }
        if self.once_in(150) {
            self.is_renewal_due = true;
        }
        if self.once_in(300) && self.files.is_some() {
            (self.next_host, self.is_renewal_due) = (self.rng.bool().then(|| world.version()), true);
            world.count("host of nodes changed");
        }
        if self.once_in(150) {
            self.keys += 1;
            world.count("token keys changed");
        }
        if self.once_in(300) {
            self.deletes_data = !self.deletes_data;
        }
        // While the authority or the host is being replaced, nodes without it would be cut off until all have the new files.
        let is_at_rest = self.files.as_ref().is_some_and(|(_, files)| {
            Some(files.issuer) == self.authority
                && files.hosts.iter().eq(&self.next_host)
                && files.host == self.next_host
        });
        if self.once_in(600) && is_at_rest {
            self.files = None;
            world.count("certificate deleted");
            world.log_event("the Secret of the nodes is deleted");
        }
    }
}
