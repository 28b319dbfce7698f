//! Answers about the whole cluster, which the tabs of a session share.
//!
//! A question runs in a task of its own, and only once at a time. A page waits for it briefly, and then shows the earlier answer.
//! So ten tabs cost the brokers as much as one, and a slow column does not hold back its list.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, Shared};
use maud::{Html, html};
use reactor::{Instant, Task};

use crate::failure::Failure;
use crate::html;
use crate::visit::Visit;

/// Less than the time between two updates of a live page, so that each update is new.
const FRESH_MIN: Duration = Duration::from_millis(1500);
/// An answer is used this many times as long as it took, so that a session keeps the brokers busy for a small share of the time.
const FRESH_FACTOR: u32 = 10;
const FRESH_MAX: Duration = Duration::from_secs(10);
/// Leaves a list time to render within 300 ms.
const TIMEOUT: Duration = Duration::from_millis(150);
/// A page tells the age of an answer that is older.
const OLD: Duration = Duration::from_secs(15);
/// An answer is freed after this time. Longer than the longest pause of a live page.
const KEPT: Duration = Duration::from_secs(45);

pub trait Question: Sized + 'static {
    async fn ask(visit: &Visit, earlier: Option<Rc<Self>>) -> Result<Self, Failure>;
}

pub struct Answer<T> {
    pub result: Result<Rc<T>, Failure>,
    taken: Instant,
    fresh_until: Instant,
    /// The session's changes when the question began.
    change_count: u64,
}

#[derive(Default)]
struct Changes(Cell<u64>);

struct Recent<T> {
    answer: RefCell<Option<Rc<Answer<T>>>>,
    asking: RefCell<Option<Shared<LocalBoxFuture<'static, ()>>>>,
    expiry: Cell<Option<Task<()>>>,
}

/// The user may have changed the cluster, and must see that at once.
pub fn outdate(visit: &Visit) {
    visit.memory.of::<Changes>().0.update(|count| count + 1);
}

/// For the rows of a list: waits until there is an answer that includes the session's changes.
pub async fn required<T: Question>(visit: &Visit) -> Rc<Answer<T>> {
    let change_count = change_count(visit);
    let recent = visit.memory.of::<Recent<T>>();
    let mut answer = optional::<T>(visit).await;
    loop {
        if let Some(answer) = answer {
            return answer;
        }
        recent.ask(visit).await;
        answer = recent.since(change_count);
    }
}

/// For a column: `None` while the first answer after the session's last change is on its way.
pub async fn optional<T: Question>(visit: &Visit) -> Option<Rc<Answer<T>>> {
    let change_count = change_count(visit);
    let recent = visit.memory.of::<Recent<T>>();
    if recent
        .since(change_count)
        .is_none_or(|answer| reactor::now() >= answer.fresh_until)
    {
        let _ = reactor::timeout(TIMEOUT, recent.ask(visit)).await;
    }
    recent.since(change_count)
}

/// For a page that must never show an old state: only its updates share an answer, and they wait for a new one.
pub async fn current<T: Question>(visit: &Visit) -> Result<Rc<T>, Failure> {
    if !visit.is_refresh {
        return T::ask(visit, None).await.map(Rc::new);
    }
    let change_count = change_count(visit);
    let recent = visit.memory.of::<Recent<T>>();
    let is_fresh = |answer: &Rc<Answer<T>>| reactor::now() < answer.taken + FRESH_MIN;
    let mut answer = recent.since(change_count).filter(is_fresh);
    loop {
        if let Some(answer) = answer {
            return answer.result.clone();
        }
        recent.ask(visit).await;
        answer = recent.since(change_count);
    }
}

fn change_count(visit: &Visit) -> u64 {
    visit.memory.of::<Changes>().0.get()
}

/// The value of an answer that has come and is no failure.
pub fn value<T>(answer: &Option<Rc<Answer<T>>>) -> Option<&T> {
    answer.as_ref()?.result.as_deref().ok()
}

/// Says why `what` is missing or old, if it is.
pub fn remark<T>(what: &str, answer: Option<&Answer<T>>) -> Html {
    let age = answer.map(|answer| reactor::now().saturating_since(answer.taken));
    let text = match (answer.map(|answer| &answer.result), age) {
        (Some(Err(failure)), _) => format!("unavailable ({})", failure.message),
        (_, Some(age)) if age < OLD => return html! {},
        (_, Some(age)) => format!("as of {} ago", html::duration(age.as_millis() as u64)),
        (_, None) => "the brokers have not answered yet".to_owned(),
    };
    html! { p.remark { (what) ": " (html::name(&text)) "." } }
}

impl<T> Default for Recent<T> {
    fn default() -> Recent<T> {
        Recent {
            answer: RefCell::default(),
            asking: RefCell::default(),
            expiry: Cell::default(),
        }
    }
}

impl<T: Question> Recent<T> {
    /// The answer, if it includes at least `change_count` of the session's changes.
    fn since(&self, change_count: u64) -> Option<Rc<Answer<T>>> {
        let answer = self.answer.borrow().clone();
        answer.filter(|answer| answer.change_count >= change_count)
    }

    /// Starts the question unless it runs. The future ends with it.
    fn ask(self: &Rc<Self>, visit: &Visit) -> Shared<LocalBoxFuture<'static, ()>> {
        let start = || {
            let (recent, visit) = (self.clone(), visit.clone());
            let task = reactor::spawn(async move { recent.answer(&visit).await });
            task.outcome().map(drop).boxed_local().shared()
        };
        self.asking.borrow_mut().get_or_insert_with(start).clone()
    }

    async fn answer(self: Rc<Self>, visit: &Visit) {
        let (began, change_count) = (reactor::now(), change_count(visit));
        let earlier = self
            .answer
            .borrow()
            .as_ref()
            .and_then(|answer| answer.result.clone().ok());
        // In a task of its own: after a panic, the waiting pages still need an answer.
        let asker = visit.clone();
        let asked = reactor::spawn(async move { T::ask(&asker, earlier).await.map(Rc::new) });
        let lost = |lost| {
            Failure::new(
                http::StatusCode::INTERNAL_SERVER_ERROR,
                "FAILED",
                format!("{lost}"),
            )
        };
        let result = asked.outcome().await.unwrap_or_else(|cause| Err(lost(cause)));
        let taken = reactor::now();
        let fresh = match result {
            Ok(_) => (taken.saturating_since(began) * FRESH_FACTOR).clamp(FRESH_MIN, FRESH_MAX),
            Err(_) => FRESH_MIN,
        };
        self.answer.replace(Some(Rc::new(Answer {
            result,
            taken,
            fresh_until: taken + fresh,
            change_count,
        })));
        self.asking.take();
        let recent = Rc::downgrade(&self);
        let expiry = reactor::spawn(async move {
            reactor::sleep(KEPT).await;
            // While the brokers are slow to answer again, the old answer is all that a page has.
            if let Some(recent) = recent.upgrade().filter(|recent| recent.asking.borrow().is_none()) {
                recent.answer.take();
            }
        });
        if let Some(earlier) = self.expiry.replace(Some(expiry)) {
            earlier.abort();
        }
    }
}
