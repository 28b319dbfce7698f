//! Follows the store: entries of other members, and changes of the controller.

use std::rc::Rc;
use std::time::Duration;

use types::Offset;

use super::log::{Accepted, Shared, StoreBackoff};
use super::value::{self, Epochs, Head};
use crate::store::error::LogFault;
use crate::store::kv::{Change, KeyValue, Order, Revision, WatchEvent};

/// How often a head that seems to have gone back is read before it is believed. A ZooKeeper server may return
/// old data.
const BACKWARD_LOOKS: u32 = 4;
const BACKWARD_PAUSE: Duration = Duration::from_millis(500);
/// A member that is further behind reads entries only on demand.
const ENTRIES_AT_ONCE: usize = 32;

/// Runs until the log fails.
pub(super) async fn run(shared: Rc<Shared>, mut after: Revision) {
    let mut backoff = StoreBackoff::default();
    loop {
        let watch = shared.store.watch(&shared.keys.followed(), after).await;
        match watch {
            Ok(mut watch) => loop {
                match watch.next().await {
                    WatchEvent::Changes(changes) => {
                        backoff = StoreBackoff::default();
                        match shared.apply(&changes) {
                            Ok(Accepted::Next | Accepted::Known) => {}
                            Ok(Accepted::Gap) => break,
                            Err(_) => return,
                        }
                    }
                    WatchEvent::Touched => {
                        backoff = StoreBackoff::default();
                        if shared.catch_up().await.is_err() {
                            return;
                        }
                    }
                    WatchEvent::Progress(_) => backoff = StoreBackoff::default(),
                    WatchEvent::Compacted => {
                        tracing::info!("the store has deleted the watched history: reading everything again");
                        break;
                    }
                    WatchEvent::Lost(why) => {
                        tracing::debug!(why, "watch lost");
                        backoff.pause(&why).await;
                        break;
                    }
                }
            },
            Err(error) => backoff.wait(&error).await,
        }
        // Always read the current state: simpler than to track which part of the history was received.
        match shared.catch_up().await {
            Ok(revision) => after = revision,
            Err(_) => return,
        }
    }
}

impl Shared {
    /// Reads the controller and the new entries of the log. Returns the revision from which to watch.
    pub(super) async fn catch_up(&self) -> Result<Revision, LogFault> {
        let mut backoff = StoreBackoff::default();
        let known_end = self.state.borrow().end_offset;
        let (controller, epoch) = (self.keys.controller(), self.keys.controller_epoch());
        let both = crate::store::kv::KeyRange {
            from: controller.clone(),
            to: format!("{epoch}\0"),
        };
        let found = loop {
            let generation = self.state.borrow().generation;
            match self.store.range(&both, Order::Ascending, 2).await {
                Ok(found) if self.state.borrow().generation == generation => break found,
                // This member has led or resigned meanwhile, and may know more than the result. Read again:
                // if the result were only ignored, the watch would start after a change of controller that
                // this member never saw.
                Ok(_) => {}
                Err(error) => backoff.wait(&error).await,
            }
        };
        let of = |key: &str| found.entries.iter().find(|entry| entry.key == key);
        if let Some(epoch) = of(&epoch) {
            self.saw_epoch_value(epoch)?;
        }
        self.saw_controller(of(&controller))?;
        self.read_new_entries(known_end).await?;
        if let Err(error) = self.read_snapshot_head().await {
            return Err(self.fail("read", &self.keys.snapshot_head(), &error.to_string()));
        }
        self.changed.notify_waiters();
        Ok(found.revision)
    }

    /// `known_end` was known before this read, so a head below it belongs to an older store.
    async fn read_new_entries(&self, known_end: Offset) -> Result<(), LogFault> {
        let key = self.keys.log_head();
        let mut looks = 0;
        let head = loop {
            let found = self.get(&key).await.map(|found| Head::decode(&found.value));
            let cause = match found {
                Some(Ok(head)) if head.log_id != self.state.borrow().log_id => {
                    "another log has taken its place".to_owned()
                }
                Some(Ok(head)) if head.offset >= known_end => break head,
                Some(Ok(head)) => format!(
                    "it ends at {}, but reached {known_end}: restored from a backup?",
                    head.offset
                ),
                Some(Err(what)) => what.to_string(),
                None => "it is gone".to_owned(),
            };
            looks += 1;
            if looks >= BACKWARD_LOOKS {
                return Err(self.fail("read", &key, &cause));
            }
            reactor::sleep(BACKWARD_PAUSE).await;
        };
        // Each entry's key is the end offset of the entry before, so no listing is needed.
        for _ in 0..ENTRIES_AT_ONCE {
            let end = self.state.borrow().end_offset;
            if end >= head.offset {
                break;
            }
            let Some(found) = self.get(&self.keys.entry(end)).await else {
                break;
            };
            if self.saw_entry(&found)? == Accepted::Gap {
                break;
            }
        }
        // The rest is read on demand.
        self.state.borrow_mut().jump(&head);
        Ok(())
    }

    /// Applies the changes of a watch.
    fn apply(&self, changes: &[Change]) -> Result<Accepted, LogFault> {
        let (controller, epoch) = (self.keys.controller(), self.keys.controller_epoch());
        let mut accepted = Accepted::Known;
        for change in changes {
            match &change.now {
                Some(now) if change.key == epoch => self.saw_epoch_value(now)?,
                now if change.key == controller => {
                    self.saw_controller_change(now.as_ref(), change.revision)?
                }
                Some(now) if self.keys.entry_offset(&change.key).is_some() => {
                    accepted = self.saw_entry(now)?;
                    if accepted == Accepted::Gap {
                        break;
                    }
                }
                // entries that a snapshot has replaced; keys of a newer version
                _ => {}
            }
        }
        self.changed.notify_waiters();
        Ok(accepted)
    }

    fn saw_entry(&self, found: &KeyValue) -> Result<Accepted, LogFault> {
        match self.decode_entry(found) {
            Ok((batch, bytes)) => Ok(self.state.borrow_mut().accept(batch, bytes)),
            Err(error) => Err(self.fail("read", &found.key, &error.to_string())),
        }
    }

    fn saw_epoch_value(&self, found: &KeyValue) -> Result<(), LogFault> {
        match Epochs::decode(&found.value) {
            Ok(epochs) => {
                self.state.borrow_mut().saw_epochs(epochs);
                Ok(())
            }
            Err(what) => Err(self.fail("read", &found.key, &what.to_string())),
        }
    }

    fn saw_controller(&self, found: Option<&KeyValue>) -> Result<(), LogFault> {
        let leadership = found.map(|found| {
            value::decode_controller(&found.value).map(|leadership| (leadership, found.version))
        });
        match leadership.transpose() {
            Ok(leadership) => {
                self.state.borrow_mut().controller = leadership;
                Ok(())
            }
            Err(what) => Err(self.fail("read", &self.keys.controller(), &what.to_string())),
        }
    }

    /// For a store with history, where puts and deletions have a common order: ignores changes older than the
    /// known state.
    fn saw_controller_change(&self, now: Option<&KeyValue>, revision: Revision) -> Result<(), LogFault> {
        let known = self
            .state
            .borrow()
            .controller
            .as_ref()
            .map(|(_, version)| *version);
        match known {
            Some(known) if revision.0 < known.0 => Ok(()),
            _ => self.saw_controller(now),
        }
    }
}
