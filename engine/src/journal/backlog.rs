//! Counts the batches of producers from their admission to the end of their commit. [`super::admission`] has the rules.

use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;

use reactor::now;

use super::admission::Ticket;
use super::handle::Journal;
use super::member::Member;

/// The memory that a batch takes besides its bytes, until it is durable.
const BATCH_OVERHEAD_BYTES: u64 = 256;

/// Bytes of producers that are not durable yet. While too many exist, further batches wait.
#[derive(Default)]
#[must_use = "the bytes count until this is dropped"]
pub struct Backlog {
    member: Option<Rc<Member>>,
    bytes: u64,
}

impl Backlog {
    /// Takes over the bytes of another backlog of the same log.
    pub fn merge(&mut self, mut other: Backlog) {
        self.bytes += other.bytes;
        self.member = other.member.take().or(self.member.take());
    }
}

impl Drop for Backlog {
    #[inline]
    fn drop(&mut self) {
        if let Some(member) = &self.member {
            member.admission.borrow_mut().ended(self.bytes, &now);
        }
    }
}

/// Leaves the queue when it is dropped.
struct Queued<'m> {
    member: &'m Member,
    ticket: Ticket,
}

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        self.member.admission.borrow_mut().remove(self.ticket, &now);
    }
}

impl Journal {
    #[inline]
    pub(crate) fn admits_at_once(&self) -> bool {
        self.member.admission.borrow_mut().is_open(&now)
    }

    pub(crate) fn has_waiting_batches(&self, connection: u64) -> bool {
        self.member.admission.borrow().is_waiting(connection)
    }

    pub(crate) async fn admitted(&self, connection: u64, batch_bytes: usize) -> Backlog {
        let (member, bytes) = (&*self.member, batch_bytes as u64 + BATCH_OVERHEAD_BYTES);
        let ticket = member.admission.borrow_mut().push(connection, bytes, &now);
        // The batch leaves the queue after it has been counted, so that no other one gets the same room.
        let _queued = ticket.map(|ticket| Queued { member, ticket });
        if let Some(ticket) = ticket {
            poll_fn(
                |cx| match member.admission.borrow_mut().has_turn(ticket, cx.waker()) {
                    true => Poll::Ready(()),
                    false => Poll::Pending,
                },
            )
            .await;
        }
        self.backlog(batch_bytes)
    }

    #[inline]
    pub(crate) fn backlog(&self, batch_bytes: usize) -> Backlog {
        let (member, bytes) = (self.member.clone(), batch_bytes as u64 + BATCH_OVERHEAD_BYTES);
        member.admission.borrow_mut().appended(bytes);
        let member = Some(member);
        Backlog { member, bytes }
    }
}
