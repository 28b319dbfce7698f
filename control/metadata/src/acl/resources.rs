//! The entries for one type of resource, by principal, pattern and host.

use std::net::IpAddr;

use rpds::RedBlackTreeMapSync;
use types::{AclOperation, PatternType, PermissionType, Principal};

use super::host::Host;
use super::patterns::{IsEmpty, Patterns};
use crate::record::AccessControlEntryRecord;

/// The principal and host of a request. Entries name both.
#[derive(Clone, Copy, Debug)]
pub struct Client<'a> {
    pub principal: &'a Principal,
    pub host: IpAddr,
}

/// The result of evaluating the entries for a client's operation on a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// An entry denies it, whatever others allow.
    Denied,
    Allowed,
    /// There are entries for the resource, but none for this client and operation.
    NotMentioned,
    /// There are no entries for the resource.
    NoEntries,
}

/// The operations of one principal on one pattern.
type Hosts = RedBlackTreeMapSync<Host, Vec<Rule>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Rule {
    permission: PermissionType,
    operation: AclOperation,
}

impl Rule {
    /// A principal that may read, write, delete or alter a resource may also describe it. A denial implies nothing.
    fn concerns(self, asked: AclOperation) -> bool {
        use AclOperation::{All, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
        let implies = match (self.permission, asked) {
            (PermissionType::Allow, Describe) => matches!(self.operation, Read | Write | Delete | Alter),
            (PermissionType::Allow, DescribeConfigs) => self.operation == AlterConfigs,
            _ => false,
        };
        implies || self.operation == asked || self.operation == All
    }
}

/// The wildcard principal. It stands for principals of all types, as in Kafka.
fn everybody() -> Principal {
    Principal::user("*")
}

#[derive(Clone, Debug)]
pub(super) struct ResourceAcls {
    /// The number of entries with each pattern, whoever they are for.
    entry_counts: Patterns<usize>,
    by_principal: RedBlackTreeMapSync<Principal, Patterns<Hosts>>,
    everybody: Patterns<Hosts>,
}

impl Default for ResourceAcls {
    fn default() -> Self {
        ResourceAcls {
            entry_counts: Patterns::default(),
            by_principal: RedBlackTreeMapSync::new_sync(),
            everybody: Patterns::default(),
        }
    }
}

impl ResourceAcls {
    pub(super) fn judge(&self, client: Client<'_>, operation: AclOperation, name: &str) -> Verdict {
        let mut is_allowed = false;
        for hosts in self.of(client).flat_map(|patterns| patterns.covering(name)) {
            for rule in rules(hosts, client.host).filter(|rule| rule.concerns(operation)) {
                match rule.permission {
                    PermissionType::Deny => return Verdict::Denied,
                    PermissionType::Allow => is_allowed = true,
                }
            }
        }
        if is_allowed {
            Verdict::Allowed
        } else if self.entry_counts.covering(name).next().is_some() {
            Verdict::NotMentioned
        } else {
            Verdict::NoEntries
        }
    }

    /// Whether the client may perform the operation on at least one possible resource. The cost grows with the
    /// number of entries for this client, but not with that of all entries.
    pub(super) fn allows_any(&self, client: Client<'_>, operation: AclOperation) -> bool {
        let has = |hosts: &Hosts, permission: PermissionType| {
            rules(hosts, client.host).any(|rule| {
                rule.permission == permission
                    && (rule.operation == operation || rule.operation == AclOperation::All)
            })
        };
        let denies = |hosts: &Hosts| has(hosts, PermissionType::Deny);
        if self.of(client).filter_map(Patterns::wildcard).any(denies) {
            return false;
        }
        let mut patterns = self.of(client).flat_map(Patterns::iter);
        patterns.any(|(pattern_type, name, hosts)| {
            let is_denied = || {
                let covering = self.of(client);
                let mut covering = covering.flat_map(|known| known.covering_pattern(pattern_type, name));
                covering.any(denies)
            };
            has(hosts, PermissionType::Allow) && !is_denied()
        })
    }

    fn of(&self, client: Client<'_>) -> impl Iterator<Item = &Patterns<Hosts>> {
        let own = self.by_principal.get(client.principal);
        own.into_iter().chain([&self.everybody])
    }

    /// Whether there is an entry with the same content.
    pub(super) fn has(&self, entry: &IndexedEntry<'_>) -> bool {
        let patterns = match entry.principal == everybody() {
            true => Some(&self.everybody),
            false => self.by_principal.get(&entry.principal),
        };
        let hosts = patterns.and_then(|patterns| patterns.get(entry.pattern_type, entry.name));
        let rules = hosts.and_then(|hosts| hosts.get(&entry.host));
        rules.is_some_and(|rules| rules.contains(&entry.rule))
    }

    pub(super) fn insert(&mut self, entry: &IndexedEntry<'_>) {
        self.entry_counts.change(entry.pattern_type, entry.name, |count| {
            *count += 1;
            IsEmpty(false)
        });
        self.change(entry, |rules| rules.push(entry.rule));
    }

    pub(super) fn remove(&mut self, entry: &IndexedEntry<'_>) {
        self.entry_counts.change(entry.pattern_type, entry.name, |count| {
            *count = count.saturating_sub(1);
            IsEmpty(*count == 0)
        });
        self.change(entry, |rules| {
            // Only one: an adopted log may have entries with the same content.
            if let Some(at) = rules.iter().position(|rule| *rule == entry.rule) {
                rules.remove(at);
            }
        });
    }

    fn change(&mut self, entry: &IndexedEntry<'_>, change: impl FnOnce(&mut Vec<Rule>)) {
        let change_hosts = |hosts: &mut Hosts| {
            let mut rules = hosts.get(&entry.host).cloned().unwrap_or_default();
            change(&mut rules);
            if rules.is_empty() {
                hosts.remove_mut(&entry.host);
            } else {
                hosts.insert_mut(entry.host.clone(), rules);
            }
            IsEmpty(hosts.is_empty())
        };
        if entry.principal == everybody() {
            return self
                .everybody
                .change(entry.pattern_type, entry.name, change_hosts);
        }
        if !self.by_principal.contains_key(&entry.principal) {
            self.by_principal
                .insert_mut(entry.principal.clone(), Patterns::default());
        }
        if let Some(patterns) = self.by_principal.get_mut(&entry.principal) {
            patterns.change(entry.pattern_type, entry.name, change_hosts);
            if patterns.is_empty() {
                self.by_principal.remove_mut(&entry.principal);
            }
        }
    }
}

fn rules(hosts: &Hosts, host: IpAddr) -> impl Iterator<Item = Rule> {
    // IPv4 clients of a dual-stack socket have mapped addresses.
    let own = hosts.get(&Host::Address(host.to_canonical()));
    let any = hosts.get(&Host::Any);
    // Networks are the last keys. An iterator allocates, so there is none without them.
    let has_networks = matches!(hosts.last(), Some((Host::Network(_), _)));
    let from_the_end = has_networks.then(|| hosts.iter().rev()).into_iter().flatten();
    let networks = from_the_end.take_while(|(known, _)| matches!(known, Host::Network(_)));
    let networks = networks.filter(move |(network, _)| network.is_network_of(host));
    let networks = networks.map(|(_, rules)| rules);
    own.into_iter().chain(any).chain(networks).flatten().copied()
}

/// An entry in the terms of the index.
pub(super) struct IndexedEntry<'a> {
    pattern_type: PatternType,
    name: &'a str,
    principal: Principal,
    host: Host,
    rule: Rule,
}

impl<'a> IndexedEntry<'a> {
    /// `None` for an entry of a newer version, or of no principal. It has no effect.
    pub(super) fn read(entry: &'a AccessControlEntryRecord) -> Option<IndexedEntry<'a>> {
        Some(IndexedEntry {
            pattern_type: PatternType::from_code(entry.pattern_type)?,
            name: &entry.resource_name,
            principal: Principal::parse(&entry.principal).ok()?,
            host: Host::read(&entry.host),
            rule: Rule {
                permission: PermissionType::from_code(entry.permission_type)?,
                operation: AclOperation::from_code(entry.operation)?,
            },
        })
    }
}
