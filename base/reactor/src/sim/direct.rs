//! Direct writes. The bytes are readable when a write resolves, and durable after a sync. A power cut before that tears
//! them.

use std::collections::BTreeMap;
use std::io;

use super::config::Halt;
use super::content::Content;
use super::directory::NodeId;
use super::file::SimFile;
use super::machine::{FILE_BYTES_MAX, Fallible, Machine, bad_disk};
use crate::direct::Sync;
use crate::{oneshot, spawn};

/// A direct write that the disk has not completed.
#[derive(Clone, Debug)]
pub(super) struct InFlight {
    boot: u64,
    node: NodeId,
    offset: usize,
    bytes: Vec<u8>,
    sync: Sync,
    /// Changes of other files that become durable with it.
    flushed: BTreeMap<NodeId, u64>,
}

impl Machine {
    fn begin_direct(&mut self, node: NodeId, offset: u64, bytes: &[u8], sync: Sync) -> io::Result<u64> {
        self.begin_operation()?;
        let end = offset.saturating_add(bytes.len() as u64);
        if end > FILE_BYTES_MAX {
            return Err(self.full());
        }
        let growth = end.saturating_sub(self.file(node)?.cached().len() as u64);
        if self.room_for(node, growth) < growth {
            return Err(self.full());
        }
        self.trace.mix_bytes(bytes);
        let number = self.next_in_flight;
        self.next_in_flight += 1;
        let write = InFlight {
            boot: self.boot,
            node,
            offset: offset as usize,
            bytes: bytes.to_vec(),
            sync,
            flushed: match sync {
                Sync::Data => self.in_device(),
                Sync::No => BTreeMap::new(),
            },
        };
        self.in_flight.insert(number, write);
        Ok(number)
    }

    fn finish_direct(&mut self, number: u64) -> io::Result<()> {
        self.begin_operation()?;
        let Some(write) = self.in_flight.remove(&number) else {
            return Err(bad_disk());
        };
        let failed = self.may_fail(Fallible::Write).and_then(|()| match write.sync {
            Sync::Data => self.may_fail(Fallible::Sync),
            Sync::No => Ok(()),
        });
        match (&failed, write.sync) {
            (Ok(()), Sync::Data) => self.flush_device(&write.flushed),
            (Ok(()), Sync::No) => self.note_direct_write(write.node, write.offset + write.bytes.len())?,
            (Err(_), _) => {}
        }
        let mut chance = self.chance.clone();
        let content = self.file(write.node)?;
        match failed {
            Ok(()) => write.finish(content),
            Err(_) => content.write_torn(write.offset, &write.bytes, &mut chance),
        }
        self.chance = chance;
        failed
    }

    /// Completes, tears or drops the running writes when the machine halts.
    pub(super) fn end_in_flight(&mut self, halt: Halt) {
        let mut chance = self.chance.clone();
        for (number, write) in std::mem::take(&mut self.in_flight) {
            if halt == Halt::Kill && write.boot != self.boot {
                // the write of another process on the same host
                self.in_flight.insert(number, write);
                continue;
            }
            let Ok(content) = self.file(write.node) else {
                continue;
            };
            match halt {
                Halt::PowerCut => content.write_torn(write.offset, &write.bytes, &mut chance),
                Halt::Kill if chance.coin() => write.finish(content),
                Halt::Kill => {}
            }
        }
        self.chance = chance;
    }
}

impl InFlight {
    fn finish(&self, content: &mut Content) {
        match self.sync {
            Sync::Data => content.write_through(self.offset, &self.bytes),
            Sync::No => content.write(self.offset, &self.bytes),
        }
    }
}

impl SimFile {
    /// Writes around the page cache. A dropped future does not stop the write.
    pub(crate) async fn write_direct(&self, offset: u64, bytes: &[u8], sync: Sync) -> io::Result<()> {
        let (number, latency) = self.with(|machine, file| {
            let begun = machine.begin_direct(file.node, offset, bytes, sync);
            let numbers = [offset, bytes.len() as u64];
            machine.trace("begin direct write", file.node, numbers, || file.name(), &begun);
            Ok((begun?, machine.take_latency_ns()))
        })?;
        let (sender, receiver) = oneshot::channel();
        let file = self.clone();
        spawn(async move {
            file.disk.wait_for_device(&file.name, latency).await;
            let finished = file.with(|machine, file| {
                let finished = machine.finish_direct(number);
                machine.trace(
                    "direct write",
                    file.node,
                    [offset, number],
                    || file.name(),
                    &finished,
                );
                finished
            });
            let _ = sender.send(finished);
        })
        .detach();
        receiver.await.unwrap_or_else(|oneshot::Dropped| Err(bad_disk()))
    }
}
