//! Limits the memory of a broker, with its page cache, by a control group. It needs root.

use crate::shell::{self, Done};
use std::fs;
use std::path::{Path, PathBuf};

/// Kafka's JVM takes nearly half of it. The rest is less than the topic retains.
pub const MEMORY_LIMIT_BYTES: u64 = 3 << 30;
const ROOT: &str = "/sys/fs/cgroup";

/// A control group, removed when dropped.
pub struct MemoryLimit(PathBuf);

impl MemoryLimit {
    pub fn make(name: &str) -> Done<MemoryLimit> {
        let (parent, file) = parent(&shell::read(Path::new("/proc/self/cgroup"))?);
        let path = parent.join(format!("ringlog-xtask-{}-{name}", std::process::id()));
        let failed = |why| {
            format!(
                "cannot limit the memory with the control group {}: {why}",
                path.display()
            )
        };
        fs::create_dir(&path).map_err(failed)?;
        let limit = MemoryLimit(path.clone());
        fs::write(path.join(file), MEMORY_LIMIT_BYTES.to_string()).map_err(failed)?;
        Ok(limit)
    }

    /// A prefix that moves the rest of a command into the group. It keeps the process id.
    pub fn wrapper(&self) -> Vec<String> {
        let script = r#"echo $$ > "$0/cgroup.procs" && exec "$@""#;
        Vec::from(["sh", "-c", script, &self.0.to_string_lossy()].map(str::to_owned))
    }
}

impl Drop for MemoryLimit {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.0);
    }
}

/// The folder in which to create a group, and the name of its limit. In version 2, a group with processes cannot limit its children.
fn parent(memberships: &str) -> (PathBuf, &'static str) {
    match memberships.lines().find_map(|line| line.split_once(":memory:")) {
        Some((_, own)) => (format!("{ROOT}/memory{own}").into(), "memory.limit_in_bytes"),
        None => (ROOT.into(), "memory.max"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_versions_of_control_groups_are_recognised() {
        assert_eq!(
            parent("5:devices:/\n4:memory:/job\n0::/\n"),
            ("/sys/fs/cgroup/memory/job".into(), "memory.limit_in_bytes")
        );
        assert_eq!(
            parent("0::/user.slice\n"),
            ("/sys/fs/cgroup".into(), "memory.max")
        );
    }
}
