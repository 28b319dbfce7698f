//! What a start finds after a kill or a power cut.

mod deletion;
mod handled;
mod interrupted;
mod losses;
mod planted;
mod replay;
mod set_aside;
mod truncate;
