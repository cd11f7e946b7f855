//! The steps of publishing a hashed list: each part is uploaded as a round, and checked if the list is signed; then the
//! manifest is attached to the last.
//!
//! Readers get the new list only with the last step, so a publisher that dies at any time leaves the old list in service. Parts
//! go one after another, so that publisher and nodes need working memory for only one.

use std::{sync::Arc, time::Duration};

use silhouette_lists::{
    FillError, List, ListCost, ListPlan, PartDraft, PartSize, RoundLimits, Signing, SigningKey, list_number,
};
use silhouette_proto::v1::{AttachManifestRequest, ListPart};

use super::{PublishStep, Publisher};
use crate::{
    Error, Limits, Progress, PublishedList, Reason, Refusal, Round, RoundSpec,
    client::{Listing, PartOptions},
    compute::compute,
    network::{self, Call},
    publish::Chunks,
    retrieval::{describe_for_manifest, download_table, inconsistent},
    rounds::value_type_to_wire,
    series::{
        Baseline, Pruning, now_ms,
        pruning::{Successor, expiry},
        replacing::{in_service, list_spec, missing_bytes, missing_memory, spec_within},
    },
};

/// How long a signature is valid by default: a daily job can fail over a long weekend.
const DEFAULT_VALIDITY: Duration = Duration::from_hours(7 * 24);

/// The length of a bucket's key, which is its number.
const BUCKET_KEY_BYTES: u64 = 4;

/// The shortest fingerprints, which need the least memory.
const SHORTEST_FINGERPRINT_BYTES: usize = 5;

type Observer<'a> = dyn FnMut(PublishStep) + Send + 'a;

/// A list that has passed all checks, and is ready for its upload.
pub(super) struct Upload {
    /// The rounds that the series had before.
    pub(super) earlier: Vec<Round>,
    pub(super) plan: Arc<ListPlan>,
    /// The spec of the first part.
    pub(super) spec: RoundSpec,
    pub(super) successor: Successor,
    limits: Limits,
    /// `None` if the list has values, or needs long fingerprints.
    bare_keys: Option<BareKeys>,
    shrunk_from: Option<u64>,
}

/// What decides the memory of a list without values, besides the length of its fingerprints.
#[derive(Clone, Copy)]
struct BareKeys {
    count: u64,
    limits: RoundLimits,
}

impl BareKeys {
    /// About how much less memory the nodes would need with the shortest fingerprints. While they encode a part, they hold its pairs
    /// and its encoding beside the list.
    fn saved_bytes(self, fingerprint_bytes: usize) -> Option<u64> {
        let peak = |bytes| {
            let cost = ListCost::of_bare_keys(self.count, bytes, self.limits)?;
            Some(cost.memory_bytes + 2 * cost.download_bytes / cost.parts as u64)
        };
        peak(fingerprint_bytes)?.checked_sub(peak(SHORTEST_FINGERPRINT_BYTES)?)
    }
}

impl Upload {
    /// Adds to a refusal for lack of memory that shorter fingerprints would make the list fit, if they would.
    async fn advise_on_memory(&self, mut error: Error) -> Error {
        let (Some(keys), Some(missing)) = (self.bare_keys, missing_memory(&error)) else { return error };
        let fingerprint_bytes = self.plan.fingerprint_bytes();
        let saved = compute(move || keys.saved_bytes(fingerprint_bytes)).await.ok().flatten();
        // The fullest bucket varies by chance, so only three quarters of the estimate are relied on.
        if let (Error::Refused(refusal), true) = (&mut error, saved.is_some_and(|saved| missing <= saved / 4 * 3)) {
            refusal.advise(&format!(
                "or publish with --fingerprint-bytes {SHORTEST_FINGERPRINT_BYTES}, with which the list should fit, but has rare \
                 false positives"
            ));
        }
        error
    }
}

/// A list that has just gone into service.
struct Attachment {
    round: Round,
    pruning: Pruning,
    /// Whether the nodes have pruned the series in the same step, as they do for a caller with the role publisher.
    is_pruned: bool,
}

/// What a publisher has changed in the series so far.
#[derive(Default)]
struct Changes {
    started: Vec<Round>,
    deleted: Vec<String>,
}

impl Publisher {
    pub(super) async fn prepare(&self, list: List) -> Result<Upload, Error> {
        self.check_options(&list)?;
        let Listing { rounds, limits, date, .. } = self.series.client.listing().await?;
        date.map_or(Ok(()), |date| self.check_clock(date))?;
        let earlier = self.series.select(rounds);
        self.series.check_unmixed(&earlier, true)?;
        self.options.baseline.map_or(Ok(()), |baseline| baseline.check(&earlier))?;
        let previous = in_service(&earlier);
        let manifest = previous.and_then(Round::manifest);
        let shrunk_from = self.check_successor(&list, previous, manifest.as_ref())?;
        self.warn_of_unusual_validity();
        self.series.warn_unless_verifiable(self.hashed.key.as_ref().map(SigningKey::public_key));
        let unchanged_since =
            manifest.as_ref().and_then(|manifest| list.unchanged_since(manifest, self.hashed.key.as_ref()));

        let [max_value_bytes, max_bytes_per_round] =
            ["max_value_bytes", "max_bytes_per_round"].map(|name| limits.get(name).copied().unwrap_or(u64::MAX));
        let fingerprint_bytes = self.hashed.fingerprint_bytes;
        let round_limits = RoundLimits { max_value_bytes, max_bytes_per_round };
        let costliest_entry = list.costliest_entry();
        let is_bare = !list.has_values() && list.summary().holes.count == 0;
        let bare_keys = is_bare.then(|| BareKeys { count: list.kept(), limits: round_limits });
        let plan = compute(move || list.plan(fingerprint_bytes, round_limits));
        let plan = plan.await?.map_err(|error| match (&error, costliest_entry) {
            (FillError::TooLarge { .. } | FillError::RoundsTooSmall { .. }, Some(entry)) => {
                Error::precondition(Reason::RoundTooLarge, format!("{error}. The largest entry is {entry}"))
            }
            _ => error_of(&error),
        })?;
        if plan.fingerprint_bytes() > fingerprint_bytes {
            self.warn(&format!(
                "the fingerprints have {} bytes instead of {fingerprint_bytes}, because the list has exceptions within its \
                 entries: with shorter ones, a listed site could find an address of its own that passes for an exception; use \
                 the default length for this list",
                plan.fingerprint_bytes()
            ));
        }
        let costs_more = manifest.and_then(|manifest| plan.cost_warning(&manifest));
        for warning in plan.padding_warning().into_iter().chain(costs_more) {
            self.warn(&warning);
        }
        let specs = plan.parts().into_iter().map(|size| self.spec_of(size, &limits));
        let spec = specs.collect::<Result<Vec<_>, _>>()?.swap_remove(0);
        let successor = Successor { unchanged_since, public_key: self.hashed.public_key };
        Ok(Upload { earlier, plan: plan.into(), spec, successor, limits, bare_keys, shrunk_from })
    }

    fn spec_of(&self, size: PartSize, limits: &Limits) -> Result<RoundSpec, Error> {
        let mut spec = list_spec().values_of(size.bucket_bytes).retention(self.options.retention);
        spec.hashed = true;
        spec_within(spec, size.buckets.into(), size.charged_bytes, BUCKET_KEY_BYTES, limits)
    }

    pub(super) async fn publish(&self, list: List, observe: &mut Observer<'_>) -> Result<PublishedList, Error> {
        let (series, pairs) = (&self.series, list.kept());
        let upload = self.prepare(list).await?;
        let mut changes = Changes { deleted: self.delete_unfinished(&upload.earlier).await?, ..Changes::default() };
        let published = async {
            let mut parts = Vec::new();
            for part in 0..upload.plan.parts().len() {
                parts.push(self.publish_part(&upload, part, &mut changes, observe).await?);
            }
            match self.attach(&upload, &parts, &changes.started).await {
                // The list in service may have expired just now, which is no obstacle.
                Err(Error::Refused(refusal)) if refusal.is(Reason::ListReplaced) => {
                    self.attach(&upload, &parts, &changes.started).await
                }
                attached => attached,
            }
        };
        let Attachment { round, pruning, is_pruned } = match published.await {
            Ok(attachment) => attachment,
            Err(error) => return Err(self.give_up(&upload.earlier, &changes.started, error).await),
        };
        series.client.cache.note_list(&series.name, &series.public_keys, &round.id);
        if is_pruned {
            for obsolete in pruning.deleted {
                series.client.cache.forget(obsolete.uid);
                changes.deleted.push(obsolete.id);
            }
        } else {
            changes.deleted.extend(series.prune(&round, pruning).await?);
        }
        let mut cost = upload.plan.cost();
        if upload.plan.shares_queries() && round.manifest().is_some_and(|manifest| !manifest.shares_queries()) {
            cost.query_bytes *= cost.parts as u64;
            self.warn(&format!(
                "a part of {} cannot share queries with the others, so readers send a query for each of its {} parts; publish \
                 the list again to make checks smaller",
                round.id, cost.parts
            ));
        }
        Ok(PublishedList { round, pairs, deleted: changes.deleted, cost: Some(cost), shrunk_from: upload.shrunk_from })
    }

    /// Fills a part, uploads it, waits until it is Ready, and returns what the manifest says of it.
    async fn publish_part(
        &self,
        upload: &Upload,
        part: usize,
        changes: &mut Changes,
        observe: &mut Observer<'_>,
    ) -> Result<ListPart, Error> {
        let (client, parts) = (&self.series.client, upload.plan.parts().len());
        observe(PublishStep::Filling { part: part + 1, parts });
        let (plan, chunk_bytes) = (Arc::clone(&upload.plan), client.network.settings().chunk_bytes);
        let fill = move || {
            let (buckets, draft) = plan.fill(part)?;
            Ok((buckets.size(), Chunks::of(buckets.pairs(), chunk_bytes), draft))
        };
        let (size, chunks, draft) = compute(fill).await?.map_err(|error| error_of(&error))?;
        let spec = self.spec_of(size, &upload.limits)?;
        let round = if let Some(first) = changes.started.first() {
            // If a later publisher has deleted it, this one must not take the number of that publisher's round.
            client.get_round(first.uid).await?;
            let seed_of = upload.plan.shares_queries().then_some(first.uid);
            self.series.start_after(&changes.started, &spec, PartOptions { further_parts: 0, seed_of }).await?
        } else {
            match self.start_first(&upload.earlier, &spec, parts as u32 - 1, &mut changes.deleted).await {
                Ok(round) => round,
                Err(error) => return Err(upload.advise_on_memory(error).await),
            }
        };
        changes.started.push(round.clone());
        self.series.upload(&round, chunks, |progress| observe(PublishStep::Uploading(progress))).await?;
        observe(PublishStep::Encoding);
        client.wait(round.uid).await?;
        self.finish_part(round, draft, |progress| observe(PublishStep::Checking(progress))).await
    }

    /// Deletes what other publishers have not finished, and returns the ids. Such a publisher then fails, if it is still alive.
    async fn delete_unfinished(&self, earlier: &[Round]) -> Result<Vec<String>, Error> {
        let mut deleted = Vec::new();
        for round in earlier.iter().filter(|round| round.lacks_manifest()) {
            match self.series.client.delete_unless_in_service(round.uid).await {
                Err(error) if error.known_reason() == Some(Reason::ListInService) => return Err(self.overtaken()),
                outcome => outcome?,
            }
            deleted.push(round.id.clone());
        }
        Ok(deleted)
    }

    /// Starts the first part, if the nodes have the memory for all. The lists before the one that readers get are deleted
    /// first if that is necessary, and makes enough room.
    async fn start_first(
        &self,
        earlier: &[Round],
        spec: &RoundSpec,
        further_parts: u32,
        deleted: &mut Vec<String>,
    ) -> Result<Round, Error> {
        let client = &self.series.client;
        let before_read = &earlier[..earlier.iter().rposition(Round::is_readable_list).unwrap_or(0)];
        let mut spare_lists = before_read.iter().filter(|round| round.is_published_list());
        loop {
            let error = match self.series.start_after(earlier, spec, PartOptions { further_parts, seed_of: None }).await
            {
                Ok(round) => return Ok(round),
                Err(error) => error,
            };
            let spare_rounds = spare_lists.clone().flat_map(|list| list.with_parts(earlier));
            let spare_bytes: u64 = spare_rounds.map(|round| round.reserved_bytes).sum();
            let spare = spare_lists.next().filter(|_| missing_bytes(&error).is_some_and(|bytes| bytes <= spare_bytes));
            let Round { uid, id, .. } = spare.ok_or(error)?;
            client.delete_unless_in_service(*uid).await?;
            self.warn(&format!("there is no room for a third list, so {id} was deleted first"));
            deleted.push(id.clone());
        }
    }

    /// Describes a Ready round for the manifest. If that is to be signed, it checks the round first.
    async fn finish_part(
        &self,
        round: Round,
        mut draft: PartDraft,
        observe: impl FnMut(Progress) + Send,
    ) -> Result<ListPart, Error> {
        let client = &self.series.client;
        let shape = describe_for_manifest(client, round.uid).await?;
        if self.hashed.key.is_some() {
            draft.check_description(&shape).map_err(inconsistent)?;
            let (encoding, shape) = (download_table(client, &shape, observe).await?, shape.clone());
            draft = compute(move || draft.check_encoding(&shape, &encoding).map(|()| draft))
                .await?
                .map_err(inconsistent)?;
        }
        draft.finish(round.id, shape).map_err(inconsistent)
    }

    /// The key and the times of a signature that is made now, if the list is to be signed.
    pub(super) fn signing(&self) -> Option<Signing<'_>> {
        let signed_ms = now_ms();
        let validity_ms =
            u64::try_from(self.hashed.validity.unwrap_or(DEFAULT_VALIDITY).as_millis()).unwrap_or(u64::MAX);
        self.hashed.key.as_ref().map(|key| Signing {
            key,
            signed_ms,
            expires_ms: signed_ms.saturating_add(validity_ms),
        })
    }

    /// Signs the manifest and puts the list into service, unless the list that it was compared with has been replaced.
    async fn attach(&self, upload: &Upload, parts: &[ListPart], started: &[Round]) -> Result<Attachment, Error> {
        let (last, other_parts) = started.split_last().expect("a list has a part");
        // An upload can take an hour, in which lists may have expired.
        let rounds = self.series.rounds().await?;
        self.check_not_overtaken(&upload.earlier, &rounds, last)?;
        let replaces_uid = in_service(&rounds).map_or_default(|list| list.uid.to_string());
        let (own, mut earlier): (Vec<_>, Vec<_>) =
            rounds.into_iter().partition(|round| started.iter().any(|part| part.uid == round.uid));
        earlier.retain(|round| list_number(&round.id) < list_number(&last.id));
        let ready = own.iter().filter_map(|part| part.ready).min().unwrap_or_default();
        let pruning = self.series.plan_pruning(earlier, expiry(&last.spec, ready), upload.successor);

        let signing = self.signing();
        let changed_ms =
            upload.successor.unchanged_since.or(signing.map(|signing| signing.signed_ms)).unwrap_or_else(now_ms);
        let request = AttachManifestRequest {
            round_uid: last.uid.to_string(),
            manifest: upload.plan.dated_manifest(
                parts.to_vec(),
                value_type_to_wire(self.options.value_type),
                signing,
                changed_ms,
            ),
            replaces_uid,
            part_uids: other_parts.iter().map(|part| part.uid.to_string()).collect(),
            expires_ms: signing.map_or(0, |signing| signing.expires_ms),
            spare_uid: Some(pruning.kept.map_or_default(|uid| uid.to_string())),
        };
        let ask = |connection| {
            let request = request.clone();
            async move { network::rounds(connection).attach_manifest(request).await }
        };
        let response = self.series.client.network.call(Call::changes("attaching the manifest"), ask).await?;
        Ok(Attachment { round: Round::from_response(response.round)?, pruning, is_pruned: response.pruned })
    }

    /// Explains why these rounds did not become the list, and deletes them if they never will. The next publisher deletes
    /// any others.
    async fn give_up(&self, earlier: &[Round], started: &[Round], error: Error) -> Error {
        use Reason::{
            DiskFull, Inconsistent, ListReplaced, MemoryBudgetExceeded, RoundTooLarge, TooManyEndedRounds,
            TooManyRounds,
        };
        match error.known_reason() {
            Some(Reason::RoundNotFound | Reason::RoundGone) => match (self.series.rounds().await, started.last()) {
                (Ok(rounds), Some(own)) => {
                    self.check_not_overtaken(earlier, &rounds, own).err().unwrap_or_else(|| self.overtaken())
                }
                _ => self.overtaken(),
            },
            Some(
                ListReplaced | Inconsistent | DiskFull | MemoryBudgetExceeded | RoundTooLarge | TooManyRounds
                | TooManyEndedRounds,
            ) => {
                for round in started {
                    self.series.client.delete_unless_in_service(round.uid).await.ok();
                }
                error
            }
            _ => error,
        }
    }

    /// Fails if the publisher's own round is gone, or if another list has gone into service since the series had the `earlier` rounds.
    ///
    /// Unless a later publisher has deleted the own round, the error is the refusal that a node would give, so that programs see
    /// the same error whichever side notices first.
    fn check_not_overtaken(&self, earlier: &[Round], rounds: &[Round], own: &Round) -> Result<(), Error> {
        let is_deleted = rounds.iter().all(|round| round.uid != own.uid);
        let list = in_service(rounds);
        let is_earlier_list = list.is_some_and(|list| earlier.iter().any(|round| round.uid == list.uid));
        match Baseline::of(earlier).check(rounds) {
            Err(error) if is_earlier_list || !is_deleted => {
                let metadata = [("roundId", own.id.as_str()), ("inService", list.map_or("", |list| list.id.as_str()))];
                Err(Error::Refused(Refusal::foreseen(Reason::ListReplaced, error.to_string(), &metadata)))
            }
            _ if is_deleted => Err(self.overtaken()),
            _ => Ok(()),
        }
    }

    fn overtaken(&self) -> Error {
        let problem = format!(
            "series {} was changed by another publisher or an administrator, so this list is not in service; publish it again \
             if it is the newer one",
            self.series.name
        );
        Error::precondition(Reason::ListReplaced, problem)
    }
}

fn error_of(error: &FillError) -> Error {
    match error {
        FillError::Randomness(_) => Error::Randomness,
        FillError::FingerprintBytes(_) => Error::InvalidArgument(error.to_string()),
        FillError::Spill(_) => Error::precondition(Reason::DiskFull, error.to_string()),
        _ => Error::precondition(Reason::RoundTooLarge, error.to_string()),
    }
}
