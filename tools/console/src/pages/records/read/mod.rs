//! Reads records in bounded memory, without holding up the console's other requests.
//!
//! [`Extent`] has the offsets of the partitions. A [`Scan`] fetches ranges of them in either direction, and an [`Unpacker`]
//! opens the batches. A [`Sieve`] picks their records, and [`Search`] uses all three to fill one page.

mod connections;
mod extent;
mod findings;
mod lane;
mod request;
mod scan;
mod search;
mod sieve;
mod unpack;

pub use connections::{ANSWER_BYTES_MAX, Connections};
pub use extent::Extent;
pub use lane::Direction;
pub use scan::{Piece, Scan};
pub use search::{Found, Search};
pub use sieve::{Sieve, cost};
pub use unpack::{Effort, Unpacker};
