//! Simulates certificates: Secrets that reach pods up to two minutes late, users who turn TLS on and off, and
//! authorities that are replaced at any time.
//!
//! Schedules below [`FIRST_WITH_TLS`] have none. The others draw their numbers for it from a generator of its own.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use silhouette_operator::{
    api::Plaintext,
    ids::{Ordinal, ResourceVersion},
    observed::{FilesSeen, Fingerprint, NodeTls, PodTls, SourceSeen, TlsSeen, Validity},
    plan::TlsChange,
};

use crate::{
    eviction::Refused,
    invariants::{Violation, violated},
    world::World,
};

/// The first seed of schedules with TLS.
pub(crate) const FIRST_WITH_TLS: u64 = 1_000_000;

/// Seconds within which a kubelet delivers a changed Secret.
const DELIVERY: u64 = 120;

/// Seconds that clients outside have to learn of a new authority.
const CLIENT_GRACE: u64 = 20;

/// The content of the Secret that nodes mount. Certificates and authorities are numbered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Files {
    certificate: u64,
    issuer: u64,
    authorities: BTreeSet<u64>,
    accepts_plaintext: bool,
}

/// What a running node uses, and when it receives the changed files.
struct Node {
    files: Files,
    delivery: Option<u64>,
}

/// All certificates of a schedule.
pub(crate) struct Tls {
    rng: Rng,
    /// What the spec asks for; `None` means no TLS.
    desired: Option<Plaintext>,
    /// Whether pods of a template have TLS.
    templates: BTreeMap<u32, bool>,
    authority: Option<u64>,
    /// Whether the user wants another authority.
    is_rotation_requested: bool,
    is_renewal_due: bool,
    /// The Secret that nodes mount, with its version.
    files: Option<(u64, Files)>,
    trust_changed: u64,
    published: BTreeSet<u64>,
    /// By the uid of the pod, and the time at which its process started.
    nodes: BTreeMap<(String, u64), Node>,
}

impl Tls {
    pub(crate) fn of(seed: u64) -> Option<Self> {
        let mut rng = Rng::with_seed(seed);
        let desired = rng.bool().then_some(Plaintext::Refused);
        (seed >= FIRST_WITH_TLS).then(|| Self {
            rng,
            desired,
            templates: BTreeMap::new(),
            authority: None,
            is_rotation_requested: false,
            is_renewal_due: false,
            files: None,
            trust_changed: 0,
            published: BTreeSet::new(),
            nodes: BTreeMap::new(),
        })
    }

    pub(crate) const fn desired(&self) -> Option<Plaintext> {
        self.desired
    }

    /// The Secret that nodes mount, for comparisons.
    pub(crate) fn files(&self) -> Option<&(u64, Files)> {
        self.files.as_ref()
    }

    pub(crate) fn version(&self) -> Option<String> {
        self.files.as_ref().map(|(version, _)| version.to_string())
    }

    fn once_in(&mut self, seconds: u64) -> bool {
        self.rng.u64(..seconds) == 0
    }

    /// What users do to certificates.
    fn users(&mut self, world: &mut World) {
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
        // While the authority is being replaced, nodes without it would be cut off until all have the new files.
        let is_at_rest = self.files.as_ref().is_some_and(|(_, files)| Some(files.issuer) == self.authority);
        if self.once_in(600) && is_at_rest {
            self.files = None;
            world.count("certificate deleted");
            world.log_event("the Secret of the nodes is deleted");
        }
    }

    /// Starts and ends nodes, and delivers changed files.
    fn deliver(&mut self, world: &World) {
        let running: BTreeMap<_, _> = world
            .pods
            .values()
            .filter(|pod| self.has_tls(pod.template) && world.is_up(pod))
            .filter_map(|pod| Some(((pod.uid.clone(), pod.running_since?), pod)))
            .collect();
        self.nodes.retain(|node, _| running.contains_key(node));
        let Some((_, current)) = &self.files else { return };
        for (key, pod) in running {
            // Kubelets mount what is there before each start.
            let node = self.nodes.entry(key).or_insert_with(|| Node { files: current.clone(), delivery: None });
            if node.files == *current || !world.machines[pod.machine].reports {
                node.delivery = None;
            } else if *node.delivery.get_or_insert_with(|| world.now + self.rng.u64(..DELIVERY)) <= world.now {
                (node.files, node.delivery) = (current.clone(), None);
            }
        }
    }

    fn has_tls(&self, template: u32) -> bool {
        self.templates.get(&template).copied().unwrap_or_default()
    }

    /// Every node can open connections to every other.
    fn nodes_reach_each_other(&self, world: &World) -> Result<(), Violation> {
        let staying =
            |(uid, _): &&(String, u64)| world.pods.values().any(|pod| pod.uid == *uid && pod.gone_at.is_none());
        let nodes: Vec<_> = self.nodes.iter().filter(|(node, _)| staying(node)).collect();
        for (one, Node { files, .. }) in &nodes {
            if let Some((other, _)) = nodes.iter().find(|(_, other)| !other.files.authorities.contains(&files.issuer)) {
                return violated("nodes trust each other", format!("{} does not trust {}", other.0, one.0));
            }
        }
        let is_plain =
            |pod: &&crate::world::Pod| !self.has_tls(pod.template) && world.is_up(pod) && pod.gone_at.is_none();
        let (Some(plain), Some((strict, _))) =
            (world.pods.values().find(is_plain), nodes.iter().find(|(_, node)| !node.files.accepts_plaintext))
        else {
            return Ok(());
        };
        violated("nodes without TLS reach the others", format!("{} is refused by {}", plain.uid, strict.0))
    }

    pub(crate) fn seen(&self, world: &World) -> TlsSeen {
        if self.desired.is_none() && !world.pods.values().any(|pod| self.has_tls(pod.template)) {
            return TlsSeen::default();
        }
        let answers = |pod: &crate::world::Pod| world.is_up(pod) && world.machines[pod.machine].reports;
        let node = |pod: &crate::world::Pod| self.nodes.get(&(pod.uid.clone(), pod.running_since?));
        let pods = world.pods.iter().map(|(ordinal, pod)| {
            let report = node(pod).filter(|_| answers(pod)).map(|Node { files, .. }| NodeTls {
                certificate: fingerprint(files.certificate),
                authorities: fingerprints(&files.authorities),
                accepts_plaintext: files.accepts_plaintext,
                plaintext_callers: 0,
            });
            (Ordinal(*ordinal), PodTls { has_tls: self.has_tls(pod.template), report })
        });
        TlsSeen {
            version: self.version().map(ResourceVersion),
            files: self.files.as_ref().map(|(_, files)| FilesSeen {
                certificate: fingerprint(files.certificate),
                issuer: fingerprint(files.issuer),
                authorities: fingerprints(&files.authorities),
                expires: 0,
                validity: Validity::Valid,
                is_client_grace_over: world.now >= self.trust_changed + CLIENT_GRACE,
                accepts_plaintext: files.accepts_plaintext,
                are_rules_current: true,
            }),
            source: self.authority.map(|authority| SourceSeen {
                issuer: fingerprint(authority),
                authorities: fingerprints(&[authority].into()),
                is_due: self.is_renewal_due,
            }),
            lacks_authority: self.desired.is_some() && (self.authority.is_none() || self.is_rotation_requested),
            lacks_request: false,
            problem: None,
            is_trust_published: self.files.as_ref().is_none_or(|(_, files)| files.authorities == self.published),
            set_has_tls: world.set.as_ref().map(|set| self.has_tls(set.template)),
            pods: pods.collect(),
        }
    }

    fn carry_out(&mut self, world: &mut World, change: &TlsChange, seen: Option<&str>) -> Result<(), Refused> {
        const CHANGED: Refused = Refused::Conflict("the Secret has changed");
        match change {
            TlsChange::CreateAuthority => {
                if self.authority.is_none() || self.is_rotation_requested {
                    (self.authority, self.is_rotation_requested) = (Some(world.version()), false);
                }
                return Ok(());
            }
            TlsChange::PublishTrust => {
                self.published = self.files.as_ref().ok_or(CHANGED)?.1.authorities.clone();
                return Ok(());
            }
            TlsChange::RequestCertificate | TlsChange::ApplyRules | TlsChange::RefreshKeys => return Ok(()),
            _ => {}
        }
        if self.version().as_deref() != seen {
            return Err(CHANGED);
        }
        // Like the operator, which reads the resource again before it closes plaintext.
        if matches!(change, TlsChange::SetPlaintext { accepted: false }) && self.desired != Some(Plaintext::Refused) {
            return Err(Refused::Conflict("the resource has changed"));
        }
        let (version, certificate) = (world.version(), world.version());
        let authority = self.authority.ok_or(CHANGED);
        let present = self.files.as_ref().map(|(_, files)| files.clone());
        let files = match (change, present) {
            (TlsChange::Install { accepts_plaintext }, _) => {
                let issuer = authority?;
                let authorities = self.published.iter().copied().chain([issuer]).collect();
                Files { certificate, issuer, authorities, accepts_plaintext: *accepts_plaintext }
            }
            (change, Some(mut files)) => {
                match change {
                    TlsChange::Trust => {
                        files.authorities.insert(authority?);
                        self.trust_changed = world.now;
                    }
                    TlsChange::Issue { issuer } => {
                        if fingerprint(authority.clone()?) != *issuer {
                            return Err(CHANGED);
                        }
                        (files.issuer, files.certificate, self.is_renewal_due) = (authority?, certificate, false);
                    }
                    TlsChange::Distrust { except } => {
                        files.authorities.retain(|authority| except.contains(&fingerprint(*authority)));
                    }
                    TlsChange::SetPlaintext { accepted } => files.accepts_plaintext = *accepted,
                    _ => {}
                }
                files
            }
            (_, None) => return Err(CHANGED),
        };
        self.files = Some((version, files));
        Ok(())
    }

    /// Whether nothing is left to do for the certificates.
    fn matches_spec(&self, world: &World) -> bool {
        let has_tls = world.pods.values().all(|pod| self.has_tls(pod.template));
        match (self.desired, &self.files) {
            (None, _) => !world.pods.values().any(|pod| self.has_tls(pod.template)),
            (Some(plaintext), Some((_, files))) => {
                let authorities = self.authority.into_iter().collect();
                let accepted = plaintext == Plaintext::Accepted;
                has_tls && files.accepts_plaintext == accepted && files.authorities == authorities
            }
            (Some(_), None) => false,
        }
    }
}

/// One second of users, kubelets and nodes. `is_rough` is false once all faults have stopped.
pub(crate) fn tick(world: &mut World, is_rough: bool) -> Result<(), Violation> {
    let Some(mut tls) = world.tls.take() else { return Ok(()) };
    if is_rough {
        tls.users(world);
    }
    if !world.resource.exists {
        // Kubernetes deletes them with the resource.
        (tls.authority, tls.files) = (None, None);
        tls.published.clear();
    }
    let has_tls = tls.desired.is_some();
    tls.templates.entry(world.resource.template).or_insert(has_tls);
    tls.deliver(world);
    let outcome = tls.nodes_reach_each_other(world);
    world.tls = Some(tls);
    outcome
}

pub(crate) fn carry_out(world: &mut World, change: &TlsChange, seen: Option<&str>) -> Result<(), Refused> {
    let mut tls = world.tls.take().ok_or(Refused::Conflict("there are no certificates"))?;
    let result = tls.carry_out(world, change, seen);
    world.tls = Some(tls);
    result
}

/// Pods that mount a missing Secret do not start.
pub(crate) fn certificate_is_there(world: &World) -> Result<(), Violation> {
    let is_missing = |tls: &Tls| tls.has_tls(world.resource.template) && tls.files.is_none();
    if world.tls.as_ref().is_some_and(is_missing) {
        return violated("new pods find their certificate", "the StatefulSet mounts a Secret that does not exist");
    }
    Ok(())
}

pub(crate) fn matches_spec(world: &World) -> bool {
    world.tls.as_ref().is_none_or(|tls| tls.matches_spec(world))
}

fn fingerprint(number: u64) -> Fingerprint {
    Fingerprint::parse(&number.to_string())
}

fn fingerprints(numbers: &BTreeSet<u64>) -> BTreeSet<Fingerprint> {
    numbers.iter().map(|number| fingerprint(*number)).collect()
}
