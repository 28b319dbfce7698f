//! Valid entries that will not do what their author expects. Kafka stores them, so `ringlog acl add` only warns.

use std::collections::BTreeSet;

use metadata::acl::{AclBinding, Host};
use metadata::controller::validate_topic_name;
use types::{AclOperation, LeanCollect, PatternType, Principal, ResourceType};

/// One warning for each mistake, however many entries have it.
pub fn doubts(entries: &[AclBinding]) -> BTreeSet<String> {
    let of = |entry| [host(entry), principal(entry), name(entry), operation(entry)];
    entries.iter().flat_map(of).flatten().lean_collect()
}

fn host(entry: &AclBinding) -> Option<String> {
    let host = &entry.host;
    matches!(Host::read(host), Host::Other(_)).then(|| {
        format!("the host \"{host}\" matches no client: use an address, a network like 10.0.0.0/8, or *")
    })
}

fn principal(entry: &AclBinding) -> Option<String> {
    let principal = Principal::parse(&entry.principal).ok()?;
    let name = principal.name();
    let why = if !principal.is_user() {
        "matches no client: all have the type \"User\", in this spelling"
    } else if name.is_empty() || name.trim() != name {
        "has no name, or blanks around it"
    } else if name != "*" && name.contains('*') {
        "is no pattern: only \"User:*\" stands for several users"
    } else if name.contains('=') && name.replace("\\, ", "").contains(", ") {
        "has blanks after commas, and the names of certificates have none"
    } else {
        return None;
    };
    Some(format!("the principal \"{principal}\" {why}"))
}

fn name(entry: &AclBinding) -> Option<String> {
    let name = entry.resource_name.as_str();
    let is_literal = entry.pattern_type == PatternType::Literal.code();
    // The names "." and ".." are invalid, but can begin valid ones.
    let can_begin_topic = || validate_topic_name(&name.replace('.', "-")).is_ok();
    let why = match name {
        "*" if is_literal => return None,
        _ if name.contains('*') => {
            "is no pattern: use \"*\" alone with the pattern type literal, or the start of the names with --resource-pattern-type prefixed"
        }
        _ if entry.resource_type == ResourceType::Topic.code() && !can_begin_topic() => {
            "matches no topic: their names have at most 249 letters, digits, '.', '_' and '-'"
        }
        _ => return None,
    };
    Some(format!("the name \"{name}\" {why}"))
}

fn operation(entry: &AclBinding) -> Option<String> {
    let of = ResourceType::from_code(entry.resource_type)?;
    let operation = AclOperation::from_code(entry.operation)?;
    // DELETE on the cluster allows to delete every topic.
    let is_checked = operation == AclOperation::All
        || of.operations().contains(&operation)
        || (of, operation) == (ResourceType::Cluster, AclOperation::Delete);
    (!is_checked).then(|| format!("no request needs {} on a {}", operation.name(), of.name()))
}
