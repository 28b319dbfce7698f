//! The connections that records travel on. On the session's own, a megabyte of records would stand before each other answer,
//! and a fetch quota would delay all pages.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use client::Cluster;
use reactor::Task;

use crate::visit::Visit;

/// An ordinary answer has up to `FETCH_BYTES`, and a first batch above the limits.
pub const ANSWER_BYTES_MAX: usize = 4 << 20;
/// A broker reads the next request of a throttled user late, and a download should outlast that.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Long enough for the next request of a search or the next click, which then need not authenticate again.
const SPARE_TIME: Duration = Duration::from_secs(20);

#[derive(Clone)]
pub struct Connections(pub Rc<Cluster>);

/// The connections of the session's last reader.
#[derive(Default)]
struct Spare {
    connections: Cell<Option<Connections>>,
    expiry: Cell<Option<Task<()>>>,
}

impl Connections {
    pub fn of(visit: &Visit) -> Connections {
        let spare = visit.memory.of::<Spare>().connections.take();
        spare.unwrap_or_else(|| {
            Connections(Rc::new(
                visit.cluster.beside_with_limit(TIMEOUT, ANSWER_BYTES_MAX),
            ))
        })
    }

    /// Leaves them to the session's next reader.
    pub fn give_back(self, visit: &Visit) {
        let spare = visit.memory.of::<Spare>();
        spare.connections.set(Some(self));
        let expiring = Rc::downgrade(&spare);
        let expiry = reactor::spawn(async move {
            reactor::sleep(SPARE_TIME).await;
            if let Some(spare) = expiring.upgrade() {
                spare.connections.take();
            }
        });
        if let Some(earlier) = spare.expiry.replace(Some(expiry)) {
            earlier.abort();
        }
    }
}
