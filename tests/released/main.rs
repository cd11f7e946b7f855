//! Tests that run the programs of released versions beside the current ones.
//!
//! `make test-released` builds 0.2 from the history and tests with it. The tests with 0.1 are marked as ignored, and
//! `make soak` runs them. The stored data of both is opened by the system tests, which need no history.

mod mixed_versions;
mod older_cluster_version;

/// Defines each of these tests of `mixed_versions` once for every release.
macro_rules! with_each_release {
    ($($test:ident),+ $(,)?) => {
        mod with_the_latest_release {
            $(
                #[tokio::test(flavor = "multi_thread")]
                async fn $test() -> anyhow::Result<()> {
                    crate::mixed_versions::$test(silhouette_harness::binaries::Version::Released).await
                }
            )+
        }

        mod with_the_oldest_release {
            $(
                #[tokio::test(flavor = "multi_thread")]
                #[ignore = "needs 0.1: make soak"]
                async fn $test() -> anyhow::Result<()> {
                    crate::mixed_versions::$test(silhouette_harness::binaries::Version::Oldest).await
                }
            )+
        }
    };
}

with_each_release!(
    what_released_nodes_stored_opens_whole,
    nodes_are_updated_one_by_one_and_back_without_a_failed_call,
    released_and_current_nodes_form_one_cluster,
    one_restart_per_node_updates_it_and_turns_on_tls_without_a_failed_call,
);
