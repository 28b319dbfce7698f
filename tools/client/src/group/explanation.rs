//! Why a group rebalanced. Kafka's protocol has no field for it, so the coordinator gets a question of [`net::activity`].
//!
//! An earlier broker has the answer only on its admin port, and tells that address as its property `ringlog.admin.listener`.

use config::Endpoint;
use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use net::activity::{self, Question};
use serde_json::Value;

use crate::http::{AdminPort, encode_segment};
use crate::{Cluster, Resource, text};

const ADDRESS_PROPERTY: &str = "ringlog.admin.listener";
/// Earlier versions of brokers have no such property, and no TLS on this port.
const PROTOCOL_PROPERTY: &str = "ringlog.admin.security.protocol";

/// The page, as the broker wrote it. It stays JSON, so that the fields of a later broker reach scripts unchanged.
#[derive(Debug)]
pub struct Explanation(pub Value);

pub struct Rebalance<'a> {
    pub began_ms: Option<i64>,
    pub took_ms: Option<u64>,
    pub cause: Option<String>,
    /// The member that has caused the rebalance.
    pub member: Participant<'a>,
    /// The reason that the member's client has given.
    pub reason: Option<&'a str>,
    /// `None` while the rebalance runs.
    pub end: Option<&'a str>,
    pub removed_count: u64,
}

/// A member in a rebalance. Empty names are `None`: a pending member has no client yet.
pub struct Participant<'a> {
    pub id: Option<&'a str>,
    pub instance: Option<&'a str>,
    pub client: Option<&'a str>,
    pub host: Option<&'a str>,
}

impl Explanation {
    /// `None`: the coordinator has no explanation, or this client cannot get it.
    #[reactor::boxed(?Send)]
    pub async fn fetch(cluster: &Cluster, coordinator: i32, group: &str) -> Option<Explanation> {
        if !cluster.is_ringlog().await.ok()? {
            return None;
        }
        let question = Question::Group {
            group: group.to_owned(),
        };
        match cluster.ask_privately(coordinator, &question).await.ok()? {
            Some(answer) => activity::decode::<Option<Value>>(&answer)?.map(Explanation),
            None => Explanation::of_admin_port(cluster, coordinator, group).await,
        }
    }

    async fn of_admin_port(cluster: &Cluster, coordinator: i32, group: &str) -> Option<Explanation> {
        let port = admin_port(cluster, coordinator).await?;
        let path = format!("/groups/{}", encode_segment(group));
        let body = port.get_page(cluster.security(), &path).await?;
        let page: Value = serde_json::from_slice(&body).ok()?;
        // The address may be a loopback address, and another broker may have it on this machine.
        let cluster_id = cluster.metadata(Some(&[])).await.ok()?.cluster_id?;
        let is_meant = page.get("broker")? == coordinator && page.get("cluster_id")? == &*cluster_id;
        is_meant.then_some(Explanation(page))
    }

    /// The last rebalances, newest first.
    pub fn rebalances(&self) -> Vec<Rebalance<'_>> {
        let rebalances = items(&self.0["rebalances"]).map(|rebalance| Rebalance {
            began_ms: rebalance["began_ms"].as_i64(),
            took_ms: rebalance["took_ms"].as_u64(),
            cause: rebalance["cause"].as_str().map(|cause| cause.replace('_', " ")),
            member: Participant::of(&rebalance["member"]),
            reason: rebalance["reason"].as_str(),
            end: rebalance["end"].as_str(),
            removed_count: rebalance["removed"].as_u64().unwrap_or(0),
        });
        rebalances.collect()
    }

    /// A description of the next step of a running rebalance, and the members that the step needs.
    pub fn waits_for(&self) -> Option<(String, Vec<Participant<'_>>)> {
        let waits_for = &self.0["waits_for"];
        let members = items(&waits_for["members"]).map(Participant::of);
        Some((describe_step(waits_for["step"].as_str()?), members.collect()))
    }
}

impl Participant<'_> {
    fn of(member: &Value) -> Participant<'_> {
        let name = |key: &str| member[key].as_str().filter(|name| !name.is_empty());
        Participant {
            id: name("member"),
            instance: name("instance"),
            client: name("client"),
            host: name("host"),
        }
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Describes the event that a running rebalance waits for at this step. A colon at its end announces the members.
fn describe_step(step: &str) -> String {
    let text = match step {
        "initial_delay" => "waits for more members, up to group.initial.rebalance.delay.ms",
        "joins" => "waits until these members join again or expire:",
        "assignment" => "waits for the assignment from the leader:",
        "replication" => "waits until the assignment is replicated",
        "assignment_interval" => "waits for further changes before the next assignment",
        "revocations" => "waits until these members give up partitions or expire:",
        "heartbeats" => "waits until these members fetch their new partitions:",
        // of a later version
        step => return format!("waits for: {step}"),
    };
    text.to_owned()
}

async fn admin_port(cluster: &Cluster, broker: i32) -> Option<AdminPort> {
    let resource = Resource::Broker(Some(broker));
    let names = [ADDRESS_PROPERTY, PROTOCOL_PROPERTY];
    let asked = DescribeConfigsResource::default()
        .with_resource_type(resource.type_code())
        .with_resource_name(text(&resource.name()))
        .with_configuration_keys(Some(names.map(text).to_vec()));
    let request = DescribeConfigsRequest::default().with_resources(vec![asked]);
    let answer = cluster.ask_broker(broker, &request).await.ok()?;
    let configs: Vec<_> = answer
        .results
        .into_iter()
        .flat_map(|result| result.configs)
        .collect();
    let value = |name: &str| {
        let found = configs.iter().find(|config| &*config.name == name);
        found.and_then(|config| config.value.as_deref())
    };
    let endpoint = Endpoint::parse(value(ADDRESS_PROPERTY)?).ok()?;
    let address = if endpoint.host.is_empty() || endpoint.is_wildcard() {
        let for_clients = cluster.brokers().remove(&broker)?;
        let (host, _) = for_clients.rsplit_once(':')?;
        format!("{host}:{}", endpoint.port)
    } else {
        endpoint.to_string()
    };
    Some(AdminPort {
        address,
        has_tls: value(PROTOCOL_PROPERTY) == Some("SSL"),
    })
}
