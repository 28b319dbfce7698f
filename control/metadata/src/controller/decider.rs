//! The decider: takes a request and the image, returns a response and records.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use reactor::Instant;
use types::{BrokerId, ErrorCode, Offset, Timestamp, UuidText};
use uuid::Uuid;

use super::balance::BalanceCommand;
use super::client_quotas::alter_client_quotas;
use super::config_state;
use super::error::ApiError;
use super::features::{
    GROUP_VERSION_FEATURE, METADATA_VERSION_FEATURE, SHARE_VERSION_FEATURE, STREAMS_VERSION_FEATURE,
    TRANSACTION_VERSION_FEATURE,
};
use super::impairments::Link;
use super::liveness::Liveness;
use super::mirrors;
use super::mutation_quota::MutationQuota;
use super::request::Request;
use super::response::Response;
use super::settings::{Settings, SettingsCache};
use super::tiering::serves_tiering;
use crate::delegation_token::{TokenIndex, TokenKey};
use crate::image::{ClusterImage, ConfigResource, ResourceKind};
use crate::record::{FeatureLevelRecord, NoOpRecord, Record};
use config::{BrokerConfig, ConfigView, Overrides};

/// `metadata.version` of a new cluster: 4.3-IV0. ringlog needs no later level, and Kafka 4.3 can still use
/// the directory.
pub const METADATA_VERSION: i16 = 30;
/// `transaction.version` of a new cluster: each transaction has its own epoch, as in Kafka 4.
const TRANSACTION_VERSION: i16 = 2;
/// `group.version` of a new cluster: clients may use the consumer protocol, as in Kafka 4.
const GROUP_VERSION: i16 = 1;
/// `share.version` of a new cluster: clients may use share groups, as in Kafka 4.2.
const SHARE_VERSION: i16 = 1;
/// `streams.version` of a new cluster: Kafka Streams may use its own protocol, as in Kafka 4.2.
const STREAMS_VERSION: i16 = 1;

/// Partitions that one request may create, as in Kafka (KAFKA-17602). A larger request would delay all other
/// changes.
pub(super) const PARTITIONS_PER_REQUEST_MAX: usize = 10_000;
/// Records that one request may lead to: the partitions, and as many topics and configs.
const RECORDS_PER_REQUEST_MAX: usize = 2 * PARTITIONS_PER_REQUEST_MAX;

/// Further inputs of a decision. The same inputs always give the same decision.
pub struct Context<'a> {
    /// Offset of the first record decided, or a later one. Broker epochs are taken from it, so it must only
    /// grow.
    pub next_offset: Offset,
    /// Random numbers for topic ids, and for the broker where placement begins.
    pub random: &'a mut dyn FnMut() -> u64,
    pub now: Instant,
    pub wall_clock: Timestamp,
    /// For the answer to a heartbeat: the time of day that most brokers have reached.
    pub majority_clock: Option<Timestamp>,
    /// How long ago a majority last heard this controller. Another one may lead since.
    pub majority_silence: Duration,
    /// Voters of the quorum, all of which are brokers. Empty with etcd and ZooKeeper.
    pub voters: &'a [BrokerId],
    /// Liveness of the brokers. Decisions update it before their records are in the log; if an append fails,
    /// later ticks correct it.
    pub liveness: &'a mut Liveness,
    /// The usage of the clients that have a mutation quota.
    pub mutation_quota: &'a mut MutationQuota,
    pub token_index: &'a mut TokenIndex,
}

impl Context<'_> {
    pub(super) fn new_id(&mut self) -> Uuid {
        UuidText::new_id(self.random)
    }

    pub(super) fn broken_links(&mut self) -> BTreeSet<Link> {
        self.liveness.impairments().reported_links()
    }
}

/// A response, and the records that make it true. Without records nothing changes.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision {
    pub response: Response,
    pub records: Vec<Record>,
}

/// The rules, with the start settings that they depend on.
#[derive(Debug)]
pub struct Controller {
    pub(super) node_id: BrokerId,
    settings: SettingsCache,
    pub(super) token_key: Option<TokenKey>,
    /// The shards of this broker. The placement of leaders assumes as many for brokers of earlier releases.
    pub(super) shard_count: usize,
    pub(super) link_patterns: mirrors::PatternCache,
}

impl Controller {
    /// Keeps only the [`config::ControllerConfig`], so that no rule reads a setting that the brokers do not register.
    pub fn new(config: &BrokerConfig, shard_count: usize) -> Self {
        Controller {
            node_id: BrokerId(config.node_id),
            settings: SettingsCache::new(config),
            token_key: TokenKey::of(config),
            shard_count,
            link_patterns: mirrors::PatternCache::default(),
        }
    }

    pub(super) fn settings(&self, image: &ClusterImage) -> Arc<Settings> {
        self.settings.of(image)
    }

    /// Adapts the timeouts of `liveness` to the nodes of the image. Each decision and each tick does so first.
    pub fn update_timeouts(&self, liveness: &mut Liveness, now: Instant, image: &ClusterImage) {
        liveness.follow(now, self.settings(image));
    }

    /// Whether access control entries have an effect.
    pub fn has_authorizer(&self, image: &ClusterImage) -> bool {
        self.settings(image).config.has_authorizer
    }

    /// Whether delegation tokens have an effect.
    pub fn has_delegation_tokens(&self) -> bool {
        self.token_key.is_some()
    }

    /// The first records of a new cluster.
    pub fn bootstrap(&self, image: &ClusterImage) -> Vec<Record> {
        if !image.features().is_empty() {
            return Vec::new();
        }
        let levels = [
            (METADATA_VERSION_FEATURE, METADATA_VERSION),
            (TRANSACTION_VERSION_FEATURE, TRANSACTION_VERSION),
            (GROUP_VERSION_FEATURE, GROUP_VERSION),
            (SHARE_VERSION_FEATURE, SHARE_VERSION),
            (STREAMS_VERSION_FEATURE, STREAMS_VERSION),
        ];
        let levels = levels.map(|(name, feature_level)| {
            Record::from(FeatureLevelRecord {
                name: name.to_owned(),
                feature_level,
                ..FeatureLevelRecord::default()
            })
        });
        levels.into()
    }

    /// Decides one request. An error rejects the whole request; the response holds the errors of single
    /// items.
    pub fn decide(
        &self,
        context: &mut Context<'_>,
        request: Request,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        self.update_timeouts(context.liveness, context.now, image);
        // No bound for these: their records follow from a broker that joins or leaves, and cannot be
        // rejected. Commands for mirrors have limits of their own: a failover changes all partitions of a link at once.
        // The throttles of any number of topics must be removable.
        let is_bounded = !matches!(
            request,
            Request::RegisterBroker(_)
                | Request::UnfenceBroker(_)
                | Request::BrokerHeartbeat(_)
                | Request::UnregisterBroker(_)
                | Request::AssignDirectories(_)
                | Request::AlterPartition(_)
                | Request::ReportDamage(_)
                | Request::ReportLogs(_)
                | Request::Mirror(_)
                | Request::Balance(BalanceCommand::RemoveThrottles)
        );
        let mut decision = match request {
            Request::CreateTopics(request) => self.create_topics(context, request, image),
            Request::AutoCreateTopics(request) => self.auto_create_topics(context, request, image),
            Request::DeleteTopics(request) => self.delete_topics(context, request, image),
            Request::PurgeTopic(request) => super::kept_topics::purge(&request, image),
            Request::CreatePartitions(request) => self.create_partitions(context, request, image),
            Request::AlterConfigs(request) => self.alter_configs(context, request, image),
            Request::IncrementalAlterConfigs(request) => {
                self.incremental_alter_configs(context, request, image)
            }
            Request::AllocateProducerIds(request) => self.allocate_producer_ids(&request, image),
            Request::RegisterBroker(request) => self.register_broker(context, request, image),
            Request::UnfenceBroker(request) => self.unfence_broker(context, &request, image),
            Request::AssignDirectories(request) => self.assign_directories(request, image),
            Request::BrokerHeartbeat(request) => self.broker_heartbeat(context, &request, image),
            Request::AlterPartition(request) => self.alter_partition(context, request, image),
            Request::ElectLeaders(request) => Ok(self.elect_leaders(context, request, image)),
            Request::ReportDamage(request) => self.report_damage(context, &request, image),
            Request::ReportLogs(request) => self.report_logs(context, &request, image),
            Request::AlterPartitionReassignments(request) => {
                Ok(self.alter_partition_reassignments(context, request, image))
            }
            Request::UnregisterBroker(request) => self.unregister_broker(context, &request, image),
            Request::UpdateFeatures(request) => self.update_features(request, image),
            Request::AlterClientQuotas(request) => Ok(alter_client_quotas(request, image)),
            Request::Charged(payer, request) => self.charge(context, payer, *request, image),
            Request::CreateAcls(request) => self.create_acls(context, request, image),
            Request::DeleteAcls(request) => self.delete_acls(request, image),
            Request::AlterUserScramCredentials(request) => {
                Ok(self.alter_user_scram_credentials(request, image))
            }
            Request::CreateDelegationToken(request) => self.create_delegation_token(context, request, image),
            Request::RenewDelegationToken(request) => self.renew_delegation_token(context, &request, image),
            Request::ExpireDelegationToken(request) => self.expire_delegation_token(context, &request, image),
            Request::Mirror(command) => self.change_mirrors(context, command, image),
            Request::Balance(command) => self.balance(context, command, image),
            Request::Store(command) => super::store_move::decide(context, command, image),
            Request::CheckStop(_) => Err(ApiError::new(ErrorCode::InvalidRequest, "A check is no change.")),
            Request::NoOp => Ok(Decision {
                response: Response::NoOp,
                records: vec![NoOpRecord::default().into()],
            }),
        }?;
        let counted = decision
            .records
            .iter()
            .filter(|record| !config_state::removes_state(record));
        if is_bounded && counted.count() > RECORDS_PER_REQUEST_MAX {
            return Err(ApiError::new(
                ErrorCode::PolicyViolation,
                "Unable to perform excessively large batch operation.",
            ));
        }
        let raised = self.raise_minimums(&decision.records, image);
        decision.records.extend(raised);
        Ok(decision)
    }

    /// Calls `judge` with the start settings, overridden by the image's dynamic configs.
    pub(super) fn with_config_view<T>(
        &self,
        image: &ClusterImage,
        judge: impl FnOnce(ConfigView<'_>) -> T,
    ) -> T {
        let none = Overrides::new();
        let node = ConfigResource::new(ResourceKind::Broker, &self.node_id.to_string());
        let all_brokers = image.config(&ConfigResource::all_brokers());
        let this_broker = image.config(&node);
        let settings = self.settings(image);
        let view = settings.config.view(
            all_brokers.map_or(&none, |configs| &**configs),
            this_broker.map_or(&none, |configs| &**configs),
        );
        judge(match serves_tiering(image) {
            true => view,
            false => view.before_tiering(),
        })
    }
}
