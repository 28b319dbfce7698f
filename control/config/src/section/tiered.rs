//! Tiered storage.

use super::reason;
use crate::property::{Owner, Section, boolean, int, long, password, string};

pub(super) const SECTION: Section = Section {
    title: "Tiered storage",
    intro: "With ringlog.remote.url, topics with remote.storage.enable=true keep their old segments in a bucket, and \
            the bucket gets a backup of the cluster. All brokers need the same URL.",
    owner: Owner::Broker,
    rows: &[
        string("ringlog.remote.url").high().doc(
            "Bucket or directory for tiered storage: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX, or \
             file:///PATH, which all brokers must share. Setting it switches tiered storage on.",
        ),
        string("ringlog.remote.endpoint")
            .doc("Server of the bucket, as https://HOST:PORT or http://HOST:PORT; unset: that of the cloud."),
        string("ringlog.remote.region").doc("Region of an S3 bucket."),
        string("ringlog.remote.credentials")
            .default("keys")
            .one_of(&["keys", "environment", "instance"])
            .doc(
                "Source of the bucket's credentials. keys: ringlog.remote.access.key and ringlog.remote.secret.key; \
                 environment: the cloud's usual variables; instance: the identity of the pod or the machine.",
            ),
        password("ringlog.remote.access.key")
            .doc("S3: the id of the access key. Azure: the name of the storage account, also with instance."),
        password("ringlog.remote.secret.key")
            .doc("S3: the secret access key. Azure: the account's key. GCS: the service account's key, as JSON."),
        long("ringlog.remote.upload.ms")
            .default("3600000")
            .at_least(1)
            .ms()
            .doc(
                "Age at which the active segment of a tiered topic is closed and uploaded. Smaller: a restore loses \
                 fewer records, but slow partitions cause more requests.",
            ),
        long("ringlog.remote.delete.delay.ms")
            .default("3600000")
            .at_least(0)
            .ms()
            .low()
            .doc(
                "Time between a segment's removal from the remote log and the deletion of its objects, so that reads \
                 in progress can finish.",
            ),
        long("ringlog.remote.keep.deleted.ms").at_least(0).ms().doc(
            "How long the bucket keeps the objects of a deleted topic, for ringlog topic restore. Unset: seven days, or \
             ringlog.remote.delete.delay.ms if that is below an hour.",
        ),
        long("ringlog.remote.backup.ms")
            .default("600000")
            .at_least(1)
            .ms()
            .doc("How often the metadata, the groups' offsets and compacted topics are saved to the bucket, if they changed."),
        boolean("ringlog.remote.read.only").default("false").doc(
            "Never write to the bucket: no uploads, no backups and no deletions. For the test cluster of ringlog \
             cluster restore --drill.",
        ),
        boolean("remote.log.storage.system.enable")
            .default("false")
            .doc("Whether tiered storage is on. It follows ringlog.remote.url; a value that contradicts it is rejected."),
        long("remote.log.manager.task.interval.ms")
            .default("30000")
            .at_least(1)
            .ms()
            .low()
            .doc("How often partitions are checked for uploads and for deletions in the bucket."),
        long("remote.log.manager.copy.max.bytes.per.second")
            .default("9223372036854775807")
            .at_least(1)
            .bytes_per_second()
            .cluster_wide()
            .doc("Limit for the uploads of one broker."),
        long("remote.log.manager.fetch.max.bytes.per.second")
            .default("9223372036854775807")
            .at_least(1)
            .bytes_per_second()
            .cluster_wide()
            .doc("Limit for the remote records that one broker reads. A throttled partition returns no records and no error."),
        int("remote.fetch.max.wait.ms")
            .default("500")
            .at_least(1)
            .ms()
            .cluster_wide()
            .doc("Longest time that a fetch waits for a download. The download continues for the next fetch."),
        long("remote.list.offsets.request.timeout.ms")
            .default("30000")
            .at_least(1)
            .ms()
            .cluster_wide()
            .doc("Longest search for an offset in the bucket, unless ListOffsets brings its own timeout."),
        string("remote.log.storage.manager.class.name")
            .no_effect(reason::OWN_TIERING)
            .doc("Java class that moves segments."),
        string("remote.log.metadata.manager.class.name")
            .default("org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager")
            .no_effect(reason::OWN_TIERING)
            .doc("Java class that stores the metadata of remote segments."),
        long("remote.log.index.file.cache.total.size.bytes")
            .default("1073741824")
            .at_least(1)
            .bytes()
            .low()
            .cluster_wide()
            .no_effect(reason::REMOTE_TUNING)
            .doc("Space for cached indexes of remote segments."),
        int("remote.log.reader.threads")
            .default("10")
            .at_least(1)
            .cluster_wide()
            .no_effect(reason::REMOTE_TUNING)
            .doc("Threads that read remote segments."),
    ],
};
