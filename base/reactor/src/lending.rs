//! Sends memory of an [`Arena`](crate::Arena) without a copy: the socket gets its pages, as `sendfile` gives it those of
//! the page cache.
//!
//! Nobody learns when a socket has finished with a page. Timeline of the damage: a page is lent, its region is reused,
//! and then a slow consumer reads the records of another topic. So a region that was lent is unmapped, never reused. The
//! kernel frees each page after its last socket.
//!
//! Measured in CPU s/GB: a send with a copy 0.40, without one 0.23, replacing the region 0.17. One reader gains nothing,
//! so a region is lent only after more than its size has been sent. A region that will not be reused soon anyway is lent
//! from its second send on.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::fd::RawFd;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use crate::clock::{Instant, now};
use crate::metrics::Counters;
use crate::sys::memory::Mapping;
use crate::sys::pipe::Pipe;
use crate::{core, sys};

/// A copy of fewer bytes costs less than two more system calls. A guess.
const LENT_BYTES_MIN: usize = 32 << 10;
/// Sends copy for this time after a pipe has failed: descriptors were short, or a sandbox forbids `vmsplice`.
const PIPE_RETRY: Duration = Duration::from_secs(10);

/// The regions in use, by address. Any shard may send the records of another one, and even a read lock writes to its cache line.
/// So there are many maps, and a region is in those of the spans that it touches.
static STRIPES: [Stripe; 1024] = [const { Stripe(RwLock::new(BTreeMap::new())) }; _];
/// The addresses are divided into spans of this size.
const SPAN_BYTES: usize = 2 << 20;

#[repr(align(64))]
struct Stripe(RwLock<BTreeMap<usize, Arc<Usage>>>);

fn stripe(span: usize) -> &'static Stripe {
    &STRIPES[span % STRIPES.len()]
}

fn stripes_of(mapping: &Mapping) -> impl Iterator<Item = &'static Stripe> {
    let start = mapping.start.addr().get();
    (start / SPAN_BYTES..(start + mapping.bytes).div_ceil(SPAN_BYTES)).map(stripe)
}

struct Usage {
    addresses: Range<usize>,
    /// The region is lent once more bytes than these have been copied.
    copies_max: usize,
    /// Only grows.
    copied_bytes: AtomicUsize,
}

impl Usage {
    fn is_lent(&self) -> bool {
        self.copied_bytes.load(Ordering::Relaxed) > self.copies_max
    }

    fn contains(&self, slice: &[u8]) -> bool {
        let Range { start, end } = slice.as_ptr_range();
        self.addresses.start <= start.addr() && end.addr() <= self.addresses.end
    }
}

/// Finds the regions of one send's slices. Most lie in the region of an earlier slice, and need no lock.
#[derive(Default)]
struct Lookup {
    last: Option<Arc<Usage>>,
}

impl Lookup {
    /// `None` if no region has the slice.
    fn usage(&mut self, slice: &[u8]) -> Option<&Usage> {
        if !self.last.as_ref().is_some_and(|usage| usage.contains(slice)) {
            let address = slice.as_ptr().addr();
            let Stripe(regions) = stripe(address / SPAN_BYTES);
            let regions = regions.read().unwrap_or_else(PoisonError::into_inner);
            let (_, usage) = regions.range(..=address).next_back()?;
            self.last = Some(usage.contains(slice).then(|| usage.clone())?);
        }
        self.last.as_deref()
    }
}

/// Allows sends to lend this memory: to its first reader, too, or only to further ones.
pub(crate) fn offer(mapping: &Mapping, to_first_reader: bool) {
    let start = mapping.start.addr().get();
    let usage = Arc::new(Usage {
        addresses: start..start + mapping.bytes,
        copies_max: if to_first_reader { 0 } else { mapping.bytes },
        copied_bytes: AtomicUsize::new(0),
    });
    for stripe in stripes_of(mapping) {
        let mut regions = stripe.0.write().unwrap_or_else(PoisonError::into_inner);
        regions.insert(start, usage.clone());
    }
}

/// Ends the offer. Returns whether the memory may be written again. Otherwise it must be unmapped.
pub(crate) fn withdraw(mapping: &Mapping) -> bool {
    let mut usage = None;
    for stripe in stripes_of(mapping) {
        let mut regions = stripe.0.write().unwrap_or_else(PoisonError::into_inner);
        usage = regions.remove(&mapping.start.addr().get());
    }
    usage.is_some_and(|usage| !usage.is_lent())
}

/// Like [`sys::socket::send`]. The slices must be immutable for the rest of their lives, as those of `Bytes` are.
pub(crate) fn send(socket: RawFd, slices: &[IoSlice<'_>], more: bool) -> io::Result<usize> {
    if bytes_of(slices) < LENT_BYTES_MIN {
        return sys::socket::send(socket, slices, more);
    }
    let mut lookup = Lookup::default();
    let sent = match first_lent_run(&mut lookup, slices) {
        Some(run) if run.start > 0 => sys::socket::send(socket, &slices[..run.start], true),
        run => {
            if let Some(run) = run
                && let Some(sent) = core::current().lender.send(socket, &slices[run])
            {
                return sent;
            }
            sys::socket::send(socket, slices, more)
        }
    };
    sent.inspect(|bytes| count_copy(&mut lookup, slices, *bytes))
}

/// A reactor's pipe, through which pages reach sockets. It is empty between two sends.
#[derive(Default)]
pub(crate) struct Lender {
    pipe: RefCell<Option<Pipe>>,
    failed: Cell<Option<Instant>>,
}

impl Lender {
    /// `None`: nothing was sent, and the caller must copy.
    fn send(&self, socket: RawFd, slices: &[IoSlice<'_>]) -> Option<io::Result<usize>> {
        if self
            .failed
            .get()
            .is_some_and(|failed| now().saturating_since(failed) < PIPE_RETRY)
        {
            return None;
        }
        let pipe = self.pipe.take().map_or_else(Pipe::new, Ok);
        let filled = pipe.and_then(|pipe| Ok((pipe.fill(slices)?, pipe)));
        self.failed.set(filled.is_err().then(now));
        let (bytes, pipe) = filled.ok()?;
        let sent = pipe.send(socket, bytes);
        // Bytes that stayed in the pipe would reach the next client.
        let left = bytes - sent.as_ref().map_or(0, |sent| *sent);
        Counters::add(&core::current().counters.lent_bytes, (bytes - left) as u64);
        if left == 0 || pipe.discard(left).is_ok_and(|discarded| discarded == left) {
            self.pipe.replace(Some(pipe));
        }
        Some(sent)
    }
}

/// The first consecutive slices that are worth lending.
fn first_lent_run(lookup: &mut Lookup, slices: &[IoSlice<'_>]) -> Option<Range<usize>> {
    let mut start = 0;
    for run in slices.split(|slice| !lookup.usage(slice).is_some_and(Usage::is_lent)) {
        if bytes_of(run) >= LENT_BYTES_MIN {
            return Some(start..start + run.len());
        }
        start += run.len() + 1;
    }
    None
}

/// Counts the first `bytes` of the slices as copied.
fn count_copy(lookup: &mut Lookup, slices: &[IoSlice<'_>], mut bytes: usize) {
    for slice in slices {
        let part = slice.len().min(bytes);
        bytes -= part;
        if let Some(usage) = lookup.usage(slice).filter(|usage| !usage.is_lent()) {
            usage.copied_bytes.fetch_add(part, Ordering::Relaxed);
        }
    }
}

fn bytes_of(slices: &[IoSlice<'_>]) -> usize {
    slices.iter().map(|slice| slice.len()).sum()
}
