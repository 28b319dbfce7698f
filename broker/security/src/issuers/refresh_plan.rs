//! When the keys of an issuer are read. Like Kafka's `RefreshingHttpsJwks`: at intervals, sooner after a failure, and at
//! once for a token that names an unknown key. Unlike there, also for a token whose signature fails.

use std::collections::VecDeque;
use std::time::Duration;

use reactor::Instant;
use types::Backoff;

/// How often the keys are read.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    pub refresh: Duration,
    /// Pause after a failed reading.
    pub backoff: Backoff,
}

#[derive(Debug)]
pub struct RefreshPlan {
    pace: Pace,
    next: Instant,
    /// Start of the latest reading.
    began: Option<Instant>,
    is_reading: bool,
    /// Since the last success.
    failures: u32,
    /// Keys that tokens needed, the latest at the end.
    missing: VecDeque<Missing>,
}

/// A key that a token needs, and that the broker lacks.
#[derive(Debug, PartialEq, Eq)]
pub enum WantedKey {
    /// The token names this id, and no key has it.
    Unknown(String),
    /// The token's signature fails. The issuer may have given a new key the id of the old one.
    Replaced,
}

#[derive(Debug)]
struct Missing {
    key: WantedKey,
    asked: Instant,
}

/// An unknown key is worth one reading in this time. These three numbers are Kafka's.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(60);
const MISSING_MAX: usize = 16;
const ID_CHARS_MAX: usize = 1000;

/// All wrong signatures together are worth one reading in this time. It is short, because a client with an old token can use up that
/// reading just before the issuer changes its key. A guess.
const REPLACED_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// Strangers can invent names of keys, and must not make the broker flood the issuer with requests. A guess.
const PAUSE: Duration = Duration::from_secs(1);

impl RefreshPlan {
    /// The first reading is due at once.
    pub fn new(now: Instant, pace: Pace) -> RefreshPlan {
        RefreshPlan {
            pace,
            next: now,
            began: None,
            is_reading: false,
            failures: 0,
            missing: VecDeque::new(),
        }
    }

    /// When to read the keys next. Not used during a reading.
    pub fn next(&self) -> Instant {
        self.next
    }

    pub fn begin(&mut self, now: Instant) {
        self.began = Some(now);
        self.is_reading = true;
    }

    pub fn end(&mut self, now: Instant, is_successful: bool) {
        self.is_reading = false;
        self.next = now
            + match is_successful {
                true => self.pace.refresh,
                false => self.pace.backoff.delay_at(self.failures.min(20)),
            };
        self.failures = if is_successful { 0 } else { self.failures + 1 };
        if self.missing.iter().any(|missing| self.is_open(missing)) {
            self.read_soon();
        }
    }

    /// A token needs a key. Returns whether a reading that may find it has not ended yet.
    pub fn ask_for(&mut self, now: Instant, key: WantedKey) -> bool {
        if self.began.is_none() || self.is_reading {
            return true;
        }
        let again_after = match &key {
            WantedKey::Unknown(id) if id.chars().count() > ID_CHARS_MAX => return false,
            WantedKey::Unknown(_) => ASK_AGAIN_AFTER,
            WantedKey::Replaced => REPLACED_AGAIN_AFTER,
        };
        if let Some(known) = self.missing.iter().position(|missing| missing.key == key) {
            let missing = &self.missing[known];
            if self.is_open(missing) {
                return true;
            }
            if now.saturating_since(missing.asked) < again_after {
                return false;
            }
            self.missing.remove(known);
        }
        if self.missing.len() == MISSING_MAX {
            self.missing.pop_front();
        }
        self.missing.push_back(Missing { key, asked: now });
        self.read_soon();
        true
    }

    /// Whether no reading has begun since a token named the key.
    fn is_open(&self, missing: &Missing) -> bool {
        self.began.is_none_or(|began| began < missing.asked)
    }

    fn read_soon(&mut self) {
        let soon = self.began.map_or(self.next, |began| began + PAUSE);
        self.next = self.next.min(soon);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PACE: Pace = Pace {
        refresh: Duration::from_secs(3600),
        backoff: Backoff::from_millis(100, 10_000),
    };

    fn at(ms: u64) -> Instant {
        Instant::default() + Duration::from_millis(ms)
    }

    fn unknown(id: &str) -> WantedKey {
        WantedKey::Unknown(id.to_owned())
    }

    fn read(plan: &mut RefreshPlan, ms: u64, is_successful: bool) {
        plan.begin(at(ms));
        plan.end(at(ms), is_successful);
    }

    /// Breaks in production: the broker floods an issuer that is away, or does not notice that it is back.
    #[test]
    fn failures_are_repeated_with_growing_pauses() {
        let mut plan = RefreshPlan::new(at(5), PACE);
        assert_eq!(plan.next(), at(5));
        for (now, next) in [(5, 105), (105, 305), (305, 705)] {
            read(&mut plan, now, false);
            assert_eq!(plan.next(), at(next));
        }
        for _ in 0..100 {
            read(&mut plan, 1000, false);
        }
        assert_eq!(plan.next(), at(11_000));
        read(&mut plan, 11_000, true);
        assert_eq!(plan.next(), at(11_000) + PACE.refresh);
        read(&mut plan, 20_000, false);
        assert_eq!(plan.next(), at(20_100), "the pauses begin anew");
    }

    /// Breaks in production: authentication fails for an hour after the issuer has changed its key.
    #[test]
    fn an_unknown_key_causes_one_early_reading() {
        let mut plan = RefreshPlan::new(at(0), PACE);
        assert!(plan.ask_for(at(0), unknown("a")), "the first reading will tell");
        read(&mut plan, 0, true);
        assert!(plan.ask_for(at(500), unknown("a")) && plan.ask_for(at(600), unknown("a")));
        assert_eq!(plan.next(), at(1000), "not at once after another one");
        plan.begin(at(1000));
        assert!(plan.ask_for(at(1001), unknown("a")));
        plan.end(at(1002), true);
        assert_eq!(plan.next(), at(1002) + PACE.refresh);
        assert!(!plan.ask_for(at(60_000), unknown("a")), "it was not there");
        assert!(plan.ask_for(at(60_500), unknown("a")), "it may be there by now");
        assert_eq!(plan.next(), at(2000));
    }

    /// Breaks in production: nobody authenticates for an hour after a new key with the old id, or forged tokens flood the issuer.
    #[test]
    fn wrong_signatures_share_one_early_reading() {
        let mut plan = RefreshPlan::new(at(0), PACE);
        read(&mut plan, 0, true);
        assert!(plan.ask_for(at(2000), WantedKey::Replaced));
        assert_eq!(plan.next(), at(1000));
        read(&mut plan, 2000, true);
        assert!(!plan.ask_for(at(11_999), WantedKey::Replaced));
        assert_eq!(plan.next(), at(2000) + PACE.refresh);
        assert!(plan.ask_for(at(12_000), WantedKey::Replaced));
    }

    #[test]
    fn strangers_cannot_fill_the_memory() {
        let mut plan = RefreshPlan::new(at(0), PACE);
        read(&mut plan, 0, true);
        assert!(!plan.ask_for(at(5000), unknown(&"x".repeat(1001))));
        for id in 0..100 {
            plan.ask_for(at(5000), unknown(&id.to_string()));
        }
        assert_eq!(plan.missing.len(), MISSING_MAX);
    }
}
