//! Reasons why a Kafka property has no effect in ringlog.

pub(crate) const FETCHERS: &str = "each core follows each other broker through one connection";
pub(crate) const MOVES: &str = "each core moves one partition at a time";
pub(crate) const OWN_BOUNDS: &str =
    "calls between brokers have their own timeouts of a few seconds, and are retried";
pub(crate) const DIRECTORY_FAILURES: &str = "every heartbeat reports directories that cannot be used";
pub(crate) const NO_IDLE_RECORDS: &str = "the metadata log needs no no-op records";
pub(crate) const NO_START_TIMEOUT: &str =
    "a broker waits for its store and its controller without a time limit";
pub(crate) const ALWAYS_CONTROLLED: &str = "a stopping broker always moves its leaderships first";
pub(crate) const VOTERS_IN_STORE: &str = "controller.quorum.voters or ringlog.store names the voters";
pub(crate) const ZOOKEEPER_IN_STORE: &str = "ringlog.store=zookeeper://HOST:PORT,... names the servers";
pub(crate) const VOTERS_BY_HAND: &str = "ringlog cluster add-voter adds voters";
pub(crate) const ELECTION_LOTS: &str = "the pause is random, within the election timeout";
pub(crate) const APPENDED_TOGETHER: &str = "records that wait during an append share the next one";
pub(crate) const NO_SAMPLES: &str = "throttles count bytes, not samples";
pub(crate) const METADATA_DIR: &str = "the metadata log is in the first of log.dirs";
pub(crate) const METADATA_SIZE: &str = "only snapshots shorten the metadata log";
pub(crate) const THREADS: &str = "one thread per core does everything; see ringlog.cores";
pub(crate) const REQUEST_BUDGET: &str =
    "ringlog.memory.request.bytes and ringlog.connection.max.inflight limit the requests in flight";
pub(crate) const KERNEL_BUFFERS: &str = "the kernel sizes socket buffers";
pub(crate) const BACKLOG: &str = "the queue always holds 1024 connections";
pub(crate) const CLEANER_SHARDS: &str =
    "compaction has one thread for every four cores, with its own buffers";
pub(crate) const PURGATORY: &str = "a finished request leaves the purgatory at once";
pub(crate) const OFFSETS_PLAIN: &str = "offsets are stored uncompressed";
pub(crate) const OFFSETS_BUFFER: &str = "buffers have the size of the data";
pub(crate) const OFFSETS_BATCHING: &str = "commits that arrive together share a write";
pub(crate) const PROTOCOLS_BY_FEATURE: &str =
    "features of the cluster, such as group.version, enable the protocols";
pub(crate) const ALWAYS_VERIFIED: &str = "leaders always check it";
pub(crate) const NO_TWO_PHASE_COMMIT: &str = "two-phase commit is not supported";
pub(crate) const FIXED_SAMPLES: &str = "client quotas always count eleven samples of one second";
pub(crate) const OWN_TIERING: &str = "tiered storage needs no plug-in; ringlog.remote.url names the bucket";
pub(crate) const REMOTE_TUNING: &str = "tiered storage needs no threads, caches or retries to be tuned";
pub(crate) const TIERED_END: &str = "an empty follower always starts at the end of the remote log";
pub(crate) const TLS_VERSIONS: &str = "ssl.enabled.protocols names the versions";
pub(crate) const ANY_CERTIFICATE: &str = "a changed certificate may have any names";
pub(crate) const NO_SASL_BETWEEN_BROKERS: &str =
    "brokers recognise each other by the cluster's secret, without SASL";
pub(crate) const NO_TICKET: &str = "a broker needs its keytab only, and no ticket";
pub(crate) const NO_OWN_TOKEN: &str = "brokers recognise each other without tokens";
pub(crate) const METADATA_FIRST: &str = "a broker reads all ACLs before it accepts clients";
pub(crate) const JAVA_RULES: &str = "Java classes cannot run here, so the rules would not be enforced";
pub(crate) const JAVA_PRINCIPALS: &str = "Java classes cannot run here; ssl.principal.mapping.rules and sasl.kerberos.principal.to.local.rules make principals";
pub(crate) const JAVA_CRYPTOGRAPHY: &str =
    "Java classes cannot run here; ssl.cipher.suites and ssl.enabled.protocols limit the cryptography";
pub(crate) const JVM: &str = "there is no JVM";
pub(crate) const PROMETHEUS: &str = "metrics are Prometheus metrics";
pub(crate) const DECOMPRESSED: &str = "ringlog.max.decompressed.batch.bytes limits whole batches instead";
pub(crate) const WARMUP_TASKS: &str = "like Kafka 4.4, the broker assigns no warm-up tasks";
pub(crate) const ASSIGNED_ON_SHARD: &str = "the shard of a group computes its assignments";
pub(crate) const ONE_ASSIGNOR: &str = "sticky is the only assignor";
pub(crate) const SHARE_TUNING: &str = "share groups need no threads, buffers or snapshots to be tuned";
