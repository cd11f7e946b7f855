//! The options for publishing a list, whether it is hashed or not.

use std::{fmt, time::Duration};

use super::{Baseline, Series};
use crate::{RoundSpec, ValueType};

/// Replaces the list of a series, when it is awaited. It is either a [`PublishList`](crate::PublishList) or a
/// [`PublishHashed`](crate::PublishHashed), which differ in their content `C` and in the progress `P` that they report.
#[must_use = "it publishes when it is awaited"]
pub struct ListPublication<'a, C, P> {
    pub(super) series: Series,
    pub(super) options: ListOptions,
    pub(super) content: C,
    pub(super) observe: Box<dyn FnMut(P) + Send + 'a>,
}

/// The options that every list has.
#[derive(Clone, Copy)]
pub(super) struct ListOptions {
    pub(super) value_type: Option<ValueType>,
    pub(super) retention: Duration,
    pub(super) min_keys: Option<u64>,
    pub(super) baseline: Option<Baseline>,
}

impl<'a, C, P> ListPublication<'a, C, P> {
    pub(super) fn new(series: &Series, content: C) -> Self {
        let options = ListOptions { value_type: None, retention: RoundSpec::NEVER, min_keys: None, baseline: None };
        Self { series: series.clone(), options, content, observe: Box::new(|_| ()) }
    }

    /// Records the type of the values, so that readers need not be told.
    pub fn value_type(mut self, value_type: ValueType) -> Self {
        self.options.value_type = Some(value_type);
        self
    }

    /// Lets the list expire after this long, so that readers get an error instead of a list that is out of date. If the
    /// previous list would outlive it, that one is deleted, and so no rollback is possible.
    pub fn retention(mut self, after_ready: Duration) -> Self {
        self.options.retention = after_ready;
        self
    }

    /// Refuses a list with fewer entries. This replaces the default rules, which refuse a list if:
    ///
    /// - it has less than half the entries of a list in service with a hundred or more;
    /// - it is hashed and empty, or over a tenth and more than three of a file's rows are bad;
    /// - one of [several sources](silhouette_lists::ListBuilder::begin_source) is empty, or has halved from a hundred entries
    ///   or more and so lost at least 5 % of the list; or
    /// - it is not hashed, and its keys are the lines of a feed such as a hosts file. A web page is refused in any case.
    pub fn min_keys(mut self, entries: u64) -> Self {
        self.options.min_keys = Some(entries);
        self
    }

    /// Fails with `LIST_REPLACED` if another list has gone into service since [`Series::baseline`].
    pub fn baseline(mut self, baseline: Baseline) -> Self {
        self.options.baseline = Some(baseline);
        self
    }

    /// Sets a callback for progress. A hashed list reports each [step](crate::PublishStep). An unhashed list reports the bytes
    /// of pairs that are durable; once all are, the nodes encode it.
    pub fn on_progress(mut self, observe: impl FnMut(P) + Send + 'a) -> Self {
        self.observe = Box::new(observe);
        self
    }
}

impl<C, P> fmt::Debug for ListPublication<'_, C, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ListPublication").field("series", &self.series.name).finish_non_exhaustive()
    }
}
