//! The number of shards, and the cores on which they run.

use config::CoreList;
use reactor::Quota;

/// The cores, one per shard.
#[derive(Debug, PartialEq, Eq)]
pub struct Cores {
    /// The core to which the shard's thread is pinned. `None`: the kernel chooses.
    pub pinned_to: Vec<Option<usize>>,
    /// The limit that decided the number.
    pub origin: &'static str,
}

/// The least memory for a shard. [`MemoryPlan`](super::memory_plan::MemoryPlan) divides it. A container with less
/// memory per shard may be killed under load.
pub(super) const MEMORY_PER_SHARD: u64 = 256 << 20;

impl Cores {
    pub fn of_machine(list: &CoreList, shards_max: Option<u64>) -> Cores {
        let shards_max = shards_max.and_then(|count| usize::try_from(count).ok());
        Cores::choose(list, shards_max, reactor::allowed_cores(), reactor::quota())
    }

    /// A dedicated controller works on its control thread, and its shard only follows the image.
    pub fn of_dedicated_controller() -> Cores {
        Cores {
            pinned_to: vec![None],
            origin: "process.roles",
        }
    }

    fn choose(list: &CoreList, shards_max: Option<usize>, allowed: Vec<usize>, quota: Quota) -> Cores {
        if let CoreList::Listed(cores) = list {
            return Cores {
                pinned_to: cores.iter().copied().map(Some).collect(),
                origin: "ringlog.cores",
            };
        }
        let by_memory = quota.memory_bytes.map(|bytes| {
            usize::try_from(bytes / MEMORY_PER_SHARD)
                .unwrap_or(usize::MAX)
                .max(1)
        });
        let least = [
            (allowed.len().max(1), "the number of allowed cores"),
            (
                quota.cores.unwrap_or(usize::MAX),
                "the CPU quota of the container",
            ),
            (
                by_memory.unwrap_or(usize::MAX),
                "the memory limit of the container",
            ),
            (shards_max.unwrap_or(usize::MAX), "ringlog.shards.max"),
        ];
        let (count, origin) = least
            .into_iter()
            .min_by_key(|(count, _)| *count)
            .unwrap_or((1, "unknown number of cores"));
        let pinned_to = if count == allowed.len() {
            allowed.into_iter().map(Some).collect()
        } else {
            // why unpinned: all containers on the machine would choose the same few cores
            vec![None; count]
        };
        Cores { pinned_to, origin }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a small container on a large machine starts one shard per core of the machine.
    /// It is throttled and killed. Or all containers pin their threads to the first cores.
    #[test]
    fn a_container_gets_shards_by_its_quota() {
        let choose = |list: &CoreList, cores, memory_bytes| {
            let quota = Quota { cores, memory_bytes };
            let cores = Cores::choose(list, None, (0..64).collect(), quota);
            (cores.pinned_to.len(), cores.pinned_to[0], cores.origin)
        };
        let auto = CoreList::Auto;
        assert_eq!(choose(&auto, None, None).0, 64);
        assert_eq!(choose(&auto, None, None).1, Some(0));
        let by_quota = "the CPU quota of the container";
        assert_eq!(choose(&auto, Some(2), None), (2, None, by_quota));
        assert_eq!(choose(&auto, Some(8), Some(1 << 30)).0, 4);
        assert_eq!(choose(&auto, Some(8), Some(1 << 20)).0, 1);
        assert_eq!(choose(&auto, Some(100), Some(1 << 40)).0, 64);
        let listed = CoreList::Listed(vec![3, 4, 5]);
        assert_eq!(choose(&listed, Some(2), None), (3, Some(3), "ringlog.cores"));
    }

    /// Breaks in production: a pod that requests two CPUs and has no limit pins a shard to each core of its node.
    #[test]
    fn a_maximum_limits_the_shards_without_pinning_them() {
        let choose =
            |maximum| Cores::choose(&CoreList::Auto, Some(maximum), (0..4).collect(), Quota::default());
        assert_eq!(choose(2).pinned_to, [None, None]);
        assert_eq!(choose(9).pinned_to.len(), 4);
    }

    #[test]
    fn an_unknown_machine_gets_one_shard() {
        let cores = Cores::choose(&CoreList::Auto, None, Vec::new(), Quota::default());
        assert_eq!(cores.pinned_to, [None]);
    }
}
