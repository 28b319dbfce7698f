//! Write-behind: copies the tail caches to the segment files, several batches per write.
//!
//! The journal has already made these batches durable. A short delay turns many small writes into few: 1,000 partitions
//! with a batch every 10 ms need one write each per [`WRITE_AFTER`], not 100,000 writes a second.

use std::rc::Rc;
use std::time::Duration;

use super::member::Member;

/// Delay before bytes in memory are written to the segment file. Longer: fewer writes, and a longer replay after a
/// kill. A guess.
const WRITE_AFTER: Duration = Duration::from_millis(200);

/// Logs written in a row before other tasks get a turn; about 5 us each.
const LOGS_PER_TURN: usize = 16;

/// Runs until the shard leaves the journal, or the journal fails.
pub(super) async fn run(member: Rc<Member>) {
    while !member.has_ended() {
        let count = member.unwritten_logs.borrow().len();
        if count == 0 {
            member.unwritten.notified().await;
            continue;
        }
        let unwritten_before = member.unwritten_bytes.get();
        let is_urgent = || member.unwritten_bytes.get() > member.ring.config.unwritten_bytes_max / 2;
        let was_urgent = is_urgent();
        // The turns are spread over the delay. In a row, those of 1,000 logs would take half of the core for 40 ms.
        let turns = count.div_ceil(LOGS_PER_TURN);
        let began = reactor::now();
        for turn in 1..=turns {
            let due = began + WRITE_AFTER.mul_f64(turn as f64 / turns as f64);
            let wait = due.saturating_since(reactor::now());
            if is_urgent() || wait.is_zero() {
                reactor::yield_turn().await;
            } else {
                // Do not wait for `unwritten`: the first append after a round signals it, and the next round would start
                // at once.
                let _rung_or_not = reactor::timeout(wait, member.pressure.notified()).await;
            }
            let waiting = member.unwritten_logs.borrow().len();
            for _ in 0..waiting.div_ceil(turns).min(LOGS_PER_TURN) {
                let log = member.unwritten_logs.borrow_mut().pop_front();
                if let Some(log) = log.and_then(|log| log.upgrade()) {
                    log.write_in_turn();
                }
            }
            member.count_active_logs();
        }
        let went_nowhere = member.unwritten_bytes.get() >= unwritten_before;
        if was_urgent && went_nowhere {
            reactor::sleep(WRITE_AFTER).await; // the disk is full, and faster retries free no space
        }
    }
}
