//! Whether a broker may stop, and what its stop would cost.

use maud::html;
use serde_json::json;
use types::{StopCheck, StopCost};

use super::{broker, verdict};
use crate::html::Tone;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let id = broker::id(visit)?;
    let check = match visit.cluster.check_stop(&[id]).await {
        // A failed refresh would leave the last answer on the open page, and that may be a yes.
        Err(error) if error.is_retriable() => {
            let cost = StopCost::temporary("no_answer", &error.to_string(), "see `ringlog cluster health`");
            StopCheck::new(vec![id], vec![cost])
        }
        check => check?,
    };
    let tone = |is_temporary| if is_temporary { Tone::Warn } else { Tone::Bad };
    let (overall, title, meaning) = match (check.may_stop(), check.should_wait()) {
        (true, _) => (
            Tone::Good,
            "It may stop",
            "All partitions and the quorum can do without it.",
        ),
        (false, true) => (
            Tone::Warn,
            "It may not stop yet",
            "Other replicas, voters or the metadata store are missing.",
        ),
        (false, false) => (Tone::Bad, "It may not stop", "Waiting does not help."),
    };
    let body = html! {
        div #stop data-live {
            section class={ "verdict " (overall.class()) } aria-label="Cost of a stop" {
                header { h2 { (title) } span { (meaning) } }
                @for cost in check.costs() {
                    @let subjects = html! { (verdict::topics(&cost.partitions)) @if let Some(unnamed) = cost.unnamed() { p { (unnamed) } } };
                    (verdict::problem(tone(cost.is_temporary), &cost.problem, subjects, &cost.action))
                }
            }
        }
    };
    let command = format!("ringlog cluster may-stop {id}");
    let page = Page::new(format!("Broker {id}"), command, json!(check), body);
    Ok(page.tabs(broker::tabs(id)).live().into())
}
