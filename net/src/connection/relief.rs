//! Chooses the connections to close when others have waited too long for memory.
//!
//! Only memory that a client keeps is taken back: a request that it does not complete, an answer that it does not read, a
//! fetch that waits for hours. Clients that wait for the broker, because its disk is slow, stay connected.

use super::request_memory::Queue;

/// Clients may keep one part in so many of a memory, and this much is freed at once. A smaller part closes fewer
/// connections, a larger one lets the others wait for fewer rounds. A guess.
const SHARE: usize = 8;

/// A connection's use of memory.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Holder {
    /// Memory for requests that its end would free.
    pub(super) request_bytes: usize,
    /// Memory for answers and decoded entries that closing the connection would free.
    pub(super) work_bytes: usize,
    /// The connection has completed no request and no answer for a while.
    pub(super) is_still: bool,
    /// The broker works on its requests, or delays them.
    pub(super) waits_for_broker: bool,
    pub(super) is_in_lane: bool,
    /// Where it waits for memory for its request.
    pub(super) queue: Option<Queue>,
}

/// Indexes of the holders to close for the budget of requests. Handlers will return `running_bytes` of it by themselves.
pub(super) fn for_requests(holders: &[Holder], budget_bytes: usize, running_bytes: usize) -> Vec<usize> {
    let share = budget_bytes / SHARE;
    let is_stuck = |holder: &Holder| match holder.queue {
        None => holder.is_still && !holder.waits_for_broker,
        Some(Queue::Budget) => running_bytes < share && !holder.waits_for_broker,
        Some(Queue::BudgetOrLane) => holder.is_in_lane && running_bytes == 0,
    };
    let kept = |holder: &Holder| if is_stuck(holder) { holder.request_bytes } else { 0 };
    let mut chosen = largest(holders.iter().map(kept), share, share);
    for (index, holder) in holders.iter().enumerate() {
        if holder.is_in_lane && is_stuck(holder) && !chosen.contains(&index) {
            chosen.push(index);
        }
    }
    chosen
}

/// Indexes of the holders to close, so that `used_bytes` of answers and entries fall to half of their limit.
pub(super) fn for_work(holders: &[Holder], bytes_max: usize, used_bytes: usize) -> Vec<usize> {
    let kept = |holder: &Holder| if holder.is_still { holder.work_bytes } else { 0 };
    let wanted = used_bytes.saturating_sub(bytes_max / 2);
    largest(holders.iter().map(kept), wanted, bytes_max / SHARE)
}

/// Indexes of the largest sizes, until they add up to `wanted`, or the others to less than `tolerated`.
fn largest(sizes: impl Iterator<Item = usize>, wanted: usize, tolerated: usize) -> Vec<usize> {
    let mut sizes: Vec<(usize, usize)> = sizes.enumerate().filter(|(_, bytes)| *bytes > 0).collect();
    sizes.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
    let all: usize = sizes.iter().map(|(_, bytes)| bytes).sum();
    let mut freed = 0;
    let mut chosen = Vec::new();
    for (index, bytes) in sizes {
        if freed >= wanted || all - freed < tolerated {
            break;
        }
        chosen.push(index);
        freed += bytes;
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOBODY: [usize; 0] = [];

    fn still(bytes: usize) -> Holder {
        Holder {
            request_bytes: bytes,
            work_bytes: bytes,
            is_still: true,
            ..Holder::default()
        }
    }

    fn queued(bytes: usize, queue: Queue) -> Holder {
        Holder {
            queue: Some(queue),
            ..still(bytes)
        }
    }

    /// Breaks in production: a slow disk disconnects producers, and consumers that wait for records.
    #[test]
    fn nobody_is_closed_for_a_slow_disk() {
        let served = Holder {
            waits_for_broker: true,
            ..still(200)
        };
        let holders = [
            served,
            queued(200, Queue::Budget),
            queued(200, Queue::BudgetOrLane),
            still(1),
        ];
        assert_eq!(for_requests(&holders, 800, 199), NOBODY);
        let served_and_queued = Holder {
            queue: Some(Queue::Budget),
            ..served
        };
        assert_eq!(for_requests(&[served_and_queued; 3], 800, 30), NOBODY);
        assert_eq!(for_work(&[still(1), still(50)], 800, 700), NOBODY);
    }

    /// Breaks in production: a few clients keep the memory of a shard for ever.
    #[test]
    fn the_largest_of_those_that_keep_memory_are_closed() {
        assert_eq!(for_requests(&[still(60), still(90), still(80)], 800, 500), [1, 2]);
        let too_long_for_the_lane = [queued(300, Queue::Budget), queued(500, Queue::Budget)];
        assert_eq!(for_requests(&too_long_for_the_lane, 800, 0), [1]);
        let in_lane = Holder {
            is_in_lane: true,
            ..still(10)
        };
        assert_eq!(for_requests(&[still(1), in_lane], 800, 500), [1]);
        let reading = Holder {
            is_still: false,
            ..still(350)
        };
        let holders = [reading, still(200), still(300), still(1)];
        assert_eq!(for_work(&holders, 800, 851), [2, 1]);
    }
}
