//! All ACLs of a cluster, with principals that another cluster can use.
//!
//! Confluent Cloud lists accounts by internal numbers, as `User:1234`. Only with the principal filter `UserV2:*` does it list all ACLs
//! by the ids that users know, as `User:sa-1234`. See "ACL Operations" in its documentation.

use kafka_protocol::messages::DescribeAclsRequest;
use kafka_protocol::messages::describe_acls_response::DescribeAclsResource;
use types::ErrorCode;

use crate::{AskError, Cluster, text};

/// Kafka's code for any value in a filter.
const ANY: i8 = 1;
const BY_RESOURCE_ID: &str = "UserV2:*";

impl Cluster {
    /// All ACLs, by resource. Only a cluster that lists a numeric principal gets a second request.
    #[reactor::boxed(?Send)]
    pub async fn portable_acls(&self) -> Result<Vec<DescribeAclsResource>, AskError> {
        let all = all_acls();
        let listed = self.acls(&all).await?;
        if !principals(&listed).any(is_numeric) {
            return Ok(listed);
        }
        match self
            .acls(&all.with_principal_filter(Some(text(BY_RESOURCE_ID))))
            .await
        {
            Ok(filtered) => Ok(with_resource_ids(filtered).unwrap_or(listed)),
            // A broker may reject a type of principal that it does not know.
            Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => Ok(listed),
            // With the numbers, a link would replace its correct ACLs until the next round.
            Err(error) => Err(error),
        }
    }
}

/// The filter that every ACL passes.
pub(crate) fn all_acls() -> DescribeAclsRequest {
    DescribeAclsRequest::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(None)
        .with_pattern_type_filter(ANY)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY)
}

/// `None`: the cluster has taken the filter for the name of one principal, as Kafka does.
fn with_resource_ids(mut filtered: Vec<DescribeAclsResource>) -> Option<Vec<DescribeAclsResource>> {
    if principals(&filtered).all(|principal| principal == BY_RESOURCE_ID) {
        return None;
    }
    for acl in filtered.iter_mut().flat_map(|resource| &mut resource.acls) {
        if let Some(id) = acl.principal.strip_prefix("UserV2:") {
            acl.principal = text(&format!("User:{id}"));
        }
    }
    Some(filtered)
}

fn principals(resources: &[DescribeAclsResource]) -> impl Iterator<Item = &str> {
    let acls = resources.iter().flat_map(|resource| &resource.acls);
    acls.map(|acl| acl.principal.as_str())
}

fn is_numeric(principal: &str) -> bool {
    principal
        .strip_prefix("User:")
        .is_some_and(|name| name.parse::<u64>().is_ok())
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::describe_acls_response::AclDescription;

    use super::*;

    /// Breaks in production: no client matches the ACLs from Confluent Cloud, or a Kafka with a numeric user seems to have no ACLs.
    #[test]
    fn only_a_cluster_that_knows_the_filter_replaces_the_list() {
        let replaced = |names: &[&str]| {
            let acls = names
                .iter()
                .map(|name| AclDescription::default().with_principal(text(name)));
            let found = with_resource_ids(vec![DescribeAclsResource::default().with_acls(acls.collect())])?;
            Some(Vec::from_iter(principals(&found)).join(" "))
        };
        assert_eq!((replaced(&[]), replaced(&["UserV2:*"])), (None, None));
        assert_eq!(
            replaced(&["User:sa-1", "UserV2:u-2"]).unwrap(),
            "User:sa-1 User:u-2"
        );
        assert!(is_numeric("User:1234") && !is_numeric("User:sa-1234"));
    }
}
