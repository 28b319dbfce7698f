//! Completion in a shell. clap generates the script for commands and flags. Before that one runs, the files `topics.*` ask
//! `ringlog suggest-topics`, which finds the word at the [`cursor`] among the line's [`words`].

mod cursor;
mod words;

use std::io::Write;

use clap::{Args, Command, FromArgMatches};
use clap_complete::Shell;
use cli::target::Target;
use cli::{CliError, output};

use self::cursor::TopicAtCursor;
use crate::error::CommandError;

/// Print the script with which a shell completes commands and flags. bash, zsh and fish also complete the names of topics and links.
#[derive(Debug, Args)]
pub struct Completion {
    shell: Shell,
}

impl Completion {
    pub fn run(self, line: Command) -> Result<(), CliError> {
        let mut out = std::io::stdout().lock();
        let written = out.write_all(script(self.shell, line).as_bytes());
        written.and_then(|()| out.flush()).map_err(CliError::Output)
    }
}

fn script(shell: Shell, mut line: Command) -> String {
    // The generator panics if it cannot write.
    let mut generated = Vec::new();
    clap_complete::generate(shell, &mut line, "ringlog", &mut generated);
    let generated = String::from_utf8_lossy(&generated).into_owned();
    let wrapped =
        |own: &str| generated.replacen("_ringlog() {", &format!("{own}\n_ringlog_without_topics() {{"), 1);
    match shell {
        Shell::Bash => wrapped(include_str!("topics.bash")),
        Shell::Zsh => wrapped(include_str!("topics.zsh")),
        Shell::Fish => generated + include_str!("topics.fish"),
        _ => generated,
    }
}

/// Print the topics or links that complete a command line. The exit code is 1 if neither belongs at the cursor.
#[derive(Debug, Args)]
pub struct SuggestTopics {
    /// The line up to the cursor.
    before: String,
    /// The whole line: the flags that name the cluster may follow the cursor.
    whole: String,
}

impl SuggestTopics {
    /// A cluster that cannot be asked has no topics. An error would break into the line that the user is typing.
    pub fn run(self, line: Command) -> Result<(), CommandError> {
        let found = TopicAtCursor::find(line, &self.before, &self.whole).ok_or(CommandError::Logged)?;
        let names = found.flags.and_then(|flags| {
            let parser = Target::augment_args(Command::new("ringlog").no_binary_name(true));
            let matches = parser.args_override_self(true).try_get_matches_from(flags).ok()?;
            let target = Target::from_arg_matches(&matches).ok()?;
            match found.is_link {
                true => target.link_names().ok(),
                false => target.topic_names().ok(),
            }
        });
        let fitting = names.iter().flatten().filter(|name| fits(name, &found.prefix));
        fitting.for_each(|name| output::line(name));
        Ok(())
    }
}

/// The shell inserts a name without quotes, so it must have only the characters that Kafka allows.
fn fits(name: &str, prefix: &str) -> bool {
    let is_legal = name
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    let is_hidden = name.starts_with("__") && prefix.is_empty();
    is_legal && !is_hidden && name.starts_with(prefix)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a new version of the generator names its function otherwise, and topics no longer complete.
    #[test]
    fn the_scripts_of_the_packages_ask_for_topics() {
        for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
            assert!(
                script(shell, crate::command_line()).contains(" suggest-topics -- "),
                "{shell}"
            );
        }
    }

    /// The generator puts the help of possible values between double quotes, without escapes. fish then fails to read the script.
    #[test]
    fn no_help_of_a_value_breaks_the_script_of_fish() {
        for line in script(Shell::Fish, crate::command_line()).lines() {
            let help = line.split_once("\\t'").map_or("", |(_, help)| help);
            assert!(!help.trim_end_matches('"').contains(['"', '$']), "{line}");
        }
    }

    #[test]
    fn internal_topics_need_a_prefix_and_illegal_names_never_fit() {
        assert!(fits("orders", "") && fits("__consumer_offsets", "_"));
        assert!(!fits("__consumer_offsets", "") && !fits("orders", "p") && !fits("a b", ""));
    }
}
