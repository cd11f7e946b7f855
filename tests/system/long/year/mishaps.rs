//! What happens on a day with each mishap, including the owner's remedy if one is needed.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::try_join_all;
use silhouette_harness::{SlowLink, control::Outcome, node::Node, waiting::eventually};
use tokio::time::{sleep, timeout};

use super::{
    SERIES, Year,
    calendar::Mishap,
    feed::{Answer, Feed},
    job::Job,
    model::{Edition, Outage, Truth},
};
use crate::a_list_is_current_or_marked::{
    cut_off_follower,
    damaged_keys::{damage_until_repaired, pairs_are_erased},
};

/// Kills come at a random time up to this long after a run's start, which is about as long as a run takes.
const LATEST_KILL_MS: u64 = 300;
/// The readers of any mirror then need about a second for one lookup each.
const SLOW_BITS_PER_SECOND: u64 = 2_000_000;

impl Year {
    pub(super) async fn suffer(&mut self, mishap: Mishap) -> Result<()> {
        let (job, new) = (self.job.clone(), self.model.new_edition());
        let whole = Answer::Whole(new);
        match mishap {
            Mishap::None => self.publish(new).await,
            Mishap::FeedUnchanged => self.publish(self.model.edition_in_service()?).await,
            Mishap::FeedCut => self.refuses(job, Answer::Cut(new), "cut off").await,
            Mishap::FeedStalls => {
                self.refuses(job.with("--download-timeout=200ms"), Answer::Stalled(new), "did not finish").await
            }
            Mishap::FeedSlow => self.overtake_slow_run(new).await,
            Mishap::FeedGone => self.refuses(job, Answer::NotFound, "404 Not Found").await,
            Mishap::FeedSendsPage => self.refuses(job, Answer::LoginPage, "HTML page").await,
            Mishap::FeedSendsNotice => self.refuses(job, Answer::Notice, "LIST_TOO_SHORT").await,
            Mishap::WrongKey => self.refuses(job.with_wrong_key(self.cluster.folder())?, whole, "WRONG_SIGNER").await,
            Mishap::WrongKeyUnpinned => self.sign_with_wrong_key(new).await,
            Mishap::ClockAhead => self.refuses(job.with_clock("+30d")?, whole, "WRONG_CLOCK").await,
            Mishap::ClockBehind => self.refuses(job.with_clock("-30d")?, whole, "WRONG_CLOCK").await,
            Mishap::Rollback => self.publish_and_roll_back(new, 1).await,
            Mishap::LateRollback => self.publish_and_roll_back(new, 2).await,
            Mishap::SignatureExpires => {
                let validity = self.publish_briefly(new, "--valid-for").await?;
                let expiry = async {
                    sleep(validity).await;
                    Ok(())
                };
                self.model.change(Truth::Expired(new), expiry).await?;
                self.notice_and_publish(new).await
            }
            Mishap::SeriesDeleted => {
                self.administer("delete", Truth::NoList).await?;
                self.notice_and_publish(new).await
            }
            Mishap::JobKilled | Mishap::NodeKilled | Mishap::MirrorKilled => self.kill_during_run(mishap, new).await,
            Mishap::MirrorPaused => self.pause_mirror(new).await,
            Mishap::LinkSlow => {
                self.link.set_rate(SLOW_BITS_PER_SECOND);
                self.publish(new).await?;
                self.check(Outage::None).await?;
                self.link.set_rate(SlowLink::UNLIMITED);
                Ok(())
            }
            Mishap::MirrorsDown => {
                self.mirrors.iter_mut().try_for_each(Node::kill)?;
                self.publish(new).await?;
                self.check(Outage::Mirrors).await?;
                self.start_killed_servers().await
            }
            Mishap::NodesDown => {
                (0..self.cluster.nodes().len()).try_for_each(|index| self.cluster.node_mut(index).kill())?;
                self.check(Outage::Nodes).await?;
                self.start_killed_servers().await?;
                self.publish(new).await
            }
            Mishap::NodeCutOff => self.cut_off_node(new).await,
            Mishap::DisksFail => self.fail_disks(new).await,
        }
    }

    async fn publish(&self, edition: Edition) -> Result<()> {
        self.model.change(Truth::List(edition), succeeds(&self.job, edition)).await
    }

    /// Publishes a list that expires as soon as this machine allows, by this flag. Returns its lifetime.
    async fn publish_briefly(&self, edition: Edition, flag: &str) -> Result<Duration> {
        let mut seconds = 2;
        loop {
            let job = self.job.clone().with(&format!("{flag}={seconds}s"));
            match self.model.change(Truth::List(edition), succeeds(&job, edition)).await {
                // On a busy machine, the list may expire before it is complete.
                Err(_) if seconds < 30 => seconds *= 4,
                published => return published.map(|()| Duration::from_secs(seconds)),
            }
        }
    }

    /// Runs a subcommand of `series`, after which this is the truth.
    async fn administer(&self, command: &str, truth: Truth) -> Result<()> {
        let done = async { self.cluster.control().run(&["series", command, SERIES, "--yes"]).await?.succeeded() };
        self.model.change(truth, done).await
    }

    /// Lets readers fail until the owner is told, and then runs the job as it should be.
    async fn notice_and_publish(&mut self, edition: Edition) -> Result<()> {
        self.check(Outage::None).await?;
        self.publish(edition).await
    }

    async fn refuses(&self, job: Job, answer: Answer, cause: &str) -> Result<()> {
        self.was_refused(&job.run(answer).await?, cause).await
    }

    /// Fails unless a run has failed, and has named this cause.
    async fn was_refused(&self, run: &Outcome, cause: &str) -> Result<()> {
        if run.code == 0 {
            // The harm to readers says more than an exit code.
            self.audience.is_served(Outage::None).await.context("the job should have failed")?;
        }
        ensure!(run.code != 0 && run.stderr.contains(cause), "the job should have failed with {cause:?}: {run:?}");
        Ok(())
    }

    async fn overtake_slow_run(&self, slow: Edition) -> Result<()> {
        let feed = Feed::serve(Answer::Stalled(slow)).await?;
        let mut slow_run = Box::pin(self.job.run_with(&feed));
        tokio::select! {
            () = feed.has_stalled() => {}
            ended = &mut slow_run => bail!("the job ended before its download: {ended:?}"),
        }
        self.publish(self.model.new_edition()).await?;
        feed.resume();
        self.was_refused(&slow_run.await?, "LIST_REPLACED").await
    }

    async fn sign_with_wrong_key(&mut self, edition: Edition) -> Result<()> {
        let unpinned = self.job.clone().with_wrong_key(self.cluster.folder())?.unpinned();
        self.refuses(unpinned, Answer::Whole(edition), "WRONG_SIGNER").await?;
        let job = self.job.clone().with_confirmed_wrong_key(self.cluster.folder())?;
        self.model.change(Truth::WronglySigned(edition), succeeds(&job, edition)).await?;
        self.notice_and_publish(self.model.new_edition()).await
    }

    async fn publish_and_roll_back(&mut self, wrong: Edition, runs: usize) -> Result<()> {
        let good = self.model.edition_in_service()?;
        for _ in 0..runs {
            self.publish(wrong).await?;
        }
        self.check(Outage::None).await?;
        self.administer("rollback", Truth::Restored(good)).await
    }

    /// The run may fail, with or without having published its list. The scheduler then repeats it.
    async fn kill_during_run(&mut self, mishap: Mishap, edition: Edition) -> Result<()> {
        let delay = Duration::from_millis(self.random.u64(..LATEST_KILL_MS));
        let server = match mishap {
            Mishap::NodeKilled => Some(self.cluster.node_mut(self.random.usize(..self.cluster.nodes().len()))),
            Mishap::MirrorKilled => self.random.choice(&mut self.mirrors),
            _ => None,
        };
        let job = &self.job;
        let repeated = eventually("the job succeeds", async || succeeds(job, edition).await);
        let published = async {
            let Some(server) = server else {
                timeout(delay, succeeds(job, edition)).await.unwrap_or(Ok(()))?;
                return repeated.await;
            };
            let kill = async {
                sleep(delay).await;
                server.kill()
            };
            tokio::try_join!(repeated, kill).map(drop)
        };
        self.model.change(Truth::List(edition), Box::pin(published)).await?;
        self.start_killed_servers().await
    }

    async fn start_killed_servers(&mut self) -> Result<()> {
        for index in 0..self.cluster.nodes().len() {
            if !self.cluster.node(index).is_up() {
                self.cluster.node_mut(index).start().await?;
            }
        }
        for mirror in self.mirrors.iter_mut().filter(|mirror| !mirror.is_up()) {
            mirror.start().await?;
            mirror.ready().await?;
        }
        self.cluster.all_ready().await
    }

    async fn pause_mirror(&mut self, edition: Edition) -> Result<()> {
        let mirror = self.random.usize(..self.mirrors.len());
        self.model.forbid_failures(true);
        self.mirrors[mirror].process()?.pause()?;
        self.publish(edition).await?;
        self.check(Outage::PausedMirror(mirror)).await?;
        self.mirrors[mirror].process()?.resume()?;
        self.check(Outage::None).await.context("after the mirror has resumed")?;
        self.model.forbid_failures(false);
        Ok(())
    }

    async fn cut_off_node(&mut self, withdrawn: Edition) -> Result<()> {
        let good = self.model.edition_in_service()?;
        self.publish(withdrawn).await?;
        self.check(Outage::None).await?;
        let outage = Outage::CutOff { node: cut_off_follower(&self.cluster).await?, with: withdrawn };
        self.administer("rollback", Truth::Restored(good)).await?;
        self.check(outage).await.context("after a rollback that one node has missed")?;
        self.publish(self.model.new_edition()).await?;
        self.check(outage).await.context("after a replacement that one node has missed")?;

        self.publish_briefly(self.model.new_edition(), "--retention").await?;
        let series = self.cluster.client()?.series(SERIES);
        let expiry = eventually("the list has expired", async || {
            let rounds = series.rounds().await?;
            ensure!(rounds.is_empty(), "these rounds remain: {rounds:?}");
            Ok(())
        });
        self.model.change(Truth::NoList, expiry).await?;
        self.check(outage).await.context("after an expiry that one node has missed")?;
        self.cluster.links()?.release_all();
        self.notice_and_publish(self.model.new_edition()).await.context("after that node's return")
    }

    async fn fail_disks(&mut self, edition: Edition) -> Result<()> {
        self.publish(edition).await?;
        let list = self.cluster.client()?.series(SERIES).rounds().await?.pop().context("the series is empty")?;
        ensure!(
            list.parts.is_empty() == self.job.public_key().is_none(),
            "only signed lists should have parts: {list:?}"
        );
        let uid = list.parts.first().copied().unwrap_or(list.uid);
        pairs_are_erased(&self.cluster, uid).await?;
        self.cluster.replace(self.cluster.leader().await?).await?;
        self.cluster.settled().await?;
        self.check(Outage::None).await.context("after a member was replaced")?;
        try_join_all(self.cluster.nodes().iter().map(|node| damage_until_repaired(node, uid))).await?;
        self.cluster.restart_all().await
    }
}

async fn succeeds(job: &Job, edition: Edition) -> Result<()> {
    job.run(Answer::Whole(edition)).await?.succeeded()
}
