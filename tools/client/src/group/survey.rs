//! All groups with the number of their members, with a few requests to each broker.

use std::collections::BTreeMap;

use kafka_protocol::messages::ListGroupsRequest;
use types::{LeanCollect, LeanSort};

use super::ListedGroup;
use super::described::describe_active;
use super::list::listed;
use crate::{AskError, Cluster};

#[derive(Debug)]
pub struct Survey {
    /// The groups, in the order of their ids.
    pub groups: Vec<SurveyedGroup>,
    /// The brokers whose groups are missing.
    pub failures: Vec<(i32, AskError)>,
}

#[derive(Debug, Clone)]
pub struct SurveyedGroup {
    pub group: ListedGroup,
    /// `None` if the client may not describe the group.
    pub member_count: Option<usize>,
}

impl Cluster {
    /// One try, with little time for each broker.
    #[reactor::boxed(?Send)]
    pub async fn survey_groups(&self) -> Result<Survey, AskError> {
        // A broker that has failed since the last look must not be asked again.
        self.metadata(Some(&[])).await?;
        let (mut groups, failures) = self
            .glance_at_all(async |broker| survey(self, broker).await)
            .await;
        groups.lean_sort_by(|one, other| one.group.id.cmp(&other.group.id));
        // Two brokers may list a group while its coordinator changes.
        groups.dedup_by(|one, other| one.group.id == other.group.id);
        Ok(Survey { groups, failures })
    }
}

async fn survey(cluster: &Cluster, broker: i32) -> Result<Vec<SurveyedGroup>, AskError> {
    let groups = listed(
        broker,
        cluster.ask_broker(broker, &ListGroupsRequest::default()).await?,
    )?;
    let is_empty = |group: &ListedGroup| group.state == "Empty";
    let described = describe_active(cluster, broker, &Vec::from_iter(&groups)).await?;
    let counts: BTreeMap<String, usize> = described
        .into_iter()
        .filter_map(|(id, group)| Some((id, group.ok()?.members.len())))
        .lean_collect();
    let groups = groups.into_iter().map(|group| SurveyedGroup {
        member_count: counts.get(&group.id).copied().or(is_empty(&group).then_some(0)),
        group,
    });
    Ok(groups.collect())
}
