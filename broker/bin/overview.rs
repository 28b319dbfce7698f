//! Groups the commands of `ringlog --help` by task. clap has only one heading for all commands.

use clap::Command;

const GROUPS: [(&str, &[&str]); 6] = [
    ("Broker", &["serve", "probe", "log", "bench"]),
    ("Record", &["produce", "consume", "copy"]),
    (
        "Topic and application",
        &["topic", "schema", "group", "transaction"],
    ),
    ("Cluster", &["cluster", "config", "reassign", "mirror"]),
    ("Access", &["user", "acl", "token", "quota", "audit"]),
    ("Shell", &["profile", "completion"]),
];

pub fn add(line: Command) -> Command {
    let (header, literal) = (*line.get_styles().get_header(), *line.get_styles().get_literal());
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (task, names) in GROUPS {
        template += &format!("\n{header}{task} commands:{header:#}\n");
        for name in names {
            let about = line
                .find_subcommand(name)
                .and_then(Command::get_about)
                .cloned()
                .unwrap_or_default();
            template += &format!("  {literal}{name:11}{literal:#}  {about}\n");
        }
    }
    line.help_template(format!(
        "{template}\n{header}Options:{header:#}\n{{options}}{{after-help}}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the help lacks a new command.
    #[test]
    fn each_command_is_in_one_group() {
        let line = crate::command_line();
        let mut shown = Vec::from_iter(
            line.get_subcommands()
                .filter(|command| !command.is_hide_set())
                .map(Command::get_name),
        );
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        shown.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, shown);
    }
}
