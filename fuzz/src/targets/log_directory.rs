//! A whole log directory after a stop or a crash, with damage in any of its files. It opens by the front door, or is rejected. Nothing
//! panics or hangs, and no consumer gets a record that nobody wrote.
//!
//! Input: a byte that selects the end of the last run, a byte of switches, then the damage. See `directory`.

pub fn run(data: &[u8]) {
    #[cfg(feature = "planted-bugs")]
    if let Ok(name) = std::env::var("RINGLOG_FUZZ_BUG") {
        use engine::planted::{Bug, plant};
        let bug = Bug::ALL.iter().find(|bug| format!("{bug:?}") == name);
        plant(Some(*bug.expect("RINGLOG_FUZZ_BUG names a bug of the engine")));
    }
    crate::directory::run(data);
}
