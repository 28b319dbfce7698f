//! Lets the flags that name a cluster stand before the command, as in `alias prod='ringlog -b prod:9092'`.
//!
//! clap's global flags would do that too, but `serve` and `log` would then show and accept them.

use std::ffi::OsString;

pub const WITH_VALUE: [&str; 7] = [
    "-b",
    "--bootstrap",
    "--bootstrap-server",
    "-F",
    "--profile",
    "--command-config",
    "--timeout-ms",
];

pub fn move_behind_command(line: &clap::Command, words: Vec<OsString>) -> Vec<OsString> {
    let mut rest = words.into_iter().peekable();
    let mut ordered: Vec<OsString> = rest.next().into_iter().collect();
    let (mut command, mut flags) = (line, Vec::new());
    while command.has_subcommands() {
        let Some(word) = rest.peek().and_then(|word| word.to_str()) else {
            break;
        };
        if let Some(inner) = command.find_subcommand(word) {
            command = inner;
            ordered.extend(rest.next());
        } else if WITH_VALUE.contains(&word) {
            flags.extend(rest.by_ref().take(2));
        } else if word == "--json" || has_its_value(word) {
            flags.extend(rest.next());
        } else {
            break;
        }
    }
    // Without a whole command, the parser should complain of that, and not of these flags.
    if command.has_subcommands() {
        flags.clear();
    }
    ordered.into_iter().chain(flags).chain(rest).collect()
}

/// `-bHOST:PORT` or `--bootstrap=HOST:PORT`.
fn has_its_value(word: &str) -> bool {
    let name = match word.starts_with("--") {
        true => word.split_once('=').map(|(name, _)| name),
        false => word.get(..2),
    };
    name.is_some_and(|name| WITH_VALUE.contains(&name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_before_and_inside_a_command_move_behind_it() {
        for (typed, parsed) in [
            (
                "r -b topic topic --json list -b",
                "r topic list -b topic --json -b",
            ),
            (
                "r -Fp --timeout-ms=1 consume -- t",
                "r consume -Fp --timeout-ms=1 -- t",
            ),
            ("r -b a:1 topic --help", "r topic --help"),
            ("r --version", "r --version"),
        ] {
            let words = typed.split(' ').map(OsString::from).collect();
            let moved = move_behind_command(&crate::command_line(), words);
            assert_eq!(moved, parsed.split(' ').collect::<Vec<_>>());
        }
    }
}
