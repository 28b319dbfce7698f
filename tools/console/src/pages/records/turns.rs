//! The limits of reading records, for each session and for the whole console.
//!
//! A reader holds two answers of at most 4 MiB and one decompressed batch of that size. Whatever is larger needs the one turn
//! for large batches, so many users of a topic with huge values take the memory of one.

use std::cell::Cell;
use std::time::Duration;

use reactor::Instant;
use reactor::sync::{Budget, Reservation};

use crate::failure::Failure;
use crate::visit::Visit;

/// A search holds its turn for about a second, so a short line moves quickly.
const WAIT_MAX: Duration = Duration::from_secs(15);
/// All readers together fetch no more. The shards send these bytes between the requests of producers.
const BYTES_PER_SECOND: f64 = 300e6;
/// The pace makes up for a pause of this length, because timers are late.
const PACE_SLACK: Duration = Duration::from_millis(10);

struct ReadLimits {
    searches: Budget,
    tails: Budget,
    downloads: Budget,
}

/// The limits of one session. Without authentication, all browsers at one address share a session.
impl Default for ReadLimits {
    fn default() -> ReadLimits {
        ReadLimits {
            searches: Budget::new(3),
            tails: Budget::new(12),
            downloads: Budget::new(2),
        }
    }
}

thread_local! {
    static OF_ALL: ReadLimits = ReadLimits {
        searches: Budget::new(8),
        tails: Budget::new(48),
        downloads: Budget::new(6),
    };
    static LARGE_TO_VIEW: Budget = Budget::new(1);
    static LARGE_TO_DOWNLOAD: Budget = Budget::new(1);
    static NEXT_FETCH: Cell<Instant> = const { Cell::new(Instant::from_nanos(0)) };
}

/// The right to read, until it is dropped.
pub struct ReadPermit {
    _held: [Reservation; 2],
}

/// A download holds a batch for as long as its browser takes. Pages must not wait for that, so each has a turn of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    View,
    Download,
}

pub async fn search(visit: &Visit) -> Result<ReadPermit, Failure> {
    let of_all = OF_ALL.with(|turns| turns.searches.clone());
    let own = wait(&visit.memory.of::<ReadLimits>().searches, "your other searches").await?;
    let _held = [own, wait(&of_all, "the searches of other users").await?];
    Ok(ReadPermit { _held })
}

pub fn tail(visit: &Visit) -> Result<ReadPermit, Failure> {
    at_once(visit, "live tails", |turns| &turns.tails)
}

pub fn download(visit: &Visit) -> Result<ReadPermit, Failure> {
    at_once(visit, "downloads", |turns| &turns.downloads)
}

pub async fn large_batch(purpose: Purpose) -> Result<Reservation, Failure> {
    let turn = match purpose {
        Purpose::View => LARGE_TO_VIEW.with(Budget::clone),
        Purpose::Download => LARGE_TO_DOWNLOAD.with(Budget::clone),
    };
    wait(&turn, "other readers of very large records").await
}

async fn wait(turns: &Budget, whom: &str) -> Result<Reservation, Failure> {
    let turn = reactor::timeout(WAIT_MAX, turns.reserve(1)).await;
    turn.map_err(|_| Failure::busy(format!("this request has waited too long for {whom}: try again")))
}

fn at_once(visit: &Visit, what: &str, budget: fn(&ReadLimits) -> &Budget) -> Result<ReadPermit, Failure> {
    let take = |turns: &ReadLimits, who: &str| {
        let refusal = || {
            format!(
                "{who} runs {} {what} already: try again later",
                budget(turns).total()
            )
        };
        budget(turns)
            .try_reserve(1)
            .ok_or_else(|| Failure::busy(refusal()))
    };
    let own = take(&visit.memory.of::<ReadLimits>(), "your session")?;
    let _held = [own, OF_ALL.with(|turns| take(turns, "this console"))?];
    Ok(ReadPermit { _held })
}

/// Waits until the next fetch keeps to [`BYTES_PER_SECOND`].
pub async fn pace() {
    if NEXT_FETCH.get() > reactor::now() + PACE_SLACK {
        reactor::sleep_until(NEXT_FETCH.get()).await;
    }
}

pub fn count_fetched(bytes: usize) {
    let cost = Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND);
    let slack = PACE_SLACK.as_nanos() as u64;
    let earliest = Instant::from_nanos(reactor::now().as_nanos().saturating_sub(slack));
    NEXT_FETCH.set(NEXT_FETCH.get().max(earliest) + cost);
}
