//! The facts that tell moves and decommissions from failures. If a question fails, they count as failures.

use super::{AddedReplicas, Fact, MetadataLog, NoAnswer, Observation};
use crate::Cluster;

impl Observation {
    /// Whether the broker is decommissioned and empty, so that it should be stopped.
    pub(crate) fn is_retired(&self, broker: i32) -> bool {
        let mut orders = self.balancer.iter().flat_map(|status| &status.decommissions);
        orders.any(|order| order.broker == broker && order.directories.is_empty() && order.replica_count == 0)
    }

    /// Call it when the topics are known.
    pub(super) async fn ask_reassignments(&mut self, cluster: &Cluster) {
        // Kafka forwards the request to its controller, which may be the broker that hangs.
        let may_hang = self.metadata_log == MetadataLog::Unknown && !self.unreachable_brokers.is_empty();
        if !self.lacks_permission && !may_hang {
            self.added_replicas = AddedReplicas::ask(cluster, &mut self.topics).await;
        }
    }

    /// Call it when the brokers and the quorum have been asked.
    pub(super) async fn ask_balancer(&mut self, cluster: &Cluster) {
        // The asked broker forwards the request to the controller's broker, and would wait for one that is away.
        let answers =
            |id: i32| self.directories.iter().any(|dir| dir.broker == id) && !self.is_unreachable(id);
        let is_ready = |id: &i32| self.metadata_log == MetadataLog::Writable && answers(*id);
        let Some(broker) = self.controller_broker().filter(is_ready) else {
            return;
        };
        // Boxed, because the compiler limits the depth of types.
        let answer = Box::pin(cluster.balance_status(false)).await;
        let mut known = self.answered(Fact::Balancer, vec![(broker, answer.map_err(NoAnswer::from))]);
        self.balancer = known.pop().map(|(_, status)| status);
        // A decommissioned broker that was forgotten a moment ago is in no decommission any more, and in no registration.
        if self.balancer.is_some()
            && self.fenced_brokers.iter().any(|id| !self.is_retired(*id))
            && let Ok(registered) = cluster.registered_brokers().await
        {
            let is_registered = |id: &i32| registered.brokers.iter().any(|broker| broker.broker_id.0 == *id);
            self.fenced_brokers.retain(is_registered);
        }
    }
}
