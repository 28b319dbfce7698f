//! `ringlog cluster activity`.

use client::{BrokerActivity, Cluster, Flow};
use serde_json::{Value, json};

use super::left_out;
use crate::{Answer, Error, Table, request};

request! {
    pub struct Activity: "cluster activity" -> client::Activity {
        broker: Option<i32> => "broker",
        history: bool => "history",
    }
}

impl Activity {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<client::Activity>, Error> {
        let activity = match self.broker {
            Some(broker) => cluster.broker_activity(broker).await?,
            None if self.history => cluster.activity_with_history().await?,
            None => cluster.activity().await?,
        };
        let warnings = left_out::warnings(&activity.missing);
        Ok(Answer::new(self.json(&activity), activity).warning(warnings))
    }

    fn json(&self, activity: &client::Activity) -> Value {
        let mut all = json!({
            "total": flow_json(&activity.recent()),
            "brokers": activity.brokers.iter().map(broker_json).collect::<Value>(),
            "throttled": throttled(activity).to_json(),
            "missing": left_out::json(&activity.missing),
        });
        if self.history {
            all["history"] = Flow::history(&activity.brokers).iter().map(flow_json).collect();
        }
        all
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

pub fn throttled(activity: &client::Activity) -> Table {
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
