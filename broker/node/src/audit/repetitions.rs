//! Equal events share a line of the log, or a record of the audit topic. A client that repeats a request must not fill
//! them, or hide what others try.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// Equal events within this time are one.
const WINDOW: Duration = Duration::from_secs(10);

type Tell<K> = dyn Fn(Option<&K>, u64);

/// Tells the first of equal events at once, and the number of the others later.
pub(super) struct Repetitions<K> {
    merged: RefCell<Merged<K>>,
    window: Duration,
    is_reporting: Cell<bool>,
    /// Tells an event, and how often it happened. `None`: events beyond the limit.
    tell: Box<Tell<K>>,
}

impl<K: Ord + Clone + 'static> Repetitions<K> {
    /// Remembers at most `kinds_max` different events. Further ones are only counted.
    pub(super) fn new(kinds_max: usize, tell: impl Fn(Option<&K>, u64) + 'static) -> Rc<Repetitions<K>> {
        Repetitions::with_window(WINDOW, kinds_max, tell)
    }

    pub(super) fn with_window(
        window: Duration,
        kinds_max: usize,
        tell: impl Fn(Option<&K>, u64) + 'static,
    ) -> Rc<Repetitions<K>> {
        Rc::new(Repetitions {
            merged: RefCell::new(Merged::new(kinds_max)),
            window,
            is_reporting: Cell::default(),
            tell: Box::new(tell),
        })
    }

    /// Whether the event would be told by name, and not only counted.
    pub(super) fn has_room_for(&self, event: &K) -> bool {
        let merged = self.merged.borrow();
        merged.repetitions.len() < merged.kinds_max || merged.repetitions.contains_key(event)
    }

    /// Needs a reactor, which tells the repetitions later.
    pub(super) fn add(self: &Rc<Self>, event: K) {
        if self.count(&event) {
            (self.tell)(Some(&event), 1);
        }
    }

    /// Like [`Repetitions::add`], for callers that tell a new event themselves. Returns whether it is new.
    pub(super) fn count(self: &Rc<Self>, event: &K) -> bool {
        let is_new = self.merged.borrow_mut().add(event);
        if !self.is_reporting.replace(true) {
            let repetitions = self.clone();
            reactor::spawn(async move { repetitions.report().await }).detach();
        }
        is_new
    }

    /// Tells the repetitions of each window, until a window has none.
    async fn report(&self) {
        loop {
            reactor::sleep(self.window).await;
            if !self.end_window() {
                self.is_reporting.set(false);
                return;
            }
        }
    }

    /// Tells the repetitions so far. Returns whether there were any.
    pub(super) fn end_window(&self) -> bool {
        let (repeated, omitted) = self.merged.borrow_mut().end_window();
        for (event, count) in &repeated {
            (self.tell)(Some(event), *count);
        }
        if omitted > 0 {
            (self.tell)(None, omitted);
        }
        !repeated.is_empty() || omitted > 0
    }
}

/// Counts equal events. Pure: no clock.
#[derive(Debug)]
struct Merged<K> {
    /// The events of this window that are not told yet.
    repetitions: BTreeMap<K, u64>,
    kinds_max: usize,
    omitted: u64,
}

impl<K: Ord + Clone> Merged<K> {
    fn new(kinds_max: usize) -> Merged<K> {
        Merged {
            repetitions: BTreeMap::new(),
            kinds_max,
            omitted: 0,
        }
    }

    /// Returns whether the event is to be told now.
    fn add(&mut self, event: &K) -> bool {
        if let Some(count) = self.repetitions.get_mut(event) {
            *count += 1;
            return false;
        }
        if self.repetitions.len() >= self.kinds_max {
            self.omitted += 1;
            return false;
        }
        self.repetitions.insert(event.clone(), 0);
        true
    }

    /// The repetitions to tell, and the number of events beyond the limit. An event that was repeated is not new in
    /// the next window.
    fn end_window(&mut self) -> (Vec<(K, u64)>, u64) {
        self.repetitions.retain(|_, count| *count > 0);
        let repeated = self.repetitions.iter_mut();
        let repeated = repeated.map(|(event, count)| (event.clone(), std::mem::take(count)));
        (repeated.collect(), std::mem::take(&mut self.omitted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a consumer without permission asks a thousand times a second, and fills the disk with lines.
    #[test]
    fn equal_events_are_counted() {
        let mut merged = Merged::new(100);
        assert!(merged.add(&"a") && !merged.add(&"a") && !merged.add(&"a"));
        assert!(merged.add(&"b"));
        assert_eq!(merged.end_window(), (vec![("a", 2)], 0));
        assert!(!merged.add(&"a"), "it goes on");
        assert!(merged.add(&"b"), "it begins again");
        assert_eq!(merged.end_window(), (vec![("a", 1)], 0));
        assert_eq!(merged.end_window(), (vec![], 0));
        assert!(merged.repetitions.is_empty());
    }

    /// Breaks in production: a client that tries all names takes the broker's memory.
    #[test]
    fn different_events_are_limited() {
        let mut merged = Merged::new(100);
        let told = (0..105).filter(|index| merged.add(index));
        assert_eq!(told.count(), 100);
        assert_eq!(merged.end_window(), (vec![], 5));
    }
}
