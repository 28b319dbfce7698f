//! Decides by the definition of the command line whether a topic or a link belongs at the cursor, and of which cluster.
//!
//! clap's parser stops at the first error, and an unfinished line has some. It would then miss a later `-b`.

use clap::{Arg, Command};

use super::words::{self, UNKNOWN};
use crate::shared_flags;

/// A person waits for it. `--timeout-ms` on the line replaces it.
const TIMEOUT: &str = "--timeout-ms=2000";

#[derive(Debug, PartialEq, Eq)]
pub struct TopicAtCursor {
    pub prefix: String,
    /// The cursor is at the name of a mirror link.
    pub is_link: bool,
    /// The flags that name the cluster. `None` if only the shell knows the value of one.
    pub flags: Option<Vec<String>>,
}

impl TopicAtCursor {
    pub fn find(mut line: Command, before: &str, whole: &str) -> Option<TopicAtCursor> {
        let split = |text| words::split(text, |name| std::env::var(name).ok());
        let mut words = split(before);
        let cursor = words.len() - 1;
        // In the blanks between two words, the cursor begins a new one.
        let is_in_word = !words[cursor].is_empty();
        words.extend(split(whole).into_iter().skip(cursor + usize::from(is_in_word)));
        line.build();

        let (mut command, mut flags) = (&line, vec![TIMEOUT.to_owned()]);
        let (mut operands, mut has_only_operands, mut at_cursor) = (0, false, None);
        let program = words.iter().position(|word| !word.contains('='))?;
        let mut rest = words.iter().map(String::as_str).enumerate().skip(program + 1);
        while let Some((at, word)) = rest.next() {
            if word.trim_start_matches(['1', '2', '&']).starts_with(['<', '>']) {
                if word.ends_with(['<', '>']) {
                    rest.next();
                }
            } else if word == "--" {
                has_only_operands = true;
            } else if word.starts_with('-') && (word != "-" || at == cursor) && !has_only_operands {
                // The flags of the cluster may stand before their command.
                let owner = match command.has_subcommands() {
                    true => line.find_subcommand("consume")?,
                    false => command,
                };
                let Some((flag, attached)) = with_value(owner, word) else {
                    continue;
                };
                let Some((at, value)) = attached.map(|value| (at, value)).or_else(|| rest.next()) else {
                    break;
                };
                let name = format!("--{}", flag.get_long().unwrap_or_default());
                if at == cursor {
                    at_cursor = Some((flag, value));
                } else if shared_flags::WITH_VALUE.contains(&name.as_str()) {
                    flags.push(format!("{name}={value}"));
                }
            } else if command.has_subcommands() {
                command = command.find_subcommand(word).filter(|_| at != cursor)?;
            } else {
                if at == cursor {
                    at_cursor = operand(command, operands).map(|operand| (operand, word));
                }
                operands += 1;
            }
        }
        let (argument, prefix) = at_cursor?;
        let is_link = value_name(argument) == "LINK";
        (is_link || names_topic(command, argument)).then(|| TopicAtCursor {
            prefix: prefix.to_owned(),
            is_link,
            flags: (!flags.iter().any(|flag| flag.contains(UNKNOWN))).then_some(flags),
        })
    }
}

/// The flag of a word if it takes a value, and the value if the word has it: `--topic=a`, `-ba`, or `-eb a`.
fn with_value<'c, 'w>(command: &'c Command, word: &'w str) -> Option<(&'c Arg, Option<&'w str>)> {
    let flags = || {
        command
            .get_arguments()
            .filter(|flag| flag.get_action().takes_values())
    };
    if let Some(long) = word.strip_prefix("--") {
        let (name, value) = long
            .split_once('=')
            .map_or((long, None), |(name, value)| (name, Some(value)));
        let is_named = |flag: &&Arg| {
            flag.get_long_and_visible_aliases()
                .is_some_and(|all| all.contains(&name))
        };
        return Some((flags().find(is_named)?, value));
    }
    word.char_indices().skip(1).find_map(|(at, letter)| {
        let flag = flags().find(|flag| flag.get_short() == Some(letter))?;
        let value = &word[at + letter.len_utf8()..];
        Some((
            flag,
            Some(value.trim_start_matches('=')).filter(|value| !value.is_empty()),
        ))
    })
}

fn operand(command: &Command, index: usize) -> Option<&Arg> {
    let is_list = |last: &&Arg| matches!(last.get_action(), clap::ArgAction::Append);
    let last = command.get_positionals().last().filter(is_list);
    command.get_positionals().nth(index).or(last)
}

fn value_name(argument: &Arg) -> &str {
    let name = argument.get_value_names().and_then(<[_]>::first);
    name.map_or("", |name| name.as_str())
}

/// The topics of `create` and `restore` do not exist in the cluster yet.
fn names_topic(command: &Command, argument: &Arg) -> bool {
    let name = value_name(argument);
    match command.get_name() {
        "create" | "restore" => false,
        "copy" => name == "SOURCE",
        _ => name.starts_with("TOPIC"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `|` is the cursor.
    fn find(typed: &str) -> Option<TopicAtCursor> {
        let (before, after) = typed.split_once('|').unwrap();
        TopicAtCursor::find(crate::command_line(), before, &format!("{before}{after}"))
    }

    #[test]
    fn topics_complete_only_where_a_command_takes_one() {
        for (typed, prefix) in [
            ("ringlog consume |", Some("")),
            ("ringlog consume a -e --from -10 or|ders", Some("or")),
            ("ringlog produce <in -k a -Z 'o|", Some("o")),
            ("ringlog config set --topic=o|", Some("o")),
            ("ringlog group delete-offsets g a o|", Some("o")),
            ("ringlog transaction abort --topic |", Some("")),
            ("ringlog copy o| b", Some("o")),
            ("ringlog consume|", None),
            ("ringlog topic |", None),
            ("ringlog consume --gr|", None),
            ("ringlog consume -|", None),
            ("ringlog consume -g |", None),
            ("ringlog consume a > |", None),
            ("ringlog produce a |", None),
            ("ringlog group delete-offsets |", None),
            ("ringlog topic create |", None),
            ("|", None),
        ] {
            assert_eq!(
                find(typed).map(|found| found.prefix).as_deref(),
                prefix,
                "{typed}"
            );
        }
    }

    /// Breaks in production: the shell offers topics in place of a link, or local topics for a pattern of the source.
    #[test]
    fn links_complete_where_a_command_takes_an_existing_one() {
        for (typed, is_link) in [
            ("ringlog mirror promote o|", Some(true)),
            ("ringlog mirror promote old --topic |", Some(false)),
            ("ringlog mirror alter old --topic |", None),
            ("ringlog mirror create |", None),
        ] {
            assert_eq!(find(typed).map(|found| found.is_link), is_link, "{typed}");
        }
    }

    /// Breaks in production: the shell offers the topics of another cluster than the command will change.
    #[test]
    fn the_cluster_is_that_of_the_line() {
        for (typed, flag) in [
            ("ringlog -b a:1 topic delete |", Some("--bootstrap=a:1")),
            (
                "ringlog topic delete | --bootstrap-server a:1",
                Some("--bootstrap=a:1"),
            ),
            ("ringlog consume o|x --unknown -eFprod", Some("--profile=prod")),
            (
                "ringlog copy | --to-profile b --command-config='c d'",
                Some("--command-config=c d"),
            ),
            ("ringlog consume -b $(address) |", None),
        ] {
            let flags = flag.map(|flag| vec![TIMEOUT.to_owned(), flag.to_owned()]);
            assert_eq!(find(typed).unwrap().flags, flags, "{typed}");
        }
    }
}
