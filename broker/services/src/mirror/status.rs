//! Gathers the facts about a link's mirrors: from the image, from their leaders, and from the controller's broker.

use std::collections::{BTreeMap, BTreeSet};

use config::{MirrorLink, MirrorTopic};
use futures_util::future::join;
use metadata::controller::{mirror_notes, mirror_stop, mirror_topics};
use metadata::image::{ClusterImage, TopicImage};
use mirror::copy::stop_problem;
use mirror::status::LinkFacts;
use mirror::{
    Detail, FailoverReport, LinkTaskStatus, MirrorRequest, MirrorResponse, ObservedMirror, ObservedPartition,
    PartitionProgress, Problem, ProblemKind, TopicProblem, failover,
};
use reactor::join_all;
use types::{BrokerId, LeanCollect, TopicIdPartition, UuidText};
use uuid::Uuid;

use super::host::Host;

/// The ids of one question take less than half of its limit.
const TOPICS_PER_QUESTION: usize = 2_000;

/// `names`: empty for all topics.
pub async fn facts(host: &Host, image: &ClusterImage, link: MirrorLink, names: &[String]) -> LinkFacts {
    let names: BTreeSet<&str> = names.iter().map(String::as_str).lean_collect();
    let is_named = |name: &str| names.is_empty() || names.contains(name);
    let (mut phases, mut mirrors) = (Vec::new(), Vec::new());
    for (topic, mark) in mirror_topics(image, &link.name) {
        phases.push(mark.phase);
        if is_named(&topic.name) {
            mirrors.push(recorded(image, topic, mark));
        }
    }
    let of_leaders = ask_leaders(host, &link, &mut mirrors, Detail::Lag);
    let ((), mut link_task) = join(of_leaders, ask_controller(host, &link, RoundStart::AsPlanned)).await;
    link_task
        .problems
        .retain(|found| found.topic.as_deref().is_none_or(is_named));
    link_task
        .omissions
        .retain(|omission| omission.topic.as_deref().is_none_or(is_named));
    LinkFacts {
        failovers: failover_reports(image, &link),
        link,
        phases,
        mirrors,
        link_task,
    }
}

/// The link's mirrors whose marks are wanted, with the exact ends that their leaders report.
pub async fn with_ends(
    host: &Host,
    image: &ClusterImage,
    link: &MirrorLink,
    is_wanted: fn(&MirrorTopic) -> bool,
) -> Vec<ObservedMirror> {
    let wanted = mirror_topics(image, &link.name).filter(|(_, mark)| is_wanted(mark));
    let mut mirrors = Vec::from_iter(wanted.map(|(topic, mark)| recorded(image, topic, mark)));
    ask_leaders(host, link, &mut mirrors, Detail::Ends).await;
    mirrors
}

/// By topic id.
pub fn failover_reports(image: &ClusterImage, link: &MirrorLink) -> BTreeMap<Uuid, FailoverReport> {
    let notes = mirror_notes(image, &link.name, failover::NOTE_PREFIX);
    let reports =
        notes.filter_map(|(id, text)| Some((UuidText::parse(id)?, serde_json::from_str(text).ok()?)));
    reports.lean_collect()
}

/// When the link's task that is asked begins its next rounds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RoundStart {
    AsPlanned,
    Now,
}

/// If the controller's broker does not answer, the result has that as its problem.
pub async fn ask_controller(host: &Host, link: &MirrorLink, rounds: RoundStart) -> LinkTaskStatus {
    let request = MirrorRequest::LinkTask {
        link: link.name.clone(),
        refreshes: rounds == RoundStart::Now,
    };
    let why = match host.node.control.controller_broker() {
        Some(controller) => match host.ask(controller, request).await {
            Ok(MirrorResponse::LinkTask(status)) => return *status,
            Ok(_) => format!("Broker {controller}, the controller, has answered another request"),
            Err(error) => format!("Broker {controller}, the controller, has not answered ({error})"),
        },
        None => "This cluster has no controller".to_owned(),
    };
    let problem = Problem::new(
        ProblemKind::NoLeader,
        format!("{why}. So the status lacks the groups, the stray writes and some problems."),
        "Ask again. If the problem stays, run `ringlog cluster health`.",
    );
    LinkTaskStatus {
        problems: vec![TopicProblem { topic: None, problem }],
        ..LinkTaskStatus::default()
    }
}

/// A mirror as the image alone shows it.
fn recorded(image: &ClusterImage, topic: &TopicImage, mark: MirrorTopic) -> ObservedMirror {
    let partitions = topic.partitions.iter().map(|(index, partition)| {
        let recorded = mirror_stop(image, &mark.link, TopicIdPartition::new(topic.id, *index));
        ObservedPartition {
            index: *index,
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            stop: recorded.map(|recorded| stop_problem(recorded.stop)),
            progress: None,
        }
    });
    let partitions = partitions.collect();
    ObservedMirror {
        name: topic.name.to_string(),
        id: topic.id,
        mark,
        partitions,
    }
}

/// Asks all leaders at the same time. The partitions of one that fails stay without progress.
async fn ask_leaders(host: &Host, link: &MirrorLink, mirrors: &mut [ObservedMirror], detail: Detail) {
    let mut led: BTreeMap<BrokerId, Vec<Uuid>> = BTreeMap::new();
    for mirror in mirrors
        .iter()
        .filter(|mirror| mirror.mark.phase.is_read_only() || detail == Detail::Ends)
    {
        for leader in BTreeSet::from_iter(mirror.partitions.iter().filter_map(|partition| partition.leader)) {
            led.entry(leader).or_default().push(mirror.id);
        }
    }
    let asked = led
        .iter()
        .map(|(leader, ids)| ask_leader(host, link, *leader, ids, detail));
    ObservedMirror::attach(mirrors, join_all(asked).await);
}

async fn ask_leader(
    host: &Host,
    link: &MirrorLink,
    leader: BrokerId,
    ids: &[Uuid],
    detail: Detail,
) -> (BrokerId, Vec<PartitionProgress>) {
    let mut partitions = Vec::new();
    for ids in ids.chunks(TOPICS_PER_QUESTION) {
        let request = MirrorRequest::Progress {
            link: link.name.clone(),
            topics: Some(ids.to_vec()),
            detail,
        };
        match host.ask(leader, request).await {
            Ok(MirrorResponse::Progress(progress)) => partitions.extend(progress),
            answer => {
                let error = answer.err();
                tracing::debug!(link = link.name, %leader, error, "a leader of mirrors has not reported its progress");
                break;
            }
        }
    }
    (leader, partitions)
}
