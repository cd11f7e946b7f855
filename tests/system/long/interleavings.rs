//! Runs two commands on one series in every order of their calls, and each command beside an expiry and a kill.
//!
//! A relay holds each call until it is that command's turn. After every turn, the series must have a list, and a command that
//! has ended must have told the truth.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{
    Client, Phase, RoundSpec, Series,
    lists::{KeyKind, ListBuilder},
};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, waiting::eventually};
use silhouette_tests::system::{
    is_soak, next_seed,
    relay::{Interference, Relay},
};
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
};

use crate::a_series_is_replaced_whole::ids;

/// Long enough for a command's calls. If lists expire sooner on a busy machine, that is merely another interleaving.
const SHORT_RETENTION: Duration = Duration::from_secs(2);

/// Longer than any call is held, so that no client repeats one.
const LONG_TIMEOUT: Duration = Duration::from_mins(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    /// Publishes a list whose only key has this value.
    Publish(&'static str),
    /// Likewise with a retention, so that no spare list is kept.
    PublishForADay(&'static str),
    Rollback,
    // The others happen in a single turn.
    PublishTwice,
    Expiry,
    KillOfCommand,
    KillOfNode,
}

/// What a command reports when it succeeds.
#[derive(Debug)]
struct Success {
    in_service: String,
    deleted: Vec<String>,
}

async fn publish(series: &Series, is_hashed: bool, value: &str, retention: Duration) -> Result<Success> {
    let published = if is_hashed {
        let mut list = ListBuilder::seeded(KeyKind::Text, next_seed()?)?;
        list.add(b"key", value.as_bytes())?;
        series.publish_hashed(list.finish()?).retention(retention).await?
    } else {
        series.publish([("key", value)]).retention(retention).await?
    };
    Ok(Success { in_service: published.round.id, deleted: published.deleted })
}

/// Hands each call's release to the test.
struct Turns {
    releases: mpsc::UnboundedSender<oneshot::Sender<()>>,
    /// Methods that share the turn of the call before them.
    unheld: &'static [&'static str],
}

impl Interference for Turns {
    fn hold(&mut self, method: &str) -> Option<oneshot::Receiver<()>> {
        if self.unheld.contains(&method) {
            return None;
        }
        let (release, released) = oneshot::channel();
        self.releases.send(release).ok();
        Some(released)
    }
}

/// A command that waits for its turn.
struct Command {
    task: JoinHandle<Result<Success>>,
    calls: mpsc::UnboundedReceiver<oneshot::Sender<()>>,
    next_call: Option<oneshot::Sender<()>>,
    _relay: Relay,
}

impl Command {
    /// `None` if the action is not a command.
    async fn start(race: &Race<'_>, action: Action) -> Result<Option<Self>> {
        let (series, is_hashed) = (race.series.name(), race.is_hashed);
        // These only read a publisher's own round. Holding them would give two publishers thousands of interleavings.
        let unheld: &[&str] = match race.actions[1] {
            Action::Publish(_) | Action::PublishForADay(_) => &["WatchRound", "GetShape"],
            _ => &["GetShape"],
        };
        let (releases, mut calls) = mpsc::unbounded_channel();
        let relay = Relay::start(&race.cluster.endpoints()[0], Turns { releases, unheld }).await?;
        let client = Client::builder().endpoint(relay.endpoint()).discover_members(false);
        let series = client.timeout(LONG_TIMEOUT).attempt_timeout(LONG_TIMEOUT).build()?.series(series);
        let task = match action {
            Action::Publish(value) => {
                tokio::spawn(async move { publish(&series, is_hashed, value, RoundSpec::NEVER).await })
            }
            Action::PublishForADay(value) => {
                tokio::spawn(async move { publish(&series, is_hashed, value, Duration::from_hours(24)).await })
            }
            Action::Rollback => tokio::spawn(async move {
                let rollback = series.rollback().await?;
                Ok(Success { in_service: rollback.restored.id, deleted: vec![rollback.deleted.id] })
            }),
            _ => return Ok(None),
        };
        Ok(Some(Self { task, next_call: calls.recv().await, calls, _relay: relay }))
    }

    /// Lets one call through, and returns the command's outcome if that was its last.
    async fn take_turn(&mut self) -> Result<Option<Result<Success>>> {
        self.next_call.take().context("the command has ended")?.send(()).ok();
        tokio::select! {
            outcome = &mut self.task => return Ok(Some(outcome?)),
            call = self.calls.recv() => self.next_call = call,
        }
        Ok(None)
    }
}

/// Two actions on a series that begins with the lists `spare` and `served`.
struct Race<'a> {
    cluster: &'a mut Cluster,
    series: Series,
    is_hashed: bool,
    actions: [Action; 2],
    /// The id and the value of each list that readers have got, in order; `None` while there was no list.
    served: Vec<Option<(String, String)>>,
}

impl Race<'_> {
    /// Gives the turns to these actions, and afterwards to the same one for as long as it has calls. Returns the choices that were
    /// made while both were waiting.
    async fn run(&mut self, prescribed: &[usize]) -> Result<Vec<usize>> {
        let retention = if self.expires() { SHORT_RETENTION } else { RoundSpec::NEVER };
        for value in ["spare", "served"] {
            publish(&self.series, self.is_hashed, value, retention).await?;
        }
        let mut commands = Vec::new();
        for action in self.actions {
            commands.push(Command::start(self, action).await?);
        }
        let (mut waiting, mut choices, mut failures) = (vec![0, 1], Vec::new(), Vec::new());
        while let Some(mut turn) = waiting.first().copied() {
            if waiting.len() == 2 {
                turn = prescribed.get(choices.len()).or(choices.last()).copied().unwrap_or(0);
                choices.push(turn);
            }
            let action = self.actions[turn];
            if let Some(command) = &mut commands[turn] {
                let outcome = command.take_turn().await?;
                self.observe().await?;
                match outcome {
                    None => continue,
                    Some(Ok(success)) => self.check_success(action, &success).await?,
                    Some(Err(error)) => failures.push((action, error)),
                }
            } else {
                if action == Action::KillOfCommand {
                    commands.iter().flatten().for_each(|command| command.task.abort());
                    waiting.clear();
                }
                self.cause(action).await?;
            }
            waiting.retain(|other| *other != turn);
        }
        self.check_failures(&failures)?;
        self.series.delete().await?;
        Ok(choices)
    }

    fn expires(&self) -> bool {
        self.actions.contains(&Action::Expiry)
    }

    async fn cause(&mut self, action: Action) -> Result<()> {
        match action {
            Action::PublishTwice => {
                for value in ["third", "fourth"] {
                    publish(&self.series, self.is_hashed, value, RoundSpec::NEVER).await?;
                }
            }
            Action::Expiry => {
                eventually("the first lists have expired", async || {
                    let rounds = self.series.rounds().await?;
                    ensure!(rounds.iter().all(|round| round.spec.retention != Some(SHORT_RETENTION)), "they have not");
                    Ok(())
                })
                .await?;
            }
            Action::KillOfNode => {
                self.cluster.node_mut(0).kill()?;
                self.cluster.node_mut(0).start().await?;
                self.cluster.settled().await?;
            }
            _ => {}
        }
        self.observe().await
    }

    /// Notes what readers get, once no round is being encoded.
    async fn observe(&mut self) -> Result<()> {
        let served = eventually("the series is at rest", async || {
            let rounds = self.series.rounds().await?;
            ensure!(rounds.iter().all(|round| round.phase != Phase::Sealed), "a round is being encoded");
            let Some(list) = rounds.iter().rfind(|round| round.is_readable_list()) else { return Ok(None) };
            if let Some(known) = self.current().filter(|(id, _)| *id == list.id) {
                return Ok(Some(known.clone()));
            }
            let found = self.series.get_many(["key"]).await?;
            ensure!(found.edition.round_id == list.id, "readers get {}", found.edition.round_id);
            let value = found.answers.into_values().remove(0).context("the key is missing")?;
            Ok(Some((list.id.clone(), String::from_utf8(value)?)))
        });
        let served = served.await?;
        ensure!(served.is_some() || self.expires(), "the series is empty");
        self.served.push(served);
        Ok(())
    }

    fn current(&self) -> Option<&(String, String)> {
        self.served.last()?.as_ref()
    }

    async fn check_success(&self, action: Action, success: &Success) -> Result<()> {
        let is_true = match action {
            Action::Publish(value) | Action::PublishForADay(value) => {
                self.served.contains(&Some((success.in_service.clone(), value.to_owned())))
            }
            _ => self.current().is_none_or(|(id, _)| *id == success.in_service),
        };
        ensure!(is_true, "{action:?} reports {success:?}, but readers got {:?}", self.served);
        let left = ids(&self.series).await?;
        ensure!(
            !left.iter().any(|id| success.deleted.contains(id)),
            "{action:?} reports {success:?}, but {left:?} are left"
        );
        Ok(())
    }

    /// A command may fail only if the other action has taken its place, and readers then do not get its list.
    fn check_failures(&self, failures: &[(Action, anyhow::Error)]) -> Result<()> {
        ensure!(failures.len() < 2, "both have failed: {failures:?}");
        let is_harmless = matches!(self.actions[1], Action::KillOfCommand | Action::KillOfNode);
        ensure!(failures.is_empty() || !is_harmless, "{failures:?}");
        if let Action::Publish(value) = self.actions[0]
            && self.expires()
        {
            ensure!(self.current().is_some_and(|(_, served)| served == value), "the new list is gone: {failures:?}");
        }
        if let [(Action::Publish(value) | Action::PublishForADay(value), error)] = failures {
            ensure!(
                self.current().is_some_and(|(_, served)| served != value),
                "readers get a list that failed: {error}"
            );
        }
        Ok(())
    }
}

/// Runs each pair in every order in which the turn changes at most this often while both are waiting.
async fn try_all(is_hashed: bool, pairs: &[[Action; 2]], max_changes: usize) -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let client = cluster.client()?;
    for (pair, &actions) in pairs.iter().enumerate() {
        let (mut untried, mut tried) = (vec![Vec::new()], 0);
        while let Some(prescribed) = untried.pop() {
            let series = client.series(format!("race-{pair}-{tried}"));
            let mut race = Race { cluster: &mut cluster, series, is_hashed, actions, served: Vec::new() };
            let choices = Box::pin(race.run(&prescribed)).await;
            let choices = choices.with_context(|| format!("{actions:?} with the first turns {prescribed:?}"))?;
            let others =
                (prescribed.len()..choices.len()).map(|turn| [&choices[..turn], &[1 - choices[turn]]].concat());
            untried.extend(others.filter(|turns| turns.chunk_by(PartialEq::eq).count() - 1 <= max_changes));
            tried += 1;
        }
        println!("{actions:?}: {tried} interleavings");
    }
    cluster.passed();
    Ok(())
}

const WITH_A_ROLLBACK: [[Action; 2]; 4] = [
    [Action::PublishForADay("new"), Action::Rollback],
    [Action::Publish("new"), Action::Rollback],
    [Action::Rollback, Action::Rollback],
    [Action::Rollback, Action::PublishTwice],
];

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_of_a_hashed_list_tells_the_truth_in_every_race() -> Result<()> {
    try_all(true, &WITH_A_ROLLBACK, usize::MAX).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_of_an_unhashed_list_tells_the_truth_in_every_race() -> Result<()> {
    try_all(false, &WITH_A_ROLLBACK, usize::MAX).await
}

/// Two publishers have hundreds of interleavings, so only the soak tries all.
#[tokio::test(flavor = "multi_thread")]
async fn of_two_publishers_at_least_one_succeeds_and_both_tell_the_truth() -> Result<()> {
    // With the same spec they share a round, and otherwise each has its own.
    let pairs = [Action::Publish("two"), Action::PublishForADay("two")].map(|other| [Action::Publish("one"), other]);
    let max_changes = if is_soak() { usize::MAX } else { 1 };
    let [hashed, unhashed] = [true, false].map(|is_hashed| try_all(is_hashed, &pairs, max_changes));
    tokio::try_join!(hashed, unhashed).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expiry_or_a_kill_before_any_call_does_no_harm() -> Result<()> {
    let mishaps = [Action::Expiry, Action::KillOfCommand, Action::KillOfNode];
    let pairs = mishaps.map(|mishap| [[Action::Publish("new"), mishap], [Action::Rollback, mishap]]);
    let [hashed, unhashed] = [true, false].map(|is_hashed| try_all(is_hashed, pairs.as_flattened(), usize::MAX));
    tokio::try_join!(hashed, unhashed).map(drop)
}
