//! The pieces that pages are made of. Their classes are in `assets/parts.css`.

pub mod chart;
pub mod form;
pub mod frame;
pub mod list;
mod parts;

pub use operations::number::{age, counted};
pub use parts::*;
