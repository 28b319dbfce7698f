//! The examples at the end of each help text. They stand in `examples.txt`, a shell command in each line.

use clap::Command;

const EXAMPLES: &str = include_str!("examples.txt");
/// A command that has others shows the first example of so many of them.
const OF_INNER_COMMANDS: usize = 4;

pub fn add(line: Command) -> Command {
    add_below("", &Vec::from_iter(EXAMPLES.lines()), line)
}

fn add_below(outer: &str, of_outer: &[&'static str], command: Command) -> Command {
    let path = format!("{outer}{} ", command.get_name());
    let own: Vec<&str> = of(&path, of_outer).collect();
    let lines: Vec<&str> = match command.has_subcommands() {
        false => own.clone(),
        true => (command.get_subcommands())
            .filter_map(|inner| of(&format!("{path}{} ", inner.get_name()), &own).next())
            .take(OF_INNER_COMMANDS)
            .collect(),
    };
    let command = command.mut_subcommands(|inner| add_below(&path, &own, inner));
    if lines.is_empty() {
        return command;
    }
    let header = *command.get_styles().get_header();
    command.after_help(format!("{header}Examples:{header:#}\n  {}", lines.join("\n  ")))
}

/// `path` ends with a space.
fn of(path: &str, lines: &[&'static str]) -> impl Iterator<Item = &'static str> {
    let is_of_path = move |line: &&str| line.contains(path) || line.ends_with(path.trim_end());
    lines.iter().copied().filter(is_of_path)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;
    use std::os::unix::ffi::OsStringExt;

    use super::*;

    /// The arguments that `ringlog` gets from a shell that runs the line.
    fn arguments(line: &str) -> Vec<OsString> {
        let folder = tempfile::tempdir().unwrap();
        let script = format!("ringlog() {{ printf '%s\\0' ringlog \"$@\" >.words; }}; {line}");
        let mut shell = std::process::Command::new("bash");
        shell
            .args(["-c", &script])
            .current_dir(&folder)
            .env("HOME", folder.path());
        assert!(shell.output().unwrap().status.success(), "{line}");
        let words = std::fs::read(folder.path().join(".words")).unwrap();
        let words = words.strip_suffix(b"\0").unwrap().split(|byte| *byte == 0);
        words.map(|word| OsString::from_vec(word.to_vec())).collect()
    }

    #[test]
    fn every_example_is_accepted() {
        let refused = |line| Some(format!("{line}: {}", crate::parse(arguments(line)).err()?));
        let refused: Vec<String> = EXAMPLES.lines().filter_map(refused).collect();
        assert!(refused.is_empty(), "{}", refused.join("\n"));
    }

    #[test]
    fn every_help_text_has_an_example() {
        let mut commands = vec![crate::command_line()];
        while let Some(mut command) = commands.pop() {
            let shown = command.get_subcommands().filter(|inner| !inner.is_hide_set());
            commands.extend(shown.cloned());
            for help in [command.render_help(), command.render_long_help()] {
                assert!(help.to_string().contains("Examples:\n  "), "{help}");
            }
        }
    }
}
