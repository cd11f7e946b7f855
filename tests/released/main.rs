//! Tests that run the programs of released versions beside the current ones.
//!
//! `make test-released` builds 0.8 from the history and tests with it. The tests with 0.1 to 0.7 are marked as ignored.
//! `make soak PARTS=released-0.4` runs those with `0_4` in their name, and so on. The stored data of every release is opened by
//! the system tests, which need no history.

mod access;
mod busy_cluster;
mod graph_workers;
mod grpc_clients;
mod hashed_lists;
mod known_faults;
mod mixed_versions;
mod new_kinds;
mod older_cluster_version;
mod series;
mod signed_lists;

/// Defines tests that run with one release, each with this attribute.
macro_rules! tests_with {
    ($version:ident, #[$attribute:meta], $($module:ident::$test:ident),+ $(,)?) => {
        $(
            #[tokio::test(flavor = "multi_thread")]
            #[$attribute]
            async fn $test() -> anyhow::Result<()> {
                crate::$module::$test(silhouette_harness::binaries::Version::$version).await
            }
        )+
    };
}

/// Defines the tests for the stored data and the clients of every release, and then these.
macro_rules! common_tests_with {
    ($version:ident, #[$attribute:meta], $($module:ident::$test:ident),+ $(,)?) => {
        tests_with!(
            $version,
            #[$attribute],
            grpc_clients::a_released_node_answers_its_own_grpc_clients,
            mixed_versions::what_released_nodes_stored_opens_whole,
            mixed_versions::the_command_line_of_each_version_works_with_a_node_of_the_other,
            $($module::$test),+
        );
    };
}

/// Defines the tests for the releases that have signed lists, and then these.
macro_rules! list_tests_with {
    ($version:ident, #[$attribute:meta], $($module:ident::$test:ident),+ $(,)?) => {
        common_tests_with!(
            $version,
            #[$attribute],
            access::released_tokens_stay_valid_and_released_certificates_can_be_revoked,
            series::old_clients_publish_a_series_and_read_a_plain_round,
            series::a_mirror_outlasts_a_cluster_of_the_other_version,
            new_kinds::old_mirrors_serve_the_new_kinds_and_old_readers_give_no_wrong_verdict,
            signed_lists::old_readers_and_mirrors_use_a_list_whose_parts_share_queries,
            graph_workers::a_released_and_a_current_worker_agree_and_share_a_run,
            $($module::$test),+
        );
    };
}

/// Defines the tests for the last two releases. Upgrades go one release at a time, so older nodes never meet current ones.
macro_rules! latest_tests_with {
    ($version:ident, #[$attribute:meta]) => {
        list_tests_with!(
            $version,
            #[$attribute],
            mixed_versions::nodes_are_updated_one_by_one_and_back_without_a_failed_call,
            mixed_versions::released_and_current_nodes_form_one_cluster,
            mixed_versions::one_restart_per_node_updates_it_and_turns_on_tls_without_a_failed_call,
            mixed_versions::snapshots_pass_between_the_versions,
            access::rights_hold_between_nodes_of_both_versions,
            series::clients_nodes_and_mirrors_of_both_versions_share_a_series,
            series::both_versions_read_a_plain_round_at_every_node,
            signed_lists::signed_lists_are_published_and_rolled_back_under_a_leader_of_each_version,
            signed_lists::a_signed_list_in_parts_survives_an_update_and_going_back,
            graph_workers::half_finished_core_numbers_continue_and_all_workers_publish_the_same,
        );
    };
}

mod with_0_8 {
    latest_tests_with!(Released, #[cfg(test)]);
    tests_with!(
        Released,
        #[cfg(test)],
        busy_cluster::a_burst_of_released_clients_leaves_no_round_half_filled,
        busy_cluster::many_ended_rounds_survive_an_update_and_going_back,
    );
}

mod with_0_7 {
    latest_tests_with!(V0_7, #[ignore = "make soak PARTS=released-0.7"]);
}

mod with_0_6 {
    list_tests_with!(
        V0_6,
        #[ignore = "make soak PARTS=released-0.6"],
        graph_workers::half_finished_core_numbers_continue_and_all_workers_publish_the_same,
    );
}

mod with_0_5 {
    list_tests_with!(
        V0_5,
        #[ignore = "make soak PARTS=released-0.5"],
        // This is the newest release that the guard against old nodes refuses.
        older_cluster_version::an_old_node_blocks_the_upgrade_and_cannot_return_after_it,
    );
}

mod with_0_4 {
    common_tests_with!(
        V0_4,
        #[ignore = "make soak PARTS=released-0.4"],
        access::released_tokens_stay_valid_and_released_certificates_can_be_revoked,
        series::old_clients_publish_a_series_and_read_a_plain_round,
        hashed_lists::old_clients_and_mirrors_refuse_a_hashed_list_without_a_verdict,
        graph_workers::a_released_and_a_current_worker_agree_and_share_a_run,
    );
}

mod with_0_3 {
    common_tests_with!(
        V0_3,
        #[ignore = "make soak PARTS=released-0.3"],
        access::released_tokens_stay_valid_and_released_certificates_can_be_revoked,
        series::old_nodes_refuse_a_series_and_say_to_update,
        series::old_clients_read_the_full_hint_and_refuse_the_small_one,
        graph_workers::a_released_and_a_current_worker_agree_and_share_a_run,
    );
}

mod with_0_2 {
    common_tests_with!(
        V0_2,
        #[ignore = "make soak PARTS=released-0.2"],
        older_cluster_version::a_cluster_of_old_nodes_keeps_its_version_and_cannot_drop_an_option_unnoticed,
        access::released_tokens_stay_valid_and_released_certificates_can_be_revoked,
        graph_workers::a_current_worker_continues_with_a_warning_once_a_released_one_has_published,
    );
}

mod with_0_1 {
    common_tests_with!(
        V0_1,
        #[ignore = "make soak PARTS=released-0.1"],
        older_cluster_version::a_cluster_of_old_nodes_keeps_its_version_and_cannot_drop_an_option_unnoticed,
    );
}
