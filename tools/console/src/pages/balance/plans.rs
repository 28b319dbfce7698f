//! Plans that users have seen. Sizes change all the time, so a second run of the planner would choose other moves.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use operations::reassign::{Proposal, Propose};
use reactor::Task;
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::visit::Visit;

/// For all users together: a plan with 10,000 moves takes two megabytes. A new plan replaces the oldest.
const PLANS_MAX: usize = 16;
const LIFETIME: Duration = Duration::from_secs(30 * 60);
/// A large plan keeps a core busy for seconds, and the broker needs its cores. Further users are asked to try again.
const PLANNERS_MAX: usize = 2;

thread_local! {
    static PLANS: RefCell<VecDeque<Rc<Plan>>> = const { RefCell::new(VecDeque::new()) };
    static PLANNERS: Cell<usize> = const { Cell::new(0) };
}

pub struct Plan {
    pub id: u64,
    /// Only this user finds the plan: others may not be allowed to see its topics.
    user: Option<String>,
    pub proposal: Proposal,
    expiry: Task<()>,
}

/// Counts one of the [`PLANNERS`] while it lives.
struct Planner;

impl Drop for Planner {
    fn drop(&mut self) {
        PLANNERS.set(PLANNERS.get() - 1);
    }
}

impl Plan {
    pub async fn make(visit: &Visit, command: Propose) -> Result<Rc<Plan>, Failure> {
        if PLANNERS.get() >= PLANNERS_MAX {
            return Err(Failure::busy(
                "other plans are being made: try again in a few seconds",
            ));
        }
        PLANNERS.set(PLANNERS.get() + 1);
        let (planner, asking) = (Planner, visit.clone());
        // The planner's thread does not stop when the browser leaves. This task counts it until it ends.
        let planned = reactor::spawn(async move {
            let _planner = planner;
            asking.run(&command).await
        });
        let proposal = planned.await?.value;
        let id = reactor::random_u64();
        let expiry = reactor::spawn(async move {
            reactor::sleep(LIFETIME).await;
            PLANS.with_borrow_mut(|plans| plans.retain(|plan| plan.id != id));
        });
        let user = visit.user.clone();
        let plan = Rc::new(Plan {
            id,
            user,
            proposal,
            expiry,
        });
        PLANS.with_borrow_mut(|plans| {
            if plans.len() >= PLANS_MAX
                && let Some(oldest) = plans.pop_front()
            {
                oldest.expiry.abort();
            }
            plans.push_back(plan.clone());
        });
        Ok(plan)
    }

    /// The plan that the field `plan` of the query names.
    pub fn find(visit: &Visit) -> Result<Rc<Plan>, Failure> {
        let id = visit.query.number("plan")?;
        let is_meant = |plan: &&Rc<Plan>| Some(plan.id) == id && plan.user == visit.user;
        let found = PLANS.with_borrow(|plans| plans.iter().find(is_meant).cloned());
        found.ok_or_else(|| {
            Failure::not_found("this plan has expired, or another user has made it: plan again")
        })
    }

    /// The file for `--from`. With `from`, the command refuses it if a partition has moved since.
    pub fn file(&self) -> String {
        let partitions = self.proposal.plan.moves.iter().map(
            |row| json!({"topic": row.topic, "partition": row.index, "replicas": row.to, "from": row.from}),
        );
        format!(
            "{}\n",
            json!({"version": 1, "partitions": partitions.collect::<Value>()})
        )
    }
}
