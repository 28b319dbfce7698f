//! `ringlog mirror promote --dry-run`: gathers what a promotion would wait for or leave behind. It changes nothing in either cluster.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster, GroupType};
use config::MirrorLink;
use futures_util::future::join5;
use metadata::controller::mirror_topics;
use metadata::image::ClusterImage;
use mirror::ConcernKind::{
    BrokerSetting, DeniedGroup, GroupLeftBehind, MissingUser, NotCopied, OpenTransaction, Other,
    TopicLeftBehind,
};
use mirror::promotion::{STILL, refusal};
use mirror::{Problem, Rehearsal, setting_differences};
use net::client::ClientError;
use reactor::Instant;
use types::{ErrorCode, LeanCollect, LeanSort, ProducerId};

use super::check::{QUESTIONS_TIMEOUT, RESPONSE_BYTES_MAX, too_slow, until};
use super::plan::{Plan, with_view};
use super::{ConfigRefresh, SourceTopics, leftovers};
use crate::mirror::host::Host;
use crate::mirror::link_task::source_ends::{self, Isolation};
use crate::mirror::source::problem_of;
use crate::mirror::source_acls;
use crate::mirror::status::{self, RoundStart};

/// Only this many groups are in memory with their offsets.
const GROUPS_PER_READ: usize = 200;

struct Scope<'a> {
    host: &'a Host,
    image: &'a ClusterImage,
    link: &'a MirrorLink,
    source: Cluster,
    topics: SourceTopics,
    /// The mirrors that would be promoted.
    mirrors: BTreeSet<String>,
    is_whole_link: bool,
}

/// `names`: empty for the whole link. A source that fails would block the promotion, so that is in the report, too.
pub async fn rehearse(host: &Host, image: &ClusterImage, link: &MirrorLink, names: Vec<String>) -> Rehearsal {
    let deadline = reactor::now() + QUESTIONS_TIMEOUT;
    let names: BTreeSet<String> = names.into_iter().lean_collect();
    let copying = mirror_topics(image, &link.name).filter(|(_, mark)| mark.phase.copies());
    let mirrors = copying.map(|(topic, _)| topic.name.to_string());
    let mirrors: BTreeSet<String> = mirrors
        .filter(|name| names.is_empty() || names.contains(name))
        .lean_collect();
    let mut report = Rehearsal {
        link: link.name.clone(),
        topics: mirrors.iter().cloned().collect(),
        blockers: Vec::from_iter(refusal(link).map(|reason| Other.of(&link.name, reason))),
        warnings: Vec::new(),
    };
    let parts = match in_time(deadline, "topics", host.list_source_topics(link)).await {
        Ok((source, topics)) => {
            let scope = Scope {
                host,
                image,
                link,
                source,
                topics,
                mirrors,
                is_whole_link: names.is_empty(),
            };
            let (records, topics, groups, acls, clients) = join5(
                in_time(deadline, "offsets", scope.records()),
                in_time(deadline, "configs", async { Ok(scope.catalog().await) }),
                in_time(deadline, "groups", scope.groups()),
                in_time(
                    deadline,
                    "ACLs",
                    source_acls::list(&host.node, link, &scope.source),
                ),
                Box::pin(scope.clients(deadline)),
            )
            .await;
            let mut parts = vec![records, topics, groups, Ok(clients)];
            parts.extend(acls.err().map(Err));
            parts
        }
        Err(problem) => vec![Err(problem)],
    };
    for part in parts {
        match part {
            Ok(part) => {
                report.topics.extend(part.topics);
                report.blockers.extend(part.blockers);
                report.warnings.extend(part.warnings);
            }
            Err(problem) => report.blockers.push(Other.of(&link.name, problem.to_string())),
        }
    }
    // Only the rounds find out what this cluster rejects. A promotion waits for the offsets of a group, but not for a rejected ACL.
    let problems = status::ask_controller(host, link, RoundStart::AsPlanned)
        .await
        .problems;
    for problem in problems
        .into_iter()
        .filter(|found| found.topic.is_none())
        .map(|found| found.problem)
    {
        let concern = Other.of(problem.group.as_ref().unwrap_or(&link.name), problem.to_string());
        let is_of_group = problem.group.is_some();
        if report
            .blockers
            .iter()
            .any(|known| *known == concern || (is_of_group && known.name == concern.name))
        {
            continue;
        }
        match is_of_group && names.is_empty() {
            true => report.blockers.push(concern),
            false => report.warnings.push(concern),
        }
    }
    report.topics.sort();
    report.blockers.dedup();
    report
}

async fn in_time<T>(
    deadline: Instant,
    what: &str,
    work: impl Future<Output = Result<T, Problem>>,
) -> Result<T, Problem> {
    until(deadline, work).await.unwrap_or_else(|| Err(too_slow(what)))
}

impl Scope<'_> {
    /// A broker answers the requests of one connection in order, so each part has connections of its own.
    fn connect(&self) -> Cluster {
        self.source
            .beside_with_limit(self.source.timeout(), RESPONSE_BYTES_MAX)
    }

    async fn records(&self) -> Result<Rehearsal, Problem> {
        let (source, names) = (
            self.connect(),
            Vec::from_iter(self.mirrors.iter().map(String::as_str)),
        );
        let levels = [Isolation::Committed, Isolation::Uncommitted];
        let earlier = Box::pin(source_ends::read(&source, &names, &levels)).await?.ends;
        let still_at = reactor::now() + STILL;
        // The source shows only the transactional ids that the link may describe. The others appear as producer ids.
        let open = until(still_at, self.source.transactions(&["Ongoing".to_owned()], None)).await;
        let open = open.and_then(Result::ok).unwrap_or_default().into_iter();
        let ids: BTreeMap<_, _> = open
            .map(|one| (ProducerId(one.producer_id), one.transactional_id))
            .lean_collect();
        reactor::sleep(still_at.saturating_since(reactor::now())).await;
        let mirrors = status::with_ends(self.host, self.image, self.link, |mark| mark.phase.copies()).await;
        let later = Box::pin(source_ends::read(&source, &names, &levels)).await?.ends;
        let mut report = Rehearsal::default();
        for mirror in mirrors
            .iter()
            .filter(|mirror| self.mirrors.contains(&mirror.name))
        {
            report.add_mirror(mirror, [&earlier, &later], &ids);
        }
        Ok(report)
    }

    async fn catalog(&self) -> Rehearsal {
        let (host, refresh) = (self.host, ConfigRefresh::Named(self.mirrors.clone()));
        let mut plan = Plan::new(&host.node, self.image, self.link, &self.topics, &refresh);
        plan.read_configs(&host.main, &host.node, &self.connect()).await;
        let (outcome, mut report) = (&plan.outcome, Rehearsal::default());
        let problems = outcome.problems_by_topic();
        let detail = |name: &str, otherwise: &str| {
            problems
                .get(name)
                .map_or(otherwise.to_owned(), ToString::to_string)
        };
        for name in self.mirrors.difference(&outcome.current) {
            report
                .blockers
                .push(NotCopied.of(name, detail(name, "The source has not sent the topic's configs.")));
        }
        for name in outcome.unmirrored.iter().filter(|_| self.is_whole_link) {
            if outcome.current.contains(name) {
                report.topics.push(name.clone());
                report
                    .blockers
                    .push(NotCopied.of(name, "The link has yet to create the mirror."));
            } else {
                report.blockers.push(TopicLeftBehind.of(
                    name,
                    detail(name, "`ringlog mirror status` shows why it has no mirror."),
                ));
            }
        }
        report
    }

    async fn groups(&self) -> Result<Rehearsal, Problem> {
        let (source, mut report) = (self.connect(), Rehearsal::default());
        let mut groups = source
            .groups(&[], &[])
            .await
            .map_err(|error| problem_of(&error))?;
        groups.lean_sort_by_key(|group| (group.coordinator, group.is_share()));
        let batches = groups
            .chunk_by(|one, next| (one.coordinator, one.is_share()) == (next.coordinator, next.is_share()));
        for batch in batches.flat_map(|batch| batch.chunks(GROUPS_PER_READ)) {
            let kind = if batch[0].is_share() {
                GroupType::Share
            } else {
                GroupType::Classic
            };
            let ids = Vec::from_iter(batch.iter().map(|group| group.id.as_str()));
            let answers = match source.find_commits(batch[0].coordinator, kind, &ids).await {
                Ok(answers) => answers,
                Err(AskError::Connection(ClientError::NotServed { .. })) => {
                    report.warnings.extend(
                        ids.iter()
                            .map(|id| GroupLeftBehind.of(id, "The source does not show its offsets.")),
                    );
                    continue;
                }
                Err(error) => return Err(problem_of(&error)),
            };
            for group in batch {
                let (id, is_selected) = (&group.id, self.topics.selection.has_group(&group.id));
                let Some(answer) = answers.get(id) else {
                    let silent = Other.of(id, "The source has not sent the group's offsets.");
                    report.blockers.extend(is_selected.then_some(silent));
                    continue;
                };
                match answer {
                    Ok(found)
                        if !found
                            .commits
                            .keys()
                            .any(|(topic, _)| self.mirrors.contains(topic)) => {}
                    Ok(_) if !is_selected => report
                        .warnings
                        .push(GroupLeftBehind.of(id, "The link does not select it.")),
                    Ok(found) if found.has_pending && !group.has_members() => {
                        report
                            .blockers
                            .push(OpenTransaction.of(id, "The group has offsets in an open transaction."));
                    }
                    Err(error)
                        if is_selected && error.code() == Some(ErrorCode::GroupAuthorizationFailed) =>
                    {
                        report.blockers.push(DeniedGroup.of(id, ""));
                    }
                    Err(error) if is_selected && error.code() != Some(ErrorCode::GroupIdNotFound) => {
                        report.blockers.push(Other.of(id, problem_of(error).to_string()));
                    }
                    Ok(_) | Err(_) => {}
                }
            }
        }
        Ok(report)
    }

    /// Checks the needs of clients in this cluster, besides records and offsets.
    async fn clients(&self, deadline: Instant) -> Rehearsal {
        let left = leftovers::find(&self.connect(), self.image, deadline).await;
        let (link, mut warnings) = (&self.link.name, Vec::new());
        match left.scram_users {
            Some(users) => warnings.extend(users.iter().map(|user| MissingUser.of(user, ""))),
            None => warnings.push(Other.of(
                link,
                "The source has not listed its SCRAM users. That needs DESCRIBE on the cluster, without which it also hides the groups \
                 that the link may not describe.",
            )),
        }
        match left.broker_configs {
            Some(configs) => {
                let differences = with_view(&self.host.node, self.image, |view| {
                    setting_differences(&configs, view)
                });
                warnings.extend(
                    differences
                        .into_iter()
                        .map(|(name, detail)| BrokerSetting.of(name, detail)),
                );
            }
            None => warnings.push(Other.of(
                link,
                "The source has not shown its broker settings. That needs DESCRIBE_CONFIGS on the cluster.",
            )),
        }
        Rehearsal {
            warnings,
            ..Rehearsal::default()
        }
    }
}
