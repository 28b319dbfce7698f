//! Finds the directories of this process's control groups, versions 1 and 2.
//!
//! `/proc/self/cgroup` names the group, `/proc/self/mountinfo` its directory.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use crate::sync::lock;

const MEMBERSHIP: &str = "/proc/self/cgroup";
/// Most reports of the kernel fit into a page.
const REPORT_BYTES: usize = 4096;

/// The directories of this process's control groups. Each list has a group and its parents.
#[derive(Debug)]
pub(crate) struct ControlGroups {
    membership: String,
    pub(crate) cpu_v1: Vec<PathBuf>,
    pub(crate) memory_v1: Vec<PathBuf>,
    pub(crate) v2: Vec<PathBuf>,
}

impl ControlGroups {
    /// Reads the mounts only if the process has changed its groups. Callers ask every second, and a host of containers has thousands of
    /// mounts.
    pub(crate) fn current() -> Option<Arc<ControlGroups>> {
        static LAST: Mutex<Option<Arc<ControlGroups>>> = Mutex::new(None);
        let membership = read_text(Path::new(MEMBERSHIP))?;
        let mut last = lock(&LAST);
        if last.as_ref().is_none_or(|last| last.membership != membership) {
            *last = ControlGroups::find(read_text).map(Arc::new);
        }
        last.clone()
    }

    /// `read` stands for [`read_text`].
    pub(crate) fn find(read: impl Fn(&Path) -> Option<String>) -> Option<ControlGroups> {
        let membership = read(Path::new(MEMBERSHIP))?;
        let mounts = read(Path::new("/proc/self/mountinfo"))?;
        Some(ControlGroups {
            cpu_v1: directories(&membership, &mounts, Some("cpu")),
            memory_v1: directories(&membership, &mounts, Some("memory")),
            v2: directories(&membership, &mounts, None),
            membership,
        })
    }
}

/// The text of a file, or `None` if it does not exist.
pub(crate) fn read_text(path: &Path) -> Option<String> {
    read_report(path).ok()
}

/// Reads a file of `/proc` or `/sys`. These state no size, so `fs::read_to_string` would ask for it in vain, and then read in steps from
/// 32 bytes on.
pub(crate) fn read_report(path: &Path) -> io::Result<String> {
    let mut text = String::with_capacity(REPORT_BYTES);
    File::open(path)?.take(u64::MAX).read_to_string(&mut text)?;
    Ok(text)
}

/// The directories of the process's group and its parents, as far as they are visible. `controller` selects a hierarchy
/// of version 1, `None` the single hierarchy of version 2.
fn directories(groups: &str, mounts: &str, controller: Option<&str>) -> Vec<PathBuf> {
    let has = |list: &str| list.split(',').any(|name| Some(name) == controller);
    let group = groups.lines().find_map(|line| {
        let mut fields = line.splitn(3, ':').skip(1);
        let (controllers, path) = (fields.next()?, fields.next()?);
        let is_it = match controller {
            Some(_) => has(controllers),
            None => controllers.is_empty(),
        };
        is_it.then_some(path)
    });
    // id, parent, device, root, mount point, options, any number of fields, "-", type, source, options of the file system
    let mount = mounts.lines().find_map(|line| {
        let (place, kind) = line.split_once(" - ")?;
        let mut place = place.split(' ').skip(3);
        let mut kind = kind.split(' ');
        let (root, point) = (place.next()?, place.next()?);
        let (kind, options) = (kind.next()?, kind.nth(1)?);
        let is_it = match controller {
            Some(_) => kind == "cgroup" && has(options),
            None => kind == "cgroup2",
        };
        is_it.then_some((root, point))
    });
    let (Some(group), Some((root, point))) = (group, mount) else {
        return Vec::new();
    };
    // A container may see only its own group, but under the name that it has outside.
    let below = Path::new(group).strip_prefix(root).unwrap_or(Path::new(""));
    let below = Path::new(point).join(below);
    let above = below.ancestors().take_while(|dir| dir.starts_with(point));
    above.map(Path::to_owned).collect()
}
