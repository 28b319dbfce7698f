//! Removes members from a group.

use std::cell::Cell;

use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::{GroupId, LeaveGroupRequest};
use types::ErrorCode;

use crate::{AskError, Cluster, refused, retry, text};

/// A member, as the request names it: by its instance id if that is known, because its member id changes with every
/// restart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberName {
    Dynamic(String),
    Static(String),
}

impl MemberName {
    fn identity(&self) -> MemberIdentity {
        match self {
            MemberName::Dynamic(id) => MemberIdentity::default().with_member_id(text(id)),
            MemberName::Static(instance) => {
                MemberIdentity::default().with_group_instance_id(Some(text(instance)))
            }
        }
    }

    pub fn id(&self) -> &str {
        match self {
            MemberName::Dynamic(id) | MemberName::Static(id) => id,
        }
    }
}

impl Cluster {
    /// Removes all members with one request, so that the group rebalances once. Each member has a result of its own.
    #[reactor::boxed(?Send)]
    pub async fn remove_members(
        &self,
        group: &str,
        members: Vec<MemberName>,
        reason: &str,
    ) -> Result<Vec<(MemberName, Result<(), AskError>)>, AskError> {
        let identity = |member: &MemberName| member.identity().with_reason(Some(text(reason)));
        let request = LeaveGroupRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_members(members.iter().map(identity).collect());
        // After a lost response, a member may be unknown because the first attempt removed it.
        let may_be_removed = Cell::new(false);
        let answer = retry(self.timeout(), async || {
            let coordinator = self.coordinator(group).await?;
            let answer = self.ask_broker(coordinator, &request).await.and_then(|answer| {
                refused(format!("group {group}"), answer.error_code, None)?;
                Ok(answer)
            });
            if answer.as_ref().is_err_and(AskError::leaves_outcome_open) {
                may_be_removed.set(true);
            }
            answer
        })
        .await?;
        if answer.members.len() != members.len() {
            return Err(AskError::Incomplete {
                what: "LeaveGroup",
                lacks: "some of the members".to_owned(),
            });
        }
        let results = members.into_iter().zip(answer.members).map(|(member, answer)| {
            let result = refused(format!("member {}", member.id()), answer.error_code, None);
            let is_gone = result.as_ref().err().and_then(AskError::code) == Some(ErrorCode::UnknownMemberId);
            match is_gone && may_be_removed.get() {
                true => (member, Ok(())),
                false => (member, result),
            }
        });
        Ok(results.collect())
    }
}
