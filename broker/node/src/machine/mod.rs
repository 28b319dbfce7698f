//! The machine below the broker: cores, withheld processor time, memory, disks, kernel, file descriptors and host names.

pub mod address;
pub mod backends;
pub mod cores;
pub mod descriptors;
pub mod disks;
pub mod http_limits;
pub mod kernel;
pub mod memory;
pub mod memory_plan;
pub mod withheld_cpu;
