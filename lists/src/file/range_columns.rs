//! Ranges of addresses that take two columns of a table.
//!
//! The first rows decide whether the column after the keys completes them to ranges. If it does not, all rows are searched for
//! evidence that some column should have.

use std::net::Ipv4Addr;

use silhouette_table::Row;

use super::{
    error::FileError,
    table::{KeyTable, joined},
};
use crate::{KeyKind, ranges::Range};

/// Only this many columns are searched.
const MAX_COLUMNS: usize = 20;
/// A column has a meaning if at least this many rows support that for each one that contradicts it.
const ROWS_PER_MISFIT: u64 = 9;

/// What a column may say about the range that begins with a row's key.
#[derive(Clone, Copy)]
enum Meaning {
    LastAddress,
    PrefixLength,
    Count,
}

/// How many rows support and contradict a meaning of a column. Ranges of one address do neither.
struct Evidence {
    column: usize,
    meaning: Meaning,
    fits: u64,
    misfits: u64,
    previous: Option<Range>,
}

pub(super) struct RangeColumns<'a> {
    table: KeyTable<'a>,
    key: usize,
    /// Whether the column after the keys completes them to ranges.
    pub(super) has_ranges: bool,
    /// Whether that column mostly has netmasks. Otherwise 255.255.255.255 is a last address.
    has_netmasks: bool,
    /// The number of rows that have counted as evidence.
    rows: u64,
    evidence: Vec<Evidence>,
}

impl<'a> RangeColumns<'a> {
    pub(super) fn of(table: KeyTable<'a>, key: usize) -> Self {
        let is_netmask = |field: &str| field.trim().parse().is_ok_and(|mask: Ipv4Addr| mask.octets()[0] == u8::MAX);
        let ends =
            table.first_rows.iter().filter_map(|row| row.fields.get(key + 1)).filter(|end| table.is_typical(end));
        let has_ranges = table.kind == KeyKind::Ip && table.has_ranges_at(key);
        let has_netmasks = ends.clone().filter(|end| is_netmask(end)).count() * 2 > ends.count();
        let searched = if table.kind == KeyKind::Ip && !has_ranges { table.width.min(MAX_COLUMNS) } else { 0 };
        let evidence = (0..searched).filter(|column| *column != key).flat_map(|column| {
            [Meaning::LastAddress, Meaning::PrefixLength, Meaning::Count].map(|meaning| Evidence {
                column,
                meaning,
                fits: 0,
                misfits: 0,
                previous: None,
            })
        });
        Self { table, key, has_ranges, has_netmasks, rows: 0, evidence: evidence.collect() }
    }

    /// The range of a row, if the table has ranges. Otherwise the row counts as evidence.
    pub(super) fn read(&mut self, row: &Row<'_>) -> Option<String> {
        if !self.evidence.is_empty()
            && let Some(first) = Range::parse(row.fields[self.key].trim()).filter(|range| !range.is_several())
        {
            self.rows += 1;
            for evidence in &mut self.evidence {
                match row.fields.get(evidence.column).and_then(|field| evidence.meaning.range(first, field.trim())) {
                    Some(range) if !range.is_several() => {}
                    // A column with one address for many rows names a gateway or a server.
                    Some(range)
                        if evidence.previous.replace(range).is_none_or(|previous| !previous.ends_with(range)) =>
                    {
                        evidence.fits += 1;
                    }
                    _ => evidence.misfits += 1,
                }
            }
        }
        let end = row.fields.get(self.key + 1).filter(|_| self.has_ranges)?;
        let mark = if !self.has_netmasks && end.trim() == "255.255.255.255" { '-' } else { ' ' };
        joined(row, self.key, mark)
    }

    /// Fails if the keys are one end of ranges whose other end is not read.
    pub(super) fn check_ends(&self) -> Result<(), FileError> {
        let has_addresses = self.table.most(|row| Range::parse(row.field(self.key).trim()).is_some());
        let mut starts =
            [self.key, self.key.saturating_sub(1)].into_iter().filter(|_| !self.has_ranges && has_addresses);
        let Some(start) = starts.find(|index| self.table.has_ranges_at(*index)) else { return Ok(()) };
        let (first, last) = (start + 1, start + 2);
        Err(FileError::PartialRanges {
            evidence: format!("columns {first} and {last} look like the ends of ranges"),
            remedy: format!("use --keys ip --column {first}"),
        })
    }

    /// Fails if the rows have shown that another column completes the keys to ranges.
    pub(super) fn check_beside_keys(&self) -> Result<(), FileError> {
        let Some(found) = self.evidence.iter().find(|evidence| evidence.is_convincing(self.rows)) else {
            return Ok(());
        };
        let (first, other) = (self.key + 1, found.column + 1);
        let (what, program) = found.meaning.description_and_awk_program();
        let separator = match self.table.separator.character() {
            ' ' => String::new(),
            mark => format!("-F '{}' ", mark.escape_default()),
        };
        Err(FileError::PartialRanges {
            evidence: format!("column {other} looks like {what} of a range"),
            remedy: format!(
                "publish the output of `awk {separator}'{{ gsub(/[\"\\r]/, \"\"); a = ${first}; b = ${other} }} {program}' FILE`"
            ),
        })
    }
}

impl Evidence {
    fn is_convincing(&self, rows: u64) -> bool {
        // Among many counts of 1, a few other numbers fit by chance.
        let is_common = matches!(self.meaning, Meaning::LastAddress) || self.fits * ROWS_PER_MISFIT >= rows;
        is_common && self.fits > self.misfits * ROWS_PER_MISFIT
    }
}

impl Meaning {
    /// The range that begins with an address, if a field with this meaning gives a plausible one.
    fn range(self, first: Range, field: &str) -> Option<Range> {
        match self {
            // The two addresses in a row of a log are far apart.
            Self::LastAddress => first.up_to(Range::parse(field)?),
            // The statistics of the registries give counts for IPv4, and lengths for IPv6.
            Self::Count if first.is_ipv4() => first.aligned_block(field.parse().ok()?),
            Self::PrefixLength | Self::Count => first.aligned_prefix(field.parse().ok()?),
        }
        .filter(|range| !range.is_wide())
    }

    /// The program prints the range of the address `a` and the field `b`.
    const fn description_and_awk_program(self) -> (&'static str, &'static str) {
        match self {
            Self::LastAddress => ("the last address", r#"a ~ /[.:]/ { print a "-" b }"#),
            Self::PrefixLength => ("the prefix length", r#"a ~ /[.:]/ { print a "/" b }"#),
            Self::Count => (
                "the size",
                concat!(
                    r#"a ~ /:/ { print a "/" b } split(a, x, ".") == 4 { n = ((x[1]*256+x[2])*256+x[3])*256+x[4]+b-1; "#,
                    r#"printf "%s-%d.%d.%d.%d\n", a, n/2^24, n/2^16%256, n/256%256, n%256 }"#
                ),
            ),
        }
    }
}
