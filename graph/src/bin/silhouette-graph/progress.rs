//! Reports a command's progress on standard error.

use std::{
    io::{self, Write as _},
    time::Duration,
};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// How often the display moves even if nothing has changed, to show that the command is alive.
const TICK: Duration = Duration::from_millis(100);

/// Prints a line, unless standard error is closed.
pub(crate) fn report(sentence: &str) {
    let _ = writeln!(io::stderr().lock(), "{sentence}");
}

/// What the command is doing; it disappears when it is dropped. Without a terminal, nothing is drawn.
#[derive(Debug)]
pub(crate) struct Spinner(ProgressBar);

impl Spinner {
    pub(crate) fn new(what: impl Into<String>) -> Self {
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr()).with_message(what.into());
        if let Ok(style) = ProgressStyle::with_template("{spinner} {elapsed} {msg}") {
            bar.set_style(style);
        }
        bar.enable_steady_tick(TICK);
        Self(bar)
    }

    pub(crate) fn set(&self, what: impl Into<String>) {
        self.0.set_message(what.into());
    }

    /// Reports a step that is also printed without a terminal, for logs.
    pub(crate) fn announce(&self, what: String) {
        if self.0.is_hidden() {
            report(&what);
        }
        self.set(what);
    }
}

impl Drop for Spinner {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}
