//! The refusals of the admin API. The code decides whether a client retries, and the message names the remedy.

use config::MirrorLink;
use coordinator::VisibleTopics;
use metadata::controller::{mirror_link, mirror_links, mirror_mark, mirror_topics};
use metadata::image::ClusterImage;
use mirror::{Problem, ProblemKind, Refusal, TopicProblem};
use types::ErrorCode;

pub use crate::local::of_controller;

/// A refusal lists this many names.
const LISTED_MAX: usize = 10;

/// The link, if it exists and has all these topics. Clients retry UNKNOWN_TOPIC_OR_PARTITION, so a topic gets another code.
pub fn find(
    image: &ClusterImage,
    name: &str,
    topics: &[String],
    visible: &VisibleTopics,
) -> Result<MirrorLink, Refusal> {
    let Some(link) = mirror_link(image, name) else {
        let links = listed(mirror_links(image).map(|link| link.name));
        return Err(not_found(format!(
            "The link {name:?} does not exist. Links of this cluster: {links}."
        )));
    };
    let Some(topic) = topics.iter().find(|topic| !has_topic(image, &link, topic)) else {
        return Ok(link);
    };
    let names = mirror_topics(image, name).map(|(topic, _)| topic.name.to_string());
    let names = listed(names.filter(|name| visible.has(name)));
    Err(not_found(format!(
        "The link {name} has no topic {topic:?}. Its topics: {names}."
    )))
}

/// All links, or those that have one of these topics.
pub fn links_with(image: &ClusterImage, topics: &[String]) -> Result<Vec<MirrorLink>, Refusal> {
    let mut links = Vec::from_iter(mirror_links(image));
    links.retain(|link| topics.is_empty() || topics.iter().any(|topic| has_topic(image, link, topic)));
    match topics
        .iter()
        .find(|topic| !links.iter().any(|link| has_topic(image, link, topic)))
    {
        Some(topic) => Err(not_found(format!(
            "No link has a topic {topic:?}. `ringlog mirror status` lists all mirrors."
        ))),
        None => Ok(links),
    }
}

/// A promotion would pass over these topics, and report that they take writes.
pub fn check_no_rollback(image: &ClusterImage, link: &str, topics: &[String]) -> Result<(), Refusal> {
    let is_named = |name: &str| topics.is_empty() || topics.iter().any(|named| named == name);
    if !mirror_topics(image, link).any(|(topic, mark)| mark.is_in_rollback && is_named(&topic.name)) {
        return Ok(());
    }
    let message = format!(
        "A rollback has made topics read-only. Run `ringlog mirror rollback {link}` with --discard or --cancel first."
    );
    Err(Refusal::new(ErrorCode::PolicyViolation, message))
}

fn has_topic(image: &ClusterImage, link: &MirrorLink, topic: &str) -> bool {
    mirror_mark(image, topic).is_some_and(|mark| mark.link_id == link.id)
}

fn listed(mut names: impl Iterator<Item = String>) -> String {
    let first = Vec::from_iter(names.by_ref().take(LISTED_MAX)).join(", ");
    match names.count() {
        0 if first.is_empty() => "none".to_owned(),
        0 => first,
        count => format!("{first} and {count} more"),
    }
}

/// The link cannot be closed yet, because topics or partitions of the source would stay behind. Clients retry unless the user must act.
pub fn lacks_mirrors(problems: Vec<TopicProblem>) -> Refusal {
    // These do not end, and the operator has seen them in the status.
    let lasting = [ProblemKind::SourceDeleted, ProblemKind::SourceReplaced];
    let Some(first) = problems
        .iter()
        .find(|found| !lasting.contains(&found.problem.kind))
    else {
        let message = "The link is still creating the mirrors of the source's topics. Try again.";
        return Refusal::new(Refusal::busy().code, message);
    };
    let code = match first.problem.kind {
        ProblemKind::Denied | ProblemKind::NameTaken => ErrorCode::PolicyViolation,
        _ => Refusal::busy().code,
    };
    let message = format!(
        "Some topics of the source have no complete mirror yet; `ringlog mirror status` lists them. {} To promote the others, name them \
         with --topic.",
        first.problem
    );
    Refusal::new(code, message)
}

fn not_found(message: String) -> Refusal {
    Refusal::new(ErrorCode::ResourceNotFound, message)
}

pub fn invalid(message: String) -> Refusal {
    Refusal::new(ErrorCode::InvalidConfig, message)
}

/// Clients do not retry this code. A wrong password would lock the account, and a wrong address would keep the user waiting.
pub fn of_source(problem: Problem) -> Refusal {
    invalid(problem.to_string())
}
