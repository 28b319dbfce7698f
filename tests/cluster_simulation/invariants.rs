//! Names of the invariants. Those of [`reactor::sim::seeds`] apply to every simulation.

/// A record that was acknowledged with acks=all keeps its offset and its bytes for ever. While no process crashes, so does one of acks=1.
pub const ACKNOWLEDGED: &str = "acknowledged records survive";
/// Every later reader receives the records that one reader received below the high watermark.
pub const COMMITTED: &str = "committed records do not change";
/// Readers receive only records that were sent. An idempotent producer's records are stored once and in order.
pub const EXACTLY_ONCE: &str = "idempotent records are stored once and in order";
/// A partition has one leader in each leader epoch.
pub const ONE_LEADER: &str = "one leader per epoch";
/// The high watermark that a reader receives from one leader never decreases. A new leader may start with a lower one until its followers
/// have fetched, as in Kafka. Records that were already read stay: [`COMMITTED`].
pub const HIGH_WATERMARK: &str = "the high watermark never decreases";
/// All replicas have the same bytes up to the high watermark.
pub const REPLICAS_AGREE: &str = "replicas agree up to the high watermark";
/// Whichever replica leads, consumers get the same records within the retention, last values of keys, and outcomes of transactions.
pub const SAME_ANSWERS: &str = "replicas in sync give the same answers";
/// Tombstones expire although a replica is down.
pub const COMPACTION_CONTINUES: &str = "a dead replica does not stop compaction";
/// While one intact replica is in sync, the others get its bytes and rejoin the ISR without an operator.
pub const REPAIRED: &str = "a damaged replica is repaired";
/// The leader epoch checkpoint matches the epochs of the records.
pub const ABSENCE: &str = "an only replica is offline exactly while it lacks files";
pub const EPOCHS_OF_RECORDS: &str = "the epoch checkpoint matches the records";
/// Controller epochs never decrease along the metadata log.
pub const DEPOSED: &str = "a deposed controller writes nothing";
/// After a move of the metadata, all brokers use the next store, and have every topic whose creation was acknowledged.
pub const MOVED: &str = "the next store continues the metadata log";
/// Whatever an operator does to the controllers or to a store, the brokers keep their partitions and a copy of the metadata.
pub const LAST_METADATA: &str = "the last copy of the metadata is never given up";
/// A cluster that was repaired by the manual has every topic whose creation a broker has acknowledged.
pub const ONE_CONTROLLER: &str = "one controller takes writes";
/// A broker that was suspended deposes no controller when it resumes.
pub const STEADY: &str = "a resumed broker deposes no controller";
/// An isolated broker serves reads no longer than its session, and never while the next leader serves.
pub const DEPOSED_LEADER: &str = "an isolated leader stops before the next one starts";
/// A copy does not displace a live broker, and a superseded process never takes its id back.
pub const ONE_PROCESS: &str = "one process owns a broker's id";
/// Leaders continue to serve while the store rejects writes.
pub const SERVES: &str = "leaders serve while the store is full";
/// A broker stops, starts, follows the metadata and deletes topics, although another program takes every free block of its disk.
pub const FULL_DISK: &str = "a broker on a full disk starts and deletes";
/// Within ten seconds after the last fault ends, every partition accepts writes.
pub const LIVENESS: &str = "every partition has a leader within ten seconds";
/// If the controller and `min.insync.replicas` in-sync replicas are healthy and reach each other, a lasting fault of other brokers stalls
/// a partition at most once, and for a limited time.
pub const WRITES_RESUME: &str = "a healthy majority takes writes";
/// If `may-stop` allows a stop, every partition takes writes after it.
pub const STOP_PROMISE: &str = "an allowed stop is no outage";
/// When all disks are equally slow, a hand-over would gain nothing. The leaders stay, and continue to take writes.
pub const EQUALLY_SLOW: &str = "equally slow brokers keep their partitions";
/// Without a fault that producers feel, no leader moves, no replica leaves the ISR, and no broker is fenced.
pub const NO_HARM: &str = "the safety mechanisms do no harm";
/// After the end of its fault, a broker returns without an operator.
pub const REJOINS: &str = "a recovered broker rejoins the ISR";
/// A transaction is visible in all its partitions or in none, as its producer was told.
pub const ALL_OR_NOTHING: &str = "transactions are committed as a whole or not at all";
/// No two members of a consumer group have the same partition, and members share all partitions in the end.
pub const ONE_OWNER: &str = "a partition has one owner in its group";
/// The next owner of a partition finds the last offset that its group was told is committed.
pub const GROUP_OFFSETS: &str = "committed offsets of a group never go back";
/// A group sees the offsets of a transaction exactly if it was committed, and not before.
pub const TRANSACTION_OFFSETS: &str = "offsets of a transaction are visible once it is committed";
/// No two members of a share group have the same record, and nobody takes it from a member before its lock ends.
pub const ONE_HOLDER: &str = "a record is acquired by one member at a time";
/// A record is not delivered again after a member was told that it has accepted it.
pub const ACCEPTED: &str = "an accepted record is never delivered again";
/// A share group delivers each record until a member accepts or rejects it, or until it was delivered too often.
pub const DELIVERED: &str = "no record is lost to a share group";
/// Before its start offset, a share group delivers nothing any more.
pub const SHARE_START: &str = "the start offset of a share group never goes back";
/// Only DeleteRecords and the limits of the whole log make a record unreadable. A replica deletes nothing else before its upload.
pub const IN_A_TIER: &str = "no record inside the retention is in neither tier";
/// The writers of a manifest never decrease, and each one is a single broker.
pub const DEPOSED_WRITER: &str = "a deposed leader changes nothing";
/// The list of a manifest grows only at its end and shrinks only at its start. Each segment has exactly the offsets of its entry.
pub const NO_HOLE: &str = "the list of segments has no hole and no overlap";
/// An object exists before a manifest names it, never changes, and stays until a manifest has released it.
pub const NAMED_OBJECTS: &str = "no object that a manifest names is deleted";
/// No fault of the bucket forces a consumer to reset its position.
pub const IN_RANGE: &str = "no consumer gets OFFSET_OUT_OF_RANGE inside the log";
/// After a new leader has swept, the bucket has only what the manifests name. A deleted topic has nothing.
pub const NO_ORPHAN: &str = "no orphan remains after the sweep";
/// Neither a lost object, nor a lost replica, nor a restore makes a broker delete a record from the bucket.
pub const ONLY_RELEASED: &str = "only released objects are deleted";
/// After the loss of a cluster or of an only replica, consumers get every record of the intact segments in the bucket.
pub const RESTORED: &str = "uploaded records come back";
/// After a restore, the logs have all records that were acknowledged before the commit that a group continues from.
pub const NO_SKIPPED_INPUT: &str = "a restore skips no input";
/// All answers give the same schema for an id, also after that schema was deleted and its records were compacted.
pub const ONE_SCHEMA: &str = "no id has two schemas";
/// A registration that was answered keeps its subject and its id until a client deletes it permanently.
pub const SCHEMA_KEPT: &str = "no acknowledged schema is lost";
/// Once a registration is answered, no broker answers 404 for its id. A broker that cannot know answers with an error of its own.
pub const ID_READABLE: &str = "an acknowledged id is readable on every broker";
/// Once a registration is answered, no leader rejects a record with its id.
pub const ID_ACCEPTED: &str = "an acknowledged id passes schema validation on every broker";
/// A batch does not overtake an earlier one of its connection that waits for the schema registry.
pub const REQUEST_ORDER: &str = "batches are appended in the order of their requests";
/// Each batch of a mirror has the offset, the leader epoch, the CRC and the predecessor that it has or had on the source.
pub const MIRROR_PREFIX: &str = "a mirror is a prefix of its source";
/// A read-only topic acknowledges no write, and no batch of the source follows a local one.
pub const ONE_WRITER: &str = "a partition never has two writers";
/// A promoted topic has every record of its source once and at the same offset, and its groups have the same offsets.
pub const PROMOTION: &str = "a promotion loses nothing";
/// Only an operator makes a mirror give up records that the source has lost.
pub const MIRROR_KEEPS: &str = "a mirror never deletes because its source is missing or has changed";
/// After a failover no transaction of the source is open, and no group's offset is beyond the end.
pub const FAILOVER: &str = "consumers continue after a failover";
/// Both clusters have the same last value of each key, and the same ACLs, quotas, configs and group offsets.
pub const FAILBACK: &str = "both clusters are equal after a failback";
/// Consumers ignore a leader whose epoch is below that of a batch which they have read.
pub const EPOCH_LEAD: &str = "a mirror's leader epoch is above those of its batches";
/// Topics, groups, producers and connections that are gone keep no memory.
pub const MEMORY_LEVELS_OFF: &str = "memory levels off";
/// The brokers' memory stops growing under clients that never wait, whatever they send.
pub const BOUNDED_QUEUES: &str = "every queue is bounded";
/// A partition keeps its replication factor, and loses a replica only when the new ones are in sync.
pub const COPIES: &str = "a move adds before it removes";
/// Only a decommission or healing may lower the number of a partition's racks, and healing only if a rack has no other broker.
pub const RACKS: &str = "a move loses no rack";
/// No move fills a file system beyond halfway between `ringlog.balance.disk.percent` and 100.
pub const ROOM: &str = "no move fills a disk";
/// A decommissioned broker or log directory gets no replica, and a move begins only towards an active broker.
pub const CORDON: &str = "a cordoned broker gets no replica";
/// At most two large moves run into a broker, and four out of it.
pub const FEW: &str = "few large moves run at once";
/// One moving partition gets the rate of its brokers, whatever their shards and their producers do.
pub const RATE: &str = "a move has the configured rate";
/// The balancer does only what its mode allows, and changes neither the reassignments nor the throttles of an operator.
pub const OPERATOR: &str = "the operator's choices stay";
/// Rebalancing and the repair of racks wait while a broker is down.
pub const STABLE: &str = "a restart causes no move";
/// Healing waits for `ringlog.balance.dead.ms`, and while a third of the brokers or a rack is down.
pub const OUTAGE: &str = "only the replicas of a few dead brokers are replaced";
/// Rebalancing does not move a partition that has moved recently.
pub const COOLDOWN: &str = "a moved partition stays during its cooldown";
/// Each move finishes or is cancelled, each goal is reached, and the balancer then leaves no state and writes nothing.
pub const ENDS: &str = "the balancer reaches its goals";
/// Counts and simulated times stay within their limits, whatever the number of shards and the speed of other disks.
pub const COST: &str = "a request costs what it touches";
/// Background work that has failed at one place for a minute shows in `cluster health` and in the metrics, until it continues or ends.
pub const STALLS_SHOW: &str = "stalled work shows";
