//! `silhouettectl round watch`: shows a live view on a terminal, otherwise one line or document per change.

use std::{borrow::Cow, pin::pin, time::Duration};

use clap::Args;
use console::{Term, truncate_str};
use serde::Serialize;
use silhouette_client::{Phase, Revision, Round, RoundChange};
use tokio::time::{Instant, interval};

use super::view::{RoundDocument, RoundRow, encoding, plaintext};
use crate::{
    failure::{Exit, Failure},
    output::{Fields, Format, Table, View, age},
    session::Session,
};

/// How often the live view is redrawn even if nothing has changed, because it shows ages in seconds.
const REDRAW: Duration = Duration::from_secs(1);

/// Minimum column widths. The table is printed line by line, so its columns cannot adapt to later rows.
const WIDTHS: [usize; 4] = [16, 7, 7, 8];

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round watch levels-1
  silhouettectl round watch levels-1 --until-gone
  silhouettectl round watch levels-1 -o json | jq --unbuffered .round.phase")]
pub(crate) struct Watch {
    /// Id of the round
    id: String,
    /// Show only changes after this revision, taken from the output of an earlier watch
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    after: u64,
    /// Continue after the round is Ready, Failed or Expired, until it is gone
    #[arg(long)]
    until_gone: bool,
}

/// A change, as a document.
#[derive(Debug, Serialize)]
struct ChangeDocument {
    revision: u64,
    deleted: bool,
    round: RoundDocument,
    #[serde(skip)]
    row: RoundRow,
    #[serde(skip)]
    first: bool,
}

impl ChangeDocument {
    fn new(change: &RoundChange, first: bool) -> Self {
        let mut row = RoundRow::from(&change.round);
        if change.deleted {
            "Deleted".clone_into(&mut row.phase);
        }
        let (revision, round) = (change.revision.get(), RoundDocument::from(&change.round));
        Self { revision, deleted: change.deleted, round, row, first }
    }
}

impl View for ChangeDocument {
    fn table(&self, wide: bool) -> String {
        let mut table = RoundRow::table(wide, false).at_least(&WIDTHS);
        if !self.first {
            table = table.without_header();
        }
        self.row.add_to(&mut table, wide, false);
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(vec![format!("round/{}", self.row.id)])
    }
}

impl Watch {
    /// Shows the round's current state, then each change.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let client = session.client()?;
        let round = client.get_round(self.id.as_str()).await?;
        let watch = client.watch_after(round.uid, Revision::new(self.after));
        let is_table = matches!(session.globals.output, Format::Table | Format::Wide);
        if is_table && session.terminal.draws() {
            self.draw(watch).await?;
        } else {
            self.list(watch, session).await?;
        }
        Ok(Exit::Done)
    }

    /// Whether the watch ends with this change.
    fn ends_with(&self, change: &RoundChange) -> bool {
        let is_done = matches!(change.round.phase, Phase::Ready | Phase::Failed | Phase::Expired);
        change.deleted || is_done && !self.until_gone
    }

    /// Prints one line or document per change.
    async fn list(&self, mut watch: silhouette_client::Watch, session: &Session) -> Result<(), Failure> {
        let mut first = true;
        while let Some(change) = watch.next().await? {
            session.show_one_of_many(&ChangeDocument::new(&change, first))?;
            if self.ends_with(&change) {
                break;
            }
            first = false;
        }
        Ok(())
    }

    /// Draws a live view that replaces itself.
    async fn draw(&self, mut watch: silhouette_client::Watch) -> Result<(), Failure> {
        let mut screen = Screen::new();
        let mut shown: Option<(Frame, Instant)> = None;
        let mut clock = interval(REDRAW);
        loop {
            let mut next = pin!(watch.next());
            let change = loop {
                tokio::select! {
                    change = &mut next => break change?,
                    _ = clock.tick() => {
                        if let Some((frame, since)) = &shown {
                            screen.draw(frame, since.elapsed())?;
                        }
                    }
                }
            };
            let Some(change) = change else { return Ok(()) };
            let last = self.ends_with(&change);
            let frame = Frame::new(&change, last);
            screen.draw(&frame, Duration::ZERO)?;
            if last {
                return Ok(());
            }
            shown = Some((frame, Instant::now()));
        }
    }
}

/// Width of the bar that shows how many workers have published, in characters.
const BAR_CELLS: usize = 30;

/// One frame of the live view.
#[derive(Debug, Clone)]
struct Frame {
    id: String,
    phase: String,
    failure: Option<String>,
    published: u32,
    expected: u32,
    uploading: usize,
    members: Vec<(u64, &'static str, &'static str)>,
    /// Cluster time since the round was started.
    age: Duration,
    /// Cluster time since the round entered its phase.
    since: Duration,
    /// Whether the ages still grow, because the watch continues.
    is_live: bool,
}

impl Frame {
    /// The round after a change; `last` if the watch ends with it.
    fn new(change: &RoundChange, last: bool) -> Self {
        let round = &change.round;
        let members = round.members.iter();
        let members =
            members.map(|member| (member.member.get(), encoding(member.encoding), plaintext(member.plaintext)));
        Self {
            id: round.id.clone(),
            phase: if change.deleted { "Deleted".to_owned() } else { round.phase.to_string() },
            failure: round.failure.clone(),
            published: round.workers_published,
            expected: round.workers_expected,
            uploading: round.workers.iter().filter(|worker| !worker.published).count(),
            members: members.collect(),
            age: round.age(),
            since: round.cluster_time.saturating_sub(phase_start(round)),
            is_live: !last,
        }
    }

    /// The frame's text at a time `later` than the change.
    fn text(&self, later: Duration) -> String {
        let later = if self.is_live { later } else { Duration::ZERO };
        let mut fields = Fields::default();
        fields.add("Round", &self.id);
        fields.add("Phase", &format!("{}, for {}", self.phase, age(self.since + later)));
        if let Some(failure) = &self.failure {
            fields.add("Failure", failure);
        }
        fields
            .add("Published", &format!("{} {}/{}", bar(self.published, self.expected), self.published, self.expected));
        fields.add("Uploading", &self.uploading);
        fields.add("Age", &age(self.age + later));
        if !self.members.is_empty() {
            let encoded = self.members.iter().filter(|(_, encoding, _)| *encoding == "encoded").count();
            fields.add("Encoded", &format!("by {} of {} members", encoded, self.members.len()));
            let mut table = Table::new(["MEMBER", "ENCODING"], None, "PLAINTEXT");
            for (member, encoding, plaintext) in &self.members {
                table.row([member.to_string().as_str(), encoding], None, plaintext);
            }
            fields.indent(&table.render());
        }
        fields.into_text()
    }
}

/// Cluster time at which the round entered its phase, as far as it is known.
fn phase_start(round: &Round) -> Duration {
    let phase_start = match round.phase {
        Phase::Sealed => round.sealed,
        Phase::Ready => round.ready,
        _ => None,
    };
    phase_start.unwrap_or(round.started)
}

/// A progress bar.
fn bar(done: u32, all: u32) -> String {
    let filled = (BAR_CELLS as u64 * u64::from(done.min(all))).checked_div(u64::from(all)).unwrap_or(0) as usize;
    format!("[{}{}]", "=".repeat(filled), " ".repeat(BAR_CELLS - filled))
}

/// The terminal and the number of lines drawn on it.
#[derive(Debug)]
struct Screen {
    terminal: Term,
    lines: usize,
}

impl Screen {
    /// Standard output, which must be a terminal.
    fn new() -> Self {
        Self { terminal: Term::buffered_stdout(), lines: 0 }
    }

    /// Draws a frame over the last one.
    fn draw(&mut self, frame: &Frame, later: Duration) -> Result<(), Failure> {
        let (height, width) = self.terminal.size();
        // The cursor needs a line of its own below the frame. Lines that have scrolled off the top cannot be cleared.
        let height = usize::from(height).saturating_sub(1);
        self.terminal.clear_last_lines(self.lines.min(height))?;
        let text = frame.text(later);
        // The last frame is never redrawn, so it may be higher than the terminal.
        let lines = if frame.is_live { fit(&text, height) } else { text.lines().map(Cow::Borrowed).collect() };
        for line in &lines {
            // A line that wraps would not be cleared completely.
            self.terminal.write_line(&truncate_str(line, usize::from(width).saturating_sub(1), ""))?;
        }
        self.lines = lines.len();
        Ok(self.terminal.flush()?)
    }
}

/// Cuts a text to the height of the terminal. The last line then says how many lines are missing.
fn fit(text: &str, height: usize) -> Vec<Cow<'_, str>> {
    let all = text.lines().count();
    if all <= height {
        return text.lines().map(Cow::Borrowed).collect();
    }
    let shown = height.saturating_sub(1);
    let missing = Cow::Owned(format!("({} more lines)", all - shown));
    text.lines().take(shown).map(Cow::Borrowed).chain([missing]).take(height).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame() -> Frame {
        Frame {
            id: "levels-1".to_owned(),
            phase: "Sealed".to_owned(),
            failure: None,
            published: 2,
            expected: 3,
            uploading: 1,
            members: vec![(1, "encoded", "held"), (2, "pending", "held")],
            age: Duration::from_secs(65),
            since: Duration::from_secs(5),
            is_live: true,
        }
    }

    #[test]
    fn a_frame_shows_phase_publications_encoding_and_ages() {
        let expected = "\
Round:              levels-1
Phase:              Sealed, for 7s
Published:          [====================          ] 2/3
Uploading:          1
Age:                67s
Encoded:            by 1 of 2 members
  MEMBER   ENCODING   PLAINTEXT
  1        encoded    held
  2        pending    held
";
        assert_eq!(frame().text(Duration::from_secs(2)), expected);
    }

    #[test]
    fn a_frame_is_no_higher_than_the_terminal() {
        let text = frame().text(Duration::ZERO);
        assert_eq!(fit(&text, 9).join("\n") + "\n", text);
        let low = fit(&text, 5);
        assert_eq!((low.len(), &*low[0], &*low[4]), (5, "Round:              levels-1", "(5 more lines)"));
        assert_eq!((fit(&text, 1).len(), fit(&text, 0).len()), (1, 0));
    }

    #[test]
    fn ages_stop_growing_in_the_last_frame() {
        let text = Frame { is_live: false, ..frame() }.text(Duration::from_secs(100));
        assert!(text.contains("for 5s") && text.contains("65s"), "{text}");
    }

    #[test]
    fn a_failure_is_shown_with_control_characters_escaped() {
        let failed = Frame { failure: Some("no \u{1b}[2J agreement".to_owned()), ..frame() };
        assert!(failed.text(Duration::ZERO).contains("no \\u{1b}[2J agreement"));
    }

    #[test]
    fn a_bar_without_workers_is_empty() {
        assert_eq!(bar(0, 0), format!("[{}]", " ".repeat(30)));
        assert_eq!(bar(9, 3), format!("[{}]", "=".repeat(30)));
    }
}
