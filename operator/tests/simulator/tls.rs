//! Simulates certificates: Secrets that reach pods up to two minutes late, users who turn TLS on and off, and
//! authorities, hosts of nodes and keys of tokens that are replaced at any time.
//!
//! Schedules below [`FIRST_WITH_TLS`] have none. The others draw their numbers for it from a generator of its own.

mod users;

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

/// The content of the Secret that nodes mount. Certificates, authorities, hosts and keys are numbered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Files {
    certificate: u64,
    issuer: u64,
    authorities: BTreeSet<u64>,
    accepts_plaintext: bool,
    /// The host that makes the certificate that of a node, if it has no URI, and all hosts that do.
    host: Option<u64>,
    hosts: BTreeSet<u64>,
    keys: u64,
}

/// What a running node uses, and when it receives the changed files.
struct Node {
    files: Files,
    delivery: Option<u64>,
}

/// All certificates of a schedule.
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Tls {
    rng: Rng,
    /// What the spec asks for; `None` means no TLS.
    desired: Option<Plaintext>,
    /// Whether pods of a template have TLS.
    templates: BTreeMap<u32, bool>,
    authority: Option<u64>,
    /// Whether Kubernetes deletes the authority with the resource, and whether the spec asks for that.
    is_authority_owned: bool,
    deletes_data: bool,
    /// The host of the next certificate.
    next_host: Option<u64>,
    /// The keys that the issuer of tokens publishes.
    keys: u64,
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
            is_authority_owned: false,
            deletes_data: false,
            next_host: None,
            keys: 0,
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
            let trusts = |other: &Files| {
                other.authorities.contains(&files.issuer) && files.host.is_none_or(|host| other.hosts.contains(&host))
            };
            if let Some((other, _)) = nodes.iter().find(|(_, other)| !trusts(&other.files)) {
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
        let current = self.files.as_ref().map(|(_, files)| files);
        let has_rules = |pod: &crate::world::Pod| {
            let rules = |files: &Files| (files.accepts_plaintext, files.hosts.clone(), files.keys);
            answers(pod) && node(pod).is_some_and(|node| Some(rules(&node.files)) == current.map(rules))
        };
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
            lacks_keys: current.is_some_and(|files| files.keys != self.keys),
            lacks_metadata: self.lacks_metadata(),
            node_hosts: current.iter().flat_map(|files| &files.hosts).map(u64::to_string).collect(),
            node_host: current.and_then(|files| files.host).map(|host| host.to_string()),
            next_node_host: self.next_host.map(|host| host.to_string()),
            pods_with_rules: world.pods.iter().filter(|(_, pod)| has_rules(pod)).map(|(at, _)| Ordinal(*at)).collect(),
            is_trust_published: self.files.as_ref().is_none_or(|(_, files)| files.authorities == self.published),
            set_has_tls: world.set.as_ref().map(|set| self.has_tls(set.template)),
            pods: pods.collect(),
            ..TlsSeen::default()
        }
    }

    fn lacks_metadata(&self) -> bool {
        self.authority.is_some() && self.is_authority_owned != self.deletes_data
    }

    fn carry_out(&mut self, world: &mut World, change: &TlsChange, seen: Option<&str>) -> Result<(), Refused> {
        const CHANGED: Refused = Refused::Conflict("the Secret has changed");
        match change {
            TlsChange::CreateAuthority => {
                if self.authority.is_none() || self.is_rotation_requested {
                    (self.authority, self.is_rotation_requested) = (Some(world.version()), false);
                    self.is_authority_owned = self.deletes_data;
                }
                return Ok(());
            }
            TlsChange::PublishTrust => {
                self.published = self.files.as_ref().ok_or(CHANGED)?.1.authorities.clone();
                return Ok(());
            }
            TlsChange::ApplyMetadata => {
                self.is_authority_owned = self.deletes_data;
                return Ok(());
            }
            TlsChange::RequestCertificate | TlsChange::ApplyRules => return Ok(()),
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
                let (host, hosts, keys) = (self.next_host, self.next_host.into_iter().collect(), self.keys);
                Files { certificate, issuer, authorities, accepts_plaintext: *accepts_plaintext, host, hosts, keys }
            }
            (change, Some(mut files)) => {
                match change {
                    TlsChange::Trust => {
                        files.authorities.insert(authority?);
                        files.hosts.extend(self.next_host);
                        self.trust_changed = world.now;
                    }
                    TlsChange::Issue { issuer, host } => {
                        if fingerprint(authority.clone()?) != *issuer
                            || self.next_host.map(|host| host.to_string()) != *host
                        {
                            return Err(CHANGED);
                        }
                        files.host = self.next_host;
                        (files.issuer, files.certificate, self.is_renewal_due) = (authority?, certificate, false);
                    }
                    TlsChange::Distrust { except } => {
                        files.authorities.retain(|authority| except.contains(&fingerprint(*authority)));
                        files.hosts = files.host.into_iter().collect();
                    }
                    TlsChange::RefreshKeys => {
                        files.keys = self.keys;
                        world.count(if world.resource.paused {
                            "token keys refreshed while paused"
                        } else {
                            "token keys refreshed"
                        });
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
                let is_current = files.keys == self.keys && files.hosts.iter().eq(&self.next_host);
                has_tls
                    && is_current
                    && !self.lacks_metadata()
                    && files.accepts_plaintext == accepted
                    && files.authorities == authorities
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
        // Kubernetes deletes what the resource owns.
        if tls.is_authority_owned {
            tls.authority = None;
        } else if tls.files.is_some() {
            world.count("authority retained");
        }
        tls.files = None;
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
