//! DeleteTopics, by name and by id.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::decider::{Context, Controller, Decision};
use super::error::ApiError;
use super::request::DeleteTopics;
use super::response::{DeletedTopic, Response};
use super::{balance, mirrors};
use crate::image::{ClusterImage, TopicImage};
use crate::record::{Record, RemoveTopicRecord};
use types::{ErrorCode, LeanCollect};

impl Controller {
    pub(super) fn delete_topics(
        &self,
        context: &mut Context<'_>,
        request: DeleteTopics,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        if !self.settings(image).config.deletes_topics {
            return Err(ApiError::new(
                ErrorCode::TopicDeletionDisabled,
                "Topic deletion is disabled.",
            ));
        }
        let invalid = |message: &str| Err(ApiError::new(ErrorCode::InvalidRequest, message));
        let mut names = Distinct::default();
        let mut ids = Distinct::default();
        let mut results = Vec::with_capacity(request.topics.len());
        let mut answer = |name: Option<String>, id, result| results.push(DeletedTopic { name, id, result });
        for topic in request.topics {
            match (topic.name, topic.id) {
                (None, id) if id.is_nil() => {
                    answer(None, id, invalid("Neither topic name nor id were specified."));
                }
                (None, id) => ids.insert(id),
                (Some(name), id) if id.is_nil() => names.insert(name),
                (name, id) => answer(
                    name,
                    id,
                    invalid("You may not specify both topic name and topic id."),
                ),
            }
        }
        for name in &names.twice {
            answer(Some(name.clone()), Uuid::nil(), invalid("Duplicate topic name."));
        }
        for id in &ids.twice {
            answer(None, *id, invalid("Duplicate topic id."));
        }
        let mut found: BTreeMap<Uuid, String> = BTreeMap::new();
        for id in ids.once() {
            match image.topic(id) {
                Some(topic) => drop(found.insert(id, topic.name.to_string())),
                None => answer(
                    None,
                    id,
                    Err(ApiError::new(
                        ErrorCode::UnknownTopicId,
                        "This server does not host this topic ID.",
                    )),
                ),
            }
        }
        for name in names.once() {
            let Some(id) = image.topic_id(&name) else {
                let unknown = ApiError::new(
                    ErrorCode::UnknownTopicOrPartition,
                    "This server does not host this topic-partition.",
                );
                answer(Some(name), Uuid::nil(), Err(unknown));
                continue;
            };
            // A topic named both by name and by id is not deleted, as in Kafka.
            if ids.twice.contains(&id) || found.remove(&id).is_some() {
                let result = invalid("The provided topic name maps to an ID that was already supplied.");
                answer(Some(name), id, result);
            } else {
                found.insert(id, name);
            }
        }
        let mut records = Vec::with_capacity(found.len());
        let mut deleted: Vec<&TopicImage> = Vec::with_capacity(found.len());
        for (id, name) in found {
            if let Err(error) = self.check_deletion(&name, image) {
                answer(Some(name), id, Err(error));
                continue;
            }
            let partition_count = image.topic(id).map_or(0, |topic| topic.partition_count());
            if let Err(error) = context.pay_for(partition_count) {
                answer(Some(name), id, Err(error));
                continue;
            }
            records.push(Record::from(RemoveTopicRecord {
                topic_id: id,
                ..RemoveTopicRecord::default()
            }));
            deleted.extend(image.topic(id).map(|topic| &**topic));
            answer(Some(name), id, Ok(()));
        }
        let deleted_ids: BTreeSet<Uuid> = deleted.iter().map(|topic| topic.id).lean_collect();
        records.extend(mirrors::forget_topics(&deleted_ids, image));
        records.extend(balance::forget_topics(&deleted_ids, image));
        records.extend(self.release_folders(deleted.into_iter(), context.wall_clock, image));
        Ok(Decision {
            response: Response::DeleteTopics(results),
            records,
        })
    }
}

/// Keys, and those that occurred more than once.
struct Distinct<K> {
    all: BTreeSet<K>,
    twice: BTreeSet<K>,
}

impl<K> Default for Distinct<K> {
    fn default() -> Self {
        Distinct {
            all: BTreeSet::new(),
            twice: BTreeSet::new(),
        }
    }
}

impl<K: Ord + Clone> Distinct<K> {
    fn insert(&mut self, key: K) {
        if !self.all.insert(key.clone()) {
            self.twice.insert(key);
        }
    }

    fn once(&self) -> impl Iterator<Item = K> {
        self.all.difference(&self.twice).cloned()
    }
}
