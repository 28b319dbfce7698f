//! The ways back from a promotion.

use super::*;

/// Breaks in production: a leader takes writes during a rollback, or the link's deletion leaves a topic read-only for ever.
#[test]
fn a_rollback_changes_the_epochs_and_keeps_the_link() {
    let mut cluster = linked(&["t"]);
    cluster.promote("t");
    for is_in_rollback in [true, false] {
        let epochs = cluster.leader_epochs("t");
        cluster.mirror_twice(MirrorChange::SetRollback {
            topics: Vec::new(),
            is_in_rollback,
        });
        assert!(cluster.leader_epochs("t") > epochs);
        assert_eq!(cluster.mirror(MirrorChange::DeleteLink).is_err(), is_in_rollback);
    }
}

/// Breaks in production: a standby keeps the records of a drill, or a repeated command truncates what it has copied since.
#[test]
fn a_topic_follows_again_from_its_stored_ends() {
    let mut cluster = linked(&["t", "u"]);
    cluster.promote("t");
    let ends = promotion_ends(&cluster.image, LINK, cluster.id("t")).expect("ends");
    cluster.mirror_twice(MirrorChange::FollowAgain(Vec::new()));
    let stop = MirrorStop::Diverged {
        end: Offset::NONE,
        common_end: Some(ends[0]),
    };
    assert_eq!(cluster.recorded_stop("t", 0), Some((stop, true)));
    assert_eq!(cluster.recorded_stop("u", 0), None);
    assert_eq!(cluster.mark("t").phase, MirrorPhase::Copying);
    let (_, until) = mirror_notes(&cluster.image, LINK, "adopted.until")
        .next()
        .expect("a note");
    assert!(
        (cluster.mark("u").created_ms..cluster.mark("t").created_ms).contains(&until.parse::<i64>().unwrap())
    );
}
