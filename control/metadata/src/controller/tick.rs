//! Changes that are due by time, not by request.

use std::collections::BTreeSet;

use super::decider::{Context, Controller};
use crate::image::ClusterImage;
use crate::record::Record;
use types::{BrokerId, LeanCollect};

impl Controller {
    /// Fences silent brokers, relieves impaired ones, elects unclean leaders where a topic allows it, returns leaderships to preferred
    /// replicas, and removes expired delegation tokens. The records are one change. [`super::Liveness::next_deadline`] says when to call
    /// this next.
    pub fn tick(&self, context: &mut Context<'_>, image: &ClusterImage) -> Vec<Record> {
        let now = context.now;
        self.update_timeouts(context.liveness, now, image);
        let silent: BTreeSet<BrokerId> = context.liveness.silent(now, image).into_iter().lean_collect();
        let mut records = Vec::new();
        if !silent.is_empty() {
            let mut broken_links = context.broken_links();
            for broker in &silent {
                // Only its link to this broker may be broken. The other followers then have its last records of `acks=1`.
                if !context.liveness.is_gone(*broker) {
                    broken_links.insert([self.node_id, *broker]);
                }
                if context.liveness.fenced_for_failure(now, *broker) {
                    match image.is_dedicated_controller(*broker) {
                        true => tracing::warn!(controller = broker.0, "a controller is silent, or gone"),
                        false => {
                            tracing::warn!(broker = broker.0, "a broker is fenced: it is silent, or gone")
                        }
                    }
                }
            }
            records.extend(self.fence(&silent, broken_links, image));
            // The rest is decided at the next tick, against the image with these records.
            return records;
        }
        if context.liveness.handover().is_due(now) {
            context.liveness.handover().done(now);
            records = self.hand_over(context, image);
        }
        if records.is_empty() && context.liveness.unclean_elections().is_due(now) {
            context.liveness.log_reports().remove_outdated(image);
            let (elections, is_all) = self.elect_unclean_leaders(image);
            records.extend(elections);
            let timer = context.liveness.unclean_elections();
            if is_all {
                timer.done(now);
            } else {
                timer.done_in_part(now);
            }
        }
        if records.is_empty() && context.liveness.leader_balance().is_due(now) {
            let just_restarted = context.liveness.just_restarted(now);
            let (elections, is_all) =
                self.elect_preferred_leaders(image, context.broken_links(), &just_restarted);
            if !elections.is_empty() {
                tracing::info!(
                    partitions = elections.len(),
                    "leaderships return to their preferred replicas"
                );
            }
            records.extend(elections);
            let timer = context.liveness.leader_balance();
            if is_all {
                timer.done(now);
            } else {
                timer.done_in_part(now);
            }
        }
        if records.is_empty() {
            records = self.remove_expired_tokens(context, image);
        }
        records
    }
}
