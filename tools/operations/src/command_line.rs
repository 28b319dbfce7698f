//! A command line that people paste into a shell.

use std::fmt::{self, Display};

/// A command with its arguments. The program chooses all flags: a user's text can only become a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandLine {
    command: &'static str,
    options: Vec<(&'static str, Option<String>)>,
    operands: Vec<String>,
}

impl CommandLine {
    /// `command`: its words, such as `topic create`.
    pub fn new(command: &'static str) -> CommandLine {
        CommandLine {
            command,
            options: Vec::new(),
            operands: Vec::new(),
        }
    }

    /// Adds `--NAME`.
    pub fn flag(mut self, name: &'static str) -> CommandLine {
        self.options.push((name, None));
        self
    }

    pub fn flag_if(self, is_set: bool, name: &'static str) -> CommandLine {
        if is_set { self.flag(name) } else { self }
    }

    /// Adds `--NAME VALUE`.
    pub fn option(self, name: &'static str, value: impl Display) -> CommandLine {
        self.options(name, [value])
    }

    /// Adds `--NAME VALUE` for each value of a list or an `Option`.
    pub fn options(mut self, name: &'static str, values: impl IntoIterator<Item: Display>) -> CommandLine {
        let values = values.into_iter().map(|value| (name, Some(value.to_string())));
        self.options.extend(values);
        self
    }

    pub fn operand(mut self, value: impl Display) -> CommandLine {
        self.operands.push(value.to_string());
        self
    }
}

/// The line for a shell.
impl Display for CommandLine {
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

    /// Breaks in production: an operator pastes the line of a topic, and its name acts as a flag.
    #[test]
    fn a_value_never_becomes_a_flag() {
        let command = CommandLine::new("topic create")
            .operand("--json")
            .option("config", "--help=1");
        assert_eq!(
            command.to_string(),
            "ringlog topic create --config=--help=1 -- --json"
        );
        let plain = CommandLine::new("topic create")
            .option("partitions", 3)
            .operand("orders");
        assert_eq!(plain.to_string(), "ringlog topic create orders --partitions 3");
    }
}
