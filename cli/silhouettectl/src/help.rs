//! `silhouettectl completion` prints shell completion scripts; `silhouettectl man` writes the manual pages.
//!
//! Completion scripts are static: they know the commands and flags of this version and contact no server. Each
//! command has one manual page, generated from its `--help`. `man` is hidden because only packagers need it.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use clap::{Args, Command, ValueEnum};
use clap_complete::Shell;
use clap_mangen::{
    Man,
    roff::{Roff, roman},
};

use crate::{
    destination::check_replaceable,
    failure::{Exit, Failure},
    terminal,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl completion bash \\
    > ~/.local/share/bash-completion/completions/silhouettectl
  silhouettectl completion zsh > ~/.zfunc/_silhouettectl
  silhouettectl completion fish > ~/.config/fish/completions/silhouettectl.fish
  source <(silhouettectl completion bash)",
    after_help = "\
To install the script permanently, write it to the file shown in the examples
and open a new shell:
  bash  needs the package bash-completion
  zsh   needs `fpath+=~/.zfunc` before `autoload -Uz compinit && compinit`
        in ~/.zshrc
  fish  needs nothing else
Write the file again after updating silhouettectl."
)]
pub(crate) struct Completion {
    /// Shell to print the script for
    #[arg(value_name = "SHELL", value_enum)]
    shell: CompletedShell,
}

/// The shells that have a completion script.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum CompletedShell {
    /// GNU Bash
    Bash,
    /// Z shell
    Zsh,
    /// Fish
    Fish,
}

impl From<CompletedShell> for Shell {
    fn from(shell: CompletedShell) -> Self {
        match shell {
            CompletedShell::Bash => Self::Bash,
            CompletedShell::Zsh => Self::Zsh,
            CompletedShell::Fish => Self::Fish,
        }
    }
}

impl Completion {
    /// Prints the script for a command line.
    pub(crate) fn run(&self, command: &mut clap::Command) -> Result<Exit, Failure> {
        terminal::print_bytes(&script(self.shell, command))?;
        Ok(Exit::Done)
    }
}

fn script(shell: CompletedShell, command: &mut clap::Command) -> Vec<u8> {
    let mut script = Vec::new();
    let program = command.get_name().to_owned();
    clap_complete::generate(Shell::from(shell), command, program, &mut script);
    script
}

/// The heading of the examples in a command's help.
const EXAMPLES: &str = "Examples:\n";
/// The heading of the exit codes.
const EXIT_CODES: &str = "Exit codes:\n";

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl man --dir /usr/local/share/man/man1")]
pub(crate) struct ManualPages {
    /// Directory to write the pages to; created if missing
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
}

impl ManualPages {
    /// Writes a page for a program and for each of its commands.
    pub(crate) fn run(&self, program: Command) -> Result<Exit, Failure> {
        fs::create_dir_all(&self.dir)?;
        let mut command = program.disable_help_subcommand(true);
        command.build();
        write(&command, &self.dir)?;
        Ok(Exit::Done)
    }
}

fn write(command: &Command, dir: &Path) -> Result<(), Failure> {
    let man = manual(command);
    let path = dir.join(man.get_filename());
    let is_title = |line: &str| line.starts_with(".TH silhouettectl") && line.ends_with(" Silhouette");
    check_replaceable(&path, "a manual page", |start| start.lines().any(is_title))?;
    fs::write(path, page(command, &man)?)?;
    command.get_subcommands().filter(|command| !command.is_hide_set()).try_for_each(|command| write(command, dir))
}

fn manual(command: &Command) -> Man {
    let source = concat!("silhouettectl ", env!("CARGO_PKG_VERSION"));
    Man::new(command.clone()).source(source).manual("Silhouette")
}

/// Renders a page. Examples come before options, because most users look for a line to adapt.
fn page(command: &Command, man: &Man) -> io::Result<Vec<u8>> {
    let mut page = Vec::new();
    man.render_title(&mut page)?;
    man.render_name_section(&mut page)?;
    man.render_synopsis_section(&mut page)?;
    man.render_description_section(&mut page)?;
    let examples = command.get_before_help().map_or_default(ToString::to_string);
    section("EXAMPLES", examples.strip_prefix(EXAMPLES).unwrap_or(&examples), &mut page)?;
    man.render_options_section(&mut page)?;
    if command.get_subcommands().any(|command| !command.is_hide_set()) {
        man.render_subcommands_section(&mut page)?;
    }
    // The text after the help, unless it is the exit codes, which every page gets anyway.
    let notes = command.get_after_help().map(ToString::to_string).filter(|notes| !notes.starts_with(EXIT_CODES));
    section("NOTES", &notes.unwrap_or_default(), &mut page)?;
    section("EXIT STATUS", Exit::HELP.strip_prefix(EXIT_CODES).unwrap_or(Exit::HELP), &mut page)?;
    Ok(page)
}

/// Writes a section of preformatted lines, or nothing if there are no lines.
fn section(heading: &str, lines: &str, page: &mut Vec<u8>) -> io::Result<()> {
    if lines.is_empty() {
        return Ok(());
    }
    let mut roff = Roff::new();
    roff.control("SH", [heading]).control("nf", []);
    for line in lines.lines() {
        roff.text([roman(line)]);
    }
    roff.control("fi", []);
    roff.to_writer(page)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments;

    #[test]
    fn each_shell_gets_a_script_that_knows_the_commands() {
        for shell in CompletedShell::value_variants() {
            let script = String::from_utf8(script(*shell, &mut arguments::command())).expect("text");
            for word in ["publish", "transfer-leader", "expected-lookups", "endpoints"] {
                assert!(script.contains(word), "{shell:?} does not complete {word}");
            }
        }
    }

    /// The built command of this path, such as `["round", "start"]`.
    fn find(path: &[&str]) -> Command {
        let mut command = arguments::command().disable_help_subcommand(true);
        command.build();
        path.iter().fold(command, |command, name| command.find_subcommand(name).expect("the command exists").clone())
    }

    fn text(command: &Command) -> String {
        String::from_utf8(page(command, &manual(command)).expect("renders")).expect("text")
    }

    #[test]
    fn a_page_leads_from_examples_to_options_to_exit_codes() {
        let page = text(&find(&["round", "start"]));
        let parts = [".SH NAME", ".SH EXAMPLES", ".SH OPTIONS", ".SH \"GLOBAL OPTIONS\"", ".SH \"EXIT STATUS\""];
        let places: Vec<_> = parts.iter().map(|part| page.find(part).expect(part)).collect();
        assert!(places.is_sorted(), "{places:?}");
        assert!(page.contains("silhouettectl round start levels\\-1 \\-\\-workers 8"), "{page}");
        assert!(page.contains("124  timed out"), "{page}");
    }

    #[test]
    fn every_command_that_users_type_has_a_page() {
        let dir = std::env::temp_dir().join(format!("silhouettectl-man-{}", std::process::id()));
        ManualPages { dir: dir.clone() }.run(arguments::command()).expect("written");
        let mut found: Vec<_> = fs::read_dir(&dir)
            .expect("a directory")
            .map(|file| file.expect("a file").file_name().into_string().expect("text"))
            .collect();
        fs::remove_dir_all(&dir).expect("removed");
        found.sort_unstable();
        for name in
            ["silhouettectl.1", "silhouettectl-round.1", "silhouettectl-round-get.1", "silhouettectl-completion.1"]
        {
            assert!(found.iter().any(|file| file == name), "{name} is missing: {found:?}");
        }
        assert!(!found.iter().any(|file| file.contains("-man")), "a hidden command has a page: {found:?}");
    }
}
