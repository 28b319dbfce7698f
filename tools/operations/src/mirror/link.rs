//! `ringlog mirror alter`, `pause`, `resume` and `delete`.

use client::{Cluster, is_lasting_stop};
use mirror::{LinkChange, LinkStatus, MirrorRequest, ProblemKind};
use serde_json::json;
use types::ErrorCode;

use super::ask::{change, only_link};
use super::settings::reject_tls_without_file;
use super::text::capped;
use super::{Status, patterns};
use crate::addresses::Addresses;
use crate::number::counted;
use crate::{Answer, Context, Error, OPERAND, Parsed, listed, request};

/// This many topic names of the greatest length fit into a request. After a failover, all topics of a cluster
/// may have diverged.
const TOPICS_PER_REQUEST: usize = 500;

request! {
    pub struct Alter: "mirror alter" -> () {
        link: String => OPERAND,
        source: Option<Parsed<Addresses>> => "source",
        /// Empty: no file.
        source_config: Option<String> => "source-config",
        /// 0: no limit.
        throttle: Option<Parsed<u64>> => "throttle",
        topics: Vec<String> => "topic",
        excluded_topics: Vec<String> => "exclude",
        no_acls: bool => "no-acls",
        acls: bool => "acls",
    }
}

request! {
    pub struct Pause: "mirror pause" -> () {
        link: String => OPERAND,
    }
}

request! {
    /// Returns the topics that may truncate.
    pub struct Resume: "mirror resume" -> Vec<String> {
        link: String => OPERAND,
        truncate: bool => "truncate",
        topics: Vec<String> => "topic",
    }
}

request! {
    pub struct Delete: "mirror delete" -> () {
        link: String => OPERAND,
    }
}

impl Alter {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<()>, Error> {
        if let Some(addresses) = self.source.as_deref().filter(|typed| typed.tls_scheme.is_some()) {
            let file = match &self.source_config {
                Some(file) => Some(file.clone()),
                None => {
                    Status::of(&self.link, &[])
                        .only_link(cluster)
                        .await?
                        .link
                        .config_file
                }
            };
            if file.is_none_or(|file| file.is_empty()) {
                reject_tls_without_file(addresses)?;
            }
        }
        let request = MirrorRequest::Alter {
            link: self.link.clone(),
            change: LinkChange {
                source: self.source.as_deref().map(Addresses::to_string),
                config_file: self.source_config.clone(),
                bytes_per_second: self.throttle.as_deref().copied(),
                topics: replacement(&self.topics)?,
                excluded_topics: replacement(&self.excluded_topics)?,
                skips_acls: (self.no_acls || self.acls).then_some(self.no_acls),
            },
        };
        change(cluster, &request).await?;
        Ok(Answer::new(json!({"altered": self.link}), ()))
    }
}

/// No flag keeps the link's patterns, and an empty one removes them.
fn replacement(typed: &[String]) -> Result<Option<Vec<String>>, Error> {
    let lists = Vec::from_iter(typed.iter().filter(|list| !list.is_empty()).cloned());
    (!typed.is_empty())
        .then(|| patterns::of_topics(&lists))
        .transpose()
}

impl Pause {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<()>, Error> {
        let link = self.link.clone();
        change(cluster, &MirrorRequest::Pause { link }).await?;
        Ok(Answer::new(json!({"paused": self.link}), ()))
    }
}

impl Resume {
    async fn ask(&self, context: &Context<'_>) -> Result<Answer<Vec<String>>, Error> {
        let topics = match self.truncate {
            true => self.confirm_truncation(context).await?,
            false => Vec::new(),
        };
        // Only the topics of the preview: another one may stop while the user reads it.
        for start in (0..topics.len().max(1)).step_by(TOPICS_PER_REQUEST) {
            let request = MirrorRequest::Resume {
                link: self.link.clone(),
                truncates: !topics.is_empty(),
                topics: topics
                    .iter()
                    .skip(start)
                    .take(TOPICS_PER_REQUEST)
                    .cloned()
                    .collect(),
            };
            change(context, &request).await?;
        }
        let warning = match self.truncate {
            true => topics
                .is_empty()
                .then(|| "no partition waits for a truncation, so nothing is truncated".to_owned()),
            false => self.lasting_stops(context).await,
        };
        Ok(Answer::new(json!({"resumed": self.link, "truncated": topics}), topics).warning(warning))
    }

    /// The topics that the end of a pause does not help. One try, because the link is resumed already.
    async fn lasting_stops(&self, cluster: &Cluster) -> Option<String> {
        let response = cluster.mirror(&Status::of(&self.link, &[]).request()).await;
        let (topics, _) = truncations(&response.and_then(only_link).ok()?);
        still_stopped(&self.link, &topics)
    }

    async fn confirm_truncation(&self, context: &Context<'_>) -> Result<Vec<String>, Error> {
        let request = Status {
            partitions: true,
            ..Status::of(&self.link, &self.topics)
        };
        let (topics, lines) = truncations(&request.only_link(context).await?);
        if !topics.is_empty() {
            let count = counted(lines.len(), "stopped partition");
            for line in capped(lines) {
                (context.report)(&line);
            }
            (context.confirm)(&format!(
                "Remove records from {count} of {}",
                listed("topic", &topics)
            ))?;
        }
        Ok(topics)
    }
}

/// The warning about topics that a resumed link does not copy.
pub fn still_stopped(link: &str, topics: &[String]) -> Option<String> {
    (!topics.is_empty()).then(|| {
        let topics = listed("topic", topics);
        format!("still stopped: {topics}; `ringlog mirror status {link}` says why")
    })
}

/// The topics that wait for a truncation, and a line for each of their stopped partitions.
fn truncations(status: &LinkStatus) -> (Vec<String>, Vec<String>) {
    let (mut topics, mut anew, mut lines) = (Vec::new(), Vec::new(), Vec::new());
    for topic in &status.topics {
        for partition in &topic.partitions {
            let Some(problem) = partition
                .problem
                .as_ref()
                .filter(|found| is_lasting_stop(found.kind))
            else {
                continue;
            };
            let (list, effect) = match problem.kind {
                ProblemKind::Stale => (
                    &mut anew,
                    "The whole topic will be deleted here, and copied anew.",
                ),
                ProblemKind::Diverged if problem.lacks_common_end => (
                    &mut lines,
                    "It will stay stopped, until its topic is deleted or failed over.",
                ),
                ProblemKind::Gap => (
                    &mut lines,
                    "Its records will move to a file, and it will start over at the source's log start. \
                     Records that are only in object storage will be deleted without a copy.",
                ),
                _ => (
                    &mut lines,
                    "The records that the source lacks will move to a file.",
                ),
            };
            list.push(format!(
                "{}-{}: {} {effect}",
                topic.name, partition.partition, problem.cause
            ));
            topics.push(topic.name.clone());
        }
    }
    topics.dedup();
    // A long preview shows only its first lines, and a deletion matters most.
    anew.append(&mut lines);
    (topics, anew)
}

impl Delete {
    async fn ask(&self, context: &Context<'_>) -> Result<Answer<()>, Error> {
        (context.confirm)(&format!("Delete the link {} (its topics stay)", self.link))?;
        let request = MirrorRequest::Delete {
            link: self.link.clone(),
        };
        let delete = async || context.mirror(&request).await.map(drop);
        client::change(context.timeout(), ErrorCode::ResourceNotFound, delete).await?;
        Ok(Answer::new(json!({"deleted": self.link}), ()))
    }
}

#[cfg(test)]
mod tests {
    use config::MirrorStop;
    use types::Offset;

    use super::*;
    use crate::mirror::fixtures::{link, stopped, topic};

    /// Breaks in production: an operator confirms a truncation without learning that a whole topic is deleted.
    #[test]
    fn the_preview_names_each_loss_and_deletions_first() {
        let status = link(vec![
            stopped("a", ProblemKind::Diverged),
            topic("b"),
            stopped("c", ProblemKind::Denied),
            stopped("d", ProblemKind::Stale),
        ]);
        let (topics, lines) = truncations(&status);
        assert_eq!(topics, ["a", "d"]);
        assert_eq!(
            lines,
            [
                "d-0: Stale. The whole topic will be deleted here, and copied anew.",
                "a-0: Diverged. The records that the source lacks will move to a file."
            ]
        );
    }

    /// Breaks in production: the preview promises a file for a partition that cannot be truncated.
    #[test]
    fn the_preview_knows_a_divergence_without_a_common_end() {
        let stays_stopped = |common_end| {
            let (mut diverged, end) = (stopped("a", ProblemKind::Diverged), Offset(10));
            diverged.partitions[0].problem = Some(mirror::copy::stop_problem(MirrorStop::Diverged {
                end,
                common_end,
            }));
            truncations(&link(vec![diverged])).1[0].contains("stay stopped")
        };
        assert!(stays_stopped(None) && !stays_stopped(Some(Offset(5))));
    }

    /// Breaks in production: a change of the throttle makes a link copy all topics.
    #[test]
    fn only_a_flag_replaces_patterns() {
        let replacement = |typed: &[String]| replacement(typed).unwrap();
        assert_eq!(replacement(&[]), None);
        assert_eq!(replacement(&[String::new()]), Some(Vec::new()));
        assert_eq!(replacement(&["a".to_owned()]), Some(vec!["a".to_owned()]));
    }
}
