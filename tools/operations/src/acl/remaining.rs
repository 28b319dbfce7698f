//! The entries that `ringlog acl remove` leaves in force, although its author may believe that they are gone.

use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use metadata::acl::{ANY, AclBinding};
use types::{AclOperation, PatternType};

use super::entry::flag_value;
use crate::Error;

const SHOWN_MAX: usize = 10;

/// Returns a warning for each of them. `before`: the entries that applied to the filters' resources.
///
/// Fails if nothing was removed only because of the pattern type. A script must not take that for a revoked permission.
pub(super) fn judge(
    filters: &[DeleteAclsFilter],
    before: &[AclBinding],
    removed: &[AclBinding],
) -> Result<Vec<String>, Error> {
    let is_twin = |entry: &&AclBinding| filters.iter().any(|filter| differs_in_pattern(filter, entry));
    if let Some(twin) = before.iter().find(is_twin).filter(|_| removed.is_empty()) {
        let pattern = PatternType::from_code(twin.pattern_type).map_or("", PatternType::name);
        return Err(Error::Usage(format!(
            "nothing was removed, and {twin} still applies: pass --resource-pattern-type {}",
            flag_value(pattern)
        )));
    }
    let mut warnings = Vec::new();
    for entry in before.iter().filter(|entry| !removed.contains(entry)) {
        let is_meant = |filter: &DeleteAclsFilter| {
            let covers = entry.operation == AclOperation::All.code() || has_operation(filter, entry);
            (has_client(filter, entry) || (entry.principal == "User:*" && has_permission(filter, entry)))
                && filter.resource_type_filter == entry.resource_type
                && (covers || removed.is_empty())
        };
        let warning = format!("{entry} still applies");
        if filters.iter().any(is_meant) && !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }
    if let more @ 1.. = warnings.len().saturating_sub(SHOWN_MAX) {
        warnings.truncate(SHOWN_MAX);
        warnings.push(format!("so do {more} more, which `ringlog acl list` shows"));
    }
    Ok(warnings)
}

fn differs_in_pattern(filter: &DeleteAclsFilter, entry: &AclBinding) -> bool {
    filter.pattern_type_filter != entry.pattern_type
        && filter.resource_type_filter == entry.resource_type
        && filter.resource_name_filter.as_deref() == Some(&entry.resource_name)
        && has_client(filter, entry)
        && has_operation(filter, entry)
}

fn has_client(filter: &DeleteAclsFilter, entry: &AclBinding) -> bool {
    let principal = filter.principal_filter.as_deref();
    principal.is_none_or(|principal| principal == entry.principal) && has_permission(filter, entry)
}

fn has_permission(filter: &DeleteAclsFilter, entry: &AclBinding) -> bool {
    [ANY, entry.permission_type].contains(&filter.permission_type)
}

/// A command without `--operation` names the operation ALL, and its author often means every one.
fn has_operation(filter: &DeleteAclsFilter, entry: &AclBinding) -> bool {
    [ANY, AclOperation::All.code(), entry.operation].contains(&filter.operation)
}

#[cfg(test)]
mod tests {
    use types::{PermissionType, ResourceType};

    use super::super::change::{all_of, exactly};
    use super::*;

    fn read(user: &str, name: &str, pattern: PatternType) -> AclBinding {
        AclBinding {
            resource_type: ResourceType::Topic.code(),
            resource_name: name.to_owned(),
            pattern_type: pattern.code(),
            principal: format!("User:{user}"),
            host: "*".to_owned(),
            operation: AclOperation::Read.code(),
            permission_type: PermissionType::Allow.code(),
        }
    }

    /// Breaks in production: the command says that there are no such entries, and the user goes on reading.
    #[test]
    fn an_entry_of_the_other_pattern_type_is_an_error_if_nothing_was_removed() {
        let before = [read("bob", "pay", PatternType::Prefixed)];
        let named = exactly(&read("bob", "pay", PatternType::Literal));
        for filter in [named, all_of(ResourceType::Topic, "pay", PatternType::Literal)] {
            let said = judge(&[filter], &before, &[]).unwrap_err().to_string();
            assert!(said.ends_with("pass --resource-pattern-type prefixed"), "{said}");
        }
        let of_another = exactly(&read("eve", "pay", PatternType::Literal));
        assert_eq!(judge(&[of_another], &before, &[]).unwrap(), [""; 0]);
    }

    #[test]
    fn wider_entries_of_the_same_user_are_named() {
        let removed = [read("bob", "payments", PatternType::Literal)];
        let before = [
            removed[0].clone(),
            read("bob", "pay", PatternType::Prefixed),
            read("eve", "pay", PatternType::Prefixed),
        ];
        assert_eq!(
            judge(&[exactly(&removed[0])], &before, &removed).unwrap(),
            ["ALLOW READ on TOPIC PREFIXED pay for User:bob from * still applies"]
        );
    }
}
