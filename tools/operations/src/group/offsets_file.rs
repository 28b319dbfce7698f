//! Offsets of groups as CSV, in the format of Kafka's `kafka-consumer-groups.sh --export` and `--from-file`: a line
//! for each partition, `TOPIC,PARTITION,OFFSET`, or `GROUP,TOPIC,PARTITION,OFFSET` for several groups.

use std::collections::BTreeMap;

use client::Offsets;

/// The offsets in a file, by group. The group is `None` in lines that do not name one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OffsetsFile(BTreeMap<Option<String>, Offsets>);

impl OffsetsFile {
    /// Like a file whose lines name no group.
    pub fn of_one_group(offsets: Offsets) -> OffsetsFile {
        OffsetsFile([(None, offsets)].into())
    }

    pub fn parse(text: &str) -> Result<OffsetsFile, String> {
        let mut file = OffsetsFile::default();
        for (at, line) in text
            .lines()
            .enumerate()
            .filter(|(_, line)| !line.trim().is_empty())
        {
            let wrong = |what: &str| format!("line {}: {what}", at + 1);
            let fields = split(line).ok_or_else(|| wrong("a quotation mark is missing"))?;
            let fields: Vec<&str> = fields.iter().map(String::as_str).collect();
            let (group, [topic, partition, offset]) = match fields[..] {
                [topic, partition, offset] => (None, [topic, partition, offset]),
                [group, topic, partition, offset] => (Some(group.to_owned()), [topic, partition, offset]),
                _ => {
                    return Err(wrong(
                        "expected TOPIC,PARTITION,OFFSET or GROUP,TOPIC,PARTITION,OFFSET",
                    ));
                }
            };
            let partition = partition.trim().parse().ok().filter(|index: &i32| *index >= 0);
            let partition = partition.ok_or_else(|| wrong("the partition must be a number"))?;
            let offset = offset.trim().parse().ok().filter(|offset: &i64| *offset >= 0);
            let offset = offset.ok_or_else(|| wrong("the offset must be a number of 0 or more"))?;
            let offsets = file.0.entry(group).or_default();
            if offsets.insert((topic.to_owned(), partition), offset).is_some() {
                return Err(wrong(&format!("{topic}-{partition} is listed twice")));
            }
        }
        match file.0.is_empty() {
            true => Err("the file has no offsets".to_owned()),
            false => Ok(file),
        }
    }

    /// The groups that the file names.
    pub fn groups(&self) -> Vec<String> {
        self.0.keys().flatten().cloned().collect()
    }

    /// Lines without a group belong to the only one that the command names.
    pub fn offsets_of(&self, group: &str, is_only_group: bool) -> Option<&Offsets> {
        let unnamed = || self.0.get(&None).filter(|_| is_only_group);
        self.0.get(&Some(group.to_owned())).or_else(unnamed)
    }
}

/// The lines for these offsets. `group` is the first field, if there is one.
pub fn write(group: Option<&str>, offsets: &Offsets) -> String {
    let lines = offsets.iter().map(|((topic, partition), offset)| {
        let group = group
            .map(|group| format!("{},", quoted(group)))
            .unwrap_or_default();
        format!("{group}{},{partition},{offset}", quoted(topic))
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn quoted(field: &str) -> String {
    match field.contains([',', '"']) || field.trim() != field {
        true => format!("\"{}\"", field.replace('"', "\"\"")),
        false => field.to_owned(),
    }
}

/// The fields of a line. `None` if a quoted field does not end.
fn split(line: &str) -> Option<Vec<String>> {
    let mut fields = vec![String::new()];
    let mut is_quoted = false;
    let mut characters = line.chars().peekable();
    while let Some(character) = characters.next() {
        let field = fields.last_mut()?;
        match character {
            '"' if is_quoted && characters.next_if_eq(&'"').is_some() => field.push('"'),
            '"' if is_quoted || field.is_empty() => is_quoted = !is_quoted,
            ',' if !is_quoted => fields.push(String::new()),
            character => field.push(character),
        }
    }
    (!is_quoted).then_some(fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offsets(topic: &str, partition: i32, offset: i64) -> Offsets {
        [((topic.to_owned(), partition), offset)].into()
    }

    /// Breaks in production: a backup of offsets cannot be restored.
    #[test]
    fn written_offsets_can_be_read() {
        let file = OffsetsFile::parse(&write(None, &offsets("orders", 2, 70))).unwrap();
        assert_eq!(file.offsets_of("g", true), Some(&offsets("orders", 2, 70)));
        assert_eq!(file.offsets_of("g", false), None);
        for group in ["g", "a,b", "say \"hi\"", " padded "] {
            let line = write(Some(group), &offsets("orders", 2, 70));
            let file = OffsetsFile::parse(&line).unwrap();
            assert_eq!(file.groups(), [group], "{line}");
            assert_eq!(
                file.offsets_of(group, false),
                Some(&offsets("orders", 2, 70)),
                "{line}"
            );
            assert_eq!(file.offsets_of("other", true), None);
        }
    }

    #[test]
    fn files_of_kafkas_tool_are_read() {
        // exported by kafka-consumer-groups.sh of Kafka 4.3.1
        let exported =
            "readers,\"a-topic-with-a-long-name-of-over-24\",1,5\n\"other, group\",orders,0,100\n\n";
        let file = OffsetsFile::parse(exported).unwrap();
        assert_eq!(
            file.offsets_of("readers", false),
            Some(&offsets("a-topic-with-a-long-name-of-over-24", 1, 5))
        );
        assert_eq!(
            file.offsets_of("other, group", false),
            Some(&offsets("orders", 0, 100))
        );
    }

    #[test]
    fn wrong_lines_are_named() {
        for (text, reason) in [
            ("", "no offsets"),
            ("orders,0", "line 1: expected TOPIC"),
            ("orders,0,5\norders,x,5", "line 2: the partition"),
            ("orders,0,-1", "line 1: the offset"),
            ("orders,0,1\norders,0,2", "line 2: orders-0 is listed twice"),
            ("\"orders,0,1", "line 1: a quotation mark"),
        ] {
            let error = OffsetsFile::parse(text).unwrap_err();
            assert!(error.contains(reason), "{text:?}: {error}");
        }
    }
}
