//! `ringlog schema diff`.

use client::Cluster;
use serde_json::json;

use super::entry::{Deleted, Entry, Version};
use super::layout::schema_lines;
use super::registry::Registry;
use crate::{Answer, Choice as _, Error, OPERAND, choice, request};

/// The comparison has a cell of two bytes for each pair of lines. Beyond this, all lines from the first difference to the last
/// count as replaced.
const CELLS_MAX: usize = 4 << 20;

request! {
    pub struct Diff: "schema diff" -> Differences {
        subject: String => OPERAND,
        /// `None`: the version before `to`.
        from: Option<Version> => OPERAND,
        to: Version => OPERAND,
    }
}

pub struct Differences {
    pub from: i32,
    pub to: i32,
    pub lines: Vec<(Change, String)>,
}

choice! { pub enum Change { Same = "same", Removed = "removed", Added = "added" } }

impl Diff {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Differences>, Error> {
        let registry = Registry(cluster);
        let subject = &self.subject;
        let new = registry.version(subject, self.to, Deleted::Hidden).await?;
        let from = match self.from {
            Some(from) => from,
            None => {
                let versions = registry.versions(subject, Deleted::Hidden).await?;
                let before = versions.into_iter().rfind(|version| *version < new.version);
                let alone = || format!("subject {subject} has no version before {}", new.version);
                Version::Number(before.ok_or_else(|| Error::Usage(alone()))?)
            }
        };
        let old = registry.version(subject, from, Deleted::Hidden).await?;
        let (old_lines, new_lines) = (lines(&old), lines(&new));
        let (from, to, lines) = (old.version, new.version, compare(&old_lines, &new_lines));
        let listed = lines
            .iter()
            .map(|(change, text)| json!({"change": change.word(), "text": text}));
        let json = json!({"subject": subject, "from": from, "to": to, "lines": Vec::from_iter(listed)});
        let lines = Vec::from_iter(lines.into_iter().map(|(change, text)| (change, text.to_owned())));
        Ok(Answer::new(json, Differences { from, to, lines }))
    }
}

/// Two versions may differ only in the version of a reference, so references are lines too.
fn lines(entry: &Entry) -> Vec<String> {
    let references = entry.references.iter();
    let references =
        references.map(|to| format!("// reference {}: {}, version {}", to.name, to.subject, to.version));
    references
        .chain(schema_lines(entry.format, &entry.text))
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
