//! Reads Kubernetes objects that earlier operators stored without some of today's annotations and fields.

use crate::{api::ListEntry, ids::ClusterId, observed::VolumeSeen, resources};

/// Whether the operator chose the size of a claim that lacks its annotation. Release 0.2 did not annotate its requests, but
/// gave the StatefulSet's template for claims the same size at once.
pub(crate) fn is_own_request(volume: &VolumeSeen, bytes_of_set: Option<u64>) -> bool {
    volume.requested == bytes_of_set
}

/// The revision of a published list whose status has none, if that list is outdated. Release 0.6 recorded no revisions. Its
/// list counts as current, unless the entry has changed since the operator `started` its last Job.
pub(crate) fn outdated_list_revision(
    entry: &ListEntry,
    cluster: &ClusterId,
    started: Option<String>,
) -> Option<String> {
    started.filter(|started| *started != resources::list_revision(entry, cluster))
}
