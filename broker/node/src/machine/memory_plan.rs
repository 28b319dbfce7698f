//! Divides the memory that the process may use between the shards, and that of a shard between its uses.
//!
//! Every use that clients can increase has a limit here. All limits together fit into the memory, unless the operator has
//! set larger ones.

use std::ops::Range;

use config::{BrokerConfig, BrokerDynamic, ConfigView, Overrides};

use super::cores::MEMORY_PER_SHARD;

const MIB: u64 = 1 << 20;

/// The program, the image of the cluster, and the threads that are no shards. An idle broker takes half of it.
const PROCESS_BYTES: u64 = 32 * MIB;
/// The schema registry works on one request at a time. It holds the client's schema and a stored one, of at most 40 MiB each.
const REGISTRY_BYTES: u64 = 80 * MIB;
/// Memory that a shard needs whatever its size: receive buffers (8 MiB), and 16 MiB each for cold reads, one decompressed batch and
/// dead letters.
const FIXED_BYTES: u64 = 56 * MIB;
/// The least cache of a shard. Consumers at the end of a log must find the last writes in memory.
pub(super) const CACHE_BYTES_MIN: u64 = 16 * MIB;
/// The default cache, in percent of the memory beyond [`MEMORY_PER_SHARD`]. Records that are written directly are not in the
/// page cache, so nothing else needs that memory.
const CACHE_PERCENT: u64 = 60;
/// Downloads from a bucket get a third of a shard's cache, within this range. At its end, one consumer can have its longest window.
const REMOTE_READ_BYTES: Range<u64> = 16 * MIB..768 * MIB;
/// The most that one upload to a bucket holds: three parts, and the piece that is being read.
pub const UPLOAD_BYTES: u64 = 26 * MIB;
/// Uploads get a sixth of a shard's default cache, which is enough for one to four large ones. Each sends about 100 MB/s.
const REMOTE_UPLOAD_BYTES: Range<u64> = UPLOAD_BYTES..4 * UPLOAD_BYTES;
/// The most that the other uses get, in percent of a shard's memory, if that is more than [`MEMORY_PER_SHARD`].
const OTHERS_PERCENT: u64 = 60;
/// Number of equal parts of the memory for other uses than caches. [`MemoryPlan::new`] hands them out.
const PART_COUNT: u64 = 27;
/// The least part, for machines below [`MEMORY_PER_SHARD`]. Clients with Kafka's defaults need that much.
const PART_BYTES_MIN: u64 = 2 * MIB;
/// More brings nothing to tails and fetch sessions.
const AMPLE_BYTES: u64 = 64 * MIB;
/// An idle connection without TLS. Measured with 3,000 of them, and rounded up.
const CONNECTION_BYTES: u64 = 8 << 10;
/// An element of an array in a request: decoded, on its way to another shard, and in the response. Those of Fetch are largest.
pub const ENTRY_BYTES: usize = 1024;
/// The part of the memory for requests that is kept for small ones. As much again completes half-read ones. A guess.
const KEPT_PART: u64 = 16;
/// The default of `socket.request.max.bytes`.
const KAFKA_REQUEST_BYTES: u64 = 100 * MIB;

/// Limits in bytes, for each shard.
#[derive(Clone, Copy, Debug)]
pub struct MemoryPlan {
    /// Requests from their arrival to their answer, without the two times `kept_request_bytes`.
    pub request_bytes: usize,
    pub kept_request_bytes: usize,
    /// Bytes that have arrived, and wait for a part of `request_bytes`.
    pub held_back_bytes: usize,
    /// Unsent responses, and the decoded entries of requests.
    pub work_bytes: usize,
    /// The part of `work_bytes` up to which a fetch gets records from memory.
    pub unsent_record_bytes: usize,
    /// The tails of the logs in one directory: what the files lack, and what is kept for readers.
    pub unwritten_bytes: u64,
    pub kept_tail_bytes: u64,
    pub fetch_session_bytes: usize,
    /// Long messages of clients that authenticate.
    pub authentication_bytes: usize,
    /// Records from the bucket, and their manifests and indexes. 0 without a bucket.
    pub remote_read_bytes: usize,
    /// Records on their way to the bucket. 0 without a bucket.
    pub remote_upload_bytes: usize,
    cleaner_bytes: u64,
    /// Cache size of all shards together.
    pub cache_bytes: u64,
    /// Number of connections of all shards together.
    connection_count: u32,
}

impl MemoryPlan {
    pub fn new(config: &BrokerConfig, memory_bytes: u64, shard_count: usize, dir_count: usize) -> MemoryPlan {
        let (shard_count, dir_count) = (shard_count.max(1) as u64, dir_count.max(1) as u64);
        let registry_bytes = config.registry.as_ref().map_or(0, |_| REGISTRY_BYTES);
        let of_shard = memory_bytes.saturating_sub(PROCESS_BYTES + registry_bytes) / shard_count;
        let remote_min = config
            .remote
            .as_ref()
            .map_or(0, |_| REMOTE_READ_BYTES.start + REMOTE_UPLOAD_BYTES.start);
        let others = (of_shard / 100 * OTHERS_PERCENT)
            .max(MEMORY_PER_SHARD)
            .min(of_shard.saturating_sub(with_pinned(CACHE_BYTES_MIN + remote_min)));
        let part = (others.saturating_sub(FIXED_BYTES) / PART_COUNT).max(PART_BYTES_MIN);

        let (request_bytes, kept_request_bytes) = requests(config, 5 * part);
        let work_bytes = 5 * part;
        let mut plan = MemoryPlan {
            request_bytes: size(request_bytes),
            kept_request_bytes: size(kept_request_bytes),
            held_back_bytes: size(2 * part),
            work_bytes: size(work_bytes),
            unsent_record_bytes: 0,
            unwritten_bytes: (2 * part / dir_count).min(AMPLE_BYTES),
            kept_tail_bytes: (part / dir_count).min(AMPLE_BYTES),
            fetch_session_bytes: size(part.min(AMPLE_BYTES)),
            authentication_bytes: size(part.min(16 * MIB)),
            remote_read_bytes: 0,
            remote_upload_bytes: 0,
            cleaner_bytes: (3 * part).min(128 * MIB),
            cache_bytes: 0,
            connection_count: u32::try_from(2 * part / CONNECTION_BYTES * shard_count).unwrap_or(u32::MAX),
        };
        let left = of_shard.saturating_sub(plan.others_bytes(shard_count, dir_count));
        let wanted = (memory_bytes / shard_count).saturating_sub(MEMORY_PER_SHARD) / 100 * CACHE_PERCENT;
        let default = wanted.min(left / 5 * 4) * shard_count;
        let configured = config.journal.cache_bytes;
        let mut cache_bytes = configured.unwrap_or(default);
        if config.remote.is_some() {
            let share = |bytes: u64, range: Range<u64>| (bytes / shard_count).clamp(range.start, range.end);
            // Whoever chooses a small cache does not want uploads that fall behind.
            let (read, upload) = (
                share(cache_bytes / 3, REMOTE_READ_BYTES),
                share(default / 6, REMOTE_UPLOAD_BYTES),
            );
            (plan.remote_read_bytes, plan.remote_upload_bytes) = (size(read), size(upload));
            cache_bytes = cache_bytes.saturating_sub((read + upload) * shard_count);
        }
        plan.cache_bytes = cache_bytes.max(CACHE_BYTES_MIN * shard_count);
        // Unsent records stay in memory after the cache has dropped them. Whoever chooses a small cache expects few of them.
        let beside_cache = AMPLE_BYTES + plan.cache_bytes / shard_count / 8;
        plan.unsent_record_bytes = size(beside_cache.min(work_bytes / 2));
        plan
    }

    /// The most that a shard takes without its cache.
    fn others_bytes(&self, shard_count: u64, dir_count: u64) -> u64 {
        // Records are copied once on their way to the disk.
        let requests = 2 * (self.request_bytes + 2 * self.kept_request_bytes) as u64;
        let clients =
            self.held_back_bytes + self.work_bytes + self.fetch_session_bytes + self.authentication_bytes;
        let connections = u64::from(self.connection_count) / shard_count * CONNECTION_BYTES;
        let tails = (self.unwritten_bytes + self.kept_tail_bytes) * dir_count;
        let remote = (self.remote_read_bytes + self.remote_upload_bytes) as u64;
        FIXED_BYTES + requests + clients as u64 + connections + tails + self.cleaner_bytes + remote
    }

    /// The most elements that the arrays of one request may have.
    pub fn entry_count_max(&self) -> usize {
        self.work_bytes / ENTRY_BYTES
    }

    /// `max.connections`, or what the memory allows if that has no limit.
    pub fn connection_count(&self, dynamic: &BrokerDynamic) -> u32 {
        match dynamic.connection_count < i32::MAX.unsigned_abs() {
            true => dynamic.connection_count,
            false => self.connection_count,
        }
    }

    /// Memory for the map of keys of a shard's compaction.
    pub fn cleaner_bytes(&self, dynamic: &BrokerDynamic) -> usize {
        let configured = dynamic.cleaner_dedupe_buffer_bytes;
        size(match dynamic.is_cleaner_dedupe_buffer_set {
            true => configured,
            false => configured.min(self.cleaner_bytes),
        })
    }
}

/// A cache with the records that it keeps outside of its regions, while unsent responses keep these in use.
fn with_pinned(cache_bytes: u64) -> u64 {
    cache_bytes + cache_bytes / 4
}

/// Memory for all requests, and the part on top that is kept for small ones.
fn requests(config: &BrokerConfig, affordable_bytes: u64) -> (u64, u64) {
    let configured = config.requests.memory_bytes;
    let longest = u64::from(config.requests.request_max_bytes);
    // Kafka's own file sets the default, so only a higher limit shows that somebody has such requests.
    let (all, must_fit) = if config.requests.is_memory_set || longest > KAFKA_REQUEST_BYTES {
        (configured, longest)
    } else {
        let none = Overrides::new();
        let batch_bytes = ConfigView::new(config, &none, &none)
            .topic(&none)
            .max_message_bytes;
        (
            configured.min(affordable_bytes),
            longest.min(u64::from(batch_bytes) + MIB),
        )
    };
    let kept = all / KEPT_PART;
    ((all - 2 * kept).max(must_fit), kept)
}

fn size(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use config::Settings;

    use super::*;

    fn plan(
        file: &str,
        memory_mib: u64,
        shard_count: usize,
        dir_count: usize,
    ) -> (MemoryPlan, BrokerDynamic) {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        let (config, none) = (BrokerConfig::from_settings(settings).unwrap().0, Overrides::new());
        let dynamic = ConfigView::new(&config, &none, &none).dynamic();
        (
            MemoryPlan::new(&config, memory_mib * MIB, shard_count, dir_count),
            dynamic,
        )
    }

    /// Breaks in production: the kernel kills a broker whose clients use all of its limits at once.
    #[test]
    fn the_default_limits_fit_into_the_memory() {
        for memory_mib in [256, 300, 512, 768, 1024, 2048, 4096, 16_384, 1 << 20] {
            for shard_count in [1, 2, 3, 8, 64]
                .into_iter()
                .filter(|count| count * 256 <= memory_mib)
            {
                for (dir_count, file) in [(1, ""), (12, ""), (12, "ringlog.remote.url=file:///bucket\n")] {
                    let (plan, _) = plan(file, memory_mib, shard_count as usize, dir_count as usize);
                    let others = plan.others_bytes(shard_count, dir_count) * shard_count;
                    let all = PROCESS_BYTES + others + with_pinned(plan.cache_bytes);
                    assert!(
                        all <= memory_mib * MIB,
                        "{memory_mib} MiB, {shard_count} shards: {plan:?}"
                    );
                }
            }
        }
    }

    /// Breaks in production: the kernel kills a busy broker when a client registers a large schema.
    #[test]
    fn the_schema_registry_fits_beside_the_shards() {
        for (memory_mib, shard_count) in [(256, 1), (512, 2), (2048, 8), (16_384, 8)] {
            let (plan, _) = plan(
                "ringlog.schema.registry=true\n",
                memory_mib,
                shard_count as usize,
                1,
            );
            let shards = plan.others_bytes(shard_count, 1) * shard_count + with_pinned(plan.cache_bytes);
            assert!(
                PROCESS_BYTES + REGISTRY_BYTES + shards <= memory_mib * MIB,
                "{memory_mib} MiB: {plan:?}"
            );
        }
    }

    /// Breaks in production: a large machine rejects requests that Kafka accepts, or is slow for lack of buffers.
    #[test]
    fn a_large_machine_gets_the_defaults_of_the_properties() {
        let (plan, dynamic) = plan("", 32 << 10, 8, 1);
        assert_eq!(plan.request_bytes + 2 * plan.kept_request_bytes, 128 << 20);
        assert_eq!(plan.cleaner_bytes(&dynamic), 128 << 20);
        assert_eq!((plan.unwritten_bytes, plan.kept_tail_bytes), (64 * MIB, 64 * MIB));
        assert!(plan.cache_bytes > 16 << 30 && plan.connection_count(&dynamic) > 100_000);
    }

    /// Breaks in production: a property has no effect in a container, or the largest batch can never arrive.
    #[test]
    fn properties_that_are_set_keep_their_values() {
        let file = "ringlog.memory.request.bytes=134217728\nringlog.cache.bytes=1073741824\n\
                    log.cleaner.dedupe.buffer.size=134217728\nmax.connections=50000\n";
        let (set, dynamic) = plan(file, 512, 2, 1);
        assert_eq!(set.request_bytes + 2 * set.kept_request_bytes, 128 << 20);
        assert_eq!(
            (set.cache_bytes, set.cleaner_bytes(&dynamic)),
            (1 << 30, 128 << 20)
        );
        assert_eq!(set.connection_count(&dynamic), 50_000);
        let (small, dynamic) = plan("", 512, 2, 1);
        assert!(small.request_bytes < 32 << 20 && small.cleaner_bytes(&dynamic) < 32 << 20);
        assert!(plan("message.max.bytes=60000000\n", 512, 2, 1).0.request_bytes > 60_000_000);
        assert!(
            plan("socket.request.max.bytes=120000000\n", 512, 2, 1)
                .0
                .request_bytes
                >= 120_000_000
        );
    }
}
