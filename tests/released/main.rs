//! Tests that run the programs of released versions beside the current ones.
//!
//! `make test-released` builds 0.2 from the history and tests with it. The tests with 0.1 are marked as ignored, and
//! `make soak` runs them. The stored data of both is opened by the system tests, which need no history.

mod access;
mod graph_workers;
mod mixed_versions;
mod older_cluster_version;

/// Defines each of these tests once for every release.
macro_rules! with_each_release {
    ($($module:ident::$test:ident),+ $(,)?) => {
        mod with_the_latest_release {
            $(
                #[tokio::test(flavor = "multi_thread")]
                async fn $test() -> anyhow::Result<()> {
                    crate::$module::$test(silhouette_harness::binaries::Version::Released).await
                }
            )+
        }

        mod with_the_oldest_release {
            $(
                #[tokio::test(flavor = "multi_thread")]
                #[ignore = "needs 0.1: make soak"]
                async fn $test() -> anyhow::Result<()> {
                    crate::$module::$test(silhouette_harness::binaries::Version::Oldest).await
                }
            )+
        }
    };
}

with_each_release!(
    mixed_versions::what_released_nodes_stored_opens_whole,
    mixed_versions::nodes_are_updated_one_by_one_and_back_without_a_failed_call,
    mixed_versions::released_and_current_nodes_form_one_cluster,
    mixed_versions::one_restart_per_node_updates_it_and_turns_on_tls_without_a_failed_call,
    older_cluster_version::an_old_node_blocks_the_upgrade_and_cannot_return_after_it,
    older_cluster_version::a_cluster_of_old_nodes_keeps_its_version_and_cannot_drop_an_option_unnoticed,
);
