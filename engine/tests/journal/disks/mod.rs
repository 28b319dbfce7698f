//! Disks that are full, far away or failing, and a disk for the journal alone.

pub mod failed_disk;
mod far_disk;
mod full_disk;
pub mod own_disk;
