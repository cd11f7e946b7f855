//! Tests of the public interface. They are one program, so that they are linked once and run beside each other.

mod a_ledger_never_forgets;
mod common_file_formats_are_read;
mod every_release_has_its_noise;
mod noise_protects_as_claimed;
mod parts_are_read_as_written;
mod standard_errors_match_the_noise;
mod the_command_line_loses_nothing;
mod without_noise_results_are_exact;
