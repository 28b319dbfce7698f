//! The balancer's page: its mode, its steps and obstacles, and the decommissions. A second page shows what the mode `on` would do.

use std::rc::Rc;
use std::time::Duration;

use balancer::Status;
use config::BalanceMode;
use maud::{Html, html};
use operations::balance::{self, set_mode, text};
use operations::{Answer, Context, Operation, number};

use super::{decommission, steps, tabs};
use crate::failure::Failure;
use crate::html::form::{self, Action};
use crate::html::{self, Tone};
use crate::link::Link;
use crate::recent::{self, Question};
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

const STATUS: balance::Status = balance::Status { no_preview: true };
const PREVIEW: balance::Status = balance::Status { no_preview: false };
/// A preview measures the traffic for seconds, and then plans.
const PREVIEW_TIMEOUT: Duration = Duration::from_secs(60);
/// A status lists fewer than two thousand partitions.
const PREVIEW_BYTES_MAX: usize = 4 << 20;

struct Current(Answer<Status>);

impl Question for Current {
    async fn ask(visit: &Visit, _: Option<Rc<Current>>) -> Result<Current, Failure> {
        visit.run(&STATUS).await.map(Current)
    }
}

struct Preview(Answer<Status>);

impl Question for Preview {
    /// On the session's own connection, it would hold up all other pages.
    async fn ask(visit: &Visit, _: Option<Rc<Preview>>) -> Result<Preview, Failure> {
        let cluster = visit
            .cluster
            .beside_with_limit(PREVIEW_TIMEOUT, PREVIEW_BYTES_MAX);
        let answer = PREVIEW.run(Context::unattended(&cluster)).await?;
        Ok(Preview(answer))
    }
}

pub async fn show(visit: &Visit) -> Outcome {
    let current = match recent::current::<Current>(visit).await {
        Err(failure) if is_absent(&failure) && !visit.wants_json && !visit.is_refresh => {
            return Ok(absent(&failure).into());
        }
        current => current?,
    };
    let (status, mode) = (&current.0.value, current.0.value.settings.mode);
    let figures = [
        (
            "Running",
            html! { (number::grouped(status.running.len() as u64)) },
        ),
        (
            "Planned",
            html! { (number::grouped(status.planned.count as u64)) },
        ),
        ("Left to copy", html! { (number::bytes(left_bytes(status))) }),
        (
            "Rate per broker",
            html! { (html::bytes_per_second(status.settings.bytes_per_second)) },
        ),
    ];
    let body = html! {
        div #state .findings data-live {
            (html::banner(Tone::Plain, html! { h2 { (text::duty(&status.settings)) } }))
            (steps::warnings(status))
            @for order in &status.decommissions { (decommission::progress(visit, status, order)) }
            (steps::obstacles(&status.obstacles))
            (html::figures(&figures))
        }
        (html::section("Running moves", steps::running(visit, &status.running)))
        (html::section("Planned steps", steps::waiting(visit, &status.planned, "No step is planned.")))
    };
    // An update of the page takes only its live regions.
    let decommission = match visit.is_refresh || visit.wants_json {
        true => html! {},
        false => decommission::dialog(visit).await,
    };
    let actions = html! {
        @if mode != BalanceMode::On { a.button href=(Link::to("balancer-preview")) { "What would “on” do?" } }
        (decommission)
        (mode_dialog(visit, mode))
    };
    let tone = if mode == BalanceMode::Off {
        Tone::Plain
    } else {
        Tone::Good
    };
    let page = Page::new("Balance", STATUS, current.0.json.clone(), body);
    let page = page.summary(html::badge(tone, &format!("balancer: {}", text::mode(mode))));
    Ok(page.actions(actions).tabs(tabs()).live().into())
}

/// The console's own broker has the balancer, but during an upgrade the controller may lack it.
fn is_absent(failure: &Failure) -> bool {
    ["NO_BALANCER", "UNSUPPORTED_VERSION"].contains(&failure.code)
}

fn absent(failure: &Failure) -> Page {
    let body = html::empty(
        "This cluster has no balancer",
        html! { p { (html::advice(&failure.message)) } },
    );
    Page::new("Balance", STATUS, serde_json::Value::Null, body).tabs(tabs())
}

fn left_bytes(status: &Status) -> u64 {
    let running = status
        .running
        .iter()
        .map(|step| step.bytes.saturating_sub(step.copied_bytes));
    running.fold(status.planned.bytes, u64::saturating_add)
}

/// The page with the balancer's preview. The plan is made when the user asks, and is shared for some seconds,
/// so that sorting its table does not plan again.
pub async fn preview(visit: &Visit) -> Outcome {
    let preview = recent::required::<Preview>(visit).await.result.clone()?;
    let status = &preview.0.value;
    let planned = status.preview.as_ref().unwrap_or(&status.planned);
    let body = html! {
        (steps::warnings(status))
        (html::figures(&[
            ("Steps", html! { (number::grouped(planned.count as u64)) }),
            ("To copy", html! { (number::bytes(planned.bytes)) }),
        ]))
        (steps::waiting(visit, planned, "Nothing would move."))
    };
    let actions = html! {
        a.button href=(Link::to("balancer")) { "Back to the balancer" }
        (mode_dialog(visit, status.settings.mode))
    };
    let page = Page::new("With ringlog.balance=on", PREVIEW, preview.0.json.clone(), body);
    Ok(page
        .summary(html! { "Preview: nothing has moved yet" })
        .actions(actions)
        .into())
}

fn mode_dialog(visit: &Visit, mode: BalanceMode) -> Html {
    let modes = [BalanceMode::Off, BalanceMode::Heal, BalanceMode::On].map(text::mode);
    let choice = form::select("mode", text::mode(mode), modes.map(|word| (word, word)));
    let fields = html! {
        p { code { "off" } " moves replicas only for a decommission or a topic that grows, and cancels the balancer's other moves." }
        p { code { "heal" } " also replaces the replicas of dead brokers and disks, relieves full disks, and repairs racks." }
        p { code { "on" } " also balances leaders, bytes and traffic." }
        (form::field("Mode", choice, "It applies to the whole cluster at once."))
    };
    let action = Action::new("Change mode", Link::to("balancer-mode")).primary();
    action.dialog(visit, "Change the mode of the balancer", fields)
}

pub async fn change_mode(visit: &Visit) -> Outcome {
    let mode = visit.form.required("mode")?;
    let notice = format!("Set the mode of the balancer to {mode}.");
    visit.change(set_mode(mode), Link::to("balancer"), notice).await
}
