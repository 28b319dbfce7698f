use std::net::IpAddr;

use types::{AclOperation, CLUSTER_NAME, PatternType, PermissionType, Principal, ResourceType};
use uuid::Uuid;

use super::*;
use crate::record::AccessControlEntryRecord;
use AclOperation::{
    All, Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs, IdempotentWrite, Read, Write,
};
use PatternType::{Literal, Prefixed};
use PermissionType::{Allow, Deny};
use ResourceType::Topic;

/// Entries and settings, as an operator sets them.
#[derive(Default)]
struct Cluster {
    entries: AclEntries,
    authorizer: Authorizer,
}

impl Cluster {
    fn new() -> Cluster {
        Cluster::default()
    }

    fn with(self, permission: PermissionType, who: &str, what: AclOperation, topic: &str) -> Cluster {
        self.with_pattern(permission, who, what, (Literal, topic))
    }

    fn with_pattern(
        mut self,
        permission: PermissionType,
        who: &str,
        what: AclOperation,
        (pattern_type, name): (PatternType, &str),
    ) -> Cluster {
        let mut entry = entry(permission, who, what, name);
        entry.pattern_type = pattern_type.code();
        entry.id = Uuid::from_u128(self.entries.len() as u128 + 1);
        self.entries.insert(&entry);
        self
    }

    fn open(mut self) -> Cluster {
        self.authorizer.is_open_without_entries = true;
        self
    }

    fn allows(&self, who: &str, what: AclOperation, topic: &str) -> bool {
        self.allows_from("10.0.0.1", who, what, topic)
    }

    fn allows_from(&self, host: &str, who: &str, what: AclOperation, topic: &str) -> bool {
        let (principal, host) = client(who, host);
        let client = Client {
            principal: &principal,
            host,
        };
        self.authorizer
            .allows(&self.entries, client, what, (Topic, topic))
    }

    fn allows_any(&self, who: &str, what: AclOperation) -> bool {
        let (principal, host) = client(who, "10.0.0.1");
        let client = Client {
            principal: &principal,
            host,
        };
        self.authorizer.allows_any(&self.entries, client, what, Topic)
    }
}

fn client(who: &str, host: &str) -> (Principal, IpAddr) {
    (
        Principal::parse(who).expect("a principal"),
        host.parse().expect("an address"),
    )
}

fn entry(permission: PermissionType, who: &str, what: AclOperation, topic: &str) -> AccessControlEntryRecord {
    AccessControlEntryRecord {
        id: Uuid::from_u128(1),
        resource_type: Topic.code(),
        resource_name: topic.to_owned(),
        pattern_type: Literal.code(),
        principal: who.to_owned(),
        host: "*".to_owned(),
        operation: what.code(),
        permission_type: permission.code(),
        ..AccessControlEntryRecord::default()
    }
}

const ALICE: &str = "User:alice";
const BOB: &str = "User:bob";

/// Breaks in production: a client reads what it must not see, or loses access that Kafka gave it. The numbers are the rows
/// of the decision table.
#[test]
fn decisions_follow_the_table() {
    let denied_and_allowed = || {
        Cluster::new()
            .with(Deny, ALICE, Read, "t")
            .with(Allow, ALICE, Read, "t")
    };
    let mut cluster = denied_and_allowed();
    cluster
        .authorizer
        .super_users
        .insert(Principal::parse(ALICE).expect("a principal"));
    assert!(cluster.allows(ALICE, Read, "t"), "1: super users ignore DENY");
    assert!(!cluster.allows(BOB, Read, "t"));
    // 2 cannot happen here: a broker accepts clients when it has read the metadata log.
    assert!(!denied_and_allowed().allows(ALICE, Read, "t"), "3");
    assert!(!denied_and_allowed().open().allows(ALICE, Read, "t"), "3");
    assert!(
        Cluster::new()
            .with(Allow, ALICE, Read, "t")
            .allows(ALICE, Read, "t"),
        "4"
    );
    let for_bob = || Cluster::new().with(Allow, BOB, Read, "t");
    assert!(!for_bob().allows(ALICE, Read, "t"), "5");
    assert!(!for_bob().open().allows(ALICE, Read, "t"), "5");
    assert!(for_bob().open().allows(ALICE, Read, "u"), "6");
    assert!(!for_bob().allows(ALICE, Read, "u"), "7");
}

/// Breaks in production: every user makes a delegation token of a super user, because nobody has thought of entries for users.
#[test]
fn logins_of_others_are_never_open_to_everybody() {
    let cluster = Cluster::new().open();
    let (alice, host) = client(ALICE, "10.0.0.1");
    let client = Client {
        principal: &alice,
        host,
    };
    let allows = |resource| {
        let authorizer = &cluster.authorizer;
        authorizer.allows(
            &cluster.entries,
            client,
            AclOperation::CreateTokens,
            (resource, "User:admin"),
        )
    };
    assert!(allows(Topic));
    assert!(!allows(ResourceType::User) && !allows(ResourceType::DelegationToken));
}

/// Breaks in production: an entry for all topics leaves some of them open to everybody.
#[test]
fn one_entry_for_all_topics_closes_all_of_them() {
    let cluster = Cluster::new().open().with(Allow, BOB, Create, "*");
    assert!(!cluster.allows(ALICE, Read, "t"));
    // the name in an entry that no client can match counts, too
    let cluster = Cluster::new()
        .open()
        .with_pattern(Allow, BOB, Create, (Prefixed, "pay"));
    assert!(!cluster.allows(ALICE, Read, "payments") && cluster.allows(ALICE, Read, "orders"));
}

/// Breaks in production: brokers cannot replicate, because nobody has thought of entries for them.
#[test]
fn other_brokers_may_do_everything() {
    let cluster = Cluster::new().with(Deny, "User:*", All, "*");
    let member = Principal::member();
    let client = Client {
        principal: &member,
        host: [10, 0, 0, 2].into(),
    };
    let resource = (ResourceType::Cluster, CLUSTER_NAME);
    assert!(
        cluster
            .authorizer
            .allows(&cluster.entries, client, AclOperation::ClusterAction, resource)
    );
    assert!(!cluster.allows("User:ringlog", Read, "t"));
}

/// Breaks in production: a consumer with READ cannot ask for offsets, or a DENY hides more than it says.
#[test]
fn some_operations_imply_others() {
    for implies in [Describe, Read, Write, Delete, Alter, All] {
        let cluster = Cluster::new().with(Allow, ALICE, implies, "t");
        assert!(cluster.allows(ALICE, Describe, "t"), "{implies:?}");
        assert_eq!(cluster.allows(ALICE, Read, "t"), matches!(implies, Read | All));
    }
    for implies in [DescribeConfigs, AlterConfigs, All] {
        let cluster = Cluster::new().with(Allow, ALICE, implies, "t");
        assert!(cluster.allows(ALICE, DescribeConfigs, "t"), "{implies:?}");
    }
    for other in [Create, DescribeConfigs, IdempotentWrite] {
        let cluster = Cluster::new().with(Allow, ALICE, other, "t");
        assert!(!cluster.allows(ALICE, Describe, "t"), "{other:?}");
    }
    let reads_nothing = Cluster::new()
        .with(Deny, ALICE, Read, "t")
        .with(Allow, ALICE, All, "t");
    assert!(reads_nothing.allows(ALICE, Describe, "t") && !reads_nothing.allows(ALICE, Read, "t"));
    let sees_nothing = Cluster::new()
        .with(Deny, ALICE, Describe, "t")
        .with(Allow, ALICE, All, "t");
    assert!(sees_nothing.allows(ALICE, Read, "t") && !sees_nothing.allows(ALICE, Describe, "t"));
}

/// Breaks in production: a team reads the topics of another one whose names begin alike, or not its own.
#[test]
fn prefixes_cover_names_that_begin_with_them() {
    let cluster = Cluster::new().with_pattern(Allow, ALICE, Read, (Prefixed, "pay"));
    let may_read = |topic| cluster.allows(ALICE, Read, topic);
    assert!(may_read("pay") && may_read("payments") && !may_read("pa") && !may_read("Payments"));
    let star = Cluster::new().with_pattern(Allow, ALICE, Read, (Prefixed, "*"));
    assert!(!star.allows(ALICE, Read, "t") && star.allows(ALICE, Read, "*t"));
    let denied = cluster.with_pattern(Deny, "User:*", Read, (Prefixed, "payr"));
    assert!(denied.allows(ALICE, Read, "payments") && !denied.allows(ALICE, Read, "payroll"));
    // lengths count bytes: no name may be split inside a character
    let long = Cluster::new().with_pattern(Allow, ALICE, Read, (Prefixed, "é"));
    assert!(
        long.allows(ALICE, Read, "été") && !long.allows(ALICE, Read, "€") && !long.allows(ALICE, Read, "a€")
    );
}

/// Breaks in production: entries for an address apply to nobody on machines whose sockets serve IPv4 and IPv6.
#[test]
fn hosts_are_addresses() {
    let mut cluster = Cluster::new();
    for (id, host) in ["10.0.0.1", "0:0:0:0:0:0:0:1", "client.example", "10.1.0.0/16"]
        .iter()
        .enumerate()
    {
        let mut entry = entry(Allow, ALICE, Read, "t");
        entry.host = (*host).to_owned();
        entry.id = Uuid::from_u128(id as u128);
        cluster.entries.insert(&entry);
    }
    for (host, is_allowed) in [
        ("10.0.0.1", true),
        ("::ffff:10.0.0.1", true),
        ("::1", true),
        ("10.0.0.2", false),
        ("10.1.0.1", true),
        ("10.2.0.1", false),
    ] {
        assert_eq!(cluster.allows_from(host, ALICE, Read, "t"), is_allowed, "{host}");
    }
}

/// Breaks in production: an entry that denies a network is listed, and its clients write all the same (KIP-1276).
#[test]
fn hosts_can_be_networks() {
    let mut cluster = Cluster::new();
    for (id, (permission, host)) in [
        (Allow, "10.1.2.3/16"),
        (Deny, "10.1.128.0/17"),
        (Allow, "10.1.200.1"),
        (Allow, "::/0"),
        (Deny, "2001:db8::/32"),
        (Allow, "::ffff:192.168.0.0/112"),
        (Allow, "172.16.0.0/33"),
    ]
    .into_iter()
    .enumerate()
    {
        let mut entry = entry(permission, ALICE, Read, "t");
        entry.host = host.to_owned();
        entry.id = Uuid::from_u128(id as u128);
        cluster.entries.insert(&entry);
    }
    for (host, is_allowed) in [
        ("10.1.0.0", true),
        ("::ffff:10.1.127.255", true),
        ("10.0.255.255", false),
        ("10.1.128.0", false),
        ("10.1.200.1", false),
        ("2001:db9::1", true),
        ("2001:db8:ffff::1", false),
        ("192.168.3.4", true),
        ("172.16.0.0", false),
    ] {
        assert_eq!(cluster.allows_from(host, ALICE, Read, "t"), is_allowed, "{host}");
    }
    cluster.entries.remove(Uuid::from_u128(1));
    assert!(cluster.allows_from("10.1.128.0", ALICE, Read, "t"));
}

/// Breaks in production: idempotent producers, the default of all clients, do not start (KIP-679).
#[test]
fn a_permission_on_any_topic_is_found() {
    assert!(
        Cluster::new()
            .with(Allow, ALICE, Write, "t")
            .allows_any(ALICE, Write)
    );
    assert!(
        Cluster::new()
            .with(Allow, "User:*", All, "t")
            .allows_any(ALICE, Write)
    );
    assert!(Cluster::new().open().allows_any(ALICE, Write));
    assert!(!Cluster::new().allows_any(ALICE, Write));
    assert!(
        !Cluster::new()
            .with(Allow, BOB, Write, "t")
            .allows_any(ALICE, Write)
    );
    assert!(
        !Cluster::new()
            .with(Allow, ALICE, Read, "t")
            .allows_any(ALICE, Write)
    );

    let allowed = || Cluster::new().with(Allow, ALICE, Write, "payments");
    let denied = |pattern| allowed().with_pattern(Deny, "User:*", Write, pattern);
    assert!(!denied((Literal, "*")).allows_any(ALICE, Write));
    assert!(!denied((Literal, "payments")).allows_any(ALICE, Write));
    assert!(!denied((Prefixed, "pay")).allows_any(ALICE, Write));
    assert!(denied((Prefixed, "payments-")).allows_any(ALICE, Write));
    let prefix = Cluster::new()
        .with_pattern(Allow, ALICE, Write, (Prefixed, "pay"))
        .with_pattern(Deny, ALICE, Write, (Literal, "pay"));
    assert!(prefix.allows_any(ALICE, Write));
    assert!(
        !prefix
            .with_pattern(Deny, ALICE, All, (Prefixed, "pay"))
            .allows_any(ALICE, Write)
    );
}

/// Breaks in production: a revoked permission stays, or takes others with it.
#[test]
fn removed_entries_have_no_effect() {
    let mut entries = AclEntries::default();
    let mut authorizer = Authorizer::default();
    let (principal, host) = client(ALICE, "10.0.0.1");
    let client = Client {
        principal: &principal,
        host,
    };
    let mut may_read = |entries: &AclEntries, is_open: bool| {
        authorizer.is_open_without_entries = is_open;
        authorizer.allows(entries, client, Read, (Topic, "payments"))
    };
    let mut twice = entry(Allow, ALICE, Read, "pay");
    twice.pattern_type = Prefixed.code();
    entries.insert(&twice);
    assert!(entries.has_equal(&twice));
    twice.id = Uuid::from_u128(2);
    entries.insert(&twice);
    entries.remove(Uuid::from_u128(1));
    assert!(may_read(&entries, false), "the same entry again");
    entries.remove(Uuid::from_u128(2));
    assert!(!may_read(&entries, false) && may_read(&entries, true));
    assert!(entries.is_empty() && !entries.has_equal(&twice));
    entries.remove(Uuid::from_u128(2));

    // The same id with another content replaces the entry.
    entries.insert(&twice);
    entries.insert(&entry(Allow, ALICE, Read, "other").tap(|entry| entry.id = twice.id));
    assert!(!may_read(&entries, false) && entries.len() == 1);
}

trait Tap: Sized {
    fn tap(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }
}
impl Tap for AccessControlEntryRecord {}

/// Breaks in production: entries of a newer version stop the broker, or allow something by accident.
#[test]
fn unknown_entries_are_kept_without_effect() {
    let mut entries = AclEntries::default();
    for (id, change) in [
        (|entry: &mut AccessControlEntryRecord| entry.resource_type = 99) as fn(&mut _),
        |entry| entry.operation = 99,
        |entry| entry.permission_type = 99,
        |entry| entry.pattern_type = 99,
        |entry| entry.principal = "alice".to_owned(),
    ]
    .into_iter()
    .enumerate()
    {
        let mut entry = entry(Allow, ALICE, Read, "t");
        change(&mut entry);
        entry.id = Uuid::from_u128(id as u128);
        entries.insert(&entry);
    }
    assert_eq!(entries.len(), 5);
    let (principal, host) = client(ALICE, "10.0.0.1");
    let client = Client {
        principal: &principal,
        host,
    };
    assert_eq!(entries.judge(client, Read, (Topic, "t")), Verdict::NoEntries);
}

/// Breaks in production: `kafka-acls --list --topic orders` omits an entry that applies, or `--remove` deletes others.
#[test]
fn filters_match_as_in_kafka() {
    let entries = [
        (Literal, "orders"),
        (Literal, "*"),
        (Prefixed, "ord"),
        (Prefixed, "pay"),
    ];
    let entries = entries.map(|(pattern_type, name)| {
        entry(Allow, ALICE, Read, name).tap(|entry| entry.pattern_type = pattern_type.code())
    });
    let found = |filter: &AclFilter| {
        let found = entries.iter().filter(|entry| filter.selects(entry));
        found
            .map(|entry| entry.resource_name.as_str())
            .collect::<Vec<_>>()
    };
    let all = AclFilter {
        resource_type: ANY,
        resource_name: None,
        pattern_type: ANY,
        principal: None,
        host: None,
        operation: ANY,
        permission_type: ANY,
    };
    assert_eq!(found(&all).len(), 4);
    let with = |change: fn(&mut AclFilter)| {
        let mut filter = all.clone();
        change(&mut filter);
        filter
    };
    let orders = with(|filter| filter.resource_name = Some("orders".to_owned()));
    assert_eq!(found(&orders), ["orders"]);
    let literal = AclFilter {
        pattern_type: Literal.code(),
        ..orders.clone()
    };
    assert_eq!(found(&literal), ["orders"]);
    let applying = AclFilter {
        pattern_type: 2,
        ..orders
    };
    assert_eq!(found(&applying), ["orders", "*", "ord"]);
    assert_eq!(
        found(&with(|filter| filter.pattern_type = Prefixed.code())),
        ["ord", "pay"]
    );
    for other in [
        with(|filter| filter.resource_type = ResourceType::Group.code()),
        with(|filter| filter.principal = Some("User:*".to_owned())),
        with(|filter| filter.host = Some("10.0.0.1".to_owned())),
        with(|filter| filter.operation = Write.code()),
        with(|filter| filter.permission_type = Deny.code()),
    ] {
        assert!(found(&other).is_empty() && other.check().is_ok(), "{other:?}");
    }
    for unknown in [
        with(|filter| filter.resource_type = 0),
        with(|filter| filter.pattern_type = 5),
        with(|filter| filter.operation = 99),
        with(|filter| filter.permission_type = -1),
    ] {
        assert!(unknown.check().is_err(), "{unknown:?}");
    }
}
