//! Work of the active controller: decide groups of calls, append, publish, answer; act on deadlines.

use std::time::Duration;

use engine::planted::{self, Bug};
use futures_util::future::{Either, select};
use reactor::oneshot;
use types::{ControllerEpoch, ErrorCode, Offset};

use super::follower::{cannot_follow, hides_leader};
use super::log_writes::Obstacle;
use super::port::{Call, CallError, Decided, Outcome, ServiceFault};
use super::probe;
use super::runner::{Ended, Predecessor, Runner};
use crate::controller::{
    ApiError, LeadershipChange, QuorumStart, Request, Response, has_log_ended, skip_producer_ids_at_start,
};
use crate::image::{ClusterImage, Delta, MetadataPosition};
use crate::record::{AbortTransactionRecord, Record};
use crate::store::{AppendError, Appended, MetaLog, Plan};

/// How long callers wait for the store. The append itself continues until its result is certain.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between two tries to write to a store that rejects writes.
const REJECTED_RETRY: Duration = Duration::from_secs(1);
/// Size of a record of a new topic or partition. That of a partition with three replicas has 130 bytes.
const CREATION_RECORD_BYTES: usize = 200;

/// A group of calls. Each was decided against the image that the previous one led to.
struct Group {
    plan: Plan,
    image: ClusterImage,
    delta: Delta,
    answers: Vec<Answer>,
}

/// An answer that is sent once its decision is durable and published.
struct Answer {
    to: oneshot::Sender<Outcome>,
    result: Result<Response, CallError>,
}

/// Why a group of decisions was not committed.
enum CommitError {
    /// The store rejects writes: nothing was written; the next group may succeed.
    Refused(AppendError),
    /// This member is no longer the controller. The next one aborts whatever part of the group is in the log.
    Deposed,
    Fault(ServiceFault),
}

impl Runner {
    /// A new controller's first steps: read the whole log, and abort a transaction that its predecessor left
    /// open.
    pub(super) async fn take_over(
        &mut self,
        epoch: ControllerEpoch,
        predecessor: Option<Predecessor>,
    ) -> Result<(), ServiceFault> {
        self.catch_up().await?;
        // A member that was suspended after its election can find the records of its successor.
        if self.seen.image.position().epoch > epoch || self.seen.has_ended() {
            return Ok(());
        }
        let mut abort = Vec::new();
        if self.seen.assembler.is_open() {
            let record = AbortTransactionRecord {
                reason: Some("the controller that began it has failed".to_owned()),
                ..AbortTransactionRecord::default()
            };
            abort.push(Record::from(record));
        }
        let mut first = abort.clone();
        let mut bootstrap = self.watch.controller().bootstrap(&self.seen.image);
        if !bootstrap.is_empty()
            && let Some(formatted) = self.state.log().bootstrap_records().map_err(cannot_follow)?
        {
            bootstrap = formatted;
        }
        if !bootstrap.is_empty() {
            bootstrap.extend(self.first_records.iter().cloned());
        } else if !self.watch.is_registered(&self.seen.image) {
            // A restore stops all voters, so its first controller is never registered yet.
            let skip = skip_producer_ids_at_start(&self.seen.image, reactor::random_u64());
            bootstrap.push(skip);
            // Nothing awaits between here and the append, so the batch gets this offset.
            if let MetaLog::Quorum(log) = self.state.log() {
                let (offset, random) = (log.next_offset(), reactor::random_u64() as u32);
                bootstrap.push(QuorumStart { offset, random }.record(&self.seen.image));
            }
        }
        let (image, delta) = self.seen.image.apply(&bootstrap).map_err(cannot_follow)?;
        first.extend(bootstrap);
        let mut offset = Offset(self.seen.next.0 - 1);
        if !first.is_empty() {
            match self.append(epoch, &first, &mut Vec::new()).await {
                Ok(appended) => offset = appended.last_offset,
                Err(AppendError::Fenced { .. }) => return Ok(()),
                // The controller can decide nothing before these records are written. This member or another
                // one campaigns again.
                Err(error @ (AppendError::NoSpace { .. } | AppendError::Denied(_))) if !self.is_alone => {
                    tracing::warn!(%error, epoch = epoch.0, "the store rejected the controller's first records; resigning");
                    self.state.log().resign(epoch).await;
                    return Ok(());
                }
                Err(error) => return Err(error.into()),
            }
        }
        if !abort.is_empty() {
            // Only once the abort is in the log: otherwise other members would count the next records to the
            // transaction.
            let _aborted = self.seen.assembler.push(abort);
        }
        self.appended(MetadataPosition { offset, epoch }, image, delta)
            .await;
        self.watch.took_over(&self.seen.image, predecessor);
        tracing::info!(
            epoch = epoch.0,
            offset = offset.0,
            topics = self.seen.image.topic_count(),
            partitions = self.seen.image.partition_count(),
            "this node is the controller"
        );
        let acls = self.seen.image.acls().len();
        if acls > 0 && !self.watch.controller().has_authorizer(&self.seen.image) {
            tracing::warn!(
                count = acls,
                "access control entries have no effect, because authorizer.class.name is not set"
            );
        }
        let tokens = self.seen.image.delegation_tokens().len();
        if tokens > 0 && !self.watch.controller().has_delegation_tokens() {
            tracing::warn!(
                count = tokens,
                "delegation tokens have no effect, because delegation.token.secret.key is not set"
            );
        }
        self.state.set_leading(Some(epoch));
        if let Some(peers) = &self.peers {
            // A refused connection ends the wait for a broker long before its session does. This process may be a copy, so only its
            // registration ends the wait for its own predecessor.
            let suspected = self.watch.suspect_outage(&self.seen.image).into_iter();
            for broker in suspected.filter(|id| *id != self.state.me.id) {
                probe::begin(&self.state, &self.watch, peers, broker);
            }
        }
        Ok(())
    }

    /// Appends, however long the store takes. After [`STORE_TIMEOUT`] the callers in `answers` get
    /// `Undecided`.
    async fn append(
        &self,
        epoch: ControllerEpoch,
        batch: &[Record],
        answers: &mut Vec<Answer>,
    ) -> Result<Appended, AppendError> {
        let (log, log_writes) = (self.state.log(), self.state.metrics().log_writes());
        let append = Box::pin(log.append(epoch, batch));
        let appended = match select(append, Box::pin(reactor::sleep(STORE_TIMEOUT))).await {
            Either::Left((appended, _)) => appended,
            Either::Right(((), append)) => {
                tracing::warn!("the store does not answer; changes to the cluster wait for it");
                log_writes.set(Obstacle::SlowAppend, Some("the store has not answered an append"));
                fail(std::mem::take(answers), &CallError::Undecided);
                let appended = append.await;
                log_writes.set(Obstacle::SlowAppend, None);
                appended
            }
        };
        if appended.is_ok() {
            log_writes.appended();
        }
        log_writes.set(Obstacle::Refused, log.refusal().as_deref());
        appended
    }

    /// This controller's decisions are in the log up to `position`: publishes them.
    async fn appended(&mut self, position: MetadataPosition, image: ClusterImage, delta: Delta) {
        self.seen.next = position.offset.next();
        let changes = LeadershipChange::between(&self.seen.image, &image, &delta);
        self.seen.image = image.at(position);
        // At once, because heartbeats are answered beside this task, and the next store may have a controller in a moment.
        if self.seen.has_ended() && !planted::is(Bug::EndedLogIsLed) {
            self.state.set_leading(None);
        }
        self.publish_image(delta).await;
        self.watch.leaderships_changed(&changes, position.offset);
    }

    pub(super) async fn lead(&mut self, epoch: ControllerEpoch) -> Result<Ended, ServiceFault> {
        loop {
            let (state, watch, queue) = (self.state.clone(), self.watch.clone(), self.queue.clone());
            let changed = state.changed().notified();
            let due_changed = watch.changed().notified();
            if state.leading().is_none() {
                return Ok(Ended::Moved);
            }
            if state.is_stopping() {
                queue.close();
            }
            if state.controller().is_some_and(|known| known.epoch > epoch)
                || state.relocation.is_left_behind()
            {
                return Ok(Ended::Deposed);
            }
            // A deadline that has passed stays due. Without a pause, a store that rejects writes would be
            // asked in a tight loop.
            let not_before = self.refused_until.filter(|until| reactor::now() < *until);
            if not_before.is_none()
                && let Some(ended) = self.tick(epoch).await?
            {
                return Ok(ended);
            }
            let not_before = self.refused_until;
            let due = async {
                match watch.next_deadline() {
                    Some(at) => {
                        let at = not_before.map_or(at, |not_before| at.max(not_before));
                        reactor::sleep(at.saturating_since(reactor::now())).await;
                    }
                    None => std::future::pending().await,
                }
            };
            let anything = select(Box::pin(due), select(Box::pin(changed), Box::pin(due_changed)));
            let group = match select(Box::pin(queue.group()), anything).await {
                Either::Left((Some(calls), _)) => calls,
                Either::Left((None, _)) => return Ok(Ended::Stopped),
                Either::Right(_) => continue,
            };
            if let Some(ended) = self.serve(epoch, group).await? {
                return Ok(ended);
            }
        }
    }

    /// Decides what is due by now, such as fencing silent brokers.
    async fn tick(&mut self, epoch: ControllerEpoch) -> Result<Option<Ended>, ServiceFault> {
        let records = self.watch.tick(&self.seen.image, self.seen.next);
        if records.is_empty() {
            return Ok(None);
        }
        let mut plan = Plan::within(self.state.log().batch_bytes_max());
        let (image, delta) = match self.seen.image.apply(&records) {
            Ok(applied) => applied,
            Err(error) => {
                inconsistent_decision(error);
                return Ok(None);
            }
        };
        if let Err(error) = plan.push(&records) {
            tracing::error!(%error, "the controller's record is too large");
            return Ok(None);
        }
        let group = Group {
            plan,
            image,
            delta,
            answers: Vec::new(),
        };
        self.finish(epoch, group).await
    }

    async fn serve(
        &mut self,
        epoch: ControllerEpoch,
        calls: Vec<Call>,
    ) -> Result<Option<Ended>, ServiceFault> {
        let group = self.decide(calls);
        if has_log_ended(&group.image)
            && !group.plan.is_empty()
            && let Err(why) = self.state.relocation.upload(&group.image, epoch).await
        {
            tracing::warn!(
                why,
                "the next store has not taken the metadata; it stays in this one"
            );
            let text = format!("The next store has not taken the metadata, so nothing has changed: {why}");
            fail(
                group.answers,
                &ApiError::new(ErrorCode::KafkaStorageError, text).into(),
            );
            return Ok(None);
        }
        self.finish(epoch, group).await
    }

    /// Commits a group, then answers its callers.
    async fn finish(&mut self, epoch: ControllerEpoch, group: Group) -> Result<Option<Ended>, ServiceFault> {
        let Group {
            plan,
            image,
            delta,
            mut answers,
        } = group;
        if !plan.is_empty() {
            match self.commit(epoch, &plan, (image, delta), &mut answers).await {
                Ok(()) => {
                    self.refused_until = None;
                    let (log, image) = (self.state.log(), self.seen.image.clone());
                    self.snapshots.make_if_due(&log, &image);
                }
                Err(CommitError::Refused(error)) => {
                    let is_first = self.refused_until.is_none();
                    self.refused_until = Some(reactor::now() + REJECTED_RETRY);
                    if is_first {
                        tracing::warn!(%error, "changes to the cluster are rejected");
                    }
                    fail(answers, &CallError::Refused(rejected_write(&error)));
                    return Ok(None);
                }
                Err(CommitError::Deposed) => {
                    fail(answers, &CallError::NoController);
                    return Ok(Some(Ended::Deposed));
                }
                Err(CommitError::Fault(fault)) => {
                    fail(answers, &CallError::Fault(fault.clone()));
                    return Err(fault);
                }
            }
        }
        let offset = self.seen.image.position().offset;
        for answer in answers {
            answer.send(offset);
        }
        Ok(None)
    }

    fn decide(&self, calls: Vec<Call>) -> Group {
        let mut group = Group {
            plan: Plan::within(self.state.log().batch_bytes_max()),
            image: self.seen.image.clone(),
            delta: Delta::default(),
            answers: Vec::with_capacity(calls.len()),
        };
        for call in calls {
            // The next store's controller decides the calls behind the end of the log. The end itself may fail, so it is decided alone.
            let is_over = has_log_ended(&group.image) && !planted::is(Bug::EndedLogIsLed);
            if is_over || (matches!(call.request, Request::Store(_)) && !group.answers.is_empty()) {
                self.queue.push(call);
                continue;
            }
            let Call { request, answer } = call;
            let next_offset = self.seen.next.saturating_add(group.plan.record_count() as i64);
            let decision = self.watch.decide(request, &group.image, next_offset);
            let result = decision.map_err(CallError::from).and_then(|decision| {
                if !decision.records.is_empty() {
                    self.check_space(&decision.records, &group)?;
                    let (image, delta) = group
                        .image
                        .apply(&decision.records)
                        .map_err(inconsistent_decision)?;
                    // The other brokers would see a leader between two batches, and this one publishes the whole group.
                    if hides_leader([&self.seen.image, &group.image, &image], &delta)
                        && !group.plan.stays_one_batch(&decision.records)
                    {
                        return Err(CallError::Busy);
                    }
                    group.plan.push(&decision.records).map_err(too_large)?;
                    group.image = image;
                    group.delta.merge(delta);
                }
                Ok(decision.response)
            });
            group.answers.push(Answer { to: answer, result });
        }
        group
    }

    /// Rejects new partitions that would use up the space of the log on a full disk. Otherwise clients that
    /// create topics could keep the operator from deleting any, and the broker from starting again.
    fn check_space(&self, records: &[Record], before: &Group) -> Result<(), ApiError> {
        // A failover raises the leader epochs of existing partitions with the same kind of record, and must not be rejected.
        let creates = records.iter().any(|record| {
            matches!(record, Record::Partition(new) if before.image.partition(new.topic_id, new.partition_id).is_none())
        });
        let bytes = (before.plan.record_count() + records.len()) * CREATION_RECORD_BYTES;
        if creates && !self.state.log().has_space_to_grow(bytes as u64) {
            return Err(rejected_write(&AppendError::NoSpace { bytes }));
        }
        Ok(())
    }

    async fn commit(
        &mut self,
        epoch: ControllerEpoch,
        plan: &Plan,
        (image, delta): (ClusterImage, Delta),
        answers: &mut Vec<Answer>,
    ) -> Result<(), CommitError> {
        let mut last = None;
        for batch in plan.batches() {
            last = loop {
                match self.append(epoch, batch, answers).await {
                    Ok(appended) => break Some(appended.last_offset),
                    Err(error @ (AppendError::NoSpace { .. } | AppendError::Denied(_))) => {
                        if last.is_none() {
                            return Err(CommitError::Refused(error));
                        }
                        // The log has the first part of the change, so the rest must follow. Wait, as for a
                        // store that does not answer.
                        fail(std::mem::take(answers), &CallError::Undecided);
                        reactor::sleep(REJECTED_RETRY).await;
                    }
                    // Part of a change may be in the log; the next controller aborts it.
                    Err(AppendError::Fenced { .. }) => return Err(CommitError::Deposed),
                    Err(error) => return Err(CommitError::Fault(error.into())),
                }
            };
        }
        self.state.metrics().appended(plan);
        let offset = last.unwrap_or(self.seen.image.position().offset);
        self.appended(MetadataPosition { offset, epoch }, image, delta)
            .await;
        Ok(())
    }
}

impl Answer {
    fn send(self, offset: Offset) {
        // The client may have gone; its change is made all the same.
        let _ = self
            .to
            .send(self.result.map(|response| Decided { response, offset }));
    }
}

/// The decision does not fit the image it was made from: a bug in the rules. This request is rejected; the
/// rest of the group and the image are unaffected.
fn inconsistent_decision(error: crate::image::ApplyError) -> ApiError {
    tracing::error!(%error, "a decision is inconsistent with the image");
    debug_assert!(false, "a decision is inconsistent with the image: {error}");
    ApiError::new(ErrorCode::UnknownServerError, error.to_string())
}

fn too_large(error: crate::store::RecordTooLarge) -> ApiError {
    ApiError::new(ErrorCode::PolicyViolation, error.to_string())
}

fn rejected_write(error: &AppendError) -> ApiError {
    ApiError::new(ErrorCode::KafkaStorageError, error.to_string())
}

fn fail(answers: Vec<Answer>, why: &CallError) {
    for mut answer in answers {
        // A rejected request had written nothing, so its answer stays.
        if answer.result.is_ok() {
            answer.result = Err(why.clone());
        }
        answer.send(Offset::NONE);
    }
}
