//! The steps of a comparison.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{AskError, Cluster, is_lasting_stop, retry};
use config::MirrorLink;
use futures_util::{StreamExt, stream};
use mirror::ProblemKind;

use super::partition::PartitionPair;
use super::settling::{Subject, Unsettled};
use super::state::State;
use super::{Difference, MIRROR, Report, SOURCE};
use crate::number::counted;
use crate::{Error, listed};

pub struct Comparison {
    pub link: String,
    /// Empty: all topics.
    pub topics: Vec<String>,
    /// How long the link may take to copy a change of topics, configs, log starts, group offsets or ACLs.
    pub wait: Duration,
    pub skips_records: bool,
    pub skips_groups: bool,
    pub skips_acls: bool,
}

/// A guess: enough to hide the round trip between regions. Each takes up to 60 MB for its keys.
const PARTITIONS_AT_ONCE: usize = 8;
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Each asks for one config, so the response is small.
const TOPICS_PER_REQUEST: usize = 1_000;

impl Comparison {
    /// `progress` gets the current step.
    #[reactor::boxed(?Send)]
    pub async fn run(
        &self,
        source: &Cluster,
        mirror: &Cluster,
        link: &MirrorLink,
        progress: &dyn Fn(String),
    ) -> Result<Report, Error> {
        let (clusters, selection) = ([source, mirror], link.selection().map_err(Error::Mirror)?);
        let look = async |config_topics: Option<BTreeSet<String>>| {
            retry(mirror.timeout(), async || {
                State::read(self, clusters, &selection, config_topics.as_ref()).await
            })
            .await
        };
        let mut state = look(None).await?;
        let is_known = |name: &String| {
            state.phases.contains_key(name)
                || state.values.contains_key(&Subject::PartitionCount(name.clone()))
        };
        if let Some(topic) = self.topics.iter().find(|name| !is_known(name)) {
            return Err(Error::Usage(format!("link {} has no topic {topic}", self.link)));
        }
        let mut report = Report::default();
        for subject in state.values.keys() {
            report.group_offset_count += usize::from(matches!(subject, Subject::GroupOffset { .. }));
            report.acl_count += usize::from(matches!(subject, Subject::Acl(_)));
        }
        let (mut unsettled, began) = (Unsettled::new(std::mem::take(&mut state.values)), reactor::now());
        while unsettled.count() > 0
            && !state.status.link.is_paused
            && reactor::now().saturating_since(began) < self.wait
        {
            progress(format!(
                "waiting for the link to copy {}",
                counted(unsettled.count(), "change")
            ));
            reactor::sleep(LOOK_INTERVAL).await;
            state = look(Some(unsettled.topics_with_configs())).await?;
            unsettled.handle_look(&state.values);
        }
        report.partition_count = state.partitions.len();
        report.not_compared.append(&mut state.not_compared);
        report.not_compared.extend(self.left_out(&state));
        if !self.skips_records {
            compare_records(clusters, &state, &mut report, progress).await?;
        }
        self.stops(&state)
            .chain(unsettled.differences())
            .for_each(|difference| report.add(difference));
        report.differences.sort_unstable();
        Ok(report)
    }

    pub(super) fn has_topic(&self, name: &String) -> bool {
        self.topics.is_empty() || self.topics.contains(name)
    }

    fn left_out(&self, state: &State) -> impl Iterator<Item = String> {
        let has_promoted = state.phases.values().any(|phase| !phase.copies());
        let parts = [
            (self.skips_records, "Records, because of --no-records."),
            (self.skips_groups, "Group offsets, because of --no-groups."),
            (self.skips_acls, "ACLs, because of --no-acls."),
            (has_promoted, "The configs of topics that no longer copy."),
            (
                true,
                "Quotas, and configs that do not follow the source, such as min.insync.replicas.",
            ),
        ];
        let parts = parts.into_iter().filter(|(is_left_out, _)| *is_left_out);
        parts.map(|(_, text)| text.to_owned())
    }

    /// The records that such a topic lacks are no lag, because they will never arrive.
    fn stops(&self, state: &State) -> impl Iterator<Item = Difference> {
        use ProblemKind::{Corrupt, OldFormat, SourceReplaced};
        let topics = state
            .status
            .topics
            .iter()
            .filter(|topic| self.has_topic(&topic.name));
        topics.filter_map(|topic| {
            let problem = topic.problem.as_ref()?;
            let lasts =
                is_lasting_stop(problem.kind) || matches!(problem.kind, Corrupt | OldFormat | SourceReplaced);
            lasts.then(|| Difference::of_topic("stopped", &topic.name, &problem.cause))
        })
    }
}

async fn compare_records(
    clusters: [&Cluster; 2],
    state: &State,
    report: &mut Report,
    progress: &dyn Fn(String),
) -> Result<(), AskError> {
    let names = Vec::from_iter(state.phases.keys().map(String::as_str));
    let mut compacted = BTreeSet::new();
    for cluster in clusters {
        for names in names.chunks(TOPICS_PER_REQUEST) {
            compacted
                .extend(retry(cluster.timeout(), async || compacted_topics(cluster, names).await).await?);
        }
    }
    let excused_key_count = Cell::new(0);
    let pairs = state
        .partitions
        .iter()
        .map(|((topic, index), bounds)| PartitionPair {
            clusters,
            topic,
            index: *index,
            bounds: *bounds,
            phase: state.phases[topic],
            is_compacted: compacted.contains(topic),
            excused_key_count: &excused_key_count,
        });
    let compared = stream::iter(pairs).map(|pair| async move { (pair.compare().await, pair) });
    let mut compared = compared.buffer_unordered(PARTITIONS_AT_ONCE).enumerate();
    let mut beyond: BTreeMap<&str, (usize, BTreeSet<&str>)> = BTreeMap::new();
    while let Some((done, (outcome, pair))) = compared.next().await {
        progress(format!(
            "compared {} of {}",
            done + 1,
            counted(state.partitions.len(), "partition")
        ));
        let (range, difference) = outcome?;
        report.offset_count += range.end.saturating_sub(range.start).max(0).unsigned_abs();
        if let Some(difference) = difference {
            report.add(difference);
        }
        let source_end = pair.bounds[SOURCE].end;
        if state.ends_at_promotion.contains(pair.topic) && source_end > range.end {
            let text = format!(
                "the source has got the offsets {} to {} after the promotion",
                range.end,
                source_end - 1
            );
            report.add(Difference::of_partition("log_end", pair.topic, pair.index, &text));
        }
        let reasons: &[(usize, &str)] = match pair.phase.copies() {
            true => &[(SOURCE, "The lag and open transactions")],
            false => &[
                (SOURCE, "Records that have stayed on the source"),
                (MIRROR, "Records that were written here"),
            ],
        };
        for (side, reason) in reasons {
            if let Ok(count @ 1..) = usize::try_from(pair.bounds[*side].end.saturating_sub(range.end)) {
                let (sum, topics) = beyond.entry(*reason).or_default();
                *sum = sum.saturating_add(count);
                topics.insert(pair.topic);
            }
        }
    }
    if let count @ 1.. = excused_key_count.get() {
        let keys = counted(count, "key");
        report.not_compared.push(format!(
            "{keys} that one cluster lacks, and may have deleted since the promotion."
        ));
    }
    for (reason, (count, topics)) in beyond {
        let topics = listed("topic", &Vec::from_iter(topics));
        report
            .not_compared
            .push(format!("{reason}: {} of {topics}.", counted(count, "offset")));
    }
    Ok(())
}

async fn compacted_topics(cluster: &Cluster, names: &[&str]) -> Result<Vec<String>, AskError> {
    let mut compacted = Vec::new();
    for (name, configs) in cluster.topic_configs(names, Some(&["cleanup.policy"])).await? {
        if configs?
            .iter()
            .filter_map(|config| config.value.as_ref())
            .any(|policy| policy.contains("compact"))
        {
            compacted.push(name);
        }
    }
    Ok(compacted)
}
