//! Whether a broker may stop, and what its stop would cost.

use maud::html;

use super::{broker, verdict};
use crate::html::Tone;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let id = broker::id(visit)?;
    let check = visit.cluster.check_stop(&[id]).await?;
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
            "Other replicas or voters are missing.",
        ),
        (false, false) => (Tone::Bad, "It may not stop", "Waiting does not help."),
    };
    let body = html! {
        section class={ "verdict " (overall.class()) } aria-label="Cost of a stop" {
            header { h2 { (title) } span { (meaning) } }
            @for cost in &check.costs {
                (verdict::problem(tone(cost.is_temporary), cost.problem, verdict::topics(&cost.partitions), cost.action))
            }
        }
    };
    let command = format!("ringlog cluster may-stop {id}");
    let page = Page::new(format!("Broker {id}"), command, check.to_json(), body);
    Ok(page.tabs(broker::tabs(id)).into())
}
