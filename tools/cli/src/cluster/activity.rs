//! `ringlog cluster activity`.

use clap::Args;
use client::Flow;
use operations::cluster::throttled;
use serde_json::json;

use crate::CliError;
use crate::output::{self, Table, number};
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Activity {
    /// Only this broker.
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Also show the last quarter of an hour, in steps of five seconds.
    #[arg(long)]
    history: bool,
    #[command(flatten)]
    target: Target,
}

request!(Activity => cluster::Activity { broker, history });

impl Activity {
    pub fn run(self) -> Result<(), CliError> {
        self.target.show(&self.request(), |activity| self.text(activity))
    }

    fn text(&self, activity: &client::Activity) -> String {
        let mut tables = Vec::new();
        if self.history {
            let flows = Flow::history(&activity.brokers).into_iter();
            tables.push(flows_table(
                "TIME",
                flows.map(|flow| (output::time::format(flow.at_ms), flow)),
            ));
        }
        let brokers = activity.brokers.iter();
        let brokers = brokers.map(|broker| (broker.id.to_string(), broker.recent()));
        let sum = if activity.missing.is_empty() {
            "all"
        } else {
            "these"
        };
        let total = (activity.brokers.len() > 1).then(|| (sum.to_owned(), activity.recent()));
        tables.push(flows_table("BROKER", brokers.chain(total)));
        tables.extend(Some(throttled(activity)).filter(|table| !table.is_empty()));
        let tables: Vec<String> = tables.iter().map(Table::to_string).collect();
        tables.join("\n\n")
    }
}

fn flows_table(first_column: &'static str, flows: impl Iterator<Item = (String, Flow)>) -> Table {
    let mut table = Table::new([
        first_column,
        "IN/S",
        "OUT/S",
        "RECORDS IN/S",
        "RECORDS OUT/S",
        "PRODUCE P50",
        "PRODUCE P99",
        "BUSIEST CORE",
    ]);
    let latency = |us: Option<u64>| json!(us.map(|us| number::micros(us as f64)));
    for (name, flow) in flows {
        table.row([
            json!(name),
            json!(number::bytes(flow.bytes_in)),
            json!(number::bytes(flow.bytes_out)),
            json!(flow.records_in),
            json!(flow.records_out),
            latency(flow.produce_p50_us),
            latency(flow.produce_p99_us),
            json!(format!("{} %", flow.core_load_max / 10)),
        ]);
    }
    table
}
