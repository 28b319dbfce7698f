//! Replicas of partitions, in the JSON format of Kafka's tools:
//! `{"version":1,"partitions":[{"topic":...,"partition":...,"replicas":[...]}]}`.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::layout::Move;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assignment {
    pub topic: String,
    pub partition: i32,
    pub replicas: Vec<i32>,
    /// `from`, which Kafka's tools do not know: the replicas that the partition must still have when the move starts.
    pub from: Option<Vec<i32>>,
}

const VERSION: i64 = 1;
/// Kafka's value that lets the broker choose the log directory.
const ANY_DIRECTORY: &str = "any";

impl From<&Move> for Assignment {
    fn from(moved: &Move) -> Assignment {
        Assignment {
            topic: moved.topic.clone(),
            partition: moved.index,
            replicas: moved.to.clone(),
            from: None,
        }
    }
}

pub fn write(assignments: &[Assignment]) -> Value {
    let partitions = assignments.iter().map(|assignment| {
        json!({
            "topic": assignment.topic,
            "partition": assignment.partition,
            "replicas": assignment.replicas,
            "log_dirs": vec![ANY_DIRECTORY; assignment.replicas.len()],
        })
    });
    json!({"version": VERSION, "partitions": partitions.collect::<Vec<_>>()})
}

pub fn parse(text: &str) -> Result<Vec<Assignment>, String> {
    let file: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
    match file.get("version") {
        None => {}
        Some(version) if version.as_i64() == Some(VERSION) => {}
        Some(version) => return Err(format!("unknown version {version}, expected {VERSION}")),
    }
    let partitions = file.get("partitions").and_then(Value::as_array);
    let partitions = partitions.ok_or("the list \"partitions\" is missing")?;
    if partitions.is_empty() {
        return Err("the list \"partitions\" is empty".to_owned());
    }
    let mut assignments = Vec::with_capacity(partitions.len());
    let mut listed = BTreeSet::new();
    for (at, partition) in partitions.iter().enumerate() {
        let assignment = one(partition).map_err(|what| format!("element {at} of \"partitions\": {what}"))?;
        if !listed.insert((assignment.topic.clone(), assignment.partition)) {
            return Err(format!(
                "{}-{} is listed twice",
                assignment.topic, assignment.partition
            ));
        }
        assignments.push(assignment);
    }
    Ok(assignments)
}

fn one(partition: &Value) -> Result<Assignment, &'static str> {
    let topic = partition.get("topic").and_then(Value::as_str);
    let number = |value: &Value| value.as_i64().and_then(|number| i32::try_from(number).ok());
    let index = partition.get("partition").and_then(number);
    let replicas = partition.get("replicas").and_then(Value::as_array);
    let replicas = replicas.ok_or("the list \"replicas\" is missing")?;
    let replicas: Option<Vec<i32>> = replicas.iter().map(number).collect();
    let replicas = replicas.ok_or("a replica is not a broker id")?;
    if replicas.is_empty() {
        return Err("no replicas");
    }
    if (1..replicas.len()).any(|at| replicas[..at].contains(&replicas[at])) {
        return Err("a broker is listed twice in \"replicas\"");
    }
    let directories = partition.get("log_dirs").and_then(Value::as_array);
    if directories.is_some_and(|dirs| dirs.iter().any(|dir| dir.as_str() != Some(ANY_DIRECTORY))) {
        return Err("log_dirs must be \"any\": the brokers choose the directories");
    }
    let from = partition.get("from").map(|from| {
        let ids = from.as_array().and_then(|ids| ids.iter().map(number).collect());
        ids.ok_or("\"from\" is not a list of broker ids")
    });
    Ok(Assignment {
        from: from.transpose()?,
        topic: topic.ok_or("the string \"topic\" is missing")?.to_owned(),
        partition: index.ok_or("the number \"partition\" is missing")?,
        replicas,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assignment(partition: i32, replicas: &[i32]) -> Assignment {
        Assignment {
            topic: "orders".to_owned(),
            partition,
            replicas: replicas.to_vec(),
            from: None,
        }
    }

    #[test]
    fn written_plans_can_be_read() {
        // Kafka's tool must be able to read our plans, and we must be able to read its plans.
        let assignments = vec![assignment(0, &[1, 2]), assignment(1, &[3])];
        let text = write(&assignments).to_string();
        assert_eq!(parse(&text), Ok(assignments.clone()));
        assert!(
            text.contains(r#""log_dirs":["any","any"]"#) && text.contains(r#""version":1"#),
            "{text}"
        );
        let kafkas = r#"{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2],"log_dirs":["any","any"]},
                         {"topic":"orders","partition":1,"replicas":[3]}]}"#;
        assert_eq!(parse(kafkas), Ok(assignments));
    }

    #[test]
    fn invalid_files_are_rejected() {
        let element = |fields: &str| format!(r#"{{"partitions":[{{{fields}}}]}}"#);
        for (text, reason) in [
            ("", "EOF"),
            ("{}", "the list \"partitions\" is missing"),
            (r#"{"version":2,"partitions":[]}"#, "version 2"),
            (r#"{"partitions":[]}"#, "is empty"),
            (
                &element(r#""topic":"t","partition":0"#),
                "the list \"replicas\" is missing",
            ),
            (
                &element(r#""topic":"t","partition":0,"replicas":[]"#),
                "no replicas",
            ),
            (
                &element(r#""topic":"t","partition":0,"replicas":[1,1]"#),
                "listed twice in",
            ),
            (
                &element(r#""topic":"t","partition":0,"replicas":["1"]"#),
                "not a broker id",
            ),
            (
                &element(r#""topic":"t","partition":0,"replicas":[1],"from":2"#),
                "\"from\"",
            ),
            (&element(r#""partition":0,"replicas":[1]"#), "\"topic\""),
            (
                &element(r#""topic":"t","partition":3000000000,"replicas":[1]"#),
                "\"partition\"",
            ),
            (
                &element(r#""topic":"t","partition":0,"replicas":[1],"log_dirs":["/d"]"#),
                "log_dirs",
            ),
            (
                r#"{"partitions":[{"topic":"t","partition":0,"replicas":[1]},{"topic":"t","partition":0,"replicas":[2]}]}"#,
                "t-0 is listed twice",
            ),
        ] {
            let refused = parse(text).unwrap_err();
            assert!(refused.contains(reason), "{text}: {refused}");
        }
    }
}
