//! Remembers the last Job that the operator started for a list, and decides when the next may follow. Pure.

use k8s_openapi::{
    api::batch::v1::CronJob,
    jiff::{SignedDuration, Timestamp},
};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use crate::{api::ListStatus, labels};

/// The pause after a Job that has not repaired its list. It doubles with each further one.
const FIRST_PAUSE: SignedDuration = SignedDuration::from_mins(1);
const MAX_PAUSE: SignedDuration = SignedDuration::from_hours(1);

/// Kubernetes may miss scheduled runs if their deadline is shorter.
const MIN_DEADLINE_SECONDS: i64 = 10;

/// The last start of a Job by the operator. The annotations of the list's `CronJob` keep it across restarts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Start {
    pub(super) revision: String,
    /// Absent if the `CronJob` was stored without it.
    pub(super) time: Option<Timestamp>,
    /// How many Jobs the operator has started for this revision since the list last needed none.
    pub(super) count: u32,
}

impl Start {
    pub(super) fn of(cron_job: &CronJob) -> Option<Self> {
        let annotation = |name| cron_job.annotations().get(name);
        Some(Self {
            revision: annotation(labels::STARTED)?.clone(),
            time: annotation(labels::START_TIME).and_then(|time| time.parse().ok()),
            count: annotation(labels::START_COUNT).and_then(|count| count.parse().ok()).unwrap_or_default(),
        })
    }

    /// Adds the annotations to the request that applies a `CronJob`.
    pub(super) fn annotate(&self, cron_job: &mut Value) {
        let annotations = &mut cron_job["metadata"]["annotations"];
        annotations[labels::STARTED] = json!(self.revision);
        if let Some(time) = self.time {
            annotations[labels::START_TIME] = json!(time.to_string());
            annotations[labels::START_COUNT] = json!(self.count.to_string());
        }
    }

    /// The `startingDeadlineSeconds` of the `CronJob`, until its next scheduled run. Once a `CronJob` is resumed, Kubernetes
    /// makes up the last run that it has missed. The operator's Job has already done that, so the deadline reaches back no
    /// further than its start.
    pub(super) fn deadline_seconds(&self, cron_job: &CronJob, now: Timestamp) -> Option<i64> {
        let scheduled = cron_job.status.as_ref().and_then(|status| status.last_schedule_time.as_ref());
        let started = self.time.filter(|started| scheduled.is_none_or(|scheduled| scheduled.0 < *started))?;
        let elapsed = now.duration_since(started).as_secs().max(MIN_DEADLINE_SECONDS);
        // Three significant bits, so that the `CronJob` seldom changes.
        Some(elapsed - elapsed % (1 << (elapsed.ilog2() - 2)))
    }

    /// Whether enough time has passed since the last attempt to start a Job outside the schedule.
    pub(super) fn allows_another(&self, status: &ListStatus, now: Timestamp) -> bool {
        let pause = match &status.last_failure {
            None if self.count == 0 => return true,
            Some(failure) if failure.is_rate_limit() => MAX_PAUSE,
            _ => FIRST_PAUSE.saturating_mul(2_i32.saturating_pow(self.count.saturating_sub(1))).min(MAX_PAUSE),
        };
        self.time.max(status.last_attempt_time()).is_none_or(|last| now.duration_since(last) >= pause)
    }

    /// Whether scheduled Jobs have to wait after a failure. If the list needs a Job, the operator's retries take their place.
    /// Otherwise they wait only if the source has asked for that.
    pub(super) fn holds_schedule(&self, status: &ListStatus, needs_job: bool, now: Timestamp) -> bool {
        let Some(failure) = &status.last_failure else { return false };
        if needs_job {
            return !self.allows_another(status, now);
        }
        let pause = failure.pause_seconds.map(SignedDuration::from_secs);
        pause.is_some_and(|pause| now.duration_since(failure.time.0) < pause.min(MAX_PAUSE))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::from_value;

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).expect("a time")
    }

    fn start(count: u32) -> Start {
        Start { revision: "r".to_owned(), time: Some(at(0)), count }
    }

    #[test]
    fn the_pause_doubles_up_to_an_hour_and_counts_from_the_last_failure() {
        let minute = |count, failure: Option<&str>| {
            let failure =
                failure.map(|reason| json!({ "time": at(600).to_string(), "message": "429", "reason": reason }));
            let status = from_value(json!({ "name": "", "cronJob": "", "lastFailure": failure })).expect("a status");
            (0..100).find(|minute| start(count).allows_another(&status, at(minute * 60))).expect("a minute")
        };
        assert_eq!([0, 1, 2, 3, 6, 7, u32::MAX].map(|count| minute(count, None)), [0, 1, 2, 4, 32, 60, 60]);
        assert_eq!([0, 1, 2].map(|count| minute(count, Some("WRONG_SIGNER"))), [11, 11, 12]);
        assert_eq!(minute(0, Some("FEED_RATE_LIMITED")), 70);
    }

    fn failed(second: i64, pause_seconds: Option<i64>) -> ListStatus {
        let failure = json!({ "time": at(second).to_string(), "message": "503", "pauseSeconds": pause_seconds });
        from_value(json!({ "name": "", "cronJob": "", "lastFailure": failure })).expect("a status")
    }

    /// Each Job downloads the healthy sources once. The worst case is one that fails at once, and a schedule that is always due.
    #[test]
    fn a_failing_source_causes_at_most_six_jobs_in_the_first_hour() {
        let (mut last, mut status, mut minutes) = (start(1), failed(0, None), vec![0]);
        for second in 1..=3600 {
            if last.allows_another(&status, at(second)) {
                (last, status) = (Start { time: Some(at(second)), ..start(last.count + 1) }, failed(second, None));
                minutes.push(second / 60);
            }
            assert!(last.holds_schedule(&status, true, at(second)), "a scheduled Job runs after {second} s");
        }
        assert_eq!(minutes, [0, 1, 3, 7, 15, 31]);
    }

    #[test]
    fn the_schedule_of_a_current_list_waits_as_long_as_its_source_asks_but_at_most_an_hour() {
        let minutes = |pause| {
            (0..100).take_while(|minute| start(0).holds_schedule(&failed(0, pause), false, at(minute * 60))).count()
        };
        assert_eq!([None, Some(270), Some(i64::MAX)].map(minutes), [0, 5, 60]);
        assert!(!start(3).holds_schedule(&ListStatus::default(), true, at(1)), "nothing has failed");
    }

    #[test]
    fn the_deadline_never_reaches_back_before_the_start_and_ends_with_a_scheduled_run() {
        let deadline = |scheduled: i64, now| {
            let cron_job = json!({ "metadata": {}, "status": { "lastScheduleTime": at(scheduled).to_string() } });
            start(1).deadline_seconds(&from_value(cron_job).expect("a CronJob"), at(now))
        };
        assert_eq!([-5, 3, 17, 3600].map(|now| deadline(-60, now)), [10, 10, 16, 3584].map(Some));
        assert_eq!(deadline(60, 3600), None);
    }
}
