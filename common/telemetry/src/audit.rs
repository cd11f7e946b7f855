//! Writes audit lines to standard error. Unlike other lines, they pass whatever the log level is, and none is dropped.

use std::{
    io::{self, BufWriter, Write},
    iter,
    sync::{
        atomic::{AtomicUsize, Ordering},
        mpsc,
    },
    thread,
    time::Duration,
};

use tracing::Subscriber;
use tracing_subscriber::{Layer as _, filter::filter_fn, registry::LookupSpan};

use crate::{LogFormat, logs::Lines, write_or_give_up};

/// The target of audit events.
pub const AUDIT_TARGET: &str = "audit";

/// After a write, lines gather for this long. Otherwise each line of a busy node would wake the writer, and have its own write.
const PAUSE: Duration = Duration::from_millis(1);
/// Lines share a write up to this size, so that a pipe does not mix them with those of other processes.
const WRITE_BYTES: usize = 4 << 10;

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

/// Writes lines until no more can come. A closed `output` loses all lines alike, and must not stop the program.
fn write_lines(messages: &mpsc::Receiver<Message>, output: impl Write) {
    let mut output = BufWriter::with_capacity(WRITE_BYTES, output);
    while let Ok(first) = messages.recv() {
        for message in iter::once(first).chain(messages.try_iter()) {
            match message {
                Message::Line(line) => {
                    output.write_all(&line).ok();
                    BACKLOG_BYTES.fetch_sub(line.len(), Ordering::Relaxed);
                }
                Message::Flush(_done) => drop(output.flush()),
            }
        }
        output.flush().ok();
        thread::sleep(PAUSE);
    }
}

/// Returns a layer that writes the events of [`AUDIT_TARGET`] on a thread of its own, and the writer behind it.
pub fn audit_lines<S>(format: LogFormat) -> (Lines<S>, AuditWriter)
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let (sender, messages) = mpsc::channel();
    thread::spawn(move || write_lines(&messages, io::stderr()));
    let queue = Queue(sender);
    let writer = AuditWriter(queue.clone());
    let is_audit = filter_fn(|metadata| metadata.target() == AUDIT_TARGET).with_max_level_hint(tracing::Level::INFO);
    (format.layer(move || queue.clone()).with_filter(is_audit).boxed(), writer)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Keeps each write apart.
    struct Writes<'a>(&'a mut Vec<Vec<u8>>);

    impl Write for Writes<'_> {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.push(bytes.to_vec());
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn waiting_lines_share_writes_and_none_is_split() {
        let lines: Vec<_> = (0..100).map(|number| format!("{number:299}\n").into_bytes()).collect();
        let (sender, messages) = mpsc::channel();
        let mut queue = Queue(sender);
        lines.iter().try_for_each(|line| queue.write_all(line)).unwrap();
        drop(queue);
        let mut writes = Vec::new();
        write_lines(&messages, Writes(&mut writes));
        let expected: Vec<_> = lines.chunks(WRITE_BYTES / 300).map(<[_]>::concat).collect();
        assert!(writes == expected, "{:?}", writes.iter().map(Vec::len).collect::<Vec<_>>());
        assert_eq!(audit_backlog_bytes(), 0);
    }
}
