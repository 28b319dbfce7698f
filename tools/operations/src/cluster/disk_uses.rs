//! The uses of a disk's space, and what frees each. Together they are all that is used on its file system.

use net::disk_usage::{DiskUsage, StrayUsage};

pub struct DiskUse {
    /// The heading of its column. In lower case, it is the key in JSON.
    pub name: &'static str,
    pub bytes: fn(&DiskUsage) -> u64,
    /// Commands and names stand between backticks.
    pub freed_by: &'static str,
}

pub const DISK_USES: [DiskUse; 10] = [
    DiskUse {
        name: "LOGS",
        bytes: |usage| usage.logs,
        freed_by: "retention or compaction, in whole segments; the largest topics are listed below",
    },
    DiskUse {
        name: "INDEXES",
        bytes: |usage| usage.indexes,
        freed_by: "the deletion of their segments; this includes blocks that are allocated ahead of writes",
    },
    DiskUse {
        name: "DELETED",
        bytes: |usage| usage.deleted,
        freed_by: "the broker, `file.delete.delay.ms` after the deletion: a minute by default",
    },
    DiskUse {
        name: "SPARES",
        bytes: |usage| usage.spares,
        freed_by: "the broker, when their log is idle for a minute or the disk fills; until then, new records reuse them",
    },
    DiskUse {
        name: "STRAYS",
        bytes: |usage| usage.strays,
        freed_by: "the broker if their partition is in sync without them, otherwise only you",
    },
    DiskUse {
        name: "COPIES",
        bytes: |usage| usage.copies,
        freed_by: "the end of the running compaction, or of the move between log directories",
    },
    DiskUse {
        name: "JOURNAL",
        bytes: |usage| usage.journal,
        freed_by: "a clean stop; it is overwritten in a circle, and takes at most an eighth of the disk",
    },
    DiskUse {
        name: "METADATA",
        bytes: |usage| usage.metadata,
        freed_by: "the next snapshot of the metadata log; `ringlog-kept` is removed after seven days",
    },
    DiskUse {
        name: "SAVED",
        bytes: |usage| usage.saved,
        freed_by: "only you: `ringlog-truncated` and `*.damaged` have records that may have no other copy",
    },
    DiskUse {
        name: "OTHERS",
        bytes: others,
        freed_by: "only you: these are all other files on the file system, also those of other log directories",
    },
];

/// The broker does not measure files that it does not own, so they are the rest.
fn others(usage: &DiskUsage) -> u64 {
    let own = [
        usage.logs,
        usage.indexes,
        usage.deleted,
        usage.spares,
        usage.strays,
        usage.copies,
        usage.journal,
        usage.metadata,
        usage.saved,
    ];
    own.into_iter().fold(usage.used, u64::saturating_sub)
}

pub fn stray_freed_by(stray: &StrayUsage) -> &'static str {
    match stray.has_topic {
        true => "the broker, once all replicas are in sync, unless its log says `keeping a former replica`",
        false => "only you: the cluster does not have its topic",
    }
}
