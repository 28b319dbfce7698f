//! Options of an NFS mount that break conditional writes between machines. The probe runs on one machine, and cannot notice them.

use std::fs;
use std::path::Path;

const LOOKUP_CACHE: &str = "it caches that a file is missing, so a broker can overwrite another one's manifest. \
                            Mount it with lookupcache=positive";
const LOCAL_LOCKS: &str = "its locks are local, so two brokers can replace a manifest at once. Mount it without nolock and local_lock";

/// Only warns, because a single machine needs neither option. Blocking.
pub(super) fn check(root: &Path) {
    let (Ok(root), Ok(mounts)) = (root.canonicalize(), fs::read("/proc/self/mounts")) else {
        return;
    };
    for risk in risks(&root, &String::from_utf8_lossy(&mounts)) {
        tracing::warn!(path = %root.display(), "the bucket is on NFS, and {risk}");
    }
}

/// `mounts` has the format of fstab(5).
fn risks(root: &Path, mounts: &str) -> Vec<&'static str> {
    let above = mounts.lines().filter_map(|line| {
        let mut fields = line.split(' ').skip(1);
        let point = fields.next()?.replace("\\040", " ");
        root.starts_with(&point)
            .then_some((point.len(), fields.next()?, fields.next()?))
    });
    // Of several mounts at one point the last is visible, and `max_by_key` returns the last.
    let Some((_, "nfs" | "nfs4", options)) = above.max_by_key(|(length, ..)| *length) else {
        return Vec::new();
    };
    let has = |wanted: &[&str]| options.split(',').any(|option| wanted.contains(&option));
    let caches_missing_files = !has(&["lookupcache=pos", "lookupcache=positive", "lookupcache=none"]);
    let has_local_locks = has(&["nolock", "local_lock=all", "local_lock=flock"]);
    let risks = [
        caches_missing_files.then_some(LOOKUP_CACHE),
        has_local_locks.then_some(LOCAL_LOCKS),
    ];
    risks.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: two brokers on NFS both create a manifest, and nothing has warned their operator.
    #[test]
    fn the_mount_of_the_root_decides() {
        let mounts = "/dev/vda / ext4 rw 0 0\n\
                      systemd-1 /mnt/my\\040nas autofs rw 0 0\n\
                      nas:/a /mnt/my\\040nas nfs4 rw,vers=4.2,local_lock=none 0 0\n\
                      nas:/b /mnt/good nfs4 rw,lookupcache=pos,local_lock=none 0 0\n\
                      nas:/c /mnt/old nfs rw,nolock,lookupcache=none,local_lock=all 0 0\n\
                      /dev/vdb /mnt/old/disk xfs rw 0 0\n";
        let of = |root| risks(Path::new(root), mounts);
        assert_eq!(of("/mnt/my nas/bucket"), [LOOKUP_CACHE]);
        assert_eq!(of("/mnt/old"), [LOCAL_LOCKS]);
        for safe in ["/mnt/good/bucket", "/mnt/older", "/mnt/old/disk/bucket"] {
            assert!(of(safe).is_empty(), "{safe}");
        }
    }
}
