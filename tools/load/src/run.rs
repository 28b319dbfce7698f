//! The course of a run: its times, its counts, and why it has ended.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use cli::CliError;
use cli::output::{self, number};
use futures_util::future::select;
use reactor::Instant;
use reactor::sync::Notify;
use serde_json::{Value, json};

use crate::figures::Figures;
use crate::ledger::{Ledger, Missing};
use crate::limits::{Clients, Limit, Throttling};
use crate::progress::Progress;
use crate::stamp::Stamps;
use crate::tally::Tally;
use crate::usage::{Usage, Watch};

const NEVER: Instant = Instant::from_nanos(u64::MAX);
/// How long after the end its last records may still be sent. Without a limit, a rate that the broker cannot keep would prolong the run.
const OVERTIME: Duration = Duration::from_secs(2);

/// The outcome of a record that was due, and was not acknowledged.
#[derive(Debug, Clone, Copy)]
pub enum Loss {
    Unsent,
    /// The record was sent, and may or may not be stored.
    Failed,
}

#[derive(Debug, Clone)]
enum Stop {
    Signal,
    /// The records that are under way may still arrive.
    Failure(String),
    Abort(String),
}

pub struct Run {
    pub stamps: Stamps,
    /// A partition that makes no progress for this time ends the run.
    pub timeout: Duration,
    /// Number of consumers that read each record.
    pub subscriptions: u64,
    /// Counts and latencies of the producers, or of whatever else the run measures.
    pub tally: RefCell<Tally>,
    /// Counts and latencies of the consumers that read the producers' records.
    pub arrivals: RefCell<Tally>,
    pub ledger: RefCell<Ledger>,
    throttling: RefCell<Throttling>,
    start: Cell<Instant>,
    /// No record is due from this time on.
    until: Cell<Instant>,
    sends_until: Cell<Instant>,
    waits_until: Cell<Instant>,
    /// A signal is the planned end.
    is_endless: Cell<bool>,
    stop: RefCell<Option<Stop>>,
    stopped: Notify,
    usage: RefCell<Option<Usage>>,
}

impl Run {
    pub fn new(timeout: Duration, subscriptions: u64) -> Rc<Run> {
        Rc::new(Run {
            stamps: Stamps {
                run_id: reactor::random_u64(),
                epoch: reactor::now(),
            },
            timeout,
            subscriptions,
            tally: RefCell::new(Tally::new(NEVER)),
            arrivals: RefCell::new(Tally::new(NEVER)),
            ledger: RefCell::new(Ledger::new(subscriptions as usize)),
            throttling: RefCell::default(),
            start: Cell::new(NEVER),
            until: Cell::new(NEVER),
            sends_until: Cell::new(NEVER),
            waits_until: Cell::new(NEVER),
            is_endless: Cell::new(false),
            stop: RefCell::default(),
            stopped: Notify::new(),
            usage: RefCell::default(),
        })
    }

    /// Call it when all connections are open: with a busy broker, hundreds of them take seconds. `length` follows the warm-up.
    pub fn begin(&self, start: Instant, warmup: Duration, length: Option<Duration>) {
        self.start.set(start);
        self.tally.replace(Tally::new(start + warmup));
        self.arrivals.replace(Tally::new(start + warmup));
        self.is_endless.set(length == Some(Duration::MAX));
        if let Some(length) = length {
            self.end_at(start + warmup + length);
        }
    }

    /// After [`Run::begin`]: the clients themselves hold a record back for up to this time, which is no stall.
    pub fn expect_waits(&self, wait: Duration) {
        self.tally.borrow_mut().expect_waits(wait);
        self.arrivals.borrow_mut().expect_waits(wait);
    }

    pub fn end_at(&self, until: Instant) {
        self.limit(until, OVERTIME, Duration::MAX);
    }

    fn limit(&self, until: Instant, sending: Duration, waiting: Duration) {
        self.until.set(self.until().min(until));
        self.sends_until.set(self.sends_until().min(until + sending));
        self.waits_until.set(self.waits_until.get().min(until + waiting));
        self.stopped.notify_waiters();
    }

    pub fn start(&self) -> Instant {
        self.start.get()
    }

    pub fn until(&self) -> Instant {
        self.until.get()
    }

    pub fn sends_until(&self) -> Instant {
        self.sends_until.get()
    }

    pub fn is_over(&self) -> bool {
        reactor::now() >= self.until()
    }

    /// Whether neither a signal nor a failure has ended it.
    pub fn is_whole(&self) -> bool {
        self.stop.borrow().is_none()
    }

    /// Whether [`Run::fail`] has ended it.
    pub fn is_aborted(&self) -> bool {
        matches!(*self.stop.borrow(), Some(Stop::Abort(_)))
    }

    /// A connection that is silent for this time is replaced. The rest of the timeout is for the retry.
    pub fn answer_timeout(&self) -> Duration {
        self.timeout / 2
    }

    /// Ends the run now.
    pub fn fail(&self, why: String) {
        self.stop.borrow_mut().get_or_insert(Stop::Abort(why));
        self.limit(reactor::now(), Duration::ZERO, Duration::ZERO);
    }

    /// Fails the run, but lets the records that are under way arrive, so that they do not count as lost.
    pub fn fail_gracefully(&self, why: String) {
        self.wind_down(Stop::Failure(why));
    }

    fn wind_down(&self, stop: Stop) {
        self.stop.borrow_mut().get_or_insert(stop);
        self.limit(reactor::now(), OVERTIME / 4, OVERTIME);
    }

    pub fn is_abandoned(&self) -> bool {
        reactor::now() >= self.waits_until.get()
    }

    /// Waits until no answer is worth waiting for.
    pub async fn abandoned(&self) {
        while !self.is_abandoned() {
            let stopped = pin!(self.stopped.notified());
            match self.waits_until.get() {
                NEVER => stopped.await,
                time => _ = select(stopped, pin!(reactor::sleep_until(time))).await,
            }
        }
    }

    /// Counts records that no consumer will get either. Their wait until now is a lower bound of their latency.
    pub fn lose(&self, loss: Loss, due: Instant, now: Instant, records: u64) {
        for (tally, records) in [
            (&self.tally, records),
            (&self.arrivals, records * self.subscriptions),
        ] {
            let mut tally = tally.borrow_mut();
            tally.waited(due, now, records);
            match loss {
                Loss::Failed => tally.failed(records, || "the run has ended before an answer".to_owned()),
                Loss::Unsent if tally.is_measured(due) => tally.unsent(records),
                Loss::Unsent => {}
            }
        }
    }

    pub fn missing(&self) -> Missing {
        self.ledger.borrow().missing()
    }

    /// Notes the `throttle_time_ms` of a response.
    pub fn throttled(&self, clients: Clients, throttle_ms: i32, now: Instant) {
        if throttle_ms > 0 && self.tally.borrow().is_measured(now) {
            self.throttling.borrow_mut().add(clients, throttle_ms);
        }
    }

    /// Throughput is divided by the time until then, also if the last record has come earlier.
    pub fn lasted_until(&self, end: Instant) {
        self.tally.borrow_mut().last_until(end);
        self.arrivals.borrow_mut().last_until(end);
    }

    /// Awaits the work, shows its progress, and takes signals. The work must end when the run is [abandoned](Run::abandoned).
    pub async fn supervise(&self, progress: &Progress, watched: Option<u32>, work: impl Future<Output = ()>) {
        let watch = Watch::start(watched, self.tally.borrow().measured_from());
        let signals = async {
            loop {
                reactor::shutdown_signal().await;
                self.wind_down(Stop::Signal);
            }
        };
        select(pin!(work), select(pin!(signals), pin!(progress.follow(self)))).await;
        self.usage.replace(watch.finish());
        progress.finish(self);
        if let (Some(pid), Some(usage)) = (watched, &*self.usage.borrow())
            && usage.watched_s.is_none()
        {
            output::warn(&format!(
                "--watch-pid: no process {pid} has run on this machine for the whole measurement"
            ));
        }
    }

    /// [`Run::supervise`] for work that has nothing to count when it is abandoned.
    pub async fn supervise_requests(&self, progress: &Progress, watched: Option<u32>, work: impl Future) {
        let work = async { drop(select(pin!(work), pin!(self.abandoned())).await) };
        self.supervise(progress, watched, work).await;
    }

    pub fn figures_of(&self, tally: &RefCell<Tally>) -> Figures {
        tally.borrow().result(self.usage.borrow().clone())
    }

    fn limits(&self) -> Vec<Limit> {
        Limit::find(&self.throttling.borrow(), self.usage.borrow().as_ref())
    }

    /// The keys that say whether these figures can be trusted.
    pub fn to_json(&self, figures: &Figures) -> Value {
        let limits = Vec::from_iter(self.limits().iter().map(Limit::to_json));
        json!({"failure": self.failure(figures), "limits": limits})
    }

    /// Why the run was not what was asked for.
    fn failure(&self, figures: &Figures) -> Option<String> {
        match (self.stop.borrow().clone(), figures.first_error.clone()) {
            (Some(Stop::Signal), None) if self.is_endless.get() => None,
            (Some(Stop::Signal), _) => Some(CliError::Interrupted.to_string()),
            (Some(Stop::Failure(why) | Stop::Abort(why)), _) => Some(why),
            (None, None) if figures.records == 0 && figures.warmup_bytes > 0 => {
                Some("the run has ended during its warm-up".to_owned())
            }
            (None, error) => error,
        }
    }

    /// The outcome of the command, after the figures are printed.
    pub fn verdict(&self, figures: &Figures) -> Result<(), CliError> {
        self.limits().iter().for_each(|limit| output::warn(&limit.text));
        let Some(why) = self.failure(figures) else {
            if figures.unsent > 0 {
                let unsent = number::grouped(figures.unsent);
                output::warn(&format!(
                    "the rate was not kept: {unsent} records were still waiting at the end, and count with their wait until then"
                ));
            }
            return Ok(());
        };
        if matches!(*self.stop.borrow(), Some(Stop::Signal)) {
            return Err(CliError::Interrupted);
        }
        if figures.records == 0 {
            return Err(CliError::Usage(format!("nothing succeeded; first error: {why}")));
        }
        Err(CliError::Explained {
            text: format!("the run has failed: {why}"),
            cause: Box::new(CliError::Some {
                failed: figures.errors as usize,
                total: (figures.errors + figures.records) as usize,
                what: "records",
            }),
        })
    }
}
