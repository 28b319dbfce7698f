//! Collects the facts from which the outcome of each check follows. No request changes the cluster.

use std::collections::BTreeMap;

use config::{MIN_INSYNC_REPLICAS, MinInsync, SettingsComparison};
use kafka_protocol::messages::describe_acls_response::DescribeAclsResource;
use net::activity::{self, Question};
use net::setup::BrokerSetup;
use reactor::join_all;
use types::{ErrorCode, PermissionType, StopCheck, StopQuestion};

use super::CheckOutcome;
use crate::portable_acls::all_acls;
use crate::{AskError, Broker, ClientQuota, Cluster, ConfigEntry, Observation, retry, text};

/// A guess: few round trips, and requests that are far below the limits of a broker with little memory.
const TOPICS_PER_REQUEST: usize = 2_000;
const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";
const DURABILITY: &str = "ringlog.durability";
/// The principals of ACLs that apply to clients whom nobody has named.
const STRANGERS: [&str; 2] = ["User:*", "User:ANONYMOUS"];

pub(super) struct Facts {
    /// It has `min.insync.replicas` of all topics in `guarantees`.
    pub seen: Observation,
    /// By broker id. Brokers that are down, or do not answer this client, are not asked.
    pub setups: BTreeMap<i32, Result<BrokerSetup, AskError>>,
    /// By topic.
    pub guarantees: Result<BTreeMap<String, Result<Guarantees, AskError>>, AskError>,
    pub settings: Result<SettingsComparison, AskError>,
    /// The ACLs that allow something to [`STRANGERS`], on any host.
    pub open_acls: Result<Vec<DescribeAclsResource>, AskError>,
    pub quotas: Result<Vec<ClientQuota>, AskError>,
    /// The stop of each node alone.
    pub stops: Result<Vec<StopCheck>, AskError>,
}

/// The configs that decide which failures a topic's acknowledged records survive.
#[derive(Clone, Copy)]
pub(super) struct Guarantees {
    pub min_insync_replicas: MinInsync,
    pub has_unclean_elections: bool,
    pub is_fsynced: bool,
}

impl Cluster {
    /// The outcome of each check. Fails only if the cluster does not tell its brokers and topics.
    #[reactor::boxed(?Send)]
    pub async fn checklist(&self) -> Result<Vec<CheckOutcome>, AskError> {
        let mut seen = self.observe().await?;
        // Boxed, because the compiler limits the depth of types.
        let setups = Box::pin(setups(self, &seen)).await;
        let guarantees = Box::pin(guarantees(self, &seen)).await;
        for (topic, found) in guarantees.iter().flatten() {
            if let Ok(found) = found {
                seen.min_insync_replicas
                    .insert(topic.clone(), found.min_insync_replicas);
            }
        }
        Ok(CheckOutcome::all(&Facts {
            stops: Box::pin(stops(self, &seen)).await,
            seen,
            setups,
            guarantees,
            settings: self.compare_settings().await,
            open_acls: Box::pin(open_acls(self)).await,
            quotas: self.quotas(&BTreeMap::new()).await,
        }))
    }
}

impl Facts {
    /// The registered brokers, without those that are decommissioned and empty.
    pub fn staying_brokers(&self) -> impl Iterator<Item = &Broker> {
        let brokers = self.seen.brokers.iter();
        brokers.filter(|broker| !self.seen.is_retired(broker.id))
    }

    /// The setups of the brokers that have answered, by broker id.
    pub fn known_setups(&self) -> impl Iterator<Item = (i32, &BrokerSetup)> {
        let setups = self.setups.iter();
        setups.filter_map(|(id, setup)| Some((*id, setup.as_ref().ok()?)))
    }
}

async fn setups(cluster: &Cluster, seen: &Observation) -> BTreeMap<i32, Result<BrokerSetup, AskError>> {
    let ask = async |broker| {
        let answer = match cluster.ask_privately(broker, &Question::Setup).await {
            // The broker knows other questions, but not this one.
            Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => Ok(None),
            answer => answer,
        };
        let decoded = answer.map(|answer| answer.and_then(|answer| activity::decode::<BrokerSetup>(&answer)));
        (
            broker,
            decoded.and_then(|setup| setup.ok_or(AskError::NotShown("its setup"))),
        )
    };
    let brokers = seen.live_brokers.iter().copied();
    let answers = join_all(brokers.filter(|id| !seen.is_unreachable(*id)).map(ask)).await;
    answers.into_iter().collect()
}

async fn stops(cluster: &Cluster, seen: &Observation) -> Result<Vec<StopCheck>, AskError> {
    // The question would wait for an election.
    if seen.controller.is_none() {
        return Err(AskError::Refused {
            what: "the controller".to_owned(),
            code: ErrorCode::NotController,
            message: Some("none is active".to_owned()),
        });
    }
    cluster.check_stops(StopQuestion::EachAlone).await
}

async fn guarantees(
    cluster: &Cluster,
    seen: &Observation,
) -> Result<BTreeMap<String, Result<Guarantees, AskError>>, AskError> {
    let keys = [MIN_INSYNC_REPLICAS, UNCLEAN_ELECTION, DURABILITY];
    let names = Vec::from_iter(seen.topics.iter().map(|topic| topic.name.as_str()));
    let mut found = BTreeMap::new();
    for names in names.chunks(TOPICS_PER_REQUEST) {
        let ask = async || cluster.topic_configs(names, Some(keys.as_slice())).await;
        for (topic, configs) in retry(cluster.timeout(), ask).await? {
            let is_deleted = |error: &AskError| error.code() == Some(ErrorCode::UnknownTopicOrPartition);
            if !configs.as_ref().is_err_and(is_deleted) {
                let read = |configs: Vec<ConfigEntry>| {
                    read(&configs).ok_or(AskError::NotShown("a topic's guarantees"))
                };
                found.insert(topic, configs.and_then(read));
            }
        }
    }
    Ok(found)
}

fn read(configs: &[ConfigEntry]) -> Option<Guarantees> {
    let value = |name: &str| {
        configs
            .iter()
            .find(|config| config.name == name)?
            .value
            .as_deref()
    };
    Some(Guarantees {
        min_insync_replicas: ConfigEntry::min_insync_replicas(configs)?,
        has_unclean_elections: !value(UNCLEAN_ELECTION)?.trim().eq_ignore_ascii_case("false"),
        is_fsynced: value(DURABILITY)?.trim() == "journal",
    })
}

async fn open_acls(cluster: &Cluster) -> Result<Vec<DescribeAclsResource>, AskError> {
    let mut found = Vec::new();
    for principal in STRANGERS {
        let filter = all_acls()
            .with_principal_filter(Some(text(principal)))
            .with_host_filter(Some(text("*")))
            .with_permission_type(PermissionType::Allow.code());
        match cluster.acls(&filter).await {
            // Each broker without an authorizer has a finding of its own.
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => break,
            resources => found.extend(resources?),
        }
    }
    Ok(found)
}
