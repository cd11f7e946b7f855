//! Makes one call about a round, without a retry, and translates its outcome into operations of the model.

use std::time::Duration;

use prost::Message as _;
use silhouette_client::{Client, Mode, Reason};
use silhouette_harness::{
    rounds::SMALL_ROUND_PAIRS,
    wire::{self, Wire},
};
use silhouette_pir::okvs::sorted::Records;
use silhouette_proto::{
    PlainPairs, chunks_digest,
    v1::{self, publish_values_response::Event as StreamEvent, rounds_exchange_response::Event as ExchangeEvent},
};
use tokio::time::timeout;
use tonic::{Code, Status};

use super::model::{Answer, Change, Operation, Phase, Spec, View};

/// After this time a call counts as unanswered.
const TIME_LIMIT: Duration = Duration::from_secs(3);

/// How long an exchange waits for its round after its publication. Most rounds lack a worker for longer.
const EXCHANGE_WAIT: Duration = Duration::from_millis(200);

/// Each worker publishes its name as the key.
pub(super) const WORKERS: [&str; 2] = ["ann", "bob"];

/// A kind of call about a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Request {
    Start,
    /// The first call of a step: an encoded batch that starts its round, unless that exists.
    StartAndPublish,
    /// The same batch in a call that goes on to wait for the round, and brings its table.
    Exchange,
    PublishBatch,
    PublishValues,
    Seal,
    Delete,
    Get,
    List,
    Watch,
    Lookup,
    /// The second call of a step: a download that waits for its round.
    WaitAndDownload,
}

impl Request {
    pub(super) fn needs_uid(self) -> bool {
        !matches!(self, Self::Start | Self::StartAndPublish | Self::Exchange | Self::Get | Self::List | Self::Lookup)
    }
}

/// Why a call has not succeeded.
enum Failure {
    /// A refusal that a client takes as final; `None` if its reason is unknown.
    Final(Option<Reason>),
    /// The node says that it has done nothing, and asks for a retry.
    Retry,
    Unanswered,
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        let Ok(refusal) = wire::refused::<()>(Err(status)) else { return Self::Unanswered };
        match Reason::from_name(&refusal.reason) {
            Some(Reason::OutcomeUnknown) => Self::Unanswered,
            _ if refusal.code == Code::Unavailable => Self::Retry,
            reason => Self::Final(reason),
        }
    }
}

/// What a successful call returns.
type Success = (Answer, Vec<View>);

/// A round at a node.
pub(super) struct Target {
    pub(super) endpoint: String,
    pub(super) wire: Wire,
    pub(super) id: String,
    pub(super) uid: String,
    /// Whether the first worker publishes so many further pairs that the charge of a round without flags doubles.
    pub(super) is_large: bool,
}

/// A request with its arguments, of which it uses those that it needs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Call {
    pub(super) request: Request,
    pub(super) spec: Spec,
    pub(super) worker: usize,
    pub(super) value: u8,
}

impl Call {
    /// Makes the call, and returns what it has shown.
    pub(super) async fn make(self, target: Target) -> Vec<Operation> {
        self.operations(timeout(TIME_LIMIT, self.send(target)).await.unwrap_or(Err(Failure::Unanswered)))
    }

    fn operations(self, outcome: Result<Success, Failure>) -> Vec<Operation> {
        let (start, publish) = (Change::Start(self.spec), Change::Publish { worker: self.worker, value: self.value });
        match self.request {
            Request::Start => of_change(start, outcome),
            Request::StartAndPublish | Request::Exchange => of_start_and_publication(start, publish, outcome),
            Request::PublishBatch | Request::PublishValues => of_change(publish, outcome),
            Request::Seal => of_change(Change::Seal, outcome),
            Request::Delete => of_change(Change::Delete, outcome),
            Request::Get | Request::List | Request::Watch | Request::Lookup | Request::WaitAndDownload => {
                of_read(outcome)
            }
        }
    }

    async fn send(self, mut target: Target) -> Result<Success, Failure> {
        let (rounds, round_uid) = (&mut target.wire.rounds, target.uid.clone());
        let round = match self.request {
            Request::Start => rounds.start_round(self.start_request(target.id)).await?.into_inner().round,
            Request::StartAndPublish | Request::Exchange => return self.start_and_publish(target).await,
            Request::PublishBatch | Request::PublishValues => return Ok((self.publish(target).await?, Vec::new())),
            Request::Seal => rounds.seal_round(v1::SealRoundRequest { round_uid }).await?.into_inner().round,
            Request::Delete => {
                rounds.delete_round(v1::DeleteRoundRequest { round_uid, ..Default::default() }).await?;
                return Ok((Answer::Done, Vec::new()));
            }
            Request::Lookup => return Ok((Answer::Done, vec![look_up(target).await?])),
            Request::WaitAndDownload => return Ok((Answer::Done, wait_and_download(target).await?)),
            Request::List => {
                let listed = rounds.list_rounds(v1::ListRoundsRequest::default()).await?.into_inner().rounds;
                listed.into_iter().find(|round| round.round_id == target.id)
            }
            Request::Watch => {
                let request = v1::WatchRoundRequest { round_uid, ..v1::WatchRoundRequest::default() };
                let first = rounds.watch_round(request).await?.into_inner().message().await?;
                Some(first.ok_or(Failure::Unanswered)?).filter(|first| !first.deleted).and_then(|first| first.round)
            }
            Request::Get => {
                let round = Some(v1::get_round_request::Round::RoundId(target.id));
                rounds.get_round(v1::GetRoundRequest { round, ..Default::default() }).await?.into_inner().round
            }
        };
        Ok((Answer::Done, vec![round.map_or(Some(View::NotFound), view_of).ok_or(Failure::Final(None))?]))
    }

    fn start_request(self, round_id: String) -> v1::StartRoundRequest {
        let names = v1::WorkerNames { names: WORKERS.map(str::to_owned).into() };
        let (expected, Spec { max_pairs, plain }) = (Some(v1::round_spec::Expected::Workers(names)), self.spec);
        let spec = v1::RoundSpec { expected, max_pairs, plain, ..v1::RoundSpec::default() };
        v1::StartRoundRequest { round_id, spec: Some(spec), ..Default::default() }
    }

    fn pairs(self, target: &Target) -> Vec<v1::Pair> {
        let further = if target.is_large && self.worker == 0 { SMALL_ROUND_PAIRS as u16 } else { 0 };
        let further = (0..further).map(|number| wire::pair(number.to_be_bytes(), []));
        further.chain([wire::pair(WORKERS[self.worker], [self.value])]).collect()
    }

    async fn start_and_publish(self, mut target: Target) -> Result<Success, Failure> {
        let worker = WORKERS[self.worker];
        let chunk = v1::PublishChunk { sequence: 0, pairs: self.pairs(&target) }.encode_to_vec();
        let encoded = Some(v1::EncodedBatch {
            round: Some(v1::encoded_batch::Round::Start(self.start_request(target.id))),
            upload_id: fastrand::u128(..).to_le_bytes().to_vec().into(),
            chunks_digest: chunks_digest([&chunk]).to_vec().into(),
            chunk: chunk.into(),
        });
        let request = v1::PublishBatchRequest { worker: worker.to_owned(), encoded, ..Default::default() };
        let (v1::PublishBatchResponse { already, unchecked, round_uid }, later) = if self.request == Request::Exchange {
            exchange(target.wire, request).await?
        } else {
            (target.wire.rounds.publish_batch(request).await?.into_inner(), Vec::new())
        };
        let uid = u128::from_str_radix(&round_uid, 16).map_err(|_| Failure::Final(None))?;
        Ok((answer_of(v1::Published { already, unchecked }), [vec![View::Uid(uid)], later].concat()))
    }

    async fn publish(self, mut target: Target) -> Result<Answer, Failure> {
        let worker = WORKERS[self.worker];
        let pairs = self.pairs(&target);
        let published = if self.request == Request::PublishBatch {
            let request = v1::PublishBatchRequest {
                round_uid: target.uid,
                worker: worker.to_owned(),
                pairs,
                ..Default::default()
            };
            let v1::PublishBatchResponse { already, unchecked, .. } =
                target.wire.rounds.publish_batch(request).await?.into_inner();
            v1::Published { already, unchecked }
        } else {
            let (header, commit) =
                (wire::header(&target.uid, worker, fastrand::u128(..).to_le_bytes()), wire::commit(1, &pairs));
            match target.wire.stream(vec![header, wire::chunk(0, pairs), commit]).await?.pop() {
                Some(StreamEvent::Published(published)) => published,
                _ => return Err(Failure::Unanswered),
            }
        };
        Ok(answer_of(published))
    }
}

/// Returns the acknowledgement, and what the call shows if its round is soon Ready.
async fn exchange(
    mut wire: Wire,
    publication: v1::PublishBatchRequest,
) -> Result<(v1::PublishBatchResponse, Vec<View>), Failure> {
    let request = v1::RoundsExchangeRequest { publication: Some(publication), with_table: true };
    let mut events = wire.rounds.exchange(request).await?.into_inner();
    let Some(ExchangeEvent::Published(published)) = events.message().await?.and_then(|first| first.event) else {
        return Err(Failure::Unanswered);
    };
    let next = timeout(EXCHANGE_WAIT, events.message()).await.ok().and_then(|message| message.ok()??.event);
    let Some(ExchangeEvent::Change(change)) = next else { return Ok((published, Vec::new())) };
    let Some(v1::SmallTable { encoding, .. }) = change.table.map(|table| *table) else {
        return Ok((published, Vec::new()));
    };
    let (description, spec) = description_of_download(change.round)?;
    let values = if spec.plain {
        plain_values(encoding.into())?
    } else {
        let found = Records::from_vec(encoding.into()).map_err(|_| Failure::Final(None))?.get_all(&WORKERS);
        View::Values([0, 1].map(|worker| found[worker].as_ref().map(|value| value[0])))
    };
    Ok((published, vec![description, values]))
}

async fn look_up(target: Target) -> Result<View, Failure> {
    // A new client each time, so that the node has to answer, and not a cache.
    let reader = Client::builder().endpoint(target.endpoint).discover_members(false).build();
    match async { reader?.get_many(target.id.as_str(), WORKERS).mode(Mode::Download).await }.await {
        Ok(found) => Ok(View::Values([0, 1].map(|worker| found.values()[worker].as_ref().map(|value| value[0])))),
        Err(error) if error.is_retryable() => Err(Failure::Retry),
        Err(error) => Err(Failure::Final(error.known_reason())),
    }
}

/// Shows the description of the round, and its values if it is plain.
async fn wait_and_download(mut target: Target) -> Result<Vec<View>, Failure> {
    let request = v1::DownloadEncodingRequest { round_uid: target.uid, wait: true, ..Default::default() };
    let mut parts = target.wire.retrieval.download_encoding(request).await?.into_inner();
    let first = parts.message().await?.ok_or(Failure::Unanswered)?;
    let (description, spec) = description_of_download(first.round)?;
    // All pairs fit into the first part.
    Ok(if spec.plain { vec![description, plain_values(first.part.into())?] } else { vec![description] })
}

fn description_of_download(round: Option<v1::Round>) -> Result<(View, Spec), Failure> {
    match round.and_then(view_of) {
        Some(View::Round { uid, spec, phase: Phase::Ready, published }) => {
            Ok((View::Download { uid, spec, published }, spec))
        }
        _ => Err(Failure::Final(None)),
    }
}

fn plain_values(encoding: Vec<u8>) -> Result<View, Failure> {
    let pairs = PlainPairs::from_bytes(encoding).map_err(|_| Failure::Final(None))?;
    Ok(View::Values(WORKERS.map(|worker| pairs.vartime_get(worker.as_bytes()).map(|value| value[0]))))
}

fn answer_of(published: v1::Published) -> Answer {
    match published {
        v1::Published { unchecked: true, .. } => Answer::Unchecked,
        v1::Published { already: true, .. } => Answer::Already,
        v1::Published { .. } => Answer::Done,
    }
}

/// `None` for a round that the model cannot describe.
fn view_of(round: v1::Round) -> Option<View> {
    let phase = match round.phase() {
        v1::Phase::Open => Phase::Open,
        v1::Phase::Sealed => Phase::Sealed,
        v1::Phase::Ready => Phase::Ready,
        v1::Phase::Unspecified | v1::Phase::Failed | v1::Phase::Expired => return None,
    };
    let uid = u128::from_str_radix(&round.round_uid, 16).ok()?;
    let v1::RoundSpec { max_pairs, plain, .. } = round.spec?;
    Some(View::Round { uid, spec: Spec { max_pairs, plain }, phase, published: round.workers_published })
}

fn of_read(outcome: Result<Success, Failure>) -> Vec<Operation> {
    match outcome {
        Ok((_, views)) => views.into_iter().map(Operation::Saw).collect(),
        Err(Failure::Retry | Failure::Unanswered) => Vec::new(),
        Err(Failure::Final(Some(Reason::RoundNotFound | Reason::RoundGone))) => vec![Operation::Saw(View::NotFound)],
        Err(Failure::Final(Some(Reason::RoundNotReady))) => vec![Operation::Saw(View::NotReady)],
        Err(Failure::Final(reason)) => vec![Operation::Unexpected(reason)],
    }
}

fn of_change(change: Change, outcome: Result<Success, Failure>) -> Vec<Operation> {
    match outcome {
        Ok((answer, _)) => [vec![Operation::Answered(change, answer)], of_read(outcome)].concat(),
        Err(Failure::Retry) => Vec::new(),
        Err(Failure::Unanswered) => vec![Operation::Lost(change)],
        // These read the round after their change, and a deletion may come between.
        Err(Failure::Final(Some(Reason::RoundNotFound))) if matches!(change, Change::Start(_) | Change::Seal) => {
            vec![Operation::Lost(change), Operation::Saw(View::NotFound)]
        }
        Err(Failure::Final(Some(reason))) => vec![Operation::Answered(change, Answer::Refused(reason))],
        Err(Failure::Final(None)) => vec![Operation::Unexpected(None)],
    }
}

/// The two changes are separate entries of the log: other calls may come between, and the second may fail alone.
fn of_start_and_publication(start: Change, publish: Change, outcome: Result<Success, Failure>) -> Vec<Operation> {
    let started = match outcome {
        Err(Failure::Final(Some(Reason::RoundSpecDiffers))) => return of_change(start, outcome),
        // Both mean that the round was deleted, perhaps after this very call had started it.
        Err(Failure::Final(Some(Reason::RoundIdRetired | Reason::RoundNotFound))) => {
            return vec![Operation::Lost(start), Operation::Answered(start, Answer::Refused(Reason::RoundIdRetired))];
        }
        Err(Failure::Retry | Failure::Unanswered) => Operation::Lost(start),
        Ok(_) | Err(Failure::Final(_)) => Operation::Answered(start, Answer::Done),
    };
    [vec![started], of_change(publish, outcome)].concat()
}

#[cfg(test)]
mod tests {
    use super::{super::model::is_linearizable, *};

    const SPEC: Spec = Spec { max_pairs: Some(2), plain: true };

    /// Whether the first call of a step on a new round can have this outcome, if a read then shows this many
    /// publications, or no round.
    fn is_possible(outcome: Result<Success, Failure>, published: Option<u32>) -> bool {
        let step = Call { request: Request::StartAndPublish, spec: SPEC, worker: 0, value: 7 }.operations(outcome);
        let view = published.map_or(View::NotFound, |published| View::Round {
            uid: 1,
            spec: SPEC,
            phase: Phase::Open,
            published,
        });
        let at = |second, operation| (Duration::from_secs(second), Duration::from_secs(second + 1), operation);
        is_linearizable(step.into_iter().map(|operation| at(0, operation)).chain([at(2, Operation::Saw(view))]))
    }

    #[test]
    fn a_step_has_started_and_published_as_far_as_its_answer_says() {
        let later = [None, Some(0), Some(1)];
        assert_eq!(later.map(|seen| is_possible(Ok((Answer::Done, Vec::new())), seen)), [false, false, true]);
        assert_eq!(later.map(|seen| is_possible(Err(Failure::Retry), seen)), [true, true, false]);
        assert_eq!(later.map(|seen| is_possible(Err(Failure::Unanswered), seen)), [true, true, true]);
    }

    #[test]
    fn the_first_step_of_a_round_must_not_be_refused() {
        for reason in [Reason::RoundNotFound, Reason::RoundIdRetired, Reason::RoundSpecDiffers, Reason::RoundClosed] {
            for seen in [None, Some(0)] {
                assert!(!is_possible(Err(Failure::Final(Some(reason))), seen), "{reason:?}");
            }
        }
    }
}
