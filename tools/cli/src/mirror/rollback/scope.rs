//! The topics of a rollback, and the requests about them to the cluster that has the link.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{AskError, Cluster, retry};
use config::MirrorLink;
use mirror::{MirrorRequest, MirrorResponse, PartitionProgress, PromotedTopic, RollbackStep};
use operations::listed;
use operations::mirror::{Status, ask};
use types::{ErrorCode, LeanCollect};

use super::rejection;
use crate::{CliError, output};

const ASK_EVERY: Duration = Duration::from_millis(200);
/// New leader epochs take a moment, which is not worth a note.
const SILENCE: Duration = Duration::from_secs(1);

pub struct Scope<'a> {
    pub cluster: &'a Cluster,
    pub link: MirrorLink,
    /// The topics as they were when the command began.
    pub topics: Vec<PromotedTopic>,
    /// The user's choice. Empty: the whole link.
    named: &'a [String],
}

impl<'a> Scope<'a> {
    pub async fn find(cluster: &'a Cluster, link: &str, named: &'a [String]) -> Result<Scope<'a>, CliError> {
        let link = Status::of(link, named).only_link(cluster).await?.link;
        let mut scope = Scope {
            cluster,
            link,
            topics: Vec::new(),
            named,
        };
        scope.check_brokers().await?;
        scope.topics = scope.describe(named).await?;
        Ok(scope)
    }

    /// The transactional id and the group in the old cluster.
    pub fn id(&self) -> String {
        mirror::rollback::rollback_id(&self.link)
    }

    pub fn names(&self) -> Vec<String> {
        self.topics.iter().map(|topic| topic.name.clone()).collect()
    }

    pub async fn step(&self, step: RollbackStep) -> Result<MirrorResponse, AskError> {
        ask(self.cluster, &self.request(self.named, step)).await
    }

    /// Fails if another command has changed the topic. As a mirror, it would bring the old cluster's own records back there.
    pub async fn check_unchanged(&self, topic: &PromotedTopic) -> Result<(), CliError> {
        compare(
            std::slice::from_ref(topic),
            &self.describe(std::slice::from_ref(&topic.name)).await?,
        )
    }

    pub async fn check_all_unchanged(&self) -> Result<(), CliError> {
        compare(&self.topics, &self.describe(self.named).await?)
    }

    /// Waits until no record can be committed any more. Returns the log ends, in the order of the topics and their partitions.
    pub async fn final_ends(&self) -> Result<Vec<Vec<i64>>, CliError> {
        let (began, mut told) = (reactor::now(), String::new());
        loop {
            self.check_all_unchanged().await?;
            let MirrorResponse::Progress(partitions) = self.step(RollbackStep::Ends).await? else {
                return Err(lacks("the ends").into());
            };
            match settled_ends(&self.topics, &partitions) {
                Ok(ends) => return Ok(ends),
                Err(reason) if reason != told && reactor::now().saturating_since(began) > SILENCE => {
                    output::note(&format!("ringlog: waiting for {reason}"));
                    told = reason;
                }
                Err(_) => {}
            }
            reactor::sleep(ASK_EVERY).await;
        }
    }

    /// Nothing tells a topic that was created after the promotion from one of another application, so the user decides.
    pub async fn warn_of_local_topics(&self, remedy: &str) -> Result<(), CliError> {
        if !self.named.is_empty() {
            return Ok(());
        }
        let selection = self.link.selection().map_err(rejection)?;
        let mut local = self.cluster.topics(None).await?;
        let linked = Status::of(&self.link.name, &[])
            .only_link(self.cluster)
            .await?
            .topics;
        local.retain(|topic| {
            !topic.is_internal
                && selection.has_topic(&topic.name)
                && linked.iter().all(|known| known.name != topic.name)
        });
        if !local.is_empty() {
            let names = Vec::from_iter(local.into_iter().map(|topic| topic.name));
            output::warn(&format!(
                "the rollback leaves out {}, which the link has not copied; {remedy}",
                listed("topic", &names)
            ));
        }
        Ok(())
    }

    /// A leader of an earlier release would go on taking writes.
    async fn check_brokers(&self) -> Result<(), CliError> {
        let request = self.request(self.named, RollbackStep::Describe);
        let asked = retry(self.cluster.timeout(), async || {
            self.cluster.refresh().await?;
            for broker in self.cluster.brokers().into_keys() {
                match self.cluster.mirror_at(broker, &request).await {
                    Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => return Ok(Some(broker)),
                    answer => drop(answer?),
                }
            }
            Ok(None)
        });
        match asked.await? {
            Some(broker) => Err(rejection(format!(
                "broker {broker} has a version without rollbacks; upgrade it first"
            ))),
            None => Ok(()),
        }
    }

    async fn describe(&self, names: &[String]) -> Result<Vec<PromotedTopic>, AskError> {
        match ask(self.cluster, &self.request(names, RollbackStep::Describe)).await? {
            MirrorResponse::Promoted(topics) => Ok(topics),
            _ => Err(lacks("the promoted topics")),
        }
    }

    fn request(&self, topics: &[String], step: RollbackStep) -> MirrorRequest {
        MirrorRequest::Rollback {
            link: self.link.name.clone(),
            topics: topics.to_vec(),
            step,
        }
    }
}

fn compare(before: &[PromotedTopic], now: &[PromotedTopic]) -> Result<(), CliError> {
    let is_same = |(before, now): (&PromotedTopic, &PromotedTopic)| {
        now.mark.is_in_rollback && now.promotion() == before.promotion() && now.ends == before.ends
    };
    match before.len() == now.len() && before.iter().zip(now).all(is_same) {
        true => Ok(()),
        false => Err(CliError::Cancelled(
            "another command has changed the topics during the rollback".to_owned(),
        )),
    }
}

/// The error says what the rollback waits for.
fn settled_ends(topics: &[PromotedTopic], partitions: &[PartitionProgress]) -> Result<Vec<Vec<i64>>, String> {
    let known: BTreeMap<_, _> = partitions
        .iter()
        .map(|one| ((one.topic_id, one.partition.0), one))
        .lean_collect();
    let end = |topic: &PromotedTopic, index: i32| {
        let name = format!("{}-{index}", topic.name);
        let found = known
            .get(&(topic.id, index))
            .ok_or_else(|| format!("the leader of {name}"))?;
        match found.open_transactions.first() {
            Some(producer) => Err(format!(
                "the open transaction of producer {producer} in {name} to end or time out"
            )),
            None if found.high_watermark < found.end => Err(format!("the replicas of {name}")),
            None => Ok(found.end.0),
        }
    };
    topics
        .iter()
        .map(|topic| {
            (0..topic.ends.len() as i32)
                .map(|index| end(topic, index))
                .collect()
        })
        .collect()
}

fn lacks(part: &str) -> AskError {
    AskError::Incomplete {
        what: "mirror",
        lacks: part.to_owned(),
    }
}
