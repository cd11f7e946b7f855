//! Tests of real nodes, with a file for each promise. `silhouette_harness` runs the nodes.
//!
//! A test that needs root or Linux is skipped elsewhere, and prints its name.

mod a_blocked_log_stops_no_node;
mod a_dead_leader_is_replaced_at_once;
mod a_full_disk_stops_a_node;
mod a_misconfigured_node_does_not_start;
mod access_is_controlled;
mod admission_keeps_memory_within_the_budget;
mod bad_input_changes_nothing;
mod calls_may_be_repeated;
mod ci_compiles_what_changed;
mod commit_order_resolves_conflicts;
mod configuration_shows_its_sources;
mod connections_expire_and_rebalance;
mod costs_grow_linearly;
mod divergence_is_never_served;
mod edges_stay_private;
mod fairness;
mod garbage_on_every_port;
mod graph_workers_agree_before_they_pay;
mod late_members_get_the_encoding;
mod limits_are_enforced;
mod many_clients_at_once;
mod members_find_each_other;
mod membership_changes_are_atomic;
mod no_second_cluster_is_founded;
mod nothing_acknowledged_is_lost;
mod pods_configure_their_nodes;
mod power_cuts_lose_nothing;
mod published_keys_are_in_no_file;
mod readiness_follows_the_cluster;
mod released_data_opens_whole;
mod reports_contain_no_secrets;
mod setup_looks_for_programs;
mod syncs_come_in_order;
mod telemetry_follows_a_call;
mod telemetry_shows_no_secret;
mod the_command_line_converts_values;
mod the_command_line_has_dry_runs;
mod the_command_line_is_scriptable;
mod the_command_line_reads_files;
mod the_command_line_says_what_is_wrong;
mod the_command_line_watches_a_round;
mod the_command_line_works_offline;
mod the_log_level_changes_without_a_restart;
mod upgrades_wait_for_every_member;
