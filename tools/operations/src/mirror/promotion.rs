//! `ringlog mirror promote` and `ringlog mirror failover`. The requests begin the change, and the controller completes it.

use std::collections::BTreeSet;

use client::{AskError, Cluster, is_lasting_stop};
use config::MirrorPhase;
use mirror::{
    LinkStatus, MirrorRequest, MirrorResponse, Problem, ProblemKind, Rehearsal, State, TopicStatus,
};
use serde_json::{Value, json};

use super::Status;
use super::ask::{ask, change};
use super::findings::{self, Finding};
use crate::{Always, Answer, Context, Error, OPERAND, listed, request};

request! {
    pub struct Promote: "mirror promote" -> Transition {
        link: String => OPERAND,
        /// Empty: the whole link.
        topics: Vec<String> => "topic",
        no_wait: Always => "no-wait",
    }
}

request! {
    pub struct RehearsePromotion: "mirror promote" -> Rehearsal {
        link: String => OPERAND,
        topics: Vec<String> => "topic",
        dry_run: Always => "dry-run",
    }
}

request! {
    /// Returns the topics whose promotion it has cancelled.
    pub struct CancelPromotion: "mirror promote" -> Vec<String> {
        link: String => OPERAND,
        topics: Vec<String> => "topic",
        cancel: Always => "cancel",
    }
}

request! {
    pub struct Failover: "mirror failover" -> Transition {
        link: String => OPERAND,
        topics: Vec<String> => "topic",
    }
}

/// A promotion or a failover that has begun.
#[derive(Debug, Clone)]
pub struct Transition {
    pub link: String,
    /// The topics as the user has named them. Empty: the whole link.
    pub named: Vec<String>,
    /// The topics that were read-only when it began.
    pub topics: Vec<String>,
    /// The topics that took writes already.
    writable: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    Done,
    Waiting,
    /// Topics whose promotion was cancelled, so that they are mirrors again.
    Cancelled(Vec<String>),
    /// The status lacks these topics, which the user has named.
    Missing(Vec<String>),
}

impl Promote {
    async fn ask(&self, context: &Context<'_>) -> Result<Answer<Transition>, Error> {
        let status = Status::of(&self.link, &self.topics).only_link(context).await?;
        if let Some(refusal) = refusal(&status) {
            return Err(Error::Mirror(refusal));
        }
        let transition = Transition::of(&status, &self.topics);
        if let Some(subject) = transition.subject(&status) {
            // Among them are topics of the source that have not become mirrors, for which the broker refuses a whole link.
            for line in findings::of_wait(&status).iter().flat_map(Finding::lines) {
                (context.report)(&line);
            }
            (context.confirm)(&format!(
                "Stop the producers of {} first: records that they write after the promotion are not copied. Promote {subject}",
                status.link.source
            ))?;
        }
        let (link, topics) = (self.link.clone(), self.topics.clone());
        change(context, &MirrorRequest::Promote { link, topics }).await?;
        Ok(Answer::new(transition.to_json(State::Promoting), transition))
    }
}

impl RehearsePromotion {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Rehearsal>, Error> {
        let (link, topics) = (self.link.clone(), self.topics.clone());
        match ask(cluster, &MirrorRequest::Rehearse { link, topics }).await? {
            MirrorResponse::Rehearsal(report) => Ok(Answer::new(json!(report), *report)),
            _ => Err(Error::Ask(AskError::Incomplete {
                what: "mirror",
                lacks: "the report".to_owned(),
            })),
        }
    }
}

impl CancelPromotion {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<String>>, Error> {
        let request = Status::of(&self.link, &self.topics);
        let before = request.only_link(cluster).await?;
        let (link, topics) = (self.link.clone(), self.topics.clone());
        change(cluster, &MirrorRequest::CancelPromotion { link, topics }).await?;
        // The promotion may have ended a moment earlier, and the user must not take such topics for mirrors.
        let after = request.only_link(cluster).await?;
        let (cancelled, late) = cancellations(&before, &after);
        let warning = format!(
            "too late for {}: a completed promotion and a failover stay",
            listed("topic", &late)
        );
        let mut json = Transition::of(&after, &self.topics).to_json(State::Copying);
        json["cancelled"] = json!(cancelled);
        Ok(Answer::new(json, cancelled).warning((!late.is_empty()).then_some(warning)))
    }
}

/// The topics whose promotion was cancelled between two statuses, and those that no longer copy.
fn cancellations(before: &LinkStatus, after: &LinkStatus) -> (Vec<String>, Vec<String>) {
    let late = BTreeSet::from_iter(names(after, |topic| !topic.phase.copies()));
    let cancelled = names(before, |topic| {
        topic.phase == MirrorPhase::Promoting && !late.contains(&topic.name)
    });
    (cancelled, Vec::from_iter(late))
}

impl Failover {
    async fn ask(&self, context: &Context<'_>) -> Result<Answer<Transition>, Error> {
        let status = Status::of(&self.link, &self.topics).only_link(context).await?;
        let transition = Transition::of(&status, &self.topics);
        if let Some(subject) = transition.subject(&status) {
            for line in findings::loss(&status).lines() {
                (context.report)(&line);
            }
            (context.confirm)(&format!(
                "Records that are not copied yet are lost. Fail over {subject}"
            ))?;
        }
        let (link, topics) = (self.link.clone(), self.topics.clone());
        change(context, &MirrorRequest::Failover { link, topics }).await?;
        Ok(Answer::new(transition.to_json(State::FailingOver), transition))
    }
}

impl Transition {
    pub fn of(status: &LinkStatus, named: &[String]) -> Transition {
        Transition {
            link: status.link.name.clone(),
            named: named.to_vec(),
            topics: names(status, |topic| topic.phase.is_read_only()),
            writable: BTreeSet::from_iter(names(status, |topic| !topic.phase.is_read_only())),
        }
    }

    /// Takes the topics from the last status. A link creates mirrors until it is closed, and so does the request for its promotion.
    pub fn ended(self, status: &LinkStatus) -> Transition {
        let topics = names(status, |topic| !self.writable.contains(&topic.name));
        Transition { topics, ..self }
    }

    /// The change that the user must confirm, unless all is writable already. A whole link may have topics that the user may not describe.
    fn subject(&self, status: &LinkStatus) -> Option<String> {
        match self.named.is_empty() {
            true => (status.state != State::Promoted).then(|| format!("all topics of link {}", self.link)),
            false => (!self.topics.is_empty()).then(|| listed("topic", &self.topics)),
        }
    }

    pub fn to_json(&self, state: State) -> Value {
        json!({"link": self.link, "state": state, "topics": self.topics})
    }

    /// The request whose result [`Transition::progress`] judges.
    pub fn status(&self) -> Status {
        Status::of(&self.link, &self.named)
    }

    pub fn progress(&self, status: &LinkStatus) -> Progress {
        let is_shown = |name: &&String| status.topics.iter().any(|topic| topic.name == **name);
        let missing: Vec<String> = self
            .named
            .iter()
            .filter(|name| !is_shown(name))
            .cloned()
            .collect();
        let copying = names(status, |topic| topic.phase == MirrorPhase::Copying);
        // The link's state also covers the topics that the user may not describe.
        let has_hidden_work =
            self.named.is_empty() && matches!(status.state, State::Promoting | State::FailingOver);
        if !missing.is_empty() {
            Progress::Missing(missing)
        } else if !copying.is_empty() {
            Progress::Cancelled(copying)
        } else if has_hidden_work || status.topics.iter().any(|topic| topic.phase.is_read_only()) {
            Progress::Waiting
        } else {
            Progress::Done
        }
    }
}

/// Why a promotion of the topics in `status` cannot begin.
pub fn refusal(status: &LinkStatus) -> Option<String> {
    let failing = names(status, |topic| topic.phase == MirrorPhase::FailingOver);
    let failover = (!failing.is_empty()).then(|| {
        let topics = listed("topic", &failing);
        format!(
            "The failover of {topics} has not ended. Wait for that, or name the other topics with --topic."
        )
    });
    let refusal = mirror::promotion::refusal(&status.link).or(failover);
    refusal.or_else(|| blocker(status))
}

/// Why a promotion of the topics in `status` would never end without an operator.
pub fn blocker(status: &LinkStatus) -> Option<String> {
    let is_final = |problem: &&Problem| match problem.kind {
        ProblemKind::Diverged | ProblemKind::Gap if status.link.follows_truncation => {
            problem.lacks_common_end
        }
        ProblemKind::SourceDeleted | ProblemKind::SourceReplaced | ProblemKind::OldFormat => true,
        kind => is_lasting_stop(kind),
    };
    let copying = status.topics.iter().filter(|topic| topic.phase.copies());
    let stopped = copying.filter_map(|topic| Some((&topic.name, topic.problem.as_ref().filter(is_final)?)));
    let (topics, problems): (Vec<&String>, Vec<&Problem>) = stopped.unzip();
    let first = problems.first()?;
    Some(format!(
        "{} cannot be promoted. {}: {} {}",
        listed("topic", &topics),
        topics[0],
        first.cause,
        first.remedy
    ))
}

fn names(status: &LinkStatus, is_meant: impl Fn(&TopicStatus) -> bool) -> Vec<String> {
    let found = status.topics.iter().filter(|topic| is_meant(topic));
    found.map(|topic| topic.name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mirror::fixtures::{PROMOTED, link, stopped, topic};

    fn progress(named: &[&str], state: State, phases: &[(&str, MirrorPhase)]) -> Progress {
        let topics = phases.iter().map(|(name, phase)| TopicStatus {
            phase: *phase,
            ..topic(name)
        });
        let status = LinkStatus {
            state,
            ..link(topics.collect())
        };
        let named: Vec<String> = named.iter().map(|name| (*name).to_owned()).collect();
        Transition::of(&status, &named).progress(&status)
    }

    /// Breaks in production: a script starts the producers while a topic is still read-only, or waits for a cancelled promotion.
    #[test]
    fn a_promotion_is_done_only_when_each_topic_is_writable() {
        let (a, b) = (("a", PROMOTED), vec!["b".to_owned()]);
        assert_eq!(progress(&[], State::Promoted, &[a]), Progress::Done);
        assert_eq!(progress(&["a"], State::Promoting, &[a]), Progress::Done);
        assert_eq!(progress(&[], State::Promoting, &[a]), Progress::Waiting);
        assert_eq!(
            progress(&[], State::Stopped, &[a, ("b", MirrorPhase::Promoting)]),
            Progress::Waiting
        );
        assert_eq!(
            progress(&[], State::Copying, &[a, ("b", MirrorPhase::Copying)]),
            Progress::Cancelled(b.clone())
        );
        assert_eq!(progress(&["a", "b"], State::Promoted, &[a]), Progress::Missing(b));
    }

    /// Breaks in production: a script starts only the producers of the listed topics, and the newest topic is not among them.
    #[test]
    fn the_result_lists_mirrors_that_were_created_meanwhile() {
        let promoted = |name: &str| TopicStatus {
            phase: PROMOTED,
            ..topic(name)
        };
        let begun = Transition::of(&link(vec![promoted("earlier"), topic("known")]), &[]);
        let last = link(vec![promoted("earlier"), promoted("known"), promoted("new")]);
        assert_eq!(begun.ended(&last).topics, ["known", "new"]);
    }

    /// Breaks in production: the user stops the producers and confirms, and only then learns that the link is paused.
    #[test]
    fn a_pause_prevents_a_promotion_but_does_not_end_the_wait_for_one() {
        let mut status = link(vec![topic("a")]);
        assert_eq!(refusal(&status), None);
        status.link.is_paused = true;
        assert!(refusal(&status).unwrap().contains("`ringlog mirror resume old`"));
        assert_eq!(blocker(&status), None);
    }

    /// Breaks in production: the brokers promote only some of the topics, and the command says that the promotion has begun.
    #[test]
    fn a_topic_in_a_failover_prevents_the_promotion_of_all() {
        let failing = TopicStatus {
            phase: MirrorPhase::FailingOver,
            ..topic("b")
        };
        let refusal = refusal(&link(vec![topic("a"), failing])).unwrap();
        assert!(refusal.starts_with("The failover of topic b "), "{refusal}");
    }

    /// Breaks in production: a user reads "cancelled", and restarts the source's producers beside a topic that has become writable.
    #[test]
    fn a_cancellation_names_what_it_has_changed() {
        use MirrorPhase::{Copying, FailingOver, Promoting};
        let status = |phases: [MirrorPhase; 4]| {
            let topics = ["a", "b", "c", "d"].into_iter().zip(phases);
            link(
                topics
                    .map(|(name, phase)| TopicStatus { phase, ..topic(name) })
                    .collect(),
            )
        };
        let before = status([Promoting, Promoting, Promoting, Copying]);
        let (cancelled, late) = cancellations(&before, &status([Copying, PROMOTED, FailingOver, Copying]));
        assert_eq!(cancelled, ["a"]);
        assert_eq!(late, ["b", "c"]);
    }

    /// Breaks in production: the command waits forever for a diverged topic, or gives up while the source restarts.
    #[test]
    fn only_a_stop_that_needs_an_operator_is_a_blocker() {
        let mut status = link(vec![stopped("a", ProblemKind::Unreachable), topic("b")]);
        assert_eq!(blocker(&status), None);
        status.topics.push(stopped("c", ProblemKind::Diverged));
        assert_eq!(
            blocker(&status).as_deref(),
            Some("topic c cannot be promoted. c: Diverged. Mend it.")
        );
        status.link.follows_truncation = true;
        assert_eq!(blocker(&status), None);
        status.topics[2].problem.as_mut().unwrap().lacks_common_end = true;
        assert!(blocker(&status).is_some());
    }
}
