//! `ringlog mirror status`.

use clap::Args;
use client::{MirrorLag, problem_name};
use mirror::{Lag, LinkStatus};
use operations::mirror::{findings, text};
use serde_json::{Value, json};

use super::show;
use crate::CliError;
use crate::output::{Style, Table, View, Watch, number};
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Status {
    /// By default, all links.
    #[arg(value_name = "LINK")]
    link: Option<String>,
    /// Only this topic; can be repeated.
    #[arg(long = "topic", value_name = "TOPIC")]
    topics: Vec<String>,
    /// Also show each partition, with its end here and on the source.
    #[arg(long)]
    partitions: bool,
    #[command(flatten)]
    watch: Watch,
    #[command(flatten)]
    target: Target,
}

request!(Status => mirror::Status { link, topics, partitions });

impl Status {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        self.target.run(async |cluster| {
            let look = async || {
                let links = request.links(&cluster).await?;
                if self.target.json {
                    return Ok(View::json(&operations::mirror::Status::json(&links)));
                }
                let mut view = View::text();
                self.add(&mut view, &links);
                Ok(view)
            };
            self.watch.run(look).await
        })
    }

    fn add(&self, view: &mut View, links: &[LinkStatus]) {
        if links.is_empty() {
            view.line(&[(
                Style::Plain,
                "no links; `ringlog mirror check --source HOST:PORT` shows what one would copy",
            )]);
        }
        for (at, status) in links.iter().enumerate() {
            if at > 0 {
                view.line(&[]);
            }
            heading(view, status);
            let found = findings::of_link(status);
            // A screen that is redrawn shows the first lines, and one that scrolls the last ones.
            if self.watch.watch {
                show::findings(view, &found);
            }
            let tables = [Some(topics(status)), self.partitions.then(|| partitions(status))];
            for table in tables.iter().flatten().filter(|table| !table.is_empty()) {
                view.line(&[]);
                view.add_table(table);
            }
            if !self.watch.watch {
                show::findings(view, &found);
            }
        }
    }
}

fn heading(view: &mut View, status: &LinkStatus) {
    let link = &status.link;
    let (style, _) = text::state(status.state);
    view.line(&[
        (
            Style::Heading,
            &format!("link {} from {}: ", link.name, link.source),
        ),
        (style, &text::link(&MirrorLag::of(status))),
    ]);
    view.line(&[
        (Style::Plain, "  "),
        (Style::Plain, &text::groups(&status.groups)),
    ]);
    let settings = text::settings(link);
    if !settings.is_empty() {
        view.line(&[(Style::Plain, "  "), (Style::Plain, &settings.join("; "))]);
    }
}

fn topics(status: &LinkStatus) -> Table {
    let columns = ["TOPIC", "STATE", "PARTITIONS", "STOPPED", "LAG", "LAG-SECONDS"];
    let mut table = Table::new(columns).with_unit(&["LAG"], number::grouped);
    for topic in &status.topics {
        let ((style, state), lag) = (text::topic_state(topic), text::topic_lag(topic));
        table.row([
            json!(topic.name),
            json!(state),
            json!(topic.partition_count),
            json!(topic.stopped_count),
            lag.map_or(Value::Null, records),
            lag.map_or(Value::Null, seconds),
        ]);
        table.style("STATE", style);
    }
    table
}

fn partitions(status: &LinkStatus) -> Table {
    let columns = [
        "TOPIC",
        "PARTITION",
        "END",
        "SOURCE-END",
        "LAG",
        "LAG-SECONDS",
        "PROBLEM",
    ];
    let mut table = Table::new(columns).with_unit(&["LAG"], number::grouped);
    for topic in &status.topics {
        for partition in &topic.partitions {
            let lag = partition.lag();
            table.row([
                json!(topic.name),
                json!(partition.partition),
                json!(partition.end.is_some().then_some(partition.end)),
                json!(partition.source_end),
                records(lag),
                seconds(lag),
                json!(
                    partition
                        .problem
                        .as_ref()
                        .map(|problem| problem_name(problem.kind))
                ),
            ]);
        }
    }
    table
}

/// A lower bound ends with a plus.
fn records(lag: Lag) -> Value {
    match lag.known_records() {
        None => json!("unknown"),
        Some(records) if lag.is_partial => json!(format!("{records}+")),
        Some(records) => json!(records),
    }
}

fn seconds(lag: Lag) -> Value {
    json!(lag.known_seconds().map(|seconds| (seconds * 10.0).round() / 10.0))
}

#[cfg(test)]
mod tests {
    use config::{MirrorLink, MirrorPhase};
    use mirror::{GroupsStatus, Problem, ProblemKind, State, TopicStatus};

    use super::*;
    use crate::request::tests::parse;

    /// Breaks in production: a topic without a source shows a lag of 0, or a text of the source forges a line.
    #[test]
    fn the_status_shows_lags_and_each_problem_with_its_remedy() {
        let copying = TopicStatus {
            name: "orders".to_owned(),
            state: State::Copying,
            phase: MirrorPhase::Copying,
            partition_count: 6,
            lag_records: 1200,
            lag_seconds: 3.04,
            is_partial: false,
            stopped_count: 0,
            problem: None,
            waits_for: None,
            stray_writes: Vec::new(),
            is_in_rollback: false,
            failover: None,
            partitions: Vec::new(),
        };
        let denied = TopicStatus {
            name: "pay".to_owned(),
            state: State::Stopped,
            lag_records: 0,
            lag_seconds: 0.0,
            is_partial: true,
            stopped_count: 6,
            problem: Some(Problem::new(ProblemKind::Denied, "No.\n\u{1b}[2J", "Allow READ.")),
            ..copying.clone()
        };
        let status = LinkStatus {
            link: MirrorLink {
                name: "old".to_owned(),
                source: "kafka:9092".to_owned(),
                bytes_per_second: Some(50_000_000),
                ..MirrorLink::default()
            },
            state: State::Stopped,
            lag_records: 1200,
            lag_seconds: 3.04,
            is_partial: true,
            problems: Vec::new(),
            topics: vec![copying, denied],
            groups: GroupsStatus {
                copied_count: 2,
                age_seconds: Some(1.0),
                ..GroupsStatus::default()
            },
            omissions: Vec::new(),
        };
        let flags: Status = parse("ringlog mirror list");
        assert_eq!(
            View::lines_of(|view| flags.add(view, &[status])),
            [
                "link old from kafka:9092: stopped, lag at least 1,200 records and 3 s",
                "  the offsets of 2 groups were copied 1 s ago",
                "  at most 50.0 MB/s on each broker",
                "",
                "TOPIC   STATE    PARTITIONS  STOPPED  LAG      LAG-SECONDS",
                "orders  copying           6        0  1200             3.0",
                "pay     stopped           6        6  unknown            -",
                "",
                "problem of topic pay: denied",
                r"  No.\n\u{1b}[2J",
                "  to do: Allow READ.",
            ]
        );
    }
}
