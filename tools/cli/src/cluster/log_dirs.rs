//! `ringlog cluster log-dirs`.

use clap::Args;
use net::disk_usage::DiskUsage;
use operations::cluster::{DISK_USES, DiskUse, LogDirsReport, stray_freed_by};
use serde_json::json;

use crate::CliError;
use crate::output::{Table, number};
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct LogDirs {
    /// Only this broker.
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// List each partition.
    #[arg(long)]
    partitions: bool,
    #[command(flatten)]
    target: Target,
}

request!(LogDirs => cluster::LogDirs { broker, partitions });

impl LogDirs {
    pub fn run(self) -> Result<(), CliError> {
        self.target.show(&self.request(), text)
    }
}

fn text(report: &LogDirsReport) -> String {
    let usages = &report.usages;
    let is_present = |one: &&DiskUse| usages.iter().any(|(_, usage)| (one.bytes)(usage) > 0);
    let uses = Vec::from_iter(DISK_USES.iter().filter(is_present));
    let mut remedies = Table::new(["USE", "FREED BY"]);
    for one in &uses {
        remedies.row([json!(one.name), json!(one.freed_by)]);
    }
    let details = [sizes(usages, &uses), remedies, topics(report), strays(usages)];
    let tables = std::iter::once(&report.table).chain(details.iter().filter(|table| !table.is_empty()));
    Vec::from_iter(tables.map(Table::to_string)).join("\n\n")
}

fn sizes(usages: &[(i32, DiskUsage)], uses: &[&DiskUse]) -> Table {
    let mut columns = vec!["BROKER", "DIRECTORY", "USED"];
    columns.extend(uses.iter().map(|one| one.name));
    let mut table = Table::new(columns);
    for (broker, usage) in usages {
        let mut cells = vec![json!(broker), json!(usage.path), json!(number::bytes(usage.used))];
        cells.extend(uses.iter().map(|one| json!(number::bytes((one.bytes)(usage)))));
        table.row(cells);
    }
    table
}

fn topics(report: &LogDirsReport) -> Table {
    let mut table = Table::new(["BROKER", "DIRECTORY", "LARGEST TOPICS", "PARTITIONS", "SIZE"]);
    for topic in report.largest_topics() {
        table.row([
            json!(topic.broker),
            json!(topic.directory),
            json!(topic.name),
            json!(topic.partition_count),
            json!(number::bytes(topic.bytes)),
        ]);
    }
    table
}

fn strays(usages: &[(i32, DiskUsage)]) -> Table {
    let mut table = Table::new(["BROKER", "STRAY", "SIZE", "FREED BY"]);
    for (broker, usage) in usages {
        for stray in &usage.largest_strays {
            table.row([
                json!(broker),
                json!(format!("{}/{}", usage.path, stray.name)),
                json!(number::bytes(stray.bytes)),
                json!(stray_freed_by(stray)),
            ]);
        }
    }
    table
}
