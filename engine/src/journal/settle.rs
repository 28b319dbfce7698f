//! Write-behind: copies the tail caches to the segment files, several batches per write.
//!
//! The journal has already made these batches durable. A short delay turns many small writes into few: 1,000 partitions
//! with a batch every 10 ms need one write each per [`SETTLE_AFTER`], not 100,000 writes a second.

use std::rc::Rc;
use std::time::Duration;

use super::shared::Shared;

/// Delay before bytes in memory are written to the segment file. Longer: fewer writes, and a longer replay after a
/// kill. A guess.
pub(super) const SETTLE_AFTER: Duration = Duration::from_millis(200);
/// Logs written in a row before other tasks get a turn; about 5 us each.
const LOGS_PER_TURN: usize = 16;

/// Runs until the journal is closed or fails.
pub(super) async fn run(shared: Rc<Shared>) {
    loop {
        if shared.state.borrow().is_closing || shared.fault().is_some() {
            return;
        }
        let count = shared.state.borrow().unsettled.len();
        if count == 0 {
            shared.unwritten.notified().await;
            continue;
        }
        let unwritten_before = shared.state.borrow().unwritten_bytes;
        let is_urgent = || shared.state.borrow().unwritten_bytes > shared.config.unwritten_bytes_max / 2;
        let was_urgent = is_urgent();
        // The turns are spread over the delay. In a row, those of 1,000 logs would take half of the core for 40 ms.
        let turns = count.div_ceil(LOGS_PER_TURN);
        let began = reactor::now();
        for turn in 1..=turns {
            let due = began + SETTLE_AFTER.mul_f64(turn as f64 / turns as f64);
            let wait = due.saturating_since(reactor::now());
            if is_urgent() || wait.is_zero() {
                reactor::yield_turn().await;
            } else {
                // Do not wait for `unwritten`: the first append after a round signals it, and the next round would start
                // at once.
                let _rung_or_not = reactor::timeout(wait, shared.pressure.notified()).await;
            }
            let waiting = shared.state.borrow().unsettled.len();
            for _ in 0..waiting.div_ceil(turns).min(LOGS_PER_TURN) {
                let log = shared.state.borrow_mut().unsettled.pop_front();
                if let Some(log) = log.and_then(|log| log.upgrade()) {
                    log.settle_in_turn();
                }
            }
        }
        let went_nowhere = shared.state.borrow().unwritten_bytes >= unwritten_before;
        if was_urgent && went_nowhere {
            reactor::sleep(SETTLE_AFTER).await; // the disk is full, and faster retries free no space
        }
    }
}
