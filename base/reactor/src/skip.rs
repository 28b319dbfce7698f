//! Tests that need something that a machine may lack: io_uring, IPv6, a server.

use std::fmt::Display;
use std::io::Write;

use crate::BackendChoice;

/// The real backends that this machine allows. Each other one is reported by [`skip_test`].
pub fn backends_to_test() -> Vec<BackendChoice> {
    let is_allowed = |backend: &BackendChoice| crate::probe(*backend).map_err(skip_test).is_ok();
    let backends = [BackendChoice::Epoll, BackendChoice::Uring];
    backends.into_iter().filter(is_allowed).collect()
}

/// Reports that the calling test leaves out its checks.
///
/// # Panics
/// With `CI=true`, where every test must run.
#[track_caller]
pub fn skip_test(why: impl Display) {
    let is_ci = std::env::var_os("CI").is_some_and(|value| value == "true");
    assert!(!is_ci, "with CI=true no test may be skipped: {why}");
    // Not `eprintln!`: the test harness hides that for a test that passes.
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("a test");
    let _ = writeln!(std::io::stderr(), "SKIPPED {test}: {why}");
}
