//! The listeners for clients. They can be opened, closed and given new keys while the broker runs.

mod entrances;
mod known;
mod open;
mod secrets;

pub use entrances::{Entrance, Entrances};
pub use known::{Advertised, ClosedListener, ListenerAuthentication, Listeners};
pub use open::{OpenError, advertised, open, try_out};
pub use secrets::{Secrets, disguise, scram_credential};
