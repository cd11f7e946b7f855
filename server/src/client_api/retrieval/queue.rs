//! The queue of calls whose queries wait for a thread: who is admitted, and in which order calls are answered. Pure.
//!
//! **Admission.** The queue is bounded by its queries, their memory, and the time that they will take, so that an accepted call
//! is answered before its client gives up. What a caller and its group already have in the queue counts against it again. So the
//! caller that has most is refused first, and leaves room for others. The group of a connection is its address. Callers without
//! credentials can open any number of connections, so there a caller is an address, and all of them are one group.
//!
//! **Order.** A call is due once as much work has been done as its caller had waiting, the call included (Zhang's
//! `VirtualClock`). Equal calls are thus finished one after another, and a small call passes the backlog of a busy caller. A
//! group without credentials shares one backlog. A pass takes the call that is due first, and later ones about the same round.
//!
//! **Bulk calls.** Behind a proxy, all visitors have one address, and the proxy can limit only their calls, not the queries in
//! them. So calls of several queries without credentials are a group of their own, with its own backlog. Other callers pass that
//! backlog, so it adds neither to their waiting time nor to their pauses. Only its memory counts for everyone.

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use crate::limits::caller_of;

/// The most work of refused calls that is remembered, in time. It leads to pauses of 10 to 20 s; clients give up after 30 s.
const MAX_DEFERRED: Duration = Duration::from_secs(40);

/// Where a call comes from.
#[derive(Debug, Clone, Copy)]
pub(super) struct Origin {
    pub(super) connection: SocketAddr,
    pub(super) is_anonymous: bool,
}

/// Callers whose waiting queries are counted together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Account {
    All,
    /// All but bulk calls.
    Ordinary,
    Address(IpAddr),
    Connection(SocketAddr),
    Anonymous,
    AnonymousAddress(IpAddr),
    Bulk,
    BulkAddress(IpAddr),
}

/// The accounts that one call is charged to.
#[derive(Debug, Clone, Copy)]
struct Accounts {
    group: Account,
    caller: Account,
}

impl Accounts {
    fn of(origin: Origin, queries: usize) -> Self {
        let address = caller_of(origin.connection.ip());
        let (group, caller) = match (origin.is_anonymous, queries) {
            (false, _) => (Account::Address(address), Account::Connection(origin.connection)),
            (true, 1) => (Account::Anonymous, Account::AnonymousAddress(address)),
            (true, _) => (Account::Bulk, Account::BulkAddress(address)),
        };
        Self { group, caller }
    }

    fn is_bulk(self) -> bool {
        self.group == Account::Bulk
    }

    /// The calls that this one competes with for time.
    fn competitors(self) -> Account {
        if self.is_bulk() { Account::All } else { Account::Ordinary }
    }

    fn all(self) -> impl Iterator<Item = Account> {
        [Account::All, self.group, self.caller].into_iter().chain((!self.is_bulk()).then_some(Account::Ordinary))
    }
}

/// Identifies a call in the queue. Calls are answered in the order of their tickets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ticket {
    due: u128,
    number: u64,
}

pub(super) trait QueuedQuery {
    /// Memory that the query takes, or its answer if that is longer, in bytes.
    fn bytes(&self) -> u64;
    /// The bytes of the matrix that it is multiplied with.
    fn work(&self) -> u64;
    /// Whether both queries can be answered in the same pass.
    fn can_share_pass(&self, other: &Self) -> bool;
}

/// How much may wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Bounds {
    pub(super) queries: u64,
    pub(super) queries_per_connection: u64,
    pub(super) bytes: u64,
    pub(super) time: Duration,
}

/// A bound that is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct QueueFull {
    /// The name of the setting in section `retrieval`.
    pub(super) setting: &'static str,
    pub(super) limit: String,
    /// The time that the waiting calls will take, together with those that were refused and will return.
    pub(super) backlog: Duration,
}

/// What the waiting queries of an account add up to.
#[derive(Debug, Clone, Copy, Default)]
struct Load {
    queries: u64,
    bytes: u64,
    work: u64,
}

/// The work that is still to arrive, from which pauses are estimated.
#[derive(Debug, Default)]
struct Demand {
    /// The work of the latest call, as an estimate for the next one.
    latest_work: u64,
    /// An estimate of the work of refused calls that have not returned yet.
    deferred_work: u64,
}

/// Waiting calls.
#[derive(Debug)]
pub(super) struct FairQueue<Q> {
    bounds: Bounds,
    /// Maximum number of queries per pass.
    batch_queries: usize,
    /// The queries of each call that no pass has taken yet; at least one.
    calls: BTreeMap<Ticket, (Accounts, VecDeque<Q>)>,
    loads: HashMap<Account, Load>,
    /// All work that passes have taken.
    clock: u128,
    next_number: u64,
    ordinary_demand: Demand,
    bulk_demand: Demand,
}

impl<Q: QueuedQuery> FairQueue<Q> {
    pub(super) fn new(bounds: Bounds, batch_queries: usize) -> Self {
        let (calls, loads) = (BTreeMap::new(), HashMap::new());
        let (ordinary_demand, bulk_demand) = (Demand::default(), Demand::default());
        Self { bounds, batch_queries, calls, loads, clock: 0, next_number: 0, ordinary_demand, bulk_demand }
    }

    /// The number of waiting queries.
    pub(super) fn len(&self) -> usize {
        self.load(Account::All).queries as usize
    }

    fn load(&self, account: Account) -> Load {
        self.loads.get(&account).copied().unwrap_or_default()
    }

    fn demand(&mut self, accounts: Accounts) -> &mut Demand {
        if accounts.is_bulk() { &mut self.bulk_demand } else { &mut self.ordinary_demand }
    }

    /// Adds a call with at least one query, unless a bound is reached. So a bound is exceeded by less than one call, and no
    /// call is too large for ever. `speed` is the work that all threads together do per second.
    ///
    /// A query about several parts of a list is one entry for each part, with that part's work. It is still no bulk call.
    pub(super) fn push(&mut self, origin: Origin, queries: Vec<Q>, speed: f64) -> Result<Ticket, QueueFull> {
        let per_round = queries.iter().filter(|query| query.can_share_pass(&queries[0])).count();
        let accounts @ Accounts { group, caller } = Accounts::of(origin, per_round);
        let work = queries.iter().map(Q::work).sum();
        self.demand(accounts).latest_work = work;
        // Callers with credentials may use all of the memory that is configured.
        let for_memory: &[_] = if origin.is_anonymous { &[Account::All, group, caller] } else { &[Account::All] };
        self.check_room(accounts, for_memory, &[accounts.competitors(), group, caller], speed)?;
        let per_connection = self.bounds.queries_per_connection;
        if !origin.is_anonymous && self.load(caller).queries >= per_connection {
            return Err(self.refuse(accounts, "waiting_queries_per_connection", per_connection.to_string(), speed));
        }
        // An empty queue suggests that the refused callers have gone elsewhere.
        let is_empty = self.load(accounts.competitors()).queries == 0;
        let deferred = &mut self.demand(accounts).deferred_work;
        *deferred = if is_empty { *deferred / 2 } else { *deferred }.saturating_sub(work);
        for account in accounts.all() {
            let load = self.loads.entry(account).or_default();
            load.queries += queries.len() as u64;
            load.bytes += queries.iter().map(Q::bytes).sum::<u64>();
            load.work += work;
        }
        let backlog = self.load(if origin.is_anonymous { group } else { caller });
        let ticket = Ticket { due: self.clock + u128::from(backlog.work), number: self.next_number };
        self.next_number += 1;
        self.calls.insert(ticket, (accounts, queries.into()));
        Ok(ticket)
    }

    /// Decides whether a caller may begin a lookup, whose queries are still to come. A busy address is refused here sooner
    /// than in [`push`](Self::push), which keeps room for the lookups that have begun.
    pub(super) fn admit_lookup(&mut self, origin: Origin, speed: f64) -> Result<(), QueueFull> {
        let accounts @ Accounts { group, caller } = Accounts::of(origin, 1);
        let address = if origin.is_anonymous { caller } else { group };
        let counted = [Account::Ordinary, group, caller, address, address];
        self.check_room(accounts, &counted, &counted, speed)
    }

    /// Compares the sums over some accounts with the bounds on memory, and those over others with the bound on time.
    fn check_room(
        &mut self,
        accounts: Accounts,
        for_memory: &[Account],
        for_time: &[Account],
        speed: f64,
    ) -> Result<(), QueueFull> {
        let sum = |accounts: &[Account], part: fn(Load) -> u64| -> u64 {
            accounts.iter().map(|account| part(self.load(*account))).sum()
        };
        let Bounds { queries, bytes, time, .. } = self.bounds;
        let (setting, limit) = if sum(for_memory, |load| load.queries) >= queries {
            ("waiting_queries", queries.to_string())
        } else if sum(for_memory, |load| load.bytes) >= bytes {
            ("waiting_bytes", bytes.to_string())
        } else if sum(for_time, |load| load.work) as f64 >= speed * time.as_secs_f64() && self.fills_pass(accounts) {
            ("waiting_time", humantime::format_duration(time).to_string())
        } else {
            return Ok(());
        };
        Err(self.refuse(accounts, setting, limit, speed))
    }

    /// Whether the calls that one competes with have the queries for a whole pass. A slow server still fills its passes, or it
    /// would become slower yet. A query about several parts counts once, since each part takes a pass of its own.
    fn fills_pass(&self, accounts: Accounts) -> bool {
        let competitors = self.calls.values().filter(|(other, _)| accounts.is_bulk() || !other.is_bulk());
        let of_last_part = competitors.flat_map(|(_, queries)| {
            queries.iter().rev().take_while(|query| queries.back().is_some_and(|last| query.can_share_pass(last)))
        });
        of_last_part.take(self.batch_queries).count() == self.batch_queries
    }

    fn refuse(&mut self, accounts: Accounts, setting: &'static str, limit: String, speed: f64) -> QueueFull {
        let waiting_work = self.load(accounts.competitors()).work;
        let Demand { latest_work, deferred_work } = self.demand(accounts);
        let work = (waiting_work + *deferred_work) as f64;
        *deferred_work = (*deferred_work + *latest_work).min((speed * MAX_DEFERRED.as_secs_f64()) as u64);
        let backlog = Duration::try_from_secs_f64(work / speed).unwrap_or(MAX_DEFERRED).min(MAX_DEFERRED);
        QueueFull { setting, limit, backlog }
    }

    /// Takes the queries of the next pass.
    pub(super) fn take(&mut self) -> Vec<Q> {
        let (mut batch, mut finished): (Vec<Q>, _) = (Vec::new(), Vec::new());
        for (ticket, (accounts, queries)) in &mut self.calls {
            while batch.len() < self.batch_queries
                && let Some(query) =
                    queries.pop_front_if(|next| batch.first().is_none_or(|first| next.can_share_pass(first)))
            {
                release(&mut self.loads, *accounts, &query);
                self.clock += u128::from(query.work());
                batch.push(query);
            }
            if queries.is_empty() {
                finished.push(*ticket);
            }
            if batch.len() == self.batch_queries {
                break;
            }
        }
        for ticket in finished {
            self.calls.remove(&ticket);
        }
        batch
    }

    /// Removes a call whose caller has stopped waiting, and returns the queries that no pass has taken.
    pub(super) fn remove(&mut self, ticket: Ticket) -> VecDeque<Q> {
        let Some((accounts, queries)) = self.calls.remove(&ticket) else { return VecDeque::new() };
        for query in &queries {
            release(&mut self.loads, accounts, query);
        }
        queries
    }
}

/// Takes a query off the accounts of its call.
fn release(loads: &mut HashMap<Account, Load>, accounts: Accounts, query: &impl QueuedQuery) {
    for account in accounts.all() {
        let Some(load) = loads.get_mut(&account) else { continue };
        load.queries -= 1;
        load.bytes -= query.bytes();
        load.work -= query.work();
        if load.queries == 0 {
            loads.remove(&account);
        }
    }
}

#[cfg(test)]
mod tests;
