//! Sweeps over many schedules and steps. `make test` leaves them out, and `make test-long` runs them.

mod day_of_steps;
mod determinism;
