//! `ringlog cluster activity`.

use clap::Args;
use client::{AskError, BrokerActivity, Cluster, Flow};
use serde_json::{Value, json};

use crate::CliError;
use crate::invocation::Answer;
use crate::output::{self, Table, number};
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

impl Activity {
    pub fn run(self) -> Result<(), CliError> {
        let activity = self.target.run(async |cluster| Ok(self.ask(&cluster).await?))?;
        for (broker, error) in &activity.missing {
            output::warn(&format!("broker {broker} is left out: {error}"));
        }
        output::emit(self.target.json, || self.json(&activity), || self.text(&activity));
        Ok(())
    }

    async fn ask(&self, cluster: &Cluster) -> Result<client::Activity, AskError> {
        match self.broker {
            Some(broker) => cluster.broker_activity(broker).await,
            None if self.history => cluster.activity_with_history().await,
            None => cluster.activity().await,
        }
    }

    fn json(&self, activity: &client::Activity) -> Value {
        let missing = activity.missing.iter();
        let missing = missing.map(|(broker, error)| json!({"broker": broker, "error": error.to_string()}));
        let mut all = json!({
            "total": flow_json(&activity.recent()),
            "brokers": activity.brokers.iter().map(broker_json).collect::<Value>(),
            "throttled": throttled(activity).to_json(),
            "missing": missing.collect::<Value>(),
        });
        if self.history {
            all["history"] = Flow::history(&activity.brokers).iter().map(flow_json).collect();
        }
        all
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
        let total = (activity.brokers.len() > 1).then(|| ("all".to_owned(), activity.recent()));
        tables.push(flows_table("BROKER", brokers.chain(total)));
        tables.extend(Some(throttled(activity)).filter(|table| !table.is_empty()));
        let tables: Vec<String> = tables.iter().map(Table::to_string).collect();
        tables.join("\n\n")
    }
}

impl Answer for Activity {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        Ok(self.json(&self.ask(cluster).await?))
    }
}

fn flow_json(flow: &Flow) -> Value {
    json!({
        "at_ms": flow.at_ms,
        "bytes_in_per_second": flow.bytes_in,
        "bytes_out_per_second": flow.bytes_out,
        "records_in_per_second": flow.records_in,
        "records_out_per_second": flow.records_out,
        "produce_p50_us": flow.produce_p50_us,
        "produce_p99_us": flow.produce_p99_us,
        "core_load_max": share(flow.core_load_max),
    })
}

fn broker_json(broker: &BrokerActivity) -> Value {
    let (report, mut all) = (&broker.report, flow_json(&broker.recent()));
    all["broker"] = json!(broker.id);
    all["core_loads"] = report.core_loads.iter().copied().map(share).collect();
    all["connections"] = json!(report.connection_count);
    all["version"] = json!(report.version);
    all["io_backend"] = json!(report.io_backend);
    all["uptime_ms"] = json!(report.uptime_ms);
    all["store"] = json!(report.store);
    all
}

fn share(thousandths: u16) -> f64 {
    f64::from(thousandths) / 1000.0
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

fn throttled(activity: &client::Activity) -> Table {
    let mut table = Table::new(["BROKER", "USER", "CLIENT ID", "QUOTA", "DELAY MS", "TOTAL MS"]);
    for (broker, one) in activity.throttled() {
        table.row([
            json!(broker),
            json!(one.user),
            json!(one.client_id),
            json!(one.quota),
            json!(one.delay_ms),
            json!(one.total_ms),
        ]);
    }
    table
}
