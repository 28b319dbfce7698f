//! `ringlog group list`.

use clap::{Args, ValueEnum};
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::ListGroupsRequest;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use serde_json::json;

use crate::CliError;
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    /// Only groups in one of these states.
    #[arg(
        long = "state",
        value_name = "STATE",
        value_delimiter = ',',
        ignore_case = true
    )]
    states: Vec<State>,
    /// Only groups of these types.
    #[arg(long = "type", value_name = "TYPE", value_delimiter = ',', ignore_case = true)]
    types: Vec<Type>,
    #[command(flatten)]
    target: Target,
}

/// States of classic groups and of Kafka's newer types, in Kafka's spelling.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "PascalCase")]
pub enum State {
    Empty,
    PreparingRebalance,
    CompletingRebalance,
    Stable,
    Dead,
    Assigning,
    Reconciling,
    NotReady,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Type {
    Classic,
    Consumer,
    Share,
    Streams,
}

/// The value in the spelling of the command line.
pub fn name(value: &impl ValueEnum) -> String {
    let value = value.to_possible_value();
    value.map(|value| value.get_name().to_owned()).unwrap_or_default()
}

impl List {
    pub fn run(self) -> Result<(), CliError> {
        let types: Vec<String> = self.types.iter().map(name).collect();
        let mut groups = self
            .target
            .run(async |cluster| Ok(list_groups(&cluster, &self.states, &types).await?))?;
        groups.sort_by(|(_, a), (_, b)| a.group_id.0.as_str().cmp(b.group_id.0.as_str()));
        let mut table = Table::new(["GROUP", "TYPE", "PROTOCOL TYPE", "STATE", "COORDINATOR"]);
        for (broker, group) in &groups {
            table.row([
                json!(&*group.group_id.0),
                json!(&*group.group_type),
                json!(&*group.protocol_type),
                json!(&*group.group_state),
                json!(broker),
            ]);
        }
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        Ok(())
    }
}

/// Groups with the brokers that coordinate them. An empty filter selects all.
pub async fn list_groups(
    cluster: &Cluster,
    states: &[State],
    types: &[String],
) -> Result<Vec<(i32, ListedGroup)>, AskError> {
    let request = ListGroupsRequest::default()
        .with_states_filter(states.iter().map(|state| text(&name(state))).collect())
        .with_types_filter(types.iter().map(|kind| text(kind)).collect());
    // each broker knows only the groups that it coordinates
    let mut groups = Vec::new();
    for broker in cluster.brokers().into_keys() {
        let found = retry(cluster.timeout(), async || {
            let answer = cluster.ask_broker(broker, &request).await?;
            refused(format!("groups of broker {broker}"), answer.error_code, None)?;
            Ok(answer.groups)
        })
        .await?;
        groups.extend(found.into_iter().map(|group| (broker, group)));
    }
    Ok(groups)
}
