//! Finds nodes that are more than one release older than the operator.
//!
//! Only the version that a node reports counts, since a tag may be anything. The operator bootstraps no cluster on such a
//! node, and moves no volume to another class beside it. It does all else as usual: a new image arrives only while every
//! voter is Ready, so repairs must go on, and a renewal or a revocation must not wait.

use super::Situation;
use crate::ids::Ordinal;

/// The major and minor version of the release before this one.
const OLDEST_RELEASE: (u32, u32) = (0, 10);

impl Situation<'_> {
    /// The nodes that are too old, each with a sentence that says what to do.
    pub(crate) fn old_nodes(&self) -> impl Iterator<Item = (Ordinal, String)> {
        self.observed.replicas.iter().filter_map(|(ordinal, replica)| {
            let version = replica.version.as_deref().filter(|version| is_too_old(version))?;
            let (name, (major, minor)) = (self.desired.pod(*ordinal), OLDEST_RELEASE);
            let message = format!(
                "{name} runs Silhouette {version}, and this operator needs {major}.{minor} or later; set image.name to an \
                 image of {major}.{minor}, and wait until the cluster is Ready before you choose a later one"
            );
            Some((*ordinal, message))
        })
    }
}

/// A version that cannot be read is not refused.
fn is_too_old(version: &str) -> bool {
    release(version).is_some_and(|release| release < OLDEST_RELEASE)
}

fn release(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        fixture::Demo,
        status::{ConditionKind, Conditions},
    };

    /// The same cluster, whose nodes run the newest release that is too old.
    fn too_old(mut demo: Demo) -> Demo {
        let version = format!("{}.{}.12", OLDEST_RELEASE.0, OLDEST_RELEASE.1 - 1);
        demo.observed.replicas.values_mut().for_each(|replica| replica.version = Some(version.clone()));
        demo
    }

    fn is_refused(demo: &Demo) -> bool {
        let conditions = Conditions::derive(&demo.desired, &demo.observed, &demo.plan());
        let stalled = conditions.get(ConditionKind::Stalled);
        stalled.reason == "ImageTooOld" && stalled.message.contains("set image.name to an image of 0.10")
    }

    #[test]
    fn the_oldest_release_is_the_one_before_this() {
        assert_eq!(release(env!("CARGO_PKG_VERSION")), Some((OLDEST_RELEASE.0, OLDEST_RELEASE.1 + 1)));
    }

    #[test]
    fn versions_are_compared_as_numbers_and_unknown_ones_pass() {
        for version in ["0.10.0", "0.10.1-rc.1", "0.11.0", "0.100.0", "1.0.0", "nightly", ""] {
            assert!(!is_too_old(version), "{version}");
        }
    }

    #[test]
    fn old_nodes_stall_the_cluster_and_nothing_is_deleted() {
        let mut demo = too_old(Demo::settled(3));
        assert!(is_refused(&demo) && demo.lines().is_empty());
        demo.desired.storage_class = Some("fast".to_owned());
        demo.observed.set.as_mut().expect("it is there").claim_class = Some("fast".to_owned());
        assert!(demo.plan().next().is_none(), "{:?}", demo.lines());
        assert!(demo.line("release-claim/demo-2").contains("this operator needs 0.10"));
    }

    #[test]
    fn no_cluster_is_bootstrapped_on_old_nodes_until_they_are_replaced() {
        let mut demo = too_old(Demo::unfounded(1));
        assert!(is_refused(&demo) && demo.lines().is_empty(), "{:?}", demo.lines());
        demo.outdate([0]);
        assert!(demo.next().starts_with("evict demo-0"), "{:?}", demo.lines());
    }

    #[test]
    fn a_new_image_ends_the_stall_at_once_and_reaches_old_nodes_as_it_does_others() {
        let changes: [fn(&mut Demo); 3] = [
            |demo| demo.observed.set.as_mut().expect("it is there").is_outdated = true,
            |demo| demo.outdate(0..3),
            |demo| {
                demo.outdate(0..3);
                demo.wipe(1);
            },
        ];
        for change in changes {
            let (mut old, mut usual) = (too_old(Demo::settled(3)), Demo::settled(3));
            change(&mut old);
            change(&mut usual);
            assert!(!is_refused(&old) && old.plan().next().is_some(), "{:?}", old.lines());
            assert_eq!(old.plan(), usual.plan());
        }
        let mut rolled = too_old(Demo::settled(3));
        rolled.outdate([0, 1]);
        assert!(is_refused(&rolled), "the new image of demo-2 is too old as well");
    }
}
