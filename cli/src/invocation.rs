//! A command line that a program builds, shows and runs in its own process. The console is made of these, so each of its
//! views has a command that does the same, with the same JSON.

use std::fmt::{self, Display};

use clap::Parser;
use client::Cluster;
use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use crate::CliError;

/// A command with its arguments. The program chooses all flags: a user's text can only become a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Invocation {
    command: &'static str,
    options: Vec<(&'static str, Option<String>)>,
    operands: Vec<String>,
    input: Input,
}

/// The content of the file or the standard input that a command would read. It may be a password, so it is never shown.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Input(pub Option<String>);

impl fmt::Debug for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Input(..)")
    }
}

/// The commands that can answer without a terminal.
#[derive(Debug, Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
enum Command {
    Acl(crate::Acl),
    Audit(crate::Audit),
    #[command(subcommand)]
    Cluster(crate::ClusterAction),
    Config(crate::Config),
    Group(crate::Group),
    Quota(crate::Quota),
    Reassign(crate::Reassign),
    Schema(crate::Schema),
    Topic(crate::Topic),
    Transaction(crate::Transaction),
    User(crate::User),
}

/// A command that gives its result to a program instead of printing it.
pub(crate) trait Answer: Sized {
    /// Returns what `--json` prints. Reads no file, variable or terminal, asks no question, and prints nothing.
    async fn answer(self, _cluster: &Cluster) -> Result<Value, CliError> {
        Err(needs_terminal())
    }
}

pub(crate) fn needs_terminal() -> CliError {
    CliError::Usage("this command runs only from the command line".to_owned())
}

impl Invocation {
    /// `command`: its words, such as `topic create`.
    pub fn new(command: &'static str) -> Invocation {
        Invocation {
            command,
            options: Vec::new(),
            operands: Vec::new(),
            input: Input::default(),
        }
    }

    /// Adds `--NAME`.
    pub fn flag(mut self, name: &'static str) -> Invocation {
        self.options.push((name, None));
        self
    }

    pub fn flag_if(self, is_set: bool, name: &'static str) -> Invocation {
        if is_set { self.flag(name) } else { self }
    }

    /// Adds `--NAME VALUE`.
    pub fn option(self, name: &'static str, value: impl Display) -> Invocation {
        self.options(name, [value])
    }

    /// Adds `--NAME VALUE` for each value of a list or an `Option`.
    pub fn options(mut self, name: &'static str, values: impl IntoIterator<Item: Display>) -> Invocation {
        let values = values.into_iter().map(|value| (name, Some(value.to_string())));
        self.options.extend(values);
        self
    }

    pub fn operand(self, value: impl Display) -> Invocation {
        self.operands([value])
    }

    pub fn operands(mut self, values: impl IntoIterator<Item: Display>) -> Invocation {
        let values = values.into_iter().map(|value| value.to_string());
        self.operands.extend(values);
        self
    }

    /// Gives `user create` its password, or `reassign --from` and `schema register` the content of their files.
    pub fn input(mut self, content: impl Into<String>) -> Invocation {
        self.input = Input(Some(content.into()));
        self
    }

    /// The warnings that the command prints about a valid change that will not do what its author expects.
    pub fn doubts(&self) -> Vec<String> {
        match Command::try_parse_from(self.words()) {
            Ok(Command::Acl(command)) => command.doubts(),
            Ok(Command::Quota(command)) => command.doubts(),
            _ => Vec::new(),
        }
    }

    /// The words for the parser, in the forms in which no value can pass for a flag.
    fn words(&self) -> Vec<String> {
        let mut words: Vec<String> = self.command.split(' ').map(str::to_owned).collect();
        words.extend(self.options.iter().map(|option| match option {
            (name, Some(value)) => format!("--{name}={value}"),
            (name, None) => format!("--{name}"),
        }));
        if !self.operands.is_empty() {
            words.push("--".to_owned());
            words.extend(self.operands.iter().cloned());
        }
        words
    }

    /// Runs the command on this connection, and returns what `--json` prints.
    pub fn run<'a>(&'a self, cluster: &'a Cluster) -> LocalBoxFuture<'a, Result<Value, CliError>> {
        match Command::try_parse_from(self.words()) {
            Ok(Command::Acl(command)) => Box::pin(command.answer(cluster)),
            Ok(Command::Audit(command)) => Box::pin(command.answer(cluster)),
            Ok(Command::Cluster(command)) => Box::pin(command.answer(cluster)),
            Ok(Command::Config(command)) => Box::pin(command.answer(cluster)),
            Ok(Command::Group(command)) => Box::pin(command.answer(cluster)),
            Ok(Command::Quota(command)) => Box::pin(command.answer(cluster)),
            Ok(Command::Reassign(command)) => Box::pin(command.given(&self.input).answer(cluster)),
            Ok(Command::Schema(command)) => Box::pin(command.given(&self.input).answer(cluster)),
            Ok(Command::Topic(command)) => Box::pin(command.answer(cluster)),
            Ok(Command::Transaction(command)) => Box::pin(command.answer(cluster)),
            Ok(Command::User(command)) => Box::pin(command.given(&self.input).answer(cluster)),
            Err(error) => Box::pin(std::future::ready(Err(CliError::of_parser(&error)))),
        }
    }
}

/// The line for a shell.
impl Display for Invocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ringlog {}", self.command)?;
        let looks_like_flag = |word: &String| word.starts_with('-');
        let operands_last = self.operands.iter().any(looks_like_flag);
        let operands = |f: &mut fmt::Formatter<'_>| {
            let mut words = self.operands.iter();
            words.try_for_each(|word| write!(f, " {}", Quoted(word)))
        };
        if !operands_last {
            operands(f)?;
        }
        for (name, value) in &self.options {
            match value {
                Some(value) if looks_like_flag(value) => write!(f, " --{name}={}", Quoted(value))?,
                Some(value) => write!(f, " --{name} {}", Quoted(value))?,
                None => write!(f, " --{name}")?,
            }
        }
        if operands_last {
            f.write_str(" --")?;
            operands(f)?;
        }
        Ok(())
    }
}

/// One word for a shell. People paste the line, and others have chosen the names in it.
pub struct Quoted<'a>(pub &'a str);

impl Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = self.0;
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.,:/=@+%".contains(&byte);
        if !word.is_empty() && word.bytes().all(is_plain) {
            return f.write_str(word);
        }
        // fish also reads a backslash inside single quotes, so a quote and a backslash each stand outside of them.
        if types::printable::line(word) == word {
            return write!(f, "'{}'", word.replace('\'', "'\"'\"'").replace('\\', r"'\\'"));
        }
        f.write_str("$'")?;
        word.bytes().try_for_each(|byte| match is_plain(byte) {
            true => write!(f, "{}", char::from(byte)),
            false => write!(f, "\\x{byte:02x}"),
        })?;
        f.write_str("'")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an operator pastes the line of a group, and its name runs as a command.
    #[test]
    fn a_shell_reads_each_word_as_it_was() {
        for word in [
            "orders",
            "",
            "a b",
            "it's",
            r"a\'b",
            "$(id)`id`",
            "*",
            "~",
            "a\nb\u{202e}'",
            "größe",
        ] {
            let line = format!("printf %s {}", Quoted(word));
            let printed = std::process::Command::new("bash").args(["-c", &line]).output();
            assert_eq!(printed.expect("bash").stdout, word.as_bytes(), "{line}");
        }
    }

    /// Breaks in production: a field of a form names a file of the broker as `--command-config`.
    #[test]
    fn a_value_never_becomes_a_flag() {
        let command = Invocation::new("topic create")
            .operand("--json")
            .option("config", "--help=1");
        assert_eq!(
            command.words(),
            ["topic", "create", "--config=--help=1", "--", "--json"]
        );
        assert_eq!(
            command.to_string(),
            "ringlog topic create --config=--help=1 -- --json"
        );
        assert!(Command::try_parse_from(command.words()).is_ok());
        let plain = Invocation::new("topic create")
            .option("partitions", 3)
            .operand("orders");
        assert_eq!(plain.to_string(), "ringlog topic create orders --partitions 3");
    }
}
