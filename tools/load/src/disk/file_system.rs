//! The file system of a directory, and whether an fsync there can make anything durable.

use std::os::fd::AsRawFd;
use std::path::Path;

use serde_json::{Value, json};

/// File systems that pass an fsync on to a server or a host. A name before a dot counts, as in `fuse.sshfs`.
const REMOTE: [&str; 9] = [
    "nfs", "nfs4", "cifs", "smb3", "9p", "virtiofs", "fuse", "fuseblk", "ceph",
];
/// Mount options with which an fsync does not reach the disk, or does not flush its cache.
const UNSAFE_OPTIONS: [&str; 4] = ["nobarrier", "barrier=0", "volatile", "fsync=volatile"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileSystem {
    kind: String,
    /// The block device, if there is one. Other sources are left out, because they may name a server's user.
    device: Option<String>,
    /// Why a power failure loses fsynced data.
    pub volatility: Option<String>,
}

impl FileSystem {
    /// `None` without `/proc`.
    pub fn of(dir: &Path) -> Option<FileSystem> {
        let text = |path: &str| Some(String::from_utf8_lossy(&std::fs::read(path).ok()?).into_owned());
        // The kernel names the mount of an open file, whatever links and nested mounts its path has.
        let opened = std::fs::File::open(dir).ok()?;
        let about = text(&format!("/proc/self/fdinfo/{}", opened.as_raw_fd()))?;
        let id = about.lines().find_map(|line| line.strip_prefix("mnt_id:"))?;
        FileSystem::parse(&text("/proc/self/mountinfo")?, id.trim())
    }

    /// A line of `mounts` begins with the id, and ends with " - ", the type, the source and the options.
    fn parse(mounts: &str, id: &str) -> Option<FileSystem> {
        let line = mounts.lines().find(|line| line.split(' ').next() == Some(id))?;
        let mut fields = line.split_once(" - ")?.1.split(' ');
        let (kind, source, options) = (fields.next()?, fields.next()?, fields.next()?);
        let is_in_memory = ["tmpfs", "ramfs", "devtmpfs"].contains(&kind)
            || ["/dev/ram", "/dev/zram"]
                .iter()
                .any(|device| source.starts_with(device));
        let option = options.split(',').find(|option| UNSAFE_OPTIONS.contains(option));
        Some(FileSystem {
            kind: kind.to_owned(),
            device: source.starts_with("/dev/").then(|| source.to_owned()),
            volatility: match is_in_memory {
                true => Some("it is in memory".to_owned()),
                false => option.map(|option| format!("it is mounted with {option}")),
            },
        })
    }

    pub fn warning(&self) -> Option<String> {
        let kind = &self.kind;
        if let Some(why) = &self.volatility {
            return Some(format!(
                "this {kind} cannot be durable, because {why}: a power failure loses acknowledged records"
            ));
        }
        let is_remote = REMOTE.contains(&kind.split('.').next().unwrap_or_default());
        is_remote.then(|| format!("this {kind} is durable only if its server honours fdatasync"))
    }

    pub fn to_text(&self) -> String {
        match &self.device {
            Some(device) => format!("{} on {device}", self.kind),
            None => self.kind.clone(),
        }
    }

    pub fn to_json(&self) -> Value {
        json!({"type": self.kind, "device": self.device, "is_volatile": self.volatility.is_some()})
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an operator sizes a cluster by the speed of memory.
    #[test]
    fn a_file_system_that_cannot_be_durable_has_a_warning() {
        let mounts = "1 0 8:1 / / rw shared:1 - ext4 /dev/sda1 rw,discard\n\
                      12 1 0:5 / /tmp rw - tmpfs none rw\n\
                      13 1 8:2 / /a\\040b rw - ext4 /dev/sda2 rw,nobarrier\n\
                      14 1 9:0 / /z rw - xfs /dev/zram0 rw\n\
                      15 1 0:7 / /n rw - fuse.sshfs me@host:/ rw";
        let of = |id| FileSystem::parse(mounts, id).unwrap();
        assert_eq!(
            (of("1").to_text().as_str(), of("1").warning()),
            ("ext4 on /dev/sda1", None)
        );
        for (id, word) in [
            ("12", "memory"),
            ("13", "nobarrier"),
            ("14", "memory"),
            ("15", "server"),
        ] {
            assert!(of(id).warning().unwrap().contains(word), "{id}");
        }
        assert_eq!(
            (of("15").to_text().as_str(), of("15").volatility),
            ("fuse.sshfs", None)
        );
        assert_eq!(FileSystem::of(Path::new("/proc/self")).unwrap().kind, "proc");
    }
}
