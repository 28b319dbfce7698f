//! The listeners for clients. They can be opened, closed and given new keys while the broker runs.

mod authentication;
mod entrances;
mod open;
mod secrets;

pub use authentication::{AuthenticationTable, ClosedListener, ListenerAuthentication};
pub use entrances::{Entrance, Entrances};
pub use open::{OpenError, advertised, open, try_out};
pub use secrets::{Secrets, disguise, scram_credential};
