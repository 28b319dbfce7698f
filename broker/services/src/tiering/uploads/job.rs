//! Carries out the actions of one partition until none is due.

use std::rc::Rc;

use shard::close_if_unused;
use shard::partition::Partition;
use tiered::bucket::Condition;
use tiered::format::{Manifest, Object};
use tiered::planted::{self, Bug};
use tiered::rules::{Action, Outcome, Survey};

use super::error::ActionError;
use super::leadership::{Leadership, wall_now};
use super::limits::Limits;
use super::segment;
use crate::tiering::takeover::take_over;

/// Starts the job of a partition whose log is open.
pub(super) fn start(limits: &Rc<Limits>, leadership: &Rc<Leadership>) {
    let job = Job::begin(limits, leadership);
    reactor::spawn(job.run()).detach();
}

/// Starts the job of a partition whose log is closed.
pub(super) fn start_visit(limits: &Rc<Limits>, leadership: &Rc<Leadership>) {
    let (job, limits) = (Job::begin(limits, leadership), limits.clone());
    limits.visit_count.set(limits.visit_count.get() + 1);
    let visit = async move {
        job.run().await;
        limits.visit_count.set(limits.visit_count.get() - 1);
    };
    reactor::spawn(visit).detach();
}

/// A partition has at most one.
struct Job {
    limits: Rc<Limits>,
    leadership: Rc<Leadership>,
}

impl Job {
    fn begin(limits: &Rc<Limits>, leadership: &Rc<Leadership>) -> Job {
        leadership.has_job.set(true);
        Job {
            limits: limits.clone(),
            leadership: leadership.clone(),
        }
    }

    async fn run(self) {
        let (limits, leadership) = (&*self.limits, &*self.leadership);
        let (shard, key) = (&limits.shard, &leadership.key);
        let mut has_opened = false;
        loop {
            // The wait comes before the decision, so that a deletion never rests on an old session or an old configuration.
            let turn = limits.request_turn().await;
            has_opened |= shard.partitions.opened(key).is_none();
            let Some(partition) = shard
                .visit(key)
                .await
                .ok()
                .filter(|partition| leadership.holds(partition))
            else {
                leadership.postpone();
                break;
            };
            let Some((action, policy)) = leadership.poll_action(limits, &partition) else {
                break;
            };
            // Uploads have limits of their own.
            let _turn = (!matches!(action, Action::Upload { .. })).then_some(turn);
            let result = self.carry_out(partition, &action).await;
            self.count(&action, &result);
            leadership.handle_result(limits, &policy, action, result);
        }
        if has_opened {
            close_if_unused(shard, key).await;
        }
        leadership.has_job.set(false);
    }

    async fn carry_out(&self, partition: Rc<Partition>, action: &Action) -> Result<Outcome, ActionError> {
        let catalog = &self.leadership.catalog;
        let (bucket, folder) = (&catalog.bucket, &catalog.folder);
        // A log can neither close nor move while its partition is held, and the bucket may hang.
        let held = matches!(action, Action::Roll | Action::Confirm(..)).then_some(partition);
        match (action, held) {
            (Action::Roll, Some(partition)) => {
                partition.log.roll(wall_now()).await?;
            }
            (Action::Confirm(start, part), Some(partition)) => {
                if partition.log.start_offset() < *start {
                    partition.log.follow_log_start(*start)?;
                    partition.log_start_moved();
                }
                partition.confirm_remote(*part).await?;
                if partition.log.remote_part() != Some(*part) {
                    return Err(ActionError::Unconfirmed);
                }
            }
            (Action::Roll | Action::Confirm(..), None) => {}
            (Action::Read, _) => return Ok(Outcome::Read(catalog.manifest().await?)),
            (Action::TakeOver(claim), _) => {
                return Ok(Outcome::TakenOver(
                    take_over(&self.limits.remote, catalog, *claim).await?,
                ));
            }
            (Action::Write(manifest, version), _) => {
                let (key, manifest) = (folder.manifest(), manifest.clone());
                let bytes = reactor::background_low_priority(move || manifest.encode()).await;
                if planted::is(Bug::UnconditionalWrite) {
                    let _read_back_after_the_failure_below = bucket.put(&key, bytes.clone()).await;
                }
                let written = bucket
                    .put_if(&key, bytes, Condition::Matches(version.clone()))
                    .await;
                return Ok(Outcome::Written(written.map_err(ActionError::of("write", &key))?));
            }
            (
                &Action::Upload {
                    name,
                    is_first,
                    size_bytes,
                },
                _,
            ) => {
                let _memory = self.limits.upload_turn(size_bytes).await;
                let uploaded = segment::upload(&self.limits, &self.leadership, name, is_first).await?;
                return Ok(uploaded.map_or(Outcome::Done, Outcome::Uploaded));
            }
            (Action::WritePage(name, page), _) => {
                let key = folder.page(*name);
                bucket
                    .put(&key, page.encode())
                    .await
                    .map_err(ActionError::of("write", &key))?;
            }
            (Action::ReadPage(page), _) => return Ok(Outcome::PageRead(catalog.page(page).await?)),
            (Action::Delete(objects), _) => {
                let keys = objects
                    .iter()
                    .flat_map(|object| folder.keys_of(*object))
                    .collect();
                bucket
                    .delete(keys)
                    .await
                    .map_err(ActionError::of("delete objects in", folder.as_str()))?;
            }
            (Action::Survey(manifest), _) => return Ok(Outcome::Surveyed(self.orphans(manifest).await?)),
        }
        Ok(Outcome::Done)
    }

    async fn orphans(&self, manifest: &Manifest) -> Result<Vec<Object>, ActionError> {
        let catalog = &self.leadership.catalog;
        let prefix = catalog.folder.prefix();
        let listed = catalog
            .bucket
            .list(&prefix)
            .await
            .map_err(ActionError::of("list", &prefix))?;
        let (folder, own) = (catalog.folder.clone(), manifest.clone());
        let begin = move || {
            Survey::new(
                &own,
                listed.iter().filter_map(|listed| folder.object_of(&listed.key)),
            )
        };
        let mut survey = reactor::background_low_priority(begin).await;
        for page in &manifest.pages {
            if !survey.acquit_unread(page) {
                survey.acquit(&catalog.page(page).await?);
            }
            reactor::yield_turn().await;
        }
        Ok(survey.into_orphans())
    }

    fn count(&self, action: &Action, result: &Result<Outcome, ActionError>) {
        let counters = self.limits.remote.counters.topic(&self.leadership.topic);
        match (action, result) {
            (Action::Upload { .. }, Ok(Outcome::Uploaded(uploaded))) => {
                counters.copy_requests.add(1);
                counters.copy_bytes.add(uploaded.entry.size_bytes);
            }
            (Action::Upload { .. }, Err(_)) => counters.copy_requests.add(1),
            (Action::Delete(objects), _) => counters.delete_requests.add(objects.len() as u64),
            _ => {}
        }
        match (action, result) {
            (_, Ok(_)) => {}
            (Action::Delete(_) | Action::Survey(_) | Action::ReadPage(_), Err(_)) => {
                counters.delete_errors.add(1)
            }
            (_, Err(_)) => counters.copy_errors.add(1),
        }
    }
}
