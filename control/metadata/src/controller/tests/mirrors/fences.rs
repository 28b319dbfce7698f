//! The adoption of an empty local topic.

use super::*;

fn fence(cluster: &mut Cluster) -> SourceTopic {
    cluster.mirror_twice(MirrorChange::Fence(vec![cluster.id("own")]));
    SourceTopic {
        adopts: mirror_fence(&cluster.image, LINK, "own"),
        ..source("own", 3)
    }
}

/// Breaks in production: a producer writes between two fences, and the topic is adopted as empty.
#[test]
fn only_the_present_fence_permits_an_adoption() {
    let mut cluster = linked(&[]);
    let id = cluster.create_one(new_topic("own", 2, 3)).expect("created").id;
    let outdated = fence(&mut cluster);
    assert!(cluster.mark("own").phase.is_read_only() && mirror_topics(&cluster.image, LINK).count() == 0);
    cluster.mirror_twice(MirrorChange::LiftFences);
    assert_eq!(cluster.leader_epochs("own"), [2, 2]);
    assert!(cluster.sync(outdated.clone()).is_err());
    let present = fence(&mut cluster);
    let smaller = SourceTopic {
        partition_count: 1,
        ..present.clone()
    };
    assert!(cluster.sync(outdated).is_err() && cluster.sync(smaller).is_err());
    cluster.sync(present).expect("adopted");
    cluster.mirror_twice(MirrorChange::LiftFences);
    assert_eq!(
        (cluster.id("own"), cluster.mark("own").link_id),
        (id, cluster.link().id)
    );
    assert_eq!(cluster.leader_epochs("own"), [1040; 3]);
}

/// Breaks in production: the controller dies during an adoption, and the topic stays read-only for ever.
#[test]
fn no_fence_outlives_its_link() {
    for change in [MirrorChange::DeleteLink, MirrorChange::BeginFailover(Vec::new())] {
        let mut cluster = linked(&[]);
        cluster.create_one(new_topic("own", 2, 3)).expect("created");
        fence(&mut cluster);
        cluster.mirror(change).expect("accepted");
        assert_eq!(mirror_mark(&cluster.image, "own"), None);
    }
}
