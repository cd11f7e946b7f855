//! Fault schedules, sweeps and load tests. `make test` leaves them out; `make test-long` and CI run them.
//!
//! A slow test that shares its helpers with quick ones stays in their file, in a module that is also named `long`.

mod admission_keeps_memory_within_the_budget;
mod busy_day;
mod costs_grow_linearly;
mod fairness;
mod garbage_on_every_port;
mod interleavings;
mod many_clients_at_once;
mod nothing_acknowledged_is_lost;
mod power_cuts_lose_nothing;
mod year;
