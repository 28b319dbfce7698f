//! The broker as a member of its control plane: the metadata store that it uses, and the connections between control threads.

pub mod control_channel;
pub mod quorum_wire;
pub mod store;
