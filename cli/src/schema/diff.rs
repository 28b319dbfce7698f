//! `ringlog schema diff`.

use clap::Args;
use serde_json::{Value, json};

use super::entry::{Deleted, Entry, Version, items, text};
use super::layout::schema_lines;
use super::registry::Registry;
use crate::CliError;
use crate::output::{Style, View};
use crate::target::Target;

/// The comparison has a cell of two bytes for each pair of lines. Beyond this, all lines from the first difference to the last
/// count as replaced.
const CELLS_MAX: usize = 4 << 20;

#[derive(Debug, Args)]
pub struct Diff {
    #[arg(value_name = "SUBJECT")]
    subject: String,
    /// The old version [default: the one before the new version].
    #[arg(value_name = "FROM")]
    from: Option<Version>,
    /// The new version.
    #[arg(value_name = "TO", default_value = "latest")]
    to: Version,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Same,
    Removed,
    Added,
}

impl Diff {
    pub fn run(self) -> Result<(), CliError> {
        let diff = self
            .target
            .run(async |cluster| self.ask(Registry(&cluster)).await)?;
        if self.target.json {
            View::json(&diff).print();
            return Ok(());
        }
        let mut view = View::text();
        for (sign, end) in [("---", "from"), ("+++", "to")] {
            view.line(&[(
                Style::Heading,
                &format!("{sign} {}, version {}", self.subject, diff[end]),
            )]);
        }
        for line in items(&diff["lines"]) {
            let (style, sign) = match text(&line["change"]) {
                "removed" => (Style::Bad, '-'),
                "added" => (Style::Good, '+'),
                _ => (Style::Plain, ' '),
            };
            view.line(&[(style, &format!("{sign}{}", text(&line["text"])))]);
        }
        view.print();
        Ok(())
    }

    pub async fn ask(&self, registry: Registry<'_>) -> Result<Value, CliError> {
        let subject = &self.subject;
        let new = registry.version(subject, self.to, Deleted::Hidden).await?;
        let from = match self.from {
            Some(from) => from,
            None => {
                let versions = registry.versions(subject, Deleted::Hidden).await?;
                let before = versions.into_iter().rfind(|version| *version < new.version);
                let alone = || format!("subject {subject} has no version before {}", new.version);
                Version::Number(before.ok_or_else(|| CliError::Usage(alone()))?)
            }
        };
        let old = registry.version(subject, from, Deleted::Hidden).await?;
        let (old_lines, new_lines) = (lines(&old), lines(&new));
        let lines = compare(&old_lines, &new_lines).into_iter().map(|(change, text)| {
            let change = match change {
                Change::Same => "same",
                Change::Removed => "removed",
                Change::Added => "added",
            };
            json!({"change": change, "text": text})
        });
        Ok(
            json!({"subject": subject, "from": old.version, "to": new.version, "lines": Vec::from_iter(lines)}),
        )
    }
}

/// Two versions may differ only in the version of a reference, so references are lines too.
fn lines(entry: &Entry) -> Vec<String> {
    let references = entry.references.iter();
    let references =
        references.map(|to| format!("// reference {}: {}, version {}", to.name, to.subject, to.version));
    references
        .chain(schema_lines(entry.format.name(), &entry.text))
        .collect()
}

/// Keeps a longest common subsequence. A comma at the end does not count: a new last field adds one to the line before it.
fn compare<'a>(old: &'a [String], new: &'a [String]) -> Vec<(Change, &'a str)> {
    let is_same = |old: &String, new: &String| old.trim_end_matches(',') == new.trim_end_matches(',');
    let head = old
        .iter()
        .zip(new)
        .take_while(|(old, new)| is_same(old, new))
        .count();
    let from_end = old[head..].iter().rev().zip(new[head..].iter().rev());
    let tail = from_end.take_while(|(old, new)| is_same(old, new)).count();
    let (removed, added) = (&old[head..old.len() - tail], &new[head..new.len() - tail]);
    let all = |change, lines: &'a [String]| lines.iter().map(move |line| (change, line.as_str()));

    let mut changes = Vec::from_iter(all(Change::Same, &new[..head]));
    let (mut row, mut column) = (0, 0);
    let width = added.len() + 1;
    if (removed.len() + 1).saturating_mul(width) <= CELLS_MAX {
        // For each pair of positions, the number of common lines from there on.
        let mut common = vec![0_u16; (removed.len() + 1) * width];
        for (row, old) in removed.iter().enumerate().rev() {
            for (column, new) in added.iter().enumerate().rev() {
                let at = row * width + column;
                common[at] = match is_same(old, new) {
                    true => common[at + width + 1] + 1,
                    false => common[at + width].max(common[at + 1]),
                };
            }
        }
        while let (Some(old), Some(new)) = (removed.get(row), added.get(column)) {
            let at = row * width + column;
            let (change, line) = match is_same(old, new) {
                true => (Change::Same, new),
                false if common[at + width] >= common[at + 1] => (Change::Removed, old),
                false => (Change::Added, new),
            };
            changes.push((change, line.as_str()));
            row += usize::from(change != Change::Added);
            column += usize::from(change != Change::Removed);
        }
    }
    changes.extend(all(Change::Removed, &removed[row..]));
    changes.extend(all(Change::Added, &added[column..]));
    changes.extend(all(Change::Same, &new[new.len() - tail..]));
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(old: &str, new: &str) -> String {
        let [old, new] = [old, new].map(|text| Vec::from_iter(text.split_whitespace().map(str::to_owned)));
        let signed = compare(&old, &new)
            .into_iter()
            .map(|(change, line)| match change {
                Change::Same => line.to_owned(),
                Change::Removed => format!("-{line}"),
                Change::Added => format!("+{line}"),
            });
        Vec::from_iter(signed).join(" ")
    }

    /// Breaks in production: a reviewer overlooks the changed field among lines that are marked without a reason.
    #[test]
    fn only_changed_lines_are_marked() {
        assert_eq!(shown("[ a, b ]", "[ a, b, c ]"), "[ a, b, +c ]");
        assert_eq!(shown("a b c d e", "a x c e f"), "a -b +x c -d e +f");
        assert_eq!(shown("a a", "a"), "a -a");
        assert_eq!(shown("", "a"), "+a");
    }

    #[test]
    fn very_long_schemas_count_as_replaced() {
        let middle = "m ".repeat(3000);
        let shown = shown(&format!("a {middle} b"), &format!("x {middle} y"));
        assert_eq!(
            [shown.matches('-').count(), shown.matches('+').count()],
            [3002; 2]
        );
    }
}
