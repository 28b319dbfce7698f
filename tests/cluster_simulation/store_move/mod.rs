//! Moves of the metadata between stores: `faults` under failures of machines and links, `mistakes` under an operator who errs.

mod faults;
mod mistakes;
mod operator;

pub use faults::StoreMove;
pub use mistakes::StoreMistakes;
