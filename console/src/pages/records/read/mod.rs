//! Reads records in bounded memory, without holding up the console's other requests.
//!
//! [`Extent`] has the offsets of the partitions. A [`Scan`] fetches ranges of them in either direction, and an [`Unpacker`]
//! opens the batches. [`Search`] uses both to fill one page.

mod connections;
mod extent;
mod findings;
mod lane;
mod request;
mod scan;
mod search;
mod unpack;

pub use connections::Connections;
pub use extent::Extent;
pub use lane::Direction;
pub use scan::{Piece, Scan};
pub use search::{Found, Search};
pub use unpack::{Effort, Unpacker};
