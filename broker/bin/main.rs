//! `ringlog`: one binary, the broker and its tools.
//!
//! This folder has the list of commands, and those that need the broker's code. The others are in the crates `cli` and `load`.

use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use cli::CliError;
use cli::output::{self, Cause};

mod cluster;
mod completion;
mod error;
mod examples;
mod manual;
mod other_voters;
mod overview;
mod rebuild_quorum;
mod restore_store;
mod serve;
mod setting_sources;
mod shared_flags;
mod stopped_broker;
mod watchdog;

use error::CommandError;

/// Why not the C library's allocator: a broker allocates and frees requests of 64 KiB and more a thousand
/// times a second. The C library would return their pages to the kernel, get them back zeroed, and search
/// free lists in between (14 % of the processor time of small requests).
#[global_allocator]
static ALLOCATOR: reactor::Allocator = reactor::Allocator;

/// A Kafka-wire-compatible event streaming broker, and its tools.
#[derive(Debug, Parser)]
#[command(name = "ringlog", version = commit::version!(), about, propagate_version = true)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run the broker.
    Serve(serve::Serve),
    Produce(cli::Produce),
    Consume(cli::Consume),
    Copy(cli::CopyTopic),
    Mirror(cli::Mirror),
    Topic(cli::Topic),
    Schema(cli::Schema),
    Config(cli::Config),
    Acl(cli::Acl),
    Group(cli::Group),
    Transaction(cli::Transaction),
    Quota(cli::Quota),
    Cluster(cluster::Cluster),
    Reassign(cli::Reassign),
    User(cli::User),
    Audit(cli::Audit),
    Token(cli::Token),
    Profile(cli::Profile),
    Probe(cli::Probe),
    Log(cli::Log),
    Bench(Box<load::Bench>),
    Completion(completion::Completion),
    #[command(hide = true)]
    SuggestTopics(completion::SuggestTopics),
    #[command(hide = true)]
    Manual(manual::Manual),
    #[command(hide = true)]
    Watchdog(watchdog::Watchdog),
}

/// Runs the command. A failure is one line on standard error and exit code 1.
fn main() -> ExitCode {
    let words: Vec<OsString> = std::env::args_os().collect();
    let wants_json = words
        .iter()
        .take_while(|word| *word != "--")
        .any(|word| word == "--json");
    if wants_json {
        output::fail_as_json();
    }
    let command = match parse(words) {
        Ok(cli) => cli.command,
        Err(answer) if wants_json && answer.use_stderr() => return print_usage_as_json(&answer),
        Err(answer) => return print_parser_output(&answer),
    };
    match run(command) {
        Ok(()) => ExitCode::SUCCESS,
        Err(CommandError::Logged) => ExitCode::FAILURE,
        Err(CommandError::Cli(error)) => output::end(&error),
        Err(CommandError::Start(error)) => {
            for problem in &error.problems {
                output::note(&format!("ringlog: {problem}"));
            }
            ExitCode::FAILURE
        }
        Err(error) => output::fail(&error, Cause::named("FAILED")),
    }
}

fn command_line() -> clap::Command {
    overview::add(examples::add(Cli::command()))
}

fn parse(words: Vec<OsString>) -> Result<Cli, clap::Error> {
    let line = command_line();
    let words = shared_flags::move_behind_command(&line, serve::mark_command(words));
    Cli::from_arg_matches(&line.try_get_matches_from(words)?)
}

fn run(command: Command) -> Result<(), CommandError> {
    match command {
        Command::Serve(command) => command.run()?,
        Command::Produce(command) => command.run()?,
        Command::Consume(command) => command.run()?,
        Command::Copy(command) => command.run()?,
        Command::Mirror(command) => command.run()?,
        Command::Topic(command) => command.run()?,
        Command::Schema(command) => command.run()?,
        Command::Config(command) => command.run()?,
        Command::Acl(command) => command.run()?,
        Command::Group(command) => command.run()?,
        Command::Transaction(command) => command.run()?,
        Command::Quota(command) => command.run()?,
        Command::Cluster(command) => command.run()?,
        Command::Reassign(command) => command.run()?,
        Command::User(command) => command.run()?,
        Command::Audit(command) => command.run()?,
        Command::Token(command) => command.run()?,
        Command::Profile(command) => command.run()?,
        Command::Probe(command) => command.run()?,
        Command::Log(command) => command.run()?,
        Command::Bench(command) => command.run()?,
        Command::Completion(command) => command.run(command_line())?,
        Command::SuggestTopics(command) => command.run(command_line())?,
        Command::Manual(command) => command.run(command_line())?,
        Command::Watchdog(command) => command.run()?,
    }
    // report the command's own error first, and only then an error of standard output
    Ok(output::result()?)
}

/// Prints the parser's output: help and version on standard output, errors on standard error.
fn print_parser_output(answer: &clap::Error) -> ExitCode {
    let printed = answer.print().and_then(|()| std::io::stdout().flush());
    match printed {
        Err(error) if !answer.use_stderr() => output::end(&CliError::Output(error)),
        _ => u8::try_from(answer.exit_code()).map_or(ExitCode::FAILURE, ExitCode::from),
    }
}

fn print_usage_as_json(answer: &clap::Error) -> ExitCode {
    let _replaced_code = output::end(&CliError::of_parser(answer));
    ExitCode::from(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        // Without this check, clap finds conflicting flags and invalid defaults only when somebody runs the
        // command.
        Cli::command().debug_assert();
    }

    /// Breaks in production: a bug report names a version, and nobody knows which code ran.
    #[test]
    fn the_version_names_the_commit_of_a_checkout() {
        let mut git = std::process::Command::new("git");
        git.current_dir(env!("CARGO_MANIFEST_DIR"));
        let head = git.args(["--git-dir=.git", "rev-parse", "HEAD"]).output();
        let shown = Cli::try_parse_from(["ringlog", "--version"])
            .unwrap_err()
            .to_string();
        let release = concat!("ringlog ", env!("CARGO_PKG_VERSION"));
        match head.ok().filter(|head| head.status.success()) {
            Some(head) => {
                let commit = String::from_utf8_lossy(&head.stdout[..8]);
                assert_eq!(shown, format!("{release} ({commit})\n"));
            }
            None => assert!(shown.starts_with(release), "{shown}"),
        }
    }
}
