//! Lists the groups of all brokers.

use std::collections::BTreeMap;

use kafka_protocol::messages::{ListGroupsRequest, ListGroupsResponse};
use reactor::join_all;
use types::LeanSort;

use crate::{AskError, Cluster, refused, retry, text};

/// Type and state are the broker's words, because a later broker may know more of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedGroup {
    pub id: String,
    /// Empty if the broker is too old to tell.
    pub kind: String,
    /// Empty for a group that has only offsets.
    pub protocol_type: String,
    pub state: String,
    pub coordinator: i32,
}

/// The groups of the brokers that have answered.
#[derive(Debug, Default)]
pub struct GroupListing {
    pub groups: BTreeMap<String, ListedGroup>,
    /// By broker.
    pub failures: BTreeMap<i32, AskError>,
}

impl ListedGroup {
    /// False if the broker is too old to tell.
    pub fn has_members(&self) -> bool {
        !matches!(self.state.as_str(), "" | "Empty" | "Dead")
    }

    pub fn is_share(&self) -> bool {
        self.protocol_type == "share"
    }
}

impl Cluster {
    /// One try. A broker that does not answer in time does not hide the groups of the others.
    #[reactor::boxed(?Send)]
    pub async fn list_groups(&self) -> Result<GroupListing, AskError> {
        self.metadata(Some(&[])).await?;
        let request = ListGroupsRequest::default();
        let ask = async |broker| (broker, self.ask_broker_briefly(broker, &request).await);
        let mut listing = GroupListing::default();
        for (broker, answer) in join_all(self.brokers().into_keys().map(ask)).await {
            match answer.and_then(|answer| listed(broker, answer)) {
                Ok(groups) => listing
                    .groups
                    .extend(groups.into_iter().map(|group| (group.id.clone(), group))),
                Err(error) => _ = listing.failures.insert(broker, error),
            }
        }
        Ok(listing)
    }

    /// Groups in the order of their ids. The filters have Kafka's spelling, and an empty one selects all.
    #[reactor::boxed(?Send)]
    pub async fn groups(&self, states: &[String], types: &[String]) -> Result<Vec<ListedGroup>, AskError> {
        retry(self.timeout(), async || {
            // A broker that has failed since the last try must not be asked again.
            self.metadata(Some(&[])).await?;
            self.groups_now(states, types).await
        })
        .await
    }

    pub(super) async fn groups_now(
        &self,
        states: &[String],
        types: &[String],
    ) -> Result<Vec<ListedGroup>, AskError> {
        let request = ListGroupsRequest::default()
            .with_states_filter(states.iter().map(|state| text(state)).collect())
            .with_types_filter(types.iter().map(|kind| text(kind)).collect());
        // each broker knows only the groups that it coordinates
        let mut groups = Vec::new();
        for (broker, answer) in self.ask_all(&request).await? {
            groups.extend(listed(broker, answer)?);
        }
        groups.lean_sort_by(|a, b| a.id.cmp(&b.id));
        Ok(groups)
    }
}

pub(super) fn listed(broker: i32, answer: ListGroupsResponse) -> Result<Vec<ListedGroup>, AskError> {
    refused(format!("groups of broker {broker}"), answer.error_code, None)?;
    let groups = answer.groups.into_iter().map(|group| ListedGroup {
        id: group.group_id.to_string(),
        kind: group.group_type.to_string(),
        protocol_type: group.protocol_type.to_string(),
        state: group.group_state.to_string(),
        coordinator: broker,
    });
    Ok(groups.collect())
}
