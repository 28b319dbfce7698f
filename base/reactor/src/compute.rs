//! Computations of a millisecond, such as the cryptography of a handshake. A thousand clients may ask for one at the same
//! time.

use crate::clock::now;
use crate::core;
use crate::task::spawn;
use crate::timers::sleep;

/// Runs a long computation on this thread. Those of one reactor run one after the other, in the order of the calls.
/// Before the next one begins, other tasks get as much time as the last one took, so together they use at most half of
/// the core.
pub async fn compute<T>(computation: impl FnOnce() -> T) -> T {
    let turn = core::current().computing.clone().reserve(1).await;
    let began = now();
    let result = computation();
    let took = now().saturating_since(began);
    spawn(async move {
        sleep(took).await;
        drop(turn);
    })
    .detach();
    result
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;
    use std::time::Duration;

    use crate::{Config, Instant, now, run, spawn, yield_now};

    /// Breaks in production: a thousand clients that connect at once stop all other clients of the core.
    #[test]
    fn other_tasks_run_between_computations() {
        let counted = run(Config::default(), async {
            let (steps, ended) = (Rc::new(Cell::new(0)), Rc::new(Cell::new(false)));
            let stream = spawn({
                let (steps, ended) = (steps.clone(), ended.clone());
                async move {
                    while !ended.get() {
                        steps.set(steps.get() + 1);
                        yield_now().await;
                    }
                }
            });
            let computations = (0..50).map(|_| {
                let steps = steps.clone();
                spawn(super::compute(move || {
                    let until = now() + Duration::from_micros(100);
                    while now() < until {}
                    (steps.get(), now())
                }))
            });
            let mut seen: Vec<(u32, Instant)> = Vec::new();
            for computation in computations.collect::<Vec<_>>() {
                seen.push(computation.await);
            }
            ended.set(true);
            stream.await;
            seen
        });
        let counted = counted.expect("a reactor");
        assert!(counted.is_sorted_by(|earlier, later| earlier.0 < later.0 && earlier.1 < later.1));
    }
}
