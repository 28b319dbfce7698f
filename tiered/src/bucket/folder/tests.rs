use std::path::Path;

use bytes::Bytes;

use super::Folder;
use crate::bucket::upload::PART_BYTES;
use crate::bucket::{Bucket, BucketError, Condition};

fn with_bucket(root: &Path, story: impl AsyncFnOnce(Bucket)) {
    let bucket = Bucket::new("file://test", Folder::open(root).unwrap());
    reactor::run(reactor::Config::default(), story(bucket)).unwrap();
}

/// Breaks in production: a broker refuses every directory.
#[test]
fn a_directory_passes_the_probe_and_keeps_nothing_of_it() {
    let root = tempfile::tempdir().unwrap();
    with_bucket(root.path(), async |bucket| {
        assert_eq!(bucket.probe_conditional_writes("c/probes/1").await, Ok(()));
        assert_eq!(bucket.list_folders("").await, Ok(vec![]));
    });
}

/// Breaks in production: two leaders both commit a manifest, and one's segment is lost.
#[test]
fn drivers_that_race_lose_no_write() {
    let root = tempfile::tempdir().unwrap();
    let append_marks = async |bucket: Bucket| {
        let mut written = 0;
        while written < 10 {
            let (old, condition) = match bucket.get("a/marks").await {
                Ok(object) => (object.bytes, Condition::Matches(object.version)),
                Err(_) => (Bytes::new(), Condition::Absent),
            };
            let new = [&old[..], b"x"].concat();
            written += usize::from(bucket.put_if("a/marks", new.into(), condition).await.is_ok());
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| with_bucket(root.path(), append_marks));
        }
    });
    assert_eq!(std::fs::read(root.path().join("a/marks")).unwrap().len(), 40);
}

/// Breaks in production: a reader sees half of a segment, or other bytes than those of its range.
#[test]
fn an_upload_appears_whole_or_not_at_all() {
    let root = tempfile::tempdir().unwrap();
    with_bucket(root.path(), async |bucket| {
        let mut upload = bucket.begin_upload("t/1/segment");
        upload.write(vec![1; PART_BYTES - 1].into()).await.unwrap();
        upload.write(vec![2, 3, 4].into()).await.unwrap();
        assert_eq!(bucket.list("").await, Ok(vec![]));
        upload.finish().await.unwrap();

        let end = PART_BYTES as u64 + 2;
        assert_eq!(
            bucket.get_range("t/1/segment", end - 4..end).await.unwrap(),
            [1, 2, 3, 4][..]
        );
        let too_short = BucketError::TooShort {
            expected_bytes: end + 1,
        };
        assert_eq!(
            bucket.get_range("t/1/segment", end - 1..end + 1).await,
            Err(too_short)
        );
    });
}

/// Breaks in production: the sweep of partition 1 deletes objects of partition 10.
#[test]
fn a_prefix_is_a_whole_folder() {
    let root = tempfile::tempdir().unwrap();
    with_bucket(root.path(), async |bucket| {
        for key in ["t/1/a", "t/10/a"] {
            bucket.put(key, Bytes::new()).await.unwrap();
        }
        assert_eq!(bucket.list("t/1").await.unwrap().len(), 1);
        bucket
            .delete(vec!["t/1/a".to_owned(), "t/2/a".to_owned()])
            .await
            .unwrap();
        assert_eq!(bucket.list_folders("t/").await.unwrap(), ["10"]);
    });
}

/// Breaks in production: a broker takes a missing mount for an empty bucket, and fills the system's disk.
#[test]
fn a_missing_root_is_not_created() {
    let parent = tempfile::tempdir().unwrap();
    with_bucket(&parent.path().join("missing"), async |bucket| {
        assert_eq!(bucket.get("a").await, Err(BucketError::NoBucket));
        assert_eq!(bucket.list("").await, Err(BucketError::NoBucket));
        assert_eq!(bucket.put("a/b", Bytes::new()).await, Err(BucketError::NoBucket));
    });
}
