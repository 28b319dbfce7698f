//! The clusters change sides again and again, while keys, ACLs, quotas, configs and groups change on the active one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{AskError, Cluster, GroupType, Offsets, Resource, text};
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::{
    AlterClientQuotasRequest, CreateAclsRequest, DeleteAclsRequest, IncrementalAlterConfigsRequest,
};
use metadata::acl::ANY;
use metadata::image::ResourceKind;
use mirror::MirrorRequest;
use reactor::sim::seeds::Violation;
use types::{AclOperation, ErrorCode, PatternType, PermissionType, ResourceType};

use super::clients::{self, LINK, Peer};
use super::episodes::TROUBLE;
use super::stage::Stage;
use crate::access::TOPIC;
use crate::invariants::{FAILBACK, LIVENESS};
use crate::transactional_producer::PARTITIONS;

const FAILOVER_COUNT: i64 = 3;
/// Enough for a segment to roll, and for its compaction.
const COMPACTION_TIME: Duration = Duration::from_millis(1_500);
/// Each version of the settings has one of these users and groups, and lacks the others.
const NAMES: [&str; 3] = ["ann", "bob", "eve"];
const TOPIC_CONFIG: &str = "max.message.bytes";
const GROUP_CONFIG: &str = "consumer.session.timeout.ms";

impl Stage<'_> {
    pub fn change_sides_repeatedly(&mut self) -> Result<(), Violation> {
        self.stop_local_producer();
        self.change_settings(0)?;
        self.settle()?;
        self.check_equal(0)?;
        for failover in 1..=FAILOVER_COUNT {
            (0..self.sides[self.mirror].brokers.len()).for_each(|broker| self.cut_off(broker));
            // The standby gets none of this. The first write replaces the value of each key.
            self.change_settings(2 * failover - 1)?;
            for record_count in [24, 3] {
                self.write(record_count)?;
                self.run_for(COMPACTION_TIME)?;
            }
            self.begin_failover()?;
            self.await_promotion()?;
            self.command(MirrorRequest::Delete {
                link: LINK.to_owned(),
            })?;
            self.world.heal();

            (self.source, self.mirror) = (self.mirror, self.source);
            self.forget_acknowledgements();
            self.write(3)?;
            self.change_settings(2 * failover)?;
            self.create_link(true)?;
            self.retry("all partitions have stopped", async |_: &Peer, mirror: &Peer| {
                let status = mirror.status().await?;
                (status.stopped_count as usize == PARTITIONS)
                    .then_some(())
                    .ok_or(format!("{status:?}"))
            })?;
            // A leader reports its stop before the metadata has it.
            self.run_for(COMPACTION_TIME)?;
            self.command(clients::resume(true))?;
            self.cause_faults(TROUBLE)?;
            self.check_equal(2 * failover)?;
        }
        Ok(())
    }

    fn change_settings(&mut self, version: i64) -> Result<(), Violation> {
        self.retry(
            "the source has new settings",
            async move |source: &Peer, _: &Peer| {
                let changed = Box::pin(change(&source.admin().await?, version)).await;
                changed.map_err(|error| error.to_string())?;
                has_version(source, version).await
            },
        )
    }

    fn check_equal(&mut self, version: i64) -> Result<(), Violation> {
        let compared = self.await_copy().and_then(|_| {
            self.retry(
                "both clusters have the same settings",
                async move |source: &Peer, mirror: &Peer| {
                    has_version(source, version).await?;
                    has_version(mirror, version).await
                },
            )
        });
        compared.map_err(|found| match found.invariant {
            LIVENESS => Violation {
                invariant: FAILBACK,
                ..found
            },
            _ => found,
        })
    }
}

/// The user and group of a version, and the value of its quota and configs.
fn content(version: i64) -> (&'static str, i64) {
    (NAMES[version as usize % NAMES.len()], 50_000 + version)
}

/// The caller reads the settings afterwards, so the error codes of the responses do not matter.
async fn change(cluster: &Cluster, version: i64) -> Result<(), AskError> {
    let (chosen, value) = content(version);
    let all = DeleteAclsFilter::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(None)
        .with_pattern_type_filter(ANY)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY);
    cluster
        .ask_any(&DeleteAclsRequest::default().with_filters(vec![all]))
        .await?;
    let acl = AclCreation::default()
        .with_resource_type(ResourceType::Topic.code())
        .with_resource_name(text(TOPIC))
        .with_resource_pattern_type(PatternType::Literal.code())
        .with_principal(text(&format!("User:{chosen}")))
        .with_host(text("*"))
        .with_operation(AclOperation::Read.code())
        .with_permission_type(PermissionType::Allow.code());
    cluster
        .ask_any(&CreateAclsRequest::default().with_creations(vec![acl]))
        .await?;

    let config = |kind: ResourceKind, name: &str, key: &str, is_removed: bool| {
        let config = AlterableConfig::default()
            .with_name(text(key))
            .with_config_operation(i8::from(is_removed))
            .with_value(Some(text(&value.to_string())));
        AlterConfigsResource::default()
            .with_resource_type(kind.id())
            .with_resource_name(text(name))
            .with_configs(vec![config])
    };
    let mut configs = vec![config(ResourceKind::Topic, TOPIC, TOPIC_CONFIG, false)];
    for name in NAMES {
        configs.push(config(ResourceKind::Group, name, GROUP_CONFIG, name != chosen));
        let user = EntityData::default()
            .with_entity_type(text("user"))
            .with_entity_name(Some(text(name)));
        let rate = OpData::default()
            .with_key(text("producer_byte_rate"))
            .with_value(value as f64)
            .with_remove(name != chosen);
        let quota = EntryData::default().with_entity(vec![user]).with_ops(vec![rate]);
        cluster
            .ask_any(&AlterClientQuotasRequest::default().with_entries(vec![quota]))
            .await?;
        match cluster.delete_group(name).await {
            Err(error) if error.code() != Some(ErrorCode::GroupIdNotFound) => return Err(error),
            _ => {}
        }
    }
    cluster
        .ask_any(&IncrementalAlterConfigsRequest::default().with_resources(configs))
        .await?;
    cluster
        .set_offsets(
            chosen,
            GroupType::Classic,
            &Offsets::from([((TOPIC.to_owned(), 0), version)]),
        )
        .await
}

async fn has_version(peer: &Peer, version: i64) -> Result<(), String> {
    let (name, value) = content(version);
    let expected = BTreeSet::from([
        format!("ACL of User:{name}"),
        format!("producer_byte_rate of user={name}: {value}"),
        format!("{TOPIC_CONFIG} of {TOPIC}: {value}"),
        format!("{GROUP_CONFIG} of {name}: {value}"),
        format!("offset of {name}: {version}"),
    ]);
    let found = Box::pin(settings(&peer.admin().await?))
        .await
        .map_err(|error| error.to_string())?;
    (found == expected)
        .then_some(())
        .ok_or(format!("expected {expected:?}, found {found:?}"))
}

async fn settings(cluster: &Cluster) -> Result<BTreeSet<String>, AskError> {
    let acls = cluster
        .portable_acls()
        .await?
        .into_iter()
        .flat_map(|resource| resource.acls);
    let mut found: BTreeSet<String> = acls.map(|acl| format!("ACL of {}", &*acl.principal)).collect();
    for quota in cluster.quotas(&BTreeMap::new()).await? {
        let id = mirror::access::SettingId {
            entity: quota.entity,
            key: quota.key,
        };
        found.insert(format!("{id}: {}", quota.value));
    }
    let groups = NAMES.map(|name| (Resource::Group(name.to_owned()), name, GROUP_CONFIG));
    for (resource, name, key) in
        groups
            .into_iter()
            .chain([(Resource::Topic(TOPIC.to_owned()), TOPIC, TOPIC_CONFIG)])
    {
        let set = cluster
            .configs(&resource)
            .await?
            .into_iter()
            .filter(|entry| entry.name == key && entry.is_of_resource());
        found.extend(set.map(|entry| format!("{key} of {name}: {}", entry.value.unwrap_or_default())));
    }
    for name in NAMES {
        let offsets = cluster
            .committed_offsets(name, GroupType::Classic)
            .await?
            .into_values();
        found.extend(offsets.map(|offset| format!("offset of {name}: {offset}")));
    }
    Ok(found)
}
