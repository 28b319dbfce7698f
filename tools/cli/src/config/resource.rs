//! The resource whose configs a command shows or changes.

use clap::Args;
use client::Resource;
use operations::{Answer, Operation};
use types::ErrorCode;

use crate::CliError;
use crate::confirm::Confirm;
use crate::source_topic::{self, IfMissing};
use crate::target::Target;

/// Exactly one of these.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct ResourceArgs {
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,
    /// A broker id, or "default" for the values that all brokers share.
    #[arg(long, value_name = "ID|default", value_parser = parse_broker)]
    broker: Option<BrokerArg>,
    /// The log levels of a broker, such as root=DEBUG. A change lasts until the broker stops.
    #[arg(long, value_name = "ID")]
    broker_logger: Option<i32>,
    #[arg(long, value_name = "GROUP")]
    group: Option<String>,
}

#[derive(Debug, Clone, Copy)]
struct BrokerArg(Option<i32>);

fn parse_broker(text: &str) -> Result<BrokerArg, String> {
    match text {
        "default" => Ok(BrokerArg(None)),
        id => id
            .parse()
            .map(|id| BrokerArg(Some(id)))
            .map_err(|_| "expected a broker id or \"default\"".to_owned()),
    }
}

impl ResourceArgs {
    pub fn resource(&self) -> Resource {
        if let Some(broker) = self.broker_logger {
            return Resource::BrokerLogger(broker);
        }
        match (&self.topic, &self.broker, &self.group) {
            (Some(topic), _, _) => Resource::Topic(topic.clone()),
            (_, Some(broker), _) => Resource::Broker(broker.0),
            // clap requires one of the flags
            (_, _, group) => Resource::Group(group.clone().unwrap_or_default()),
        }
    }

    /// Runs an operation on the resource. A misspelled topic fails with the name that was probably meant.
    pub(super) fn run<O: Operation>(
        &self,
        target: &Target,
        operation: &O,
        confirm: &Confirm,
        if_missing: IfMissing,
    ) -> Result<Answer<O::Output>, CliError> {
        target.run(async |cluster| {
            // The lookup comes second, because the right to change a topic's configs does not include DESCRIBE.
            match (target.change_on(&cluster, operation, confirm).await, &self.topic) {
                (Err(CliError::Ask(error)), Some(topic))
                    if error.code() == Some(ErrorCode::UnknownTopicOrPartition) =>
                {
                    source_topic::find(&cluster, topic, if_missing).await?;
                    target.change_on(&cluster, operation, confirm).await
                }
                (outcome, _) => outcome,
            }
        })
    }
}
