//! Offsets of groups as CSV, in the format of Kafka's `kafka-consumer-groups.sh --export` and `--from-file`: a line
//! for each partition, `TOPIC,PARTITION,OFFSET`, or `GROUP,TOPIC,PARTITION,OFFSET` for several groups.
//! Spreadsheets and people also write semicolons, tabs, spaces around fields, and a header row.

use std::collections::BTreeMap;

use client::Offsets;

const SEPARATORS: [char; 3] = [',', ';', '\t'];

/// The offsets in a file, by group. The group is `None` in lines that do not name one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OffsetsFile(BTreeMap<Option<String>, Offsets>);

impl OffsetsFile {
    /// Like a file whose lines name no group.
    pub fn of_one_group(offsets: Offsets) -> OffsetsFile {
        OffsetsFile([(None, offsets)].into())
    }

    pub fn parse(text: &str) -> Result<OffsetsFile, String> {
        // A group's name may contain any separator, so each is tried. The most frequent one explains a failure.
        let mut readings = SEPARATORS
            .into_iter()
            .map(|separator| OffsetsFile::parse_with(text, separator));
        readings.find(Result::is_ok).unwrap_or_else(|| {
            let likely = SEPARATORS
                .into_iter()
                .max_by_key(|separator| text.matches(*separator).count());
            OffsetsFile::parse_with(text, likely.unwrap_or(','))
        })
    }

    fn parse_with(text: &str, separator: char) -> Result<OffsetsFile, String> {
        let mut file = OffsetsFile::default();
        let mut header = None;
        let lines = text.lines().flat_map(|line| line.split('\r'));
        for (at, line) in lines.enumerate() {
            let wrong = |what: &str| format!("line {}: {what}", at + 1);
            let fields = split(line, separator).ok_or_else(|| wrong("a quotation mark is missing"))?;
            let mut fields: Vec<&str> = fields.iter().map(String::as_str).collect();
            while fields.last() == Some(&"") {
                fields.pop();
            }
            // Excel reads the separator from a line like `sep=;`.
            if fields.is_empty() || fields == ["sep="] {
                continue;
            }
            if let Some(columns) = header_columns(&fields) {
                header = Some((columns, fields.len()));
                continue;
            }
            if let Some((columns, count)) = &header {
                if fields.len() > *count {
                    return Err(wrong("more fields than the header has"));
                }
                fields = columns
                    .iter()
                    .map(|at| fields.get(*at).copied().unwrap_or_default())
                    .collect();
            }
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

/// If the line is a header: the positions of the group, if it has one, and of the topic, the partition and the offset.
fn header_columns(fields: &[&str]) -> Option<Vec<usize>> {
    let names = Vec::from_iter(
        fields
            .iter()
            .map(|field| field.to_lowercase().replace([' ', '-', '_', '.'], "")),
    );
    let find = |known: &[&str]| {
        known
            .iter()
            .find_map(|known| names.iter().position(|name| name == known))
    };
    let others = [
        find(&["topic", "topicname"])?,
        find(&["partition", "partitionid"])?,
        find(&["newoffset", "offset", "currentoffset"])?,
    ];
    // An ignored column of groups would give their offsets to another group.
    let group = find(&["group", "groupid"]).or_else(|| names.iter().position(|name| name.contains("group")));
    Some(group.into_iter().chain(others).collect())
}

/// The fields of a line, without the white space outside of quotes. `None` if a quoted field does not end.
fn split(line: &str, separator: char) -> Option<Vec<String>> {
    let mut fields = Vec::new();
    let mut characters = line.chars().peekable();
    while characters.peek().is_some() {
        while characters
            .next_if(|next| next.is_whitespace() && *next != separator)
            .is_some()
        {}
        let mut field = String::new();
        if characters.next_if_eq(&'"').is_some() {
            loop {
                let character = characters.next()?;
                if character == '"' && characters.next_if_eq(&'"').is_none() {
                    break;
                }
                field.push(character);
            }
        }
        let rest: String = characters
            .by_ref()
            .take_while(|next| *next != separator)
            .collect();
        fields.push(field + rest.trim_end());
    }
    Some(fields)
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

    /// Breaks in production: a file that went through a spreadsheet is rejected, or its columns are swapped.
    #[test]
    fn files_are_read_as_people_save_them() {
        for text in [
            "orders;2;70",
            "orders\t2\t70\r\n",
            "g, \"orders\" , 2, 70",
            "sep=;\nTopic;Partition;Offset;\n;;;\norders;2;70;",
            "topic,offset,partition,note\rorders,70,2",
            "Group ID;TOPIC;PARTITION;CURRENT-OFFSET\na,b,c;orders;2;1\ng;orders;2;70",
        ] {
            let file = OffsetsFile::parse(text).unwrap();
            assert_eq!(
                file.offsets_of("g", true),
                Some(&offsets("orders", 2, 70)),
                "{text}"
            );
        }
    }

    #[test]
    fn wrong_lines_are_named() {
        for (text, reason) in [
            ("", "no offsets"),
            ("orders,0", "line 1: expected TOPIC"),
            ("orders,0,5\norders,x,5", "line 2: the partition"),
            ("orders;x;y\norders;0;1", "line 1: the partition"),
            ("topic,partition,offset\norders,0,4,711", "line 2: more fields"),
            ("orders,0,-1", "line 1: the offset"),
            ("orders,0,1\norders,0,2", "line 2: orders-0 is listed twice"),
            ("\"orders,0,1", "line 1: a quotation mark"),
        ] {
            let error = OffsetsFile::parse(text).unwrap_err();
            assert!(error.contains(reason), "{text:?}: {error}");
        }
    }
}
