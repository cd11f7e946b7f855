//! Writes audit lines to standard error. Unlike other lines, they pass whatever the log level is, and none is dropped.

use std::{
    io::{self, Write},
    sync::{
        atomic::{AtomicUsize, Ordering},
        mpsc,
    },
    thread,
};

use tracing::Subscriber;
use tracing_subscriber::{Layer as _, filter::filter_fn, registry::LookupSpan};

use crate::{LogFormat, logs::Lines, write_or_give_up};

/// The target of audit events.
pub const AUDIT_TARGET: &str = "audit";

/// There is only one standard error per process, and so only one backlog.
static BACKLOG_BYTES: AtomicUsize = AtomicUsize::new(0);

/// Bytes of audit lines that wait for standard error to be read. Nothing here bounds them: the program must stop doing
/// what causes them.
pub fn audit_backlog_bytes() -> usize {
    BACKLOG_BYTES.load(Ordering::Relaxed)
}

enum Message {
    Line(Vec<u8>),
    /// Asks for an answer once all earlier lines are written.
    Flush(mpsc::Sender<()>),
}

#[derive(Debug, Clone)]
struct Queue(mpsc::Sender<Message>);

impl Write for Queue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        BACKLOG_BYTES.fetch_add(line.len(), Ordering::Relaxed);
        self.0.send(Message::Line(line.to_vec())).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Keep it until the program ends: when it is dropped, it waits for the remaining lines, within a time limit.
#[derive(Debug)]
#[must_use = "the last lines are lost unless it is kept until the end"]
pub struct AuditWriter(Queue);

impl Drop for AuditWriter {
    fn drop(&mut self) {
        let (done, written) = mpsc::channel();
        if self.0.0.send(Message::Flush(done)).is_ok() {
            write_or_give_up(move || written.recv().unwrap_or_default());
        }
    }
}

/// Returns a layer that writes the events of [`AUDIT_TARGET`] on a thread of its own, and the writer behind it.
pub fn audit_lines<S>(format: LogFormat) -> (Lines<S>, AuditWriter)
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let (sender, messages) = mpsc::channel();
    thread::spawn(move || {
        for message in messages {
            match message {
                Message::Line(line) => {
                    // A closed standard error loses all lines alike, and must not stop the program.
                    io::stderr().write_all(&line).ok();
                    BACKLOG_BYTES.fetch_sub(line.len(), Ordering::Relaxed);
                }
                Message::Flush(done) => drop(done),
            }
        }
    });
    let queue = Queue(sender);
    let writer = AuditWriter(queue.clone());
    let is_audit = filter_fn(|metadata| metadata.target() == AUDIT_TARGET).with_max_level_hint(tracing::Level::INFO);
    (format.layer(move || queue.clone()).with_filter(is_audit).boxed(), writer)
}
