//! Watches the data directory, and decides between repairing it, stopping the member and restarting the node.
//!
//! | finding | reaction |
//! |---|---|
//! | the directory or its database was moved or deleted | the member stops, and nothing is repaired |
//! | a file is lost or damaged, and memory has its content | the file is written again |
//! | a table is damaged | the damage is reported, and the member keeps serving from memory |
//! | the member has stopped, the cause has passed, and nothing is damaged | the node restarts |

use std::{convert::Infallible, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    select,
    sync::Notify,
    task::{JoinError, spawn_blocking},
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use crate::{
    encoding::DamagedPart,
    node::NodeHandle,
    storage::{Fault, Repair, StorageError, Store},
};

/// How soon a node notices that a file was removed. Until then, new keys and entries go to a file that has no name.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// How often the tables of a stopped member are read, since whatever stopped it may also make them unreadable for a while.
const STOPPED_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// The least pause between two whole checks, so that a very short interval does not keep a core busy.
const MIN_CHECK_PAUSE: Duration = Duration::from_millis(30);

/// Watches the data directory. Returns only when the node should restart.
pub(super) async fn watch(node: NodeHandle, store: Arc<Store>) {
    let watcher = Arc::new(Watcher {
        node,
        store,
        repaired: Notify::new(),
        tables_checked: Mutex::new(None),
        stop: CancellationToken::new(),
    });
    // Otherwise a long check would keep the database open after the node has stopped.
    let _stop_when_dropped = watcher.stop.clone().drop_guard();
    select! {
        () = watcher.react_until_restart() => {}
        never = watcher.check_periodically() => match never {},
    }
}

struct Watcher {
    node: NodeHandle,
    store: Arc<Store>,
    /// Starts a whole check early, since whatever has removed a file may have removed tables too.
    repaired: Notify,
    /// When the tables were last checked since the member has stopped.
    tables_checked: Mutex<Option<Instant>>,
    stop: CancellationToken,
}

impl Watcher {
    async fn react_until_restart(self: &Arc<Self>) {
        let probe_interval = self.node.settings().configuration.readiness.disk_interval;
        let mut next_probe = Instant::now();
        loop {
            let is_probe_due = Instant::now() >= next_probe;
            if is_probe_due {
                next_probe = Instant::now() + probe_interval;
            }
            match self.blocking(move |watcher| watcher.react(is_probe_due)).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => self.node.set_disk_fault(Some(Fault::other(format!("cannot test the disk: {error}")))),
            }
            sleep(WATCH_INTERVAL.min(probe_interval)).await;
        }
    }

    /// Looks at the directory once. Returns whether the node should restart.
    fn react(&self, is_probe_due: bool) -> bool {
        if let Err(moved) = self.store.guard_against_move() {
            self.stop_member(&moved);
            return false;
        }
        if self.has_member() && self.store.needs_repair() && self.repair_files() {
            self.repaired.notify_one();
        }
        if !is_probe_due {
            return false;
        }
        // Reading the tables takes time, in which others could use up the released space.
        let fault = self.member_fault().filter(|fault| fault.may_pass() && self.has_checked_tables());
        let has_room = fault.is_some_and(|fault| self.store.make_room_to_restart(&fault));
        self.probe_disk() && has_room && self.is_safe_to_restart()
    }

    /// Checks the tables of a stopped member, unless that was done recently. Returns whether there is a result.
    fn has_checked_tables(&self) -> bool {
        let mut checked = self.tables_checked.lock();
        if checked.is_none_or(|checked| checked.elapsed() >= STOPPED_CHECK_INTERVAL) {
            *checked = self.store.check_tables(&self.stop).then(Instant::now);
        }
        checked.is_some()
    }

    fn stop_member(&self, cause: &StorageError) {
        if let Some(member) = self.node.member_in_any_condition() {
            member.consensus.stop_serving(cause.into());
        }
        self.node.set_disk_fault(Some(cause.into()));
    }

    /// Maintains the reserved space, and returns whether the disk accepts writes.
    fn probe_disk(&self) -> bool {
        self.store.maintain_reserve();
        let probed = self.store.check_writable();
        self.node.set_disk_fault(probed.as_ref().err().map(Fault::from));
        probed.is_ok()
    }

    /// Whether a start would find everything on the disk. If not, the process must keep what it has in memory.
    fn is_safe_to_restart(&self) -> bool {
        self.repair_files()
            && self.store.damage().is_none()
            && self.store.check_database_writable().is_ok()
            && self.node.member_in_any_condition().is_some_and(|member| member.encodings.have_their_files())
    }

    /// Checks everything that a start reads, apart from the encodings, which have their own check.
    async fn check_periodically(self: &Arc<Self>) -> Infallible {
        let interval = self.node.settings().configuration.encoding.rehash_interval.max(MIN_CHECK_PAUSE);
        // The start has just read or written all other files.
        self.check(|watcher| watcher.store.check_tables(&watcher.stop)).await;
        loop {
            timeout(interval, self.repaired.notified()).await.ok();
            self.check(|watcher| {
                watcher.repair_files();
                watcher.store.check_database(&watcher.stop, |repair| watcher.count(repair))
            })
            .await;
        }
    }

    /// Runs a check that returns whether it could be made.
    async fn check(self: &Arc<Self>, check: fn(&Self) -> bool) {
        if self.has_member() && self.blocking(check).await.unwrap_or(false) {
            tracing::info!("checked the data directory");
        }
    }

    fn repair_files(&self) -> bool {
        self.store.repair_files(|repair| self.count(repair))
    }

    fn count(&self, repair: Repair) {
        self.node.metrics().divergence().count_damage(match repair {
            Repair::Key => DamagedPart::Key,
            Repair::File => DamagedPart::StorageFile,
        });
    }

    /// A node that is not yet or no longer a member has no data to protect.
    fn has_member(&self) -> bool {
        self.node.member_in_any_condition().is_some()
    }

    /// Why the member has stopped, if it has.
    fn member_fault(&self) -> Option<Fault> {
        self.node.member_in_any_condition()?.consensus.status().borrow().storage_fault.clone()
    }

    async fn blocking(self: &Arc<Self>, work: impl FnOnce(&Self) -> bool + Send + 'static) -> Result<bool, JoinError> {
        let watcher = Arc::clone(self);
        spawn_blocking(move || work(&watcher)).await
    }
}
