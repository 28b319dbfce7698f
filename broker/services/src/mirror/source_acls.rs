//! A link drops the source's ACLs only if it has `--no-acls`. Otherwise it needs to list them, and an authorizer here to enforce them.

use client::{AskError, Cluster};
use config::MirrorLink;
use kafka_protocol::messages::describe_acls_response::DescribeAclsResource;
use mirror::{Problem, ProblemKind};
use net::client::Client;
use node::Node;
use types::ErrorCode;

use super::source::{lacks_api, problem_of};

/// The source's ACLs. `None`: the link copies none, or the source has no authorizer. After an error, no topic may become a mirror.
pub async fn list(
    node: &Node,
    link: &MirrorLink,
    source: &Cluster,
) -> Result<Option<Vec<DescribeAclsResource>>, Problem> {
    if link.skips_acls {
        return Ok(None);
    }
    if !node.config.protection().is_authorized {
        let broker = source.any().await.map_err(|error| problem_of(&error))?;
        return check_enforced(node, link, &broker).await.map(|()| None);
    }
    match source.portable_acls().await {
        Ok(resources) => Ok(Some(resources)),
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(None),
        Err(error) => Err(unlisted(&error)),
    }
}

/// Fails if this cluster would serve to everybody what a broker of the source protects. That broker must restart to get an authorizer, so
/// one check for each connection is enough.
pub async fn check_enforced(node: &Node, link: &MirrorLink, broker: &Client) -> Result<(), Problem> {
    if link.skips_acls || node.config.protection().is_authorized {
        return Ok(());
    }
    match client::has_authorizer(broker).await {
        Ok(false) => Ok(()),
        Ok(true) => Err(dropped(
            "The source has an authorizer and this cluster has none, so every client could read the mirrors.",
            "Set authorizer.class.name on all brokers here.",
        )),
        Err(error) => Err(unlisted(&error)),
    }
}

fn unlisted(error: &AskError) -> Problem {
    if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) {
        dropped(
            "The link may not list the source's ACLs.",
            "On the source, allow the link's principal DESCRIBE on the cluster.",
        )
    } else if lacks_api(error) {
        dropped(
            "The source has no API that lists its ACLs.",
            "Protect the topics here with `ringlog acl add`.",
        )
    } else {
        problem_of(error)
    }
}

fn dropped(cause: &str, remedy: &str) -> Problem {
    let remedy = format!(
        "{remedy} To copy the records without their ACLs, pass --no-acls, to an existing link with `ringlog mirror alter LINK --no-acls`."
    );
    Problem::new(ProblemKind::Denied, cause, remedy)
}
