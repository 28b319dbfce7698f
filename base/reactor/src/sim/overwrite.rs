//! A file system that writes in place. A simulated disk is none unless a test says so.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, Weak};

use super::directory::NodeId;
use super::disk::SimDisk;
use super::machine::Machine;
use crate::disk::DurableBy;

#[derive(Clone, Debug)]
pub(super) struct InPlace {
    durable_by: DurableBy,
    /// The names of open files, which live as long as their handles.
    opened: Vec<(NodeId, Weak<str>)>,
    /// For each file, the number after the last of its changes that a flush of the device makes durable.
    in_device: BTreeMap<NodeId, u64>,
}

impl SimDisk {
    /// From now on, [`crate::disk::overwritable`] finds files.
    pub fn write_in_place(&self, durable_by: DurableBy) {
        self.machine().in_place = Some(InPlace {
            durable_by,
            opened: Vec::new(),
            in_device: BTreeMap::new(),
        });
    }

    pub(crate) fn overwritable(&self, path: &Path) -> io::Result<Option<(u64, DurableBy)>> {
        let mut machine = self.machine();
        let node = machine.find(path)?;
        let content = machine.file(node)?;
        let (bytes, is_clean) = (content.cached().len() as u64, content.is_clean());
        let Some(in_place) = &machine.in_place else {
            return Ok(None);
        };
        let mut opened = in_place.opened.iter();
        let is_open = opened.any(|(of, name)| *of == node && name.strong_count() > 0);
        Ok((is_clean && !is_open && bytes > 0).then_some((bytes, in_place.durable_by)))
    }
}

impl Machine {
    pub(super) fn note_opened(&mut self, node: NodeId, name: &Arc<str>) {
        if let Some(in_place) = &mut self.in_place {
            in_place.opened.retain(|(_, name)| name.strong_count() > 0);
            in_place.opened.push((node, Arc::downgrade(name)));
        }
    }

    /// Call it just before a direct write up to `end` completes without a sync. It waits in the device's cache, unless it
    /// needs new blocks or follows changes that the device has not seen.
    pub(super) fn note_direct_write(&mut self, node: NodeId, end: usize) -> io::Result<()> {
        let content = self.file(node)?;
        let (mark, is_clean, is_within) =
            (content.mark(), content.is_clean(), end <= content.durable().len());
        if let Some(in_place) = &mut self.in_place
            && in_place.durable_by == DurableBy::AnyFlush
            && is_within
            && (is_clean || in_place.in_device.get(&node) == Some(&mark))
        {
            in_place.in_device.insert(node, mark + 1);
        }
        Ok(())
    }

    /// The earlier writes that a synced write also makes durable if it begins now.
    pub(super) fn in_device(&self) -> BTreeMap<NodeId, u64> {
        let in_place = self.in_place.as_ref();
        in_place.map(|disk| disk.in_device.clone()).unwrap_or_default()
    }

    pub(super) fn flush_device(&mut self, changes: &BTreeMap<NodeId, u64>) {
        for (node, mark) in changes {
            if let Ok(content) = self.file(*node) {
                content.sync(*mark);
            }
        }
    }
}
