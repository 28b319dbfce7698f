//! The model's process, which owns the mount.
//!
//! It takes the disk down when its standard input ends, so also after `kill -9` of its parent. Only the mount of XFS holds the loop device,
//! and only that device holds the FUSE file. One `umount` therefore releases everything.

use super::fuse;
use crate::compare::{Folder, LOAD_CORE, is_root};
use crate::shell::{self, Done};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::thread;

/// The command of xtask that runs [`serve`]. It is not meant to be typed.
pub const SERVE: &str = "serve-cloud-disk";

/// A mounted disk, removed when dropped.
pub struct CloudDisk {
    process: Child,
    mount_point: PathBuf,
}

impl CloudDisk {
    /// Fails if this user or machine cannot mount one.
    pub fn check() -> Done {
        if !is_root() {
            return Err("the model of a cloud disk needs root, for FUSE and a loop device".into());
        }
        if !shell::have("mkfs.xfs") {
            return Err("the model of a cloud disk needs mkfs.xfs, of the package xfsprogs".into());
        }
        Ok(())
    }

    /// Mounts an empty disk in a new folder of `parent`. It takes its whole size in memory.
    pub fn mount(parent: &Path, size_mib: usize) -> Done<CloudDisk> {
        let mut command = shell::program("/proc/self/exe");
        command.arg(SERVE).arg(parent).arg(size_mib.to_string());
        command.env("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1"); // huge pages are quicker to allocate
        command.process_group(0); // Ctrl-C must not end the process before it has cleaned up
        let process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut disk = CloudDisk {
            process: process.map_err(|why| format!("{}: {why}", shell::line(&command)))?,
            mount_point: PathBuf::new(),
        };
        let said = disk.process.stdout.take();
        let line = said.and_then(|said| BufReader::new(said).lines().next()?.ok());
        disk.mount_point = line.ok_or("the model of a cloud disk did not start")?.into();
        Ok(disk)
    }

    pub fn mount_point(&self) -> &Path {
        &self.mount_point
    }
}

impl Drop for CloudDisk {
    fn drop(&mut self) {
        // `wait` closes the standard input. A process that was killed has left its mount.
        if !self.process.wait().is_ok_and(|status| status.success()) {
            unmount(&self.mount_point);
        }
    }
}

/// Mounts the disk, prints the mount point, and serves until the standard input ends.
pub fn serve(arguments: &[String]) -> Done {
    let [parent, size_mib] = arguments else {
        return Err("expected DIR SIZE_MIB".into());
    };
    let size_mib: usize = size_mib.parse().map_err(|why| format!("{size_mib}: {why}"))?;
    // Not zeros, whose pages would be allocated during a measurement.
    let blocks = vec![0xff_u8; size_mib << 20];
    take_priority()?;
    let folder = Folder::make(Path::new(parent), "cloud")?;
    let (image, mount_point) = (folder.path().join("image"), folder.path().join("mount"));
    let created = File::create(&image).and_then(|_| fs::create_dir(&mount_point));
    created.map_err(|why| format!("{}: {why}", folder.path().display()))?;
    let connection = mount_fuse(&image)?;
    let server = thread::spawn(move || fuse::serve(&connection, blocks));
    let mounted = mount_xfs(&image, &mount_point);
    let hidden = shell::run(shell::program("umount").arg("--lazy").arg(&image));
    if mounted.is_ok() && writeln!(io::stdout(), "{}", mount_point.display()).is_ok() {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
    }
    unmount(&mount_point);
    mounted.and(hidden)?;
    let served = server.join().map_err(|_| "the FUSE server panicked")?;
    served.map_err(|why| format!("/dev/fuse: {why}"))
}

/// Unmounts a loop device as soon as its last user has ended. Does nothing if none is mounted there.
pub fn unmount(mount_point: &Path) {
    let mut findmnt = shell::program("findmnt");
    if let Ok(device) = shell::output(findmnt.args(["-n", "-o", "SOURCE", "-M"]).arg(mount_point)) {
        // The kernel keeps this mode for the device's next user, whose flushes it would then skip.
        let _ = set_cache_mode(device.trim(), "write back");
        let _ = shell::output(shell::program("umount").arg("--lazy").arg(mount_point));
    }
}

/// A real disk takes no time from the broker's core, and does not wait for the load's.
fn take_priority() -> Done {
    let pid = std::process::id().to_string();
    shell::output(shell::program("taskset").args(["-cp", LOAD_CORE, &pid]))?;
    shell::output(shell::program("chrt").args(["--fifo", "-p", "1", &pid]))
        .or_else(|_| shell::output(shell::program("renice").args(["-n", "-20", "-p", &pid])))
        .map(drop)
}

/// `mount` gets the connection as its standard input, which saves a system call that needs `unsafe`.
fn mount_fuse(image: &Path) -> Done<File> {
    let failed = |why| format!("/dev/fuse: {why}");
    let connection = File::options()
        .read(true)
        .write(true)
        .open("/dev/fuse")
        .map_err(failed)?;
    let mut mount = shell::program("mount");
    mount.args([
        "-i",
        "-n",
        "-t",
        "fuse",
        "-o",
        "fd=0,rootmode=100000,user_id=0,group_id=0",
    ]);
    mount.arg("ringlog-cloud-disk").arg(image);
    match mount.stdin(connection.try_clone().map_err(failed)?).status() {
        Ok(status) if status.success() => Ok(connection),
        _ => Err(format!("{} failed", shell::line(&mount))),
    }
}

fn mount_xfs(image: &Path, mount_point: &Path) -> Done {
    let device = shell::output(
        shell::program("losetup")
            .args(["-f", "--show", "--direct-io=on"])
            .arg(image),
    )?;
    let device = device.trim();
    let mounted = shell::run(shell::program("mkfs.xfs").args(["-q", "-f", "-K", device]))
        .and_then(|()| {
            shell::run(
                shell::program("mount")
                    .args(["-o", "noatime", device])
                    .arg(mount_point),
            )
        })
        .and_then(|()| set_cache_mode(device, "write through"));
    // The kernel defers this until the device is unmounted.
    mounted.and(shell::run(shell::program("losetup").args(["-d", device])))
}

fn set_cache_mode(device: &str, mode: &str) -> Done {
    let path = format!(
        "/sys/block/{}/queue/write_cache",
        device.trim_start_matches("/dev/")
    );
    fs::write(&path, mode).map_err(|why| format!("{path}: {why}"))
}
