//! `ringlog audit`: the newest events of the audit topic.

use clap::Args;
use operations::audit::{LAST_MAX, Trail};
use serde_json::json;

use crate::CliError;
use crate::output::Table;
use crate::request::request;
use crate::target::Target;

/// Show the newest events of the audit topic: changes, denied operations and failed authentications.
///
/// The brokers record what ringlog.audit.topic.events names. Needs READ on the topic __ringlog_audit.
#[derive(Debug, Args)]
pub struct Audit {
    /// How many events to show. `ringlog consume __ringlog_audit` reads all of them.
    #[arg(long, value_name = "COUNT", default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=i64::from(LAST_MAX)))]
    last: u16,
    #[command(flatten)]
    target: Target,
}

request!(Audit => audit::Audit { last });

impl Audit {
    pub fn run(self) -> Result<(), CliError> {
        self.target.show(&self.request(), text)
    }
}

fn text(trail: &Trail) -> String {
    if trail.events.is_empty() {
        return match trail.is_off() {
            true => "auditing is off: see ringlog.audit.topic.events".to_owned(),
            false => "no events".to_owned(),
        };
    }
    let mut table = Table::new([
        "TIME",
        "PRINCIPAL",
        "HOST",
        "OUTCOME",
        "OPERATION",
        "RESOURCE TYPE",
        "RESOURCE",
        "TIMES",
        "DETAILS",
    ]);
    for event in &trail.events {
        table.row([
            json!(event.time),
            json!(event.principal),
            json!(event.host),
            json!(event.outcome),
            json!(event.operation),
            json!(event.resource_type),
            json!(event.resource),
            json!(event.times),
            json!(event.details),
        ]);
    }
    table.to_string()
}
