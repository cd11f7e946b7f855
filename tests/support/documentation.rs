//! Tests of the documentation: every command in it runs, and every link in it has a target.
//!
//! A fenced block of language `console` is a terminal session: lines that begin with `$ ` (and the lines that continue
//! them) are typed in one shell per page, from top to bottom, and what is shown beneath must be printed. A comment
//! `<!-- varies: REGEX -->` above the block marks what differs between runs. Where nothing is shown, nothing is compared. A
//! command that fails fails the test, and so does a process, folder or variable of ours that the page leaves behind. Blocks of
//! other languages are not run.

pub mod blocks;
pub mod expectation;
pub mod links;
pub mod page;
pub mod session;

#[cfg(test)]
mod lengths;
#[cfg(test)]
mod module_order;
#[cfg(test)]
mod tests;
