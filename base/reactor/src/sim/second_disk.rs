//! A second disk of the machine, which can hang or fail while the first one works. It shares the space and the faults of the first.

use std::io;
use std::path::{Path, PathBuf};

use super::disk::SimDisk;
use super::machine::{Machine, bad_disk};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskState {
    Works,
    /// Asynchronous requests wait. A helper's job takes effect at once, and its caller waits afterwards.
    Hangs,
    /// Every operation ends in EIO.
    Fails,
}

#[derive(Clone, Debug)]
pub(super) struct SecondDisk {
    dir: PathBuf,
    state: DiskState,
    /// A call has reached this disk while it hung.
    has_hung_call: bool,
}

impl SimDisk {
    /// Puts all paths below `dir` on a second disk, or changes the state of that disk. It lasts between runs.
    pub fn set_second_disk(&self, dir: &Path, state: DiskState) {
        self.note(&format!("{}: {state:?}", dir.display()));
        self.machine().second_disk = Some(SecondDisk {
            dir: dir.to_owned(),
            state,
            has_hung_call: false,
        });
    }

    /// Moves the files of the second disk to the first one.
    pub fn remove_second_disk(&self) {
        self.machine().second_disk = None;
    }

    pub(crate) fn are_on_different_disks(&self, one: &Path, other: &Path) -> bool {
        let machine = self.machine();
        let second = machine.second_disk.as_ref();
        second.is_some_and(|second| one.starts_with(&second.dir) != other.starts_with(&second.dir))
    }
}

impl Machine {
    /// Called before every operation on a path.
    pub(super) fn reach_disk_of(&mut self, path: &Path) -> io::Result<()> {
        let Some(second) = self
            .second_disk
            .as_mut()
            .filter(|disk| path.starts_with(&disk.dir))
        else {
            return Ok(());
        };
        match second.state {
            DiskState::Works => {}
            DiskState::Hangs => second.has_hung_call = true,
            DiskState::Fails => return Err(bad_disk()),
        }
        Ok(())
    }

    pub(super) fn is_on_hung_disk(&self, path: &Path) -> bool {
        let second = self.second_disk.as_ref();
        second.is_some_and(|second| second.state == DiskState::Hangs && path.starts_with(&second.dir))
    }

    /// The directory of the second disk, if a call since the last question has found it hung.
    pub(super) fn take_hung_call(&mut self) -> Option<PathBuf> {
        let second = self.second_disk.as_mut()?;
        std::mem::take(&mut second.has_hung_call).then(|| second.dir.clone())
    }
}
