//! `ringlog group remove-members`.

use client::{AskError, Cluster, Group, Member, MemberName, refused};
use serde_json::json;
use types::ErrorCode;

use crate::{Answer, Error, FLATTEN, OPERAND, request};

/// The beginning of the reason, which the broker logs and shows (KIP-800).
const REASON: &str = "removed by an administrator";

request! {
    pub struct RemoveMembers: "group remove-members" -> Vec<Removal> {
        group: String => OPERAND,
        members: Members => FLATTEN,
        reason: Option<String> => "reason",
    }
}

request! {
    pub struct Members {
        ids: Vec<String> => "member",
        instances: Vec<String> => "instance",
        all: bool => "all",
    }
}

/// A member, and whether the coordinator has removed it.
pub type Removal = (MemberName, Result<(), AskError>);

impl RemoveMembers {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<Removal>>, Error> {
        let reason = match &self.reason {
            Some(reason) => format!("{REASON}: {reason}"),
            None => REASON.to_owned(),
        };
        let members = self.members.find(cluster, &self.group).await?;
        let results = match members.is_empty() {
            true => Vec::new(),
            false => cluster.remove_members(&self.group, members, &reason).await?,
        };
        Ok(Answer::new(
            json!({"group": self.group, "removed": removed(&results)}),
            results,
        ))
    }
}

pub fn removed(results: &[Removal]) -> Vec<&str> {
    let removed = results.iter().filter(|(_, result)| result.is_ok());
    removed.map(|(member, _)| member.id()).collect()
}

impl Members {
    async fn find(&self, cluster: &Cluster, group: &str) -> Result<Vec<MemberName>, AskError> {
        if !self.all {
            let ids = self.ids.iter().cloned().map(MemberName::Dynamic);
            let instances = self.instances.iter().cloned().map(MemberName::Static);
            let named = Vec::from_iter(ids.chain(instances));
            if named.len() > 1 {
                check_known(&cluster.visible_group(group).await?, &named)?;
            }
            return Ok(named);
        }
        let found = cluster.group(group).await?;
        if found.is_dead() {
            refused(format!("group {group}"), ErrorCode::GroupIdNotFound.code(), None)?;
        }
        let name = |member: Member| match member.instance_id {
            Some(instance) => MemberName::Static(instance),
            None => MemberName::Dynamic(member.id),
        };
        Ok(found.members.into_iter().map(name).collect())
    }
}

/// A misspelled name must not leave the other members removed.
fn check_known(group: &Group, names: &[MemberName]) -> Result<(), AskError> {
    let is_known = |name: &&MemberName| {
        group.members.iter().any(|member| match name {
            MemberName::Dynamic(id) => member.id == *id,
            MemberName::Static(instance) => member.instance_id.as_ref() == Some(instance),
        })
    };
    match names.iter().find(|name| !group.hides_members && !is_known(name)) {
        Some(name) => refused(
            format!("member {}", name.id()),
            ErrorCode::UnknownMemberId.code(),
            None,
        ),
        None => Ok(()),
    }
}
