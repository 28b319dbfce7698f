use std::time::Duration;

use bytes::Bytes;
use reactor::sim::{self, Outcome, SimConfig, SimDisk};

use super::{Faults, Held, SimulatedBucket};
use crate::bucket::{BucketError, Condition};

const ALWAYS: u32 = 1_000_000;
const VALUE: Bytes = Bytes::from_static(b"value");

fn run(test: impl AsyncFnOnce(SimulatedBucket)) {
    let outcome = sim::run(&SimDisk::new(), SimConfig::new(1), test(SimulatedBucket::new(1)));
    assert_eq!(outcome.unwrap(), Outcome::Done(()));
}

/// Breaks in production: the simulation passes with a store that is kinder than S3.
#[test]
fn conditional_writes_and_folders_behave_as_in_s3() {
    run(async |store| {
        let bucket = store.connect(0);
        let first = bucket.put_if("a/1/x", VALUE, Condition::Absent).await.unwrap();
        let again = bucket.put_if("a/1/x", VALUE, Condition::Absent).await;
        assert_eq!(again, Err(BucketError::ConditionFailed));
        let replace = || bucket.put_if("a/1/x", Bytes::new(), Condition::Matches(first.clone()));
        assert!(replace().await.is_ok());
        assert_eq!(replace().await, Err(BucketError::ConditionFailed));

        bucket.put("a/10/x", VALUE).await.unwrap();
        assert_eq!(bucket.list("a/1").await.unwrap().len(), 1);
        assert_eq!(bucket.list_folders("a").await.unwrap(), ["1", "10"]);
        assert_eq!(bucket.get_range("a/10/x", 1..3).await.unwrap(), "al");
        assert_eq!(store.take_changes().len(), 3);
    });
}

/// Breaks in production: no test has a write that fails its own condition.
#[test]
fn a_repeated_write_takes_effect_and_fails() {
    run(async |store| {
        store.set_faults(Faults {
            repeated_ppm: ALWAYS,
            ..Faults::default()
        });
        let written = store.connect(0).put_if("key", VALUE, Condition::Absent).await;
        assert_eq!(written, Err(BucketError::ConditionFailed));
        assert!(store.objects().contains_key("key"));
    });
}

/// Breaks in production: no test has a write that arrives after its error.
#[test]
fn a_late_request_takes_effect_after_its_error() {
    run(async |store| {
        store.set_faults(Faults {
            late_ppm: ALWAYS,
            late_max: Duration::from_secs(1_000_000),
            ..Faults::default()
        });
        assert!(store.connect(0).put("key", VALUE).await.is_err());
        assert!(store.objects().is_empty());
        store.deliver_all();
        assert!(store.objects().contains_key("key"));
    });
}

/// Breaks in production: no test has a deposed leader whose deletion arrives late.
#[test]
fn a_hold_stops_one_kind_of_request_of_one_client() {
    run(async |store| {
        let (held, other) = (store.connect(0), store.connect(1));
        store.hold(0, Held::Deletes);
        held.put("key", VALUE).await.unwrap();
        assert!(held.delete(vec!["key".to_owned()]).await.is_err());
        assert!(store.is_holding(0) && other.get("key").await.is_ok());
        store.release(0);
        assert_eq!(other.get("key").await, Err(BucketError::NotFound));
    });
}
