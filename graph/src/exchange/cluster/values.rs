//! The rounds in which workers publish and read values.

use std::{sync::Arc, time::Duration};

use silhouette_client::{Error, Mode, Phase, Reason, RoundSpec, RoundUid};

use super::{
    RETENTION, Run,
    blocks::{Access, Blocks},
    disagreement,
    packing::Packing,
};
use crate::{
    Partition, Private,
    exchange::{ExchangeError, Neighbours},
    migration::Revision,
    privacy::{Drawing, Layout, Proposal, Standing},
};

/// A round that workers have abandoned fails after this time, and then no longer counts as open. It is long, since the
/// other workers have paid for the round.
const ABANDONED: Duration = Duration::from_hours(7 * 24);

/// A round that this worker has published to.
#[derive(Debug, Clone)]
pub(super) struct Publication {
    uid: RoundUid,
    packing: Arc<Packing>,
    digest: blake3::Hash,
    /// Whether the round was seen to be Ready, so that reading it again neither waits nor reports progress.
    is_ready: bool,
}

impl Run {
    /// The spec of a release's round, and how its values become pairs.
    fn spec(&self, graph: &Partition, round: &str, layout: &Layout) -> Result<(RoundSpec, Packing), ExchangeError> {
        let (owners, lookups, features, is_packed) = {
            let state = self.state.lock();
            (
                state.owners.clone(),
                state.lookups,
                state.features,
                self.is_packed(graph) || state.packed_rounds.contains(round),
            )
        };
        let access = match lookups {
            Some(lookups) if matches!(layout, Layout::Vertices { width: 1, .. }) => Access::Queries(lookups),
            None if features.has_plain_rounds => Access::Plain,
            _ => Access::Download,
        };
        let packing = match (layout, owners) {
            (Layout::Vertices { width, .. }, owners) if owners.is_none() || !is_packed => Packing::Vertices(*width),
            (_, owners) => {
                let blocks = Blocks::new(owners.ok_or(ExchangeError::NotAgreed)?, layout.clone(), access);
                Packing::Blocks(blocks.ok_or_else(|| ExchangeError::TooLarge(self.id(round)))?)
            }
        };
        let spec = packing.spec(graph, self.workers, access);
        let spec = if features.revision >= Revision::Retention { spec.retention(RETENTION) } else { spec };
        Ok((if features.revision >= Revision::Scaling { spec.deadline(ABANDONED) } else { spec }, packing))
    }

    /// Says what it means for the run that the cluster has refused to start a round, or to take this worker's values.
    async fn explain(&self, error: Error, graph: &Partition, round: &str, packing: &Packing) -> ExchangeError {
        let other = match error.known_reason() {
            Some(Reason::RoundIdRetired) => return self.expired(round),
            Some(Reason::PublicationDiffers) => return self.reused(),
            Some(Reason::RoundSpecDiffers) => match self.client.get_round(self.id(round)).await {
                Ok(other) => other,
                Err(error) => return error.into(),
            },
            _ => return error.into(),
        };
        let (vertices, pairs) = (graph.all_vertices().len() as u64, other.spec.max_pairs.unwrap_or_default());
        match (other.phase, packing) {
            (Phase::Open, _) if other.workers_expected != self.workers => self.other_workers(&other),
            (Phase::Open, Packing::Vertices(_)) if pairs != vertices => {
                disagreement("the vertices", format!("{vertices} vertices"), pairs.to_string())
            }
            _ => self.reused(),
        }
    }

    /// Has the cluster accept a round of each size that is known in advance, and checks that they are not those of
    /// another run.
    pub(super) async fn reserve(&self, graph: &Partition, proposal: &Proposal) -> Result<(), ExchangeError> {
        let owners = self.state.lock().owners.as_ref().map(|owners| owners.counts().len());
        if owners.is_none() && proposal.plan.needs_owners() {
            return Err(ExchangeError::NotAgreed);
        }
        let (is_new, mut layouts) = (proposal.standing == Standing::New, Vec::new());
        for release in &proposal.agreed_plan().releases {
            let layout = release.form.layout(release.epsilon, graph.all_vertices().len(), owners.unwrap_or_default());
            let Some(layout) = layout.filter(|layout| !layouts.contains(layout)) else { continue };
            let (spec, packing) = self.spec(graph, &release.round, &layout)?;
            let round = match self.client.start_round(self.id(&release.round), &spec).await {
                Ok(round) => round,
                Err(error) if is_new && error.known_reason() == Some(Reason::RoundIdRetired) => {
                    return Err(self.reused());
                }
                Err(error) => return Err(self.explain(error, graph, &release.round, &packing).await),
            };
            let has_published = round.workers.iter().any(|worker| worker.published && worker.worker == self.worker);
            if is_new && (has_published || round.phase != Phase::Open) {
                return Err(self.reused());
            }
            layouts.push(layout);
        }
        Ok(())
    }

    pub(super) async fn publish_values(&self, graph: &Partition, values: &Private) -> Result<(), ExchangeError> {
        let (round, digest, misfit) =
            (values.round(), values.digest(), || ExchangeError::Misfit(values.round().into()));
        if !values.fits(graph.vertices().len()) {
            return Err(misfit());
        }
        let (spec, packing) = self.spec(graph, round, &values.layout)?;
        let pairs = packing.pack(graph, values.values()).ok_or_else(misfit)?;
        let uid = match self.send(self.id(round), &spec, pairs).await {
            Ok(uid) => uid,
            // The cluster keeps this worker's first publication, and cannot compare it, so the ledger decides.
            Err(error) if error.known_reason() == Some(Reason::PublicationUnchecked) => {
                let first_digest = self.state.lock().rounds.get(round).map(|first| first.digest);
                if !first_digest.map_or(values.drawing != Drawing::Now, |first| first == digest) {
                    return Err(self.reused());
                }
                self.client.start_round(self.id(round), &spec).await?.uid
            }
            Err(error) => return Err(self.explain(error, graph, round, &packing).await),
        };
        let publication = Publication { uid, packing: Arc::new(packing), digest, is_ready: false };
        self.state.lock().rounds.insert(round.to_owned(), publication);
        Ok(())
    }

    /// Starts a round and publishes to it. Unless this worker makes queries, the same call goes on to wait for the round.
    async fn send(&self, id: String, spec: &RoundSpec, pairs: Vec<(String, Vec<u8>)>) -> Result<RoundUid, Error> {
        if self.queries.is_some() {
            return Ok(self.client.start_and_publish(id, spec, &self.worker, pairs).await?.round);
        }
        let (published, wait) = self.reader().exchange(id, spec, &self.worker, pairs).publish().await?;
        self.state.lock().latest_wait = Some((published.round, wait));
        Ok(published.round)
    }

    /// Waits until a round can be read. The caller says whether it will download the round.
    async fn ready(&self, round: &str, downloads: bool) -> Result<Publication, ExchangeError> {
        let known = self.state.lock().rounds.get(round).cloned();
        let mut publication = known.ok_or_else(|| ExchangeError::NotPublished(round.to_owned()))?;
        if !publication.is_ready {
            let ready = self.wait(publication.uid, round, downloads).await?;
            // An administrator may have sealed it early.
            if ready.workers_published < ready.workers_expected {
                return Err(ExchangeError::Incomplete(round.to_owned()));
            }
            self.check_uid(round, publication.uid).await?;
            publication.is_ready = true;
            self.state.lock().rounds.insert(round.to_owned(), publication.clone());
        }
        Ok(publication)
    }

    /// Downloads a round, and reads from it with `unpack`, which is given the values of all keys.
    pub(super) async fn download<T>(
        &self,
        graph: &Partition,
        round: &str,
        unpack: impl FnOnce(&Packing, &[Option<&[u8]>]) -> Option<T>,
    ) -> Result<T, ExchangeError> {
        let Publication { uid, packing, .. } = self.ready(round, true).await?;
        let reading = self.reader().get_many(uid, packing.keys(graph)).read_downloaded(|found| unpack(&packing, found));
        let values = reading.await?.ok_or_else(|| ExchangeError::Incomplete(round.to_owned()))?;
        self.state.lock().has_owners = true;
        Ok(values)
    }

    /// Reads the values of neighbours with exactly this many queries for each vertex, even if they share a block.
    pub(super) async fn query(
        &self,
        graph: &Partition,
        round: &str,
        queries: u32,
    ) -> Result<Neighbours, ExchangeError> {
        // Without an agreement, only a download shows a vertex without an owner to every worker alike.
        if !self.state.lock().has_owners {
            self.download(graph, round, Packing::unpack).await?;
        }
        let (Publication { uid, packing, .. }, reader) = (self.ready(round, false).await?, self.reader());
        let mut lists = Vec::with_capacity(graph.vertices().len());
        for neighbours in graph.lists() {
            let chosen = chosen(neighbours, queries as usize);
            let keys: Vec<_> = chosen.iter().map(|&vertex| packing.key_of(graph, vertex)).collect();
            let answers = reader.get_many(uid, keys).exactly(queries).mode(Mode::Pir).await?;
            let value = |(vertex, found): (u64, &Option<Vec<u8>>)| {
                Some((vertex, packing.value_of(graph, vertex, found.as_deref()?)?))
            };
            // Only a node that lies can leave a value out now. It must not see this worker stop because of that.
            lists.push(chosen.into_iter().zip(answers.values()).filter_map(value).collect());
        }
        Ok(Neighbours::of_samples(graph, lists))
    }
}

/// At most this many neighbours. Which ones depends on their numbers alone, so one edge more replaces at most one.
fn chosen(neighbours: &[u64], most: usize) -> Vec<u64> {
    let mut chosen = neighbours.to_vec();
    if chosen.len() > most {
        chosen.sort_by_cached_key(|neighbour| *blake3::hash(&neighbour.to_le_bytes()).as_bytes());
        chosen.truncate(most);
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_neighbour_more_replaces_at_most_one_of_the_chosen() {
        let neighbours: Vec<u64> = (0..40).collect();
        for added in 40..60 {
            let (before, after) = (chosen(&neighbours, 10), chosen(&[&neighbours[..], &[added]].concat(), 10));
            assert_eq!(after.len(), 10);
            assert!(before.iter().filter(|vertex| !after.contains(vertex)).count() <= 1);
        }
        assert_eq!(chosen(&neighbours, 40), neighbours);
    }
}
