//! Creates mirrors, and keeps their partitions, configs and leader epochs in line with the source.

use std::collections::BTreeSet;

use config::{
    Change, MirrorPhase, MirrorSelection, MirrorTopic, Overrides, Resource, WANTED_REPLICAS,
    is_local_to_mirror, is_losing_lead, lead_over,
};
use types::{ErrorCode, LeaderEpoch, LeanCollect};

use super::command::SourceTopic;
use super::draft::{Draft, highest_epoch, invalid};
use super::fences::mirror_fence;
use super::source_checks::{check_adoption, check_source};
use super::state::own_producer_ids_below;
use crate::controller::create_partitions::add_partitions;
use crate::controller::create_topics::{Taken, check_total};
use crate::controller::decider::{Context, Controller, PARTITIONS_PER_REQUEST_MAX};
use crate::controller::error::ApiError;
use crate::controller::request::{NewPartitions, NewTopic};
use crate::controller::response::NamedResult;
use crate::controller::{configs, tiering};
use crate::image::{ConfigResource, TopicImage};
use crate::record::Record;

/// The state of one SyncTopics.
struct TopicSync<'s, 'a> {
    controller: &'s Controller,
    draft: &'s mut Draft<'a>,
    selection: MirrorSelection,
    taken: Taken,
    /// Partitions that the command has created so far.
    new_partition_count: i64,
}

impl Controller {
    pub(super) fn sync_topics(
        &self,
        context: &mut Context<'_>,
        draft: &mut Draft<'_>,
        topics: &[SourceTopic],
    ) -> Result<Vec<NamedResult<()>>, ApiError> {
        let names: BTreeSet<&str> = topics.iter().map(|topic| topic.name.as_str()).lean_collect();
        if names.len() < topics.len() || topics.len() > PARTITIONS_PER_REQUEST_MAX {
            return Err(invalid(format!(
                "A command may name at most {PARTITIONS_PER_REQUEST_MAX} topics, and each of them once."
            )));
        }
        let selection = draft.link.selection().map_err(invalid)?;
        let mut sync = TopicSync {
            controller: self,
            draft: &mut *draft,
            selection,
            taken: Taken::default(),
            new_partition_count: 0,
        };
        let results = topics.iter().map(|source| NamedResult {
            name: source.name.clone(),
            result: sync.topic(context, source),
        });
        let results = results.collect();
        tiering::raise_level(draft.image, &mut draft.records);
        Ok(results)
    }
}

impl TopicSync<'_, '_> {
    fn topic(&mut self, context: &mut Context<'_>, source: &SourceTopic) -> Result<(), ApiError> {
        check_source(source)?;
        if let Ok((topic, mark)) = self.draft.topic_by_name(&source.name) {
            // A topic that this link has promoted is never adopted again, although the source's mark still invites that.
            return match mark.phase.copies() {
                true => self.follow(context, topic, mark, source),
                false => Ok(()),
            };
        }
        let (link, image) = (self.draft.link, self.draft.image);
        if link.is_closed || !self.selection.has_topic(&source.name) {
            let message = format!(
                "The link {} is promoted, or does not select topic {:?}.",
                link.name, source.name
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        let local = image.topic_by_name(&source.name);
        let is_empty =
            source.adopts.is_some() && source.adopts == mirror_fence(image, &link.name, &source.name);
        let fits = |local: &TopicImage| local.partition_count() <= source.partition_count as usize;
        if let Some(local) = local.filter(|local| !(is_empty && fits(local))) {
            check_adoption(self.draft, local, source)?;
        }
        let Some(followed) = &source.configs else {
            return Ok(());
        };
        let mark = MirrorTopic {
            link: link.name.clone(),
            link_id: link.id,
            source_topic_id: source.source_topic_id,
            phase: MirrorPhase::Copying,
            generation: 0,
            created_ms: context.wall_clock.0,
            is_in_rollback: false,
            own_producer_ids_below: own_producer_ids_below(image),
        };
        match local {
            Some(local) if is_empty => {
                // Without the local configs of a new mirror, a tiered link could fill the disks. Those of the topic's creator stay.
                let own = image.config(&ConfigResource::topic(&source.name));
                let mut configs = followed.clone();
                for (name, value) in &source.local_configs {
                    if own.is_none_or(|own| !own.contains_key(name)) {
                        tiering::check_brokers(name, value, image)?;
                        configs.push((name.clone(), value.clone()));
                    }
                }
                self.adopt(context, local, &mark, source, &configs)?;
            }
            Some(local) => return self.adopt(context, local, &mark, source, followed),
            None => self.create(context, &mark, source, followed)?,
        }
        if source.wanted_replication_factor > source.replication_factor {
            let wanted = Some(source.wanted_replication_factor.to_string());
            let record = configs::record(&ConfigResource::topic(&source.name), WANTED_REPLICAS, wanted);
            self.draft.records.push(record);
        }
        Ok(())
    }

    fn create(
        &mut self,
        context: &mut Context<'_>,
        mark: &MirrorTopic,
        source: &SourceTopic,
        followed: &[(String, String)],
    ) -> Result<(), ApiError> {
        let total = self.new_partition_count + i64::from(source.partition_count);
        check_total(total)?;
        let configs = followed.iter().chain(&source.local_configs);
        let topic = NewTopic {
            name: source.name.clone(),
            partition_count: source.partition_count,
            replication_factor: source.replication_factor,
            assignments: Vec::new(),
            configs: configs
                .map(|(name, value)| (name.clone(), Some(value.clone())))
                .collect(),
        };
        let mut records = Vec::new();
        self.controller.create_topic(
            context,
            &topic,
            Some(mark),
            self.draft.image,
            &mut self.taken,
            &mut records,
        )?;
        self.push_partitions(records, lead_over(source.source_epoch));
        self.new_partition_count = total;
        Ok(())
    }

    fn follow(
        &mut self,
        context: &mut Context<'_>,
        topic: &TopicImage,
        mark: MirrorTopic,
        source: &SourceTopic,
    ) -> Result<(), ApiError> {
        let source_topic_id = source.source_topic_id;
        if !source_topic_id.is_nil() && source_topic_id != mark.source_topic_id {
            if !mark.source_topic_id.is_nil() {
                let message = format!(
                    "Topic {} was deleted and created again on the source.",
                    topic.name
                );
                return Err(ApiError::new(ErrorCode::InconsistentTopicId, message));
            }
            // An upgrade has given the source's topics ids.
            self.draft.set_mark(
                topic,
                &MirrorTopic {
                    source_topic_id,
                    ..mark
                },
            );
        }
        // The offsets of groups carry the source's epochs also while no batch arrives.
        let lead = lead_over(source.source_epoch);
        let mut partitions = topic.partitions.values();
        if partitions.any(|partition| is_losing_lead(partition.leader_epoch, source.source_epoch)) {
            self.draft.raise_epochs(topic, lead);
        }
        // A config that this cluster rejects must not keep new partitions from being copied, nor the other way round.
        let grown = self.grow(context, topic, source, lead.max(highest_epoch(topic)));
        if let Some(followed) = &source.configs {
            let records = self.config_records(topic, followed)?;
            self.draft.records.extend(records);
        }
        grown
    }

    /// Makes a writable topic a mirror. It keeps its records and its local configs.
    fn adopt(
        &mut self,
        context: &mut Context<'_>,
        local: &TopicImage,
        mark: &MirrorTopic,
        source: &SourceTopic,
        followed: &[(String, String)],
    ) -> Result<(), ApiError> {
        let lead = lead_over(source.source_epoch.max(highest_epoch(local)));
        let config_records = self.config_records(local, followed)?;
        self.grow(context, local, source, lead)?;
        self.draft.records.extend(config_records);
        self.draft.set_mark(local, mark);
        self.draft.raise_epochs(local, lead);
        Ok(())
    }

    /// Adds the partitions that the topic lacks. A smaller count comes from a broker of the source that is behind.
    fn grow(
        &mut self,
        context: &mut Context<'_>,
        topic: &TopicImage,
        source: &SourceTopic,
        leader_epoch: LeaderEpoch,
    ) -> Result<(), ApiError> {
        let missing = i64::from(source.partition_count) - topic.partition_count() as i64;
        if missing <= 0 {
            return Ok(());
        }
        check_total(self.new_partition_count + missing)?;
        self.controller.check_schemas_partitions(
            &topic.name,
            source.partition_count as usize,
            self.draft.image,
        )?;
        let request = NewPartitions {
            name: source.name.clone(),
            count: source.partition_count,
            assignments: None,
        };
        let mut records = Vec::new();
        add_partitions(
            context,
            &request,
            self.draft.image,
            self.controller,
            &mut self.taken.directories,
            &mut records,
        )?;
        self.push_partitions(records, leader_epoch);
        self.new_partition_count += missing;
        Ok(())
    }

    /// Takes the records that create partitions, which begin in this epoch.
    fn push_partitions(&mut self, records: Vec<Record>, leader_epoch: LeaderEpoch) {
        for mut record in records {
            if let Record::Partition(partition) = &mut record {
                partition.leader_epoch = leader_epoch;
            }
            self.draft.records.push(record);
        }
    }

    /// The records after which the topic has exactly these configs of the source.
    fn config_records(
        &self,
        topic: &TopicImage,
        followed: &[(String, String)],
    ) -> Result<Vec<Record>, ApiError> {
        let (image, resource, none) = (
            self.draft.image,
            ConfigResource::topic(&topic.name),
            Overrides::new(),
        );
        let current = image.config(&resource).map_or(&none, |configs| &**configs);
        let set = followed
            .iter()
            .map(|(name, value)| (name.as_str(), Change::Set(Some(value.as_str()))));
        let ended = current.keys().map(String::as_str);
        let ended = ended.filter(|name| {
            !is_local_to_mirror(name) && followed.iter().all(|(kept, _)| kept.as_str() != *name)
        });
        let changes: Vec<(&str, Change<'_>)> = set.chain(ended.map(|name| (name, Change::Delete))).collect();
        let writes = self
            .controller
            .with_config_view(image, |view| view.alter(Resource::Topic, current, &changes))
            .map_err(|error| ApiError::config(&error, Resource::Topic))?;
        let records = writes
            .into_iter()
            .map(|write| configs::record(&resource, &write.name, write.value));
        Ok(records.collect())
    }
}
