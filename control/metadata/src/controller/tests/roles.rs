//! Dedicated controllers.

use types::ErrorCode;

use super::*;
use crate::image::SHARDS_FEATURE;

/// `None`: a node of an earlier release.
fn join(cluster: &mut Cluster, id: i32, shard_count: Option<i16>) -> Result<(), ErrorCode> {
    let mut request = registration(id, cluster.next_offset as u128, PreviousShutdown::Clean);
    let served = FEATURE_RANGES.map(|(name, _, max)| (name, max));
    let features = served
        .into_iter()
        .chain(shard_count.map(|count| (SHARDS_FEATURE, count)));
    request
        .features
        .extend(features.map(|(name, max_supported_version)| FeatureRange {
            name: name.to_owned(),
            max_supported_version,
            ..FeatureRange::default()
        }));
    cluster
        .call(Request::RegisterBroker(request))
        .map_err(|error| error.code)?;
    let epoch = cluster.image.node(BrokerId(id)).expect("registered").epoch;
    cluster.unfence(id, epoch);
    Ok(())
}

/// The dedicated controllers 1 to 3, and two brokers with four shards each.
fn dedicated() -> Cluster {
    let mut cluster = Cluster::new(0, "");
    cluster.voter_count = 3;
    for (id, shard_count) in [(1, 0), (2, 0), (3, 0), (5, 4), (4, 4)] {
        join(&mut cluster, id, Some(shard_count)).expect("joins");
    }
    cluster
}

/// Breaks in production: internal topics wait for brokers that are controllers, or half of the brokers' shards lead nothing.
#[test]
fn topics_are_placed_by_the_brokers_and_their_shards() {
    let mut cluster = dedicated();
    assert_eq!(InternalTopic::broker_count(&cluster.image, 3), 2);
    cluster.create_one(new_topic("t", 8, 2)).expect("created");
    let leaders = (0..8).map(|index| (cluster.shape("t", index).0, index % 4));
    assert_eq!(std::collections::BTreeSet::from_iter(leaders).len(), 8);
    let restored = ClusterImage::empty(CLUSTER)
        .apply(&cluster.image.to_records())
        .expect("fits")
        .0;
    assert_eq!((restored.nodes().len(), restored.brokers().len()), (5, 2));
}

/// Breaks in production: the balancer and the mirrors stop with one broker, or move with each restart of another.
#[test]
fn the_oldest_active_broker_stands_in() {
    let mut cluster = dedicated();
    assert_eq!(stand_in(&cluster.image), Some(BrokerId(5)));
    cluster.kill(5);
    assert_eq!(stand_in(&cluster.image), Some(BrokerId(4)));
    join(&mut cluster, 5, Some(4)).expect("returns");
    assert_eq!(stand_in(&cluster.image), Some(BrokerId(4)));
}

/// Breaks in production: a controller of an earlier release places partitions on a node that serves no clients.
#[test]
fn earlier_releases_and_dedicated_controllers_exclude_each_other() {
    assert_eq!(
        join(&mut dedicated(), 6, None),
        Err(ErrorCode::UnsupportedVersion)
    );
    assert_eq!(
        join(&mut Cluster::new(1, ""), 6, Some(0)),
        Err(ErrorCode::UnsupportedVersion)
    );
    assert_eq!(join(&mut Cluster::new(1, ""), 6, Some(2)), Ok(()));
}
