//! Taking over, appending and resigning.

use std::rc::Rc;
use std::time::Duration;

use types::{ControllerEpoch, Offset, Timestamp};
use uuid::Uuid;

use super::entry;
use super::log::{Accepted, Leading, Shared, StoreBackoff, StoreMetaLog};
use super::outage::no_space;
use super::value::{self, Epoch, Epochs, Head};
use crate::record::Record;
use crate::store::batch::{self, Control, LogBatch};
use crate::store::error::AppendError;
use crate::store::kv::{KeyValue, Outcome, Rejection, Step, StoreError, Transaction, Version};
use crate::store::meta_log::{Appended, LeadError, Leadership};

/// How long [`StoreMetaLog::lead`] asks an unavailable store for the controller before it writes anything.
const ASK_MAX: Duration = Duration::from_secs(5);
/// Tries of a resignation without an answer. The successors will notice by themselves.
const RESIGN_TRIES: u32 = 5;

/// The controller and the end of the log, read at about the same time.
struct Seen {
    epochs: Epochs,
    epoch_version: Version,
    controller: Option<(Leadership, Version)>,
    head: Head,
    head_version: Version,
}

/// The certain result of a transaction.
enum Settled {
    Done(Vec<Option<Version>>),
    /// No sending took effect, or one before the rejected one did.
    Refused,
    LeaseLost,
    TooLarge,
    /// The store rejects writes, for this reason.
    Closed(String),
}

/// The result of an append, read from the store.
enum Found {
    /// The append succeeded. Has the head's version if this member still leads.
    Happened(Option<Version>),
    /// The log is unchanged.
    Nothing,
    Fenced(ControllerEpoch),
}

impl StoreMetaLog {
    /// See [`crate::store::MetaLog::lead`].
    pub async fn lead(&self, predecessor: Option<ControllerEpoch>) -> Result<ControllerEpoch, LeadError> {
        let shared = Rc::clone(self.shared());
        // Runs as a task, so that a caller that stops waiting does not leave an attempt with an uncertain
        // result.
        let task = reactor::spawn(async move {
            let _turn = shared.turn().await;
            shared.take_over(predecessor).await
        });
        task.await
    }

    /// See [`crate::store::MetaLog::append`].
    pub async fn append(&self, epoch: ControllerEpoch, records: &[Record]) -> Result<Appended, AppendError> {
        let shared = Rc::clone(self.shared());
        let records = records.to_vec();
        let task = reactor::spawn(async move {
            let _turn = shared.turn().await;
            shared.append(epoch, records).await
        });
        task.await
    }

    /// See [`crate::store::MetaLog::resign`].
    pub async fn resign(&self, epoch: ControllerEpoch) {
        let shared = Rc::clone(self.shared());
        let task = reactor::spawn(async move {
            let _turn = shared.turn().await;
            shared.resign(epoch).await;
        });
        task.await;
    }
}

impl Shared {
    async fn take_over(&self, predecessor: Option<ControllerEpoch>) -> Result<ControllerEpoch, LeadError> {
        let attempt = Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64());
        let mut backoff = StoreBackoff::default();
        let mut closed = None;
        loop {
            if let Some(fault) = self.state.borrow().fault.clone() {
                return Err(AppendError::Fault(fault).into());
            }
            let seen = reactor::timeout(ASK_MAX, self.look()).await;
            let seen = seen.map_err(|_| LeadError::Unavailable("nobody answers".to_owned()))??;
            if let Some(epoch) = seen.epochs.begun_by(attempt).cloned() {
                if seen.head.offset > epoch.start {
                    return self.lead_found(epoch, seen);
                }
                backoff.pause("the state changed between two reads").await;
                continue;
            }
            if let Some((leadership, _)) = &seen.controller {
                let is_own = leadership.controller == self.member.id;
                if !is_own && Some(leadership.epoch) != predecessor {
                    let taken = LeadError::Taken(leadership.clone());
                    self.saw_successor(seen);
                    return Err(taken);
                }
            }
            // If an earlier sending still succeeds, the store names this member, which then begins another
            // epoch.
            if let Some(why) = closed {
                return Err(LeadError::Unavailable(why));
            }
            let next = seen.epochs.current().0.checked_add(1);
            let epoch = Epoch {
                epoch: ControllerEpoch(next.ok_or(AppendError::EpochsExhausted)?),
                controller: self.member.id,
                start: seen.head.offset,
                attempt,
            };
            let (transaction, entry) = self.take_over_transaction(&seen, &epoch)?;
            match self.settle(&transaction, &mut false).await {
                Settled::Done(versions) => return Ok(self.began(epoch, &seen, &versions, entry)),
                // Another member was faster, or this one had already won without an answer: the next read
                // shows which.
                Settled::Refused => {}
                Settled::LeaseLost => {
                    self.renew.notify_one();
                    backoff.pause("the lease is gone").await;
                }
                Settled::TooLarge => return Err(self.too_large(&entry.value).into()),
                Settled::Closed(why) => closed = Some(why),
            }
        }
    }

    /// Another member leads. Notes it at once, not only when the watch reports it. Otherwise this member
    /// would campaign against each new controller.
    fn saw_successor(&self, seen: Seen) {
        {
            let mut state = self.state.borrow_mut();
            if seen.epochs.current() < state.epochs.current() {
                return; // a server that returns old data
            }
            state.saw_epochs(seen.epochs);
            state.controller = seen.controller;
            state.generation += 1;
        }
        self.changed.notify_waiters();
    }

    fn take_over_transaction(&self, seen: &Seen, epoch: &Epoch) -> Result<(Transaction, Entry), AppendError> {
        let control = Control::LeaderChange {
            leader: self.member.id,
            voters: vec![self.member.id],
        };
        let now = Timestamp(reactor::wall_ms());
        let control_sentences = vec![control.sentence()];
        let bytes = batch::encode_control(epoch.start, epoch.epoch, now, &[control])?;
        let entry = Entry {
            batch: LogBatch {
                base_offset: epoch.start,
                last_offset: epoch.start,
                epoch: epoch.epoch,
                timestamp: now,
                records: Vec::new(),
                control_sentences,
            },
            value: entry::encode(&bytes),
        };
        let leadership = self.own_leadership(epoch.epoch);
        let steps = vec![
            Step::Put {
                key: self.keys.controller_epoch(),
                version: Some(seen.epoch_version),
                value: seen.epochs.with(epoch.clone()).encode(),
                lease: None,
            },
            Step::Put {
                key: self.keys.controller(),
                version: seen.controller.as_ref().map(|(_, version)| *version),
                value: value::encode_controller(&leadership),
                lease: Some(self.state.borrow().lease),
            },
            self.head_step(&entry.head_after(&seen.head), seen.head_version),
            self.entry_step(&entry),
        ];
        Ok((Transaction { steps }, entry))
    }

    pub(super) fn own_leadership(&self, epoch: ControllerEpoch) -> Leadership {
        Leadership {
            controller: self.member.id,
            epoch,
            endpoint: self.member.endpoint.clone(),
        }
    }

    fn head_step(&self, head: &Head, expected: Version) -> Step {
        Step::Put {
            key: self.keys.log_head(),
            version: Some(expected),
            value: head.encode(),
            lease: None,
        }
    }

    fn entry_step(&self, entry: &Entry) -> Step {
        Step::Put {
            key: self.keys.entry(entry.batch.base_offset),
            version: None,
            value: entry.value.clone(),
            lease: None,
        }
    }

    /// The takeover transaction has succeeded.
    fn began(
        &self,
        epoch: Epoch,
        seen: &Seen,
        versions: &[Option<Version>],
        entry: Entry,
    ) -> ControllerEpoch {
        let version = |step: usize| versions.get(step).copied().flatten().unwrap_or(Version(-1));
        let number = epoch.epoch;
        {
            let mut state = self.state.borrow_mut();
            state.jump(&seen.head);
            let head = entry.head_after(&seen.head);
            state.accept(entry.batch, entry.value.len());
            state.epochs = seen.epochs.with(epoch);
            state.controller = Some((self.own_leadership(number), version(1)));
            state.leads = Some(Leading {
                epoch: number,
                epoch_version: version(0),
                head,
                head_version: version(2),
            });
            state.generation += 1;
        }
        self.changed.notify_waiters();
        number
    }

    /// The store shows that our attempt has won; only the answer was lost.
    fn lead_found(&self, own: Epoch, seen: Seen) -> Result<ControllerEpoch, LeadError> {
        let is_current = seen.epochs.current() == own.epoch;
        {
            let mut state = self.state.borrow_mut();
            state.jump(&seen.head);
            state.saw_epochs(seen.epochs);
            if is_current {
                state.leads = Some(Leading {
                    epoch: own.epoch,
                    epoch_version: seen.epoch_version,
                    head: seen.head,
                    head_version: seen.head_version,
                });
            }
            state.controller = seen.controller.clone();
            state.generation += 1;
        }
        self.changed.notify_waiters();
        match seen.controller {
            // if the lost lease deleted the key, the new lease restores it
            _ if is_current => Ok(own.epoch),
            Some((leadership, _)) => Err(LeadError::Taken(leadership)),
            None => Err(LeadError::Unavailable(
                "deposed right after the takeover".to_owned(),
            )),
        }
    }

    async fn append(&self, epoch: ControllerEpoch, records: Vec<Record>) -> Result<Appended, AppendError> {
        let leading = {
            let state = self.state.borrow();
            if let Some(fault) = &state.fault {
                return Err(fault.clone().into());
            }
            match state.leads {
                Some(leading) if leading.epoch == epoch => leading,
                _ => {
                    return Err(AppendError::Fenced {
                        own: epoch,
                        current: state.epochs.current(),
                    });
                }
            }
        };
        let base = leading.head.offset;
        let now = Timestamp(reactor::wall_ms());
        let bytes = batch::encode(base, epoch, now, &records)?;
        let last = base.saturating_add(records.len() as i64 - 1);
        let entry = Entry {
            batch: LogBatch {
                base_offset: base,
                last_offset: last,
                epoch,
                timestamp: now,
                records,
                control_sentences: Vec::new(),
            },
            value: entry::encode(&bytes),
        };
        let head = entry.head_after(&leading.head);
        let check = Step::Check {
            key: self.keys.controller_epoch(),
            version: Some(leading.epoch_version),
        };
        let steps = vec![
            check,
            self.head_step(&head, leading.head_version),
            self.entry_step(&entry),
        ];
        let head_version = self
            .settle_append(&leading, &entry, Transaction { steps })
            .await?;
        {
            let mut state = self.state.borrow_mut();
            let accepted = state.accept(entry.batch, entry.value.len());
            debug_assert!(accepted != Accepted::Gap, "a controller knows its log's end");
            match (&mut state.leads, head_version) {
                (Some(leading), Some(version)) if leading.epoch == epoch => {
                    leading.head = head;
                    leading.head_version = version;
                }
                // the entry was written, but it was this controller's last
                (leads, _) => *leads = None,
            }
        }
        self.changed.notify_waiters();
        Ok(Appended {
            base_offset: base,
            last_offset: last,
        })
    }

    /// The head's version after the append has succeeded; `None` if it has, but this member no longer leads.
    async fn settle_append(
        &self,
        leading: &Leading,
        entry: &Entry,
        transaction: Transaction,
    ) -> Result<Option<Version>, AppendError> {
        let mut backoff = StoreBackoff::default();
        let mut in_doubt = false;
        loop {
            let closed = match self.settle(&transaction, &mut in_doubt).await {
                Settled::Done(versions) => return Ok(versions.get(1).copied().flatten()),
                Settled::TooLarge => return Err(self.too_large(&entry.value)),
                Settled::Refused | Settled::LeaseLost => None,
                Settled::Closed(why) => Some(why),
            };
            match (self.find(leading, entry).await?, closed) {
                (Found::Happened(version), _) => return Ok(version),
                (Found::Fenced(current), _) => {
                    let own = leading.epoch;
                    return Err(AppendError::Fenced { own, current });
                }
                (Found::Nothing, Some(why)) if !in_doubt => return Err(AppendError::Denied(why)),
                // An earlier sending may still succeed.
                (Found::Nothing, Some(why)) => backoff.pause(&why).await,
                (Found::Nothing, None) => {
                    let cause = "the store rejected a valid append: it has gone back to an older state";
                    return Err(self.fail("append", &self.keys.log_head(), cause).into());
                }
            }
        }
    }

    /// Reads whether an append has succeeded. If not, no answered sending can still succeed.
    async fn find(&self, leading: &Leading, entry: &Entry) -> Result<Found, AppendError> {
        let epoch = leading.epoch;
        let key = self.keys.log_head();
        let seen = match self.look().await {
            Ok(seen) => seen,
            Err(error) => return Err(self.fail("append", &key, &error.to_string()).into()),
        };
        if seen.epochs.current() == epoch && seen.epoch_version == leading.epoch_version {
            if seen.head_version == leading.head_version {
                return Ok(Found::Nothing);
            }
            // No other member has led since, so only our own sendings can have moved the head. Compare the
            // entry: another of our batches may have as many records.
            if seen.head == entry.head_after(&leading.head) && self.holds(entry).await {
                return Ok(Found::Happened(Some(seen.head_version)));
            }
            let cause = format!(
                "the log ends at {}, and not with the batch that was appended at {}: the store has gone \
                 back to an older state",
                seen.head.offset, entry.batch.base_offset
            );
            return Err(self.fail("append", &key, &cause).into());
        }
        let base = leading.head.offset;
        let happened = match seen.epochs.successor(epoch) {
            // The successor began after our entry, or our entry was never written.
            Some(successor) => successor.start > base,
            None => {
                let cause = format!(
                    "controller epoch {epoch} is no longer listed, so the result of its last append is \
                     unknown"
                );
                return Err(self.fail("append", &key, &cause).into());
            }
        };
        let current = seen.epochs.current();
        {
            let mut state = self.state.borrow_mut();
            state.saw_epochs(seen.epochs);
            state.leads = None;
        }
        self.changed.notify_waiters();
        if happened {
            Ok(Found::Happened(None))
        } else {
            Ok(Found::Fenced(current))
        }
    }

    /// Whether the log has exactly this batch. Its bytes contain the writer, the time and the records.
    async fn holds(&self, entry: &Entry) -> bool {
        let base = entry.batch.base_offset;
        match self.get(&self.keys.entry(base)).await {
            Some(found) => found.value == entry.value,
            // deleted after a snapshot, which can only contain what was in the log
            None => self.read_snapshot_head().await.is_ok() && self.state.borrow().log_start() > base,
        }
    }

    async fn resign(&self, epoch: ControllerEpoch) {
        let (leading, version) = {
            let mut state = self.state.borrow_mut();
            let Some(leading) = state.leads.filter(|leading| leading.epoch == epoch) else {
                return;
            };
            // Append nothing more, whether or not the key can be deleted.
            state.leads = None;
            state.generation += 1;
            let own = state
                .controller
                .as_ref()
                .filter(|(leadership, _)| leadership.epoch == epoch);
            (leading, own.map(|(_, version)| *version))
        };
        self.changed.notify_waiters();
        let Some(version) = version else { return };
        let steps = vec![
            Step::Check {
                key: self.keys.controller_epoch(),
                version: Some(leading.epoch_version),
            },
            Step::Delete {
                key: self.keys.controller(),
                version,
            },
        ];
        let transaction = Transaction { steps };
        let mut backoff = StoreBackoff::default();
        for _ in 0..RESIGN_TRIES {
            match self.transact(&transaction).await {
                Outcome::Done(_) => break,
                Outcome::Unknown(why) => backoff.pause(&why).await,
                Outcome::Refused | Outcome::LeaseLost | Outcome::Rejected(_) | Outcome::NoSpace(_) => break,
            }
        }
        {
            let mut state = self.state.borrow_mut();
            let is_own = state
                .controller
                .as_ref()
                .is_some_and(|(leadership, _)| leadership.epoch == epoch);
            if is_own {
                state.controller = None;
                state.generation += 1;
            }
        }
        self.changed.notify_waiters();
    }

    /// Sends a transaction until it has an answer, however long that takes. Sets `in_doubt` if a sending got
    /// no answer and may still succeed.
    async fn settle(&self, transaction: &Transaction, in_doubt: &mut bool) -> Settled {
        let mut backoff = StoreBackoff::default();
        loop {
            match self.transact(transaction).await {
                Outcome::Done(versions) => return Settled::Done(versions),
                Outcome::Refused => return Settled::Refused,
                Outcome::LeaseLost => return Settled::LeaseLost,
                Outcome::Rejected(Rejection::TooLarge) => return Settled::TooLarge,
                Outcome::Rejected(Rejection::Denied(why)) => {
                    return Settled::Closed(StoreError::Refused(why).to_string());
                }
                Outcome::NoSpace(why) => return Settled::Closed(no_space(self.store.name(), &why)),
                Outcome::Unknown(why) => {
                    *in_doubt = true;
                    backoff.pause(&why).await;
                }
            }
        }
    }

    /// Nothing was written, and smaller changes still work.
    fn too_large(&self, value: &[u8]) -> AppendError {
        AppendError::Denied(format!(
            "{} rejects a change of {} bytes as too large: it must accept requests of 128 KiB",
            self.store.name(),
            value.len()
        ))
    }

    async fn look(&self) -> Result<Seen, LeadError> {
        // Read the head first: if the epoch is still ours afterwards, no other member has moved the head
        // before.
        let head = self.get(&self.keys.log_head()).await;
        let epoch = self.get(&self.keys.controller_epoch()).await;
        let controller = self.get(&self.keys.controller()).await;
        let foreign =
            |what: &str| LeadError::Unavailable(format!("the store's {what} is missing or invalid"));
        let (epoch, head) = (
            epoch.ok_or_else(|| foreign("controller_epoch"))?,
            head.ok_or_else(|| foreign("log_head"))?,
        );
        let leadership = |found: &KeyValue| {
            value::decode_controller(&found.value).map(|found_value| (found_value, found.version))
        };
        Ok(Seen {
            epochs: Epochs::decode(&epoch.value).map_err(|_| foreign("controller_epoch"))?,
            epoch_version: epoch.version,
            controller: controller
                .as_ref()
                .map(leadership)
                .transpose()
                .map_err(|_| foreign("controller"))?,
            head: Head::decode(&head.value).map_err(|_| foreign("log_head"))?,
            head_version: head.version,
        })
    }
}

/// An entry that is being written.
struct Entry {
    batch: LogBatch,
    value: Vec<u8>,
}

impl Entry {
    fn head_after(&self, head: &Head) -> Head {
        Head {
            log_id: head.log_id,
            offset: Offset(self.batch.last_offset.0.saturating_add(1)),
            cost: head.cost + entry::cost(self.value.len()),
        }
    }
}
