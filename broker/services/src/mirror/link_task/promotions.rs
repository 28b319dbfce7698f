//! Looks at the mirrors and the source until `mirror::promotion` finds nothing missing, and then completes the promotion.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Cluster;
use config::{MirrorLink, MirrorPhase};
use metadata::controller::{Completion, MirrorChange, mirror_link, mirror_topics};
use mirror::promotion::{Promotion, PromotionSnapshot, Step};
use mirror::{ObservedMirror, Problem, SourceEnds};
use types::{LeaderEpoch, LeanSort, Offset};

use super::reports::Subtask;
use super::source_ends::{self, Isolation};
use super::task::LinkTask;
use crate::mirror::host::Host;
use crate::mirror::{local, status};

/// The pause after a snapshot lasts as long as that snapshot, within these bounds. A promotion may wait for hours.
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(2);

#[derive(Default)]
struct Promotions {
    by_generation: BTreeMap<u64, Promotion>,
    source: Option<Cluster>,
}

pub async fn run(host: &Host, link_task: &LinkTask) {
    loop {
        link_task.until(|view| !view.promoting.is_empty()).await;
        let mut promotions = Promotions::default();
        while !link_task.view().promoting.is_empty() {
            let (view, began) = (link_task.view(), reactor::now());
            let waits_for = promotions.advance(host, link_task, &view.link).await;
            host.reports.set_waits(&view.link, Subtask::Promotions, waits_for);
            reactor::sleep(reactor::now().saturating_since(began).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        }
        host.reports
            .set_waits(&link_task.view().link, Subtask::Promotions, Vec::new());
    }
}

impl Promotions {
    /// Returns what each topic still waits for.
    async fn advance(
        &mut self,
        host: &Host,
        link_task: &LinkTask,
        link: &MirrorLink,
    ) -> Vec<(String, String)> {
        let (began, rounds) = (reactor::now(), link_task.rounds.borrow().clone());
        let Some(image) = local::image(&host.main).await else {
            return Vec::new();
        };
        let mut mirrors =
            status::with_ends(host, &image, link, |mark| mark.phase == MirrorPhase::Promoting).await;
        let source = self.source_ends(host, link, &mirrors).await;
        let ended = reactor::now();

        let is_closed = mirror_link(&image, &link.name).is_some_and(|link| link.is_closed);
        let mut copying_count = mirror_topics(&image, &link.name)
            .filter(|(_, mark)| mark.phase.copies())
            .count();
        mirrors.lean_sort_by_key(|mirror| mirror.mark.generation);
        let mut earlier = std::mem::take(&mut self.by_generation);
        let mut waits_for = Vec::new();
        for mirrors in mirrors.chunk_by(|one, next| one.mark.generation == next.mark.generation) {
            let generation = mirrors[0].mark.generation;
            let mut promotion = earlier.remove(&generation).unwrap_or_default();
            let step = promotion.handle_snapshot(&PromotionSnapshot {
                began,
                ended,
                mirrors,
                source: source.as_ref(),
                ends_link: is_closed && mirrors.len() == copying_count,
                rounds: &rounds,
            });
            self.by_generation.insert(generation, promotion);
            let reasons = match step {
                Step::Wait {
                    reasons,
                    starts_rounds,
                } => {
                    if starts_rounds {
                        link_task.begin_rounds();
                    }
                    reasons
                }
                Step::Complete(ends) => match complete(host, link, mirrors, ends).await {
                    Ok(()) => {
                        copying_count -= mirrors.len();
                        Vec::new()
                    }
                    Err(reason) => vec![reason; mirrors.len()],
                },
            };
            waits_for.extend(mirrors.iter().map(|mirror| mirror.name.clone()).zip(reasons));
        }
        waits_for
    }

    async fn source_ends(
        &mut self,
        host: &Host,
        link: &MirrorLink,
        mirrors: &[ObservedMirror],
    ) -> Result<SourceEnds, Problem> {
        let source = host.source(link, self.source.take()).await?;
        let names = Vec::from_iter(mirrors.iter().map(|mirror| mirror.name.as_str()));
        let levels = [Isolation::Committed, Isolation::Uncommitted];
        let reading = Box::pin(source_ends::read(&source, &names, &levels)).await?;
        self.source = (!reading.has_lost_source).then_some(source);
        Ok(reading.ends)
    }
}

/// The controller rejects evidence that an election or a cancellation has outdated. The next snapshot then gathers it again.
async fn complete(
    host: &Host,
    link: &MirrorLink,
    mirrors: &[ObservedMirror],
    ends: Vec<Vec<(LeaderEpoch, Offset)>>,
) -> Result<(), String> {
    let completions = mirrors.iter().zip(ends).map(|(mirror, ends)| Completion {
        topic_id: mirror.id,
        generation: mirror.mark.generation,
        ends: ends.into_iter().map(Some).collect(),
    });
    let change = MirrorChange::Complete(completions.collect());
    host.change(link, change).await.map_err(|error| {
        format!("Nothing is missing, but the controller has not yet completed the promotion ({error}).")
    })?;
    for mirror in mirrors {
        tracing::info!(
            link = link.name,
            topic = mirror.name,
            "mirror promoted: the topic takes writes"
        );
    }
    Ok(())
}
