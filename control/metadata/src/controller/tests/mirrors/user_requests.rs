//! The limits that links and mirrors put on the requests of users.

use config::{ConfigView, Detail, Overrides};

use super::*;

/// Breaks in production: a user makes a mirror writable, shortens its retention, or makes the brokers connect to any address.
#[test]
fn users_change_only_the_local_configs() {
    let mut cluster = linked(&["t"]);
    let (mark, link) = (cluster.mark("t"), cluster.link());
    let forged = with_config(new_topic("u", 1, 1), MIRROR, Some(&mark.to_json()));
    assert_eq!(code(cluster.create_one(forged)), Some(ErrorCode::InvalidConfig));
    assert_eq!(
        code(cluster.alter(2, "t", &[(MIRROR, 1, None)])),
        Some(ErrorCode::InvalidConfig)
    );
    assert_eq!(
        code(cluster.alter(2, "t", &[("retention.ms", 0, Some("1"))])),
        Some(ErrorCode::PolicyViolation)
    );
    assert_eq!(
        code(cluster.grow(vec![more("t", 3)]).remove(0).result),
        Some(ErrorCode::PolicyViolation)
    );
    let entry = format!("{MIRROR_STATE_PREFIX}link.{LINK}");
    for (operation, value) in [(0, Some("{}")), (1, None)] {
        assert!(
            cluster
                .alter(4, "", &[(entry.as_str(), operation, value)])
                .is_err()
        );
    }
    cluster
        .alter(2, "t", &[("min.insync.replicas", 0, Some("1"))])
        .expect("altered");

    cluster.replace_all(2, "t");
    cluster.replace_all(4, "");
    assert_eq!((cluster.mark("t"), cluster.link()), (mark, link));
    let configs =
        ["retention.ms", "min.insync.replicas"].map(|name| cluster.config(ResourceKind::Topic, "t", name));
    assert_eq!(configs, [Some("-1"), None]);

    cluster.promote("t");
    cluster.replace_all(2, "t");
    assert_eq!(cluster.config(ResourceKind::Topic, "t", "retention.ms"), None);
    assert!(!cluster.mark("t").phase.is_read_only());
}

/// Breaks in production: tools copy a mark or a link to another cluster, or the way back cannot read the mark.
#[test]
fn describe_configs_shows_the_mark_and_no_link() {
    let cluster = linked(&["t"]);
    let overrides = |resource: ConfigResource| &**cluster.image.config(&resource).expect("configs");
    let none = Overrides::new();
    let view = ConfigView::new(&cluster.config, overrides(ConfigResource::all_brokers()), &none);
    assert!(view.describe_all_brokers(Detail::default()).is_empty());
    let of_broker = view.describe_broker(Detail::default());
    assert!(
        of_broker
            .iter()
            .all(|row| !row.name.starts_with(MIRROR_STATE_PREFIX))
    );
    let own = overrides(ConfigResource::topic("t"));
    let rows = view.describe_topic(own, Detail::default());
    let row = rows.into_iter().find(|row| row.name == MIRROR).expect("a row");
    assert_eq!(
        (row.read_only, row.value),
        (true, Some(cluster.mark("t").to_json()))
    );
    assert_eq!(view.topic(own).mirror, Some(cluster.mark("t")));
}

/// Breaks in production: an early client creates an empty topic where the link needs the name for a mirror.
#[test]
fn an_open_link_reserves_its_names() {
    let mut cluster = linked(&["t"]);
    let creates = |cluster: &mut Cluster, name: &str| {
        let request = AutoCreateTopics {
            names: names(&[name]),
        };
        let response = cluster.call(Request::AutoCreateTopics(request));
        matches!(response, Ok(Response::AutoCreateTopics(results)) if results[0].result.is_ok())
    };
    assert!(!creates(&mut cluster, "early"));
    for name in ["t", "local-a", "_schemas", "__consumer_offsets"] {
        assert!(creates(&mut cluster, name), "{name}");
    }
    assert!(!creates(&mut cluster, "left-out"));
    let expected = cluster.link();
    let narrower = MirrorLink {
        excluded_topics: names(&["left-out"]),
        ..expected.clone()
    };
    let alter = MirrorChange::AlterLink {
        expected: Box::new(expected),
        link: Box::new(narrower),
    };
    cluster.mirror(alter).expect("altered");
    assert!(creates(&mut cluster, "left-out"));
    cluster.create_one(new_topic("explicit", 1, 1)).expect("created");
    cluster
        .mirror(MirrorChange::BeginPromotion(Vec::new()))
        .expect("begun");
    assert!(creates(&mut cluster, "early"));
}
