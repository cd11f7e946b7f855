//! What only the system tests do to nodes, and how they observe them.

pub mod collector;
pub mod damage;
pub mod faults;
pub mod frames;
pub mod load;
pub mod search;
pub mod states;
pub mod witnesses;
