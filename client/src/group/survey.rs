//! All groups with the number of their members, with a few requests to each broker.

use std::collections::BTreeMap;

use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, GroupId, ListGroupsRequest,
    ShareGroupDescribeRequest,
};
use net::messages::StreamsGroupDescribeRequest;

use super::committed::GROUPS_PER_REQUEST;
use super::list::listed;
use super::{GroupType, ListedGroup};
use crate::{AskError, Cluster, text};

#[derive(Debug)]
pub struct Survey {
    /// In the order of their ids.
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
    pub async fn survey_groups(&self) -> Result<Survey, AskError> {
        // A broker that has failed since the last look must not be asked again.
        self.metadata(Some(&[])).await?;
        let (mut groups, failures) = self
            .glance_at_all(async |broker| survey(self, broker).await)
            .await;
        groups.sort_by(|one, other| one.group.id.cmp(&other.group.id));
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
    let mut counts = BTreeMap::new();
    for kind in [
        GroupType::Classic,
        GroupType::Consumer,
        GroupType::Share,
        GroupType::Streams,
    ] {
        let is_asked =
            |group: &&ListedGroup| !is_empty(group) && group.kind.eq_ignore_ascii_case(kind.name());
        let ids: Vec<&str> = groups.iter().filter(is_asked).map(|group| &*group.id).collect();
        for ids in ids.chunks(GROUPS_PER_REQUEST) {
            counts.extend(member_counts(cluster, broker, kind, ids).await?);
        }
    }
    let groups = groups.into_iter().map(|group| SurveyedGroup {
        member_count: counts.get(&group.id).copied().or(is_empty(&group).then_some(0)),
        group,
    });
    Ok(groups.collect())
}

/// Leaves out the groups that the coordinator refuses.
async fn member_counts(
    cluster: &Cluster,
    coordinator: i32,
    kind: GroupType,
    names: &[&str],
) -> Result<Vec<(String, usize)>, AskError> {
    let ids = || names.iter().map(|name| GroupId(text(name))).collect();
    Ok(match kind {
        GroupType::Classic => {
            let request = DescribeGroupsRequest::default().with_groups(ids());
            let found = cluster.ask_broker(coordinator, &request).await?.groups;
            let found = found.into_iter().filter(|group| group.error_code == 0);
            found
                .map(|group| (group.group_id.to_string(), group.members.len()))
                .collect()
        }
        GroupType::Consumer => {
            let request = ConsumerGroupDescribeRequest::default().with_group_ids(ids());
            let found = cluster.ask_broker(coordinator, &request).await?.groups;
            let found = found.into_iter().filter(|group| group.error_code == 0);
            found
                .map(|group| (group.group_id.to_string(), group.members.len()))
                .collect()
        }
        GroupType::Share => {
            let request = ShareGroupDescribeRequest::default().with_group_ids(ids());
            let found = cluster.ask_broker(coordinator, &request).await?.groups;
            let found = found.into_iter().filter(|group| group.error_code == 0);
            found
                .map(|group| (group.group_id.to_string(), group.members.len()))
                .collect()
        }
        GroupType::Streams => {
            let request = StreamsGroupDescribeRequest {
                group_ids: names.iter().map(|name| (*name).to_owned()).collect(),
                ..StreamsGroupDescribeRequest::default()
            };
            let found = cluster.ask_broker(coordinator, &request).await?.groups;
            let found = found.into_iter().filter(|group| group.error_code.is_ok());
            found.map(|group| (group.group_id, group.members.len())).collect()
        }
    })
}
