//! Checks the `--help` pages of a program.

use clap::Command;

/// The width of the narrowest common terminal.
const COLUMNS: usize = 80;

/// Checks the examples and notes of a command and its subcommands. Clap breaks lines that exceed the terminal's width,
/// so a pasted example would run without its last arguments.
///
/// # Panics
/// If a line is too long.
pub fn check_help(command: &Command) {
    let texts = [
        command.get_before_help(),
        command.get_before_long_help(),
        command.get_after_help(),
        command.get_after_long_help(),
    ];
    for text in texts.into_iter().flatten() {
        for line in text.to_string().lines() {
            assert!(line.chars().count() <= COLUMNS, "the help of `{command}` exceeds {COLUMNS} columns:\n{line}");
        }
    }
    command.get_subcommands().for_each(check_help);
}
