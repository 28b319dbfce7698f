//! `ringlog mirror check`.

use clap::Args;
use mirror::CheckReport;
use operations::Error;
use operations::mirror::{findings, text};
use serde_json::json;

use super::show;
use super::source::Source;
use crate::CliError;
use crate::output::{Style, Table, View, number};
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Check {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    target: Target,
}

request!(Check as flags => mirror::Check { source: flags.source.request() });

impl Check {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        let answer = self.target.ask(&request)?;
        show::print(&self.target, &answer.json, |view| {
            add(view, &answer.value, &self.target.suggest(request.creation()));
        });
        match answer.value.problems.len() {
            0 => Ok(()),
            count => {
                let problems = number::counted(count, "problem");
                Err(Error::Mirror(format!("the check has found {problems}")).into())
            }
        }
    }
}

fn add(view: &mut View, report: &CheckReport, creation: &str) {
    if !report.topics.is_empty() {
        view.add_table(&topics(report));
        view.line(&[]);
    }
    let brokers = number::counted(report.source_broker_count as usize, "broker");
    for (label, fact) in [
        (
            "source:     ",
            format!("cluster {} with {brokers}", report.source_cluster_id),
        ),
        ("to copy:    ", text::carried(report)),
        ("size:       ", text::size(report)),
        ("first copy: ", text::copy_time(report)),
    ] {
        view.line(&[(Style::Heading, label), (Style::Plain, &fact)]);
    }
    show::findings(view, &findings::of_check(report));
    let invitation = match report.problems.is_empty() {
        true => "to begin the copy:",
        false => "to begin the copy, when the problems are solved:",
    };
    show::steps(view, &[(invitation, creation.to_owned())]);
}

fn topics(report: &CheckReport) -> Table {
    let mut table = Table::new(["TOPIC", "PARTITIONS", "REPLICAS", "RECORDS", "SIZE"])
        .with_unit(&["RECORDS"], number::grouped)
        .with_unit(&["SIZE"], number::bytes);
    for topic in &report.topics {
        table.row([
            json!(topic.name),
            json!(topic.partition_count),
            json!(topic.replication_factor),
            json!(topic.record_count),
            json!(topic.bytes),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use mirror::{CheckedTopic, Omission};

    use super::*;

    /// Breaks in production: an operator orders too few disks, misses the passwords, or the source's texts control the terminal.
    #[test]
    fn the_report_says_what_is_copied_and_ends_with_the_command() {
        let report = CheckReport {
            source_cluster_id: "id\n\u{1b}[2J".to_owned(),
            source_broker_count: 3,
            topics: vec![CheckedTopic {
                name: "orders".to_owned(),
                partition_count: 6,
                replication_factor: 3,
                record_count: 1000,
                bytes: 2_000_000_000,
            }],
            group_count: 1,
            bytes: 2_000_000_000,
            copy_seconds: Some(200),
            omissions: vec![Omission {
                topic: None,
                group: None,
                what: "2 SCRAM users".to_owned(),
                reason: "Set their passwords again.".to_owned(),
            }],
            ..CheckReport::default()
        };
        assert_eq!(
            View::lines_of(|view| add(view, &report, "ringlog mirror create old")),
            [
                "TOPIC   PARTITIONS  REPLICAS  RECORDS        SIZE",
                "orders           6         3     1000  2000000000",
                "",
                r"source:     cluster id\n\u{1b}[2J with 3 brokers",
                "to copy:    1 topic with 6 partitions, the offsets of 1 group, 0 ACLs and 0 quotas",
                "size:       2.0 GB; 6.0 GB with all replicas",
                "first copy: about 3.3 min",
                "",
                "not copied",
                "  2 SCRAM users: Set their passwords again.",
                "",
                "to begin the copy:",
                "  ringlog mirror create old",
            ]
        );
    }
}
