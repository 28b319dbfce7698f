//! io_uring fails after the probe has succeeded, as with a low limit of locked memory. In a process of its own, because
//! the probe runs once per process.

mod common;

use common::seccomp::{self, Threads};
use reactor::{Backend, BackendChoice};

/// Breaks in production: a broker reports io_uring, while its shards use epoll.
#[test]
fn a_thread_reports_its_fallback_to_epoll() {
    if let Err(why) = reactor::probe(BackendChoice::Uring) {
        reactor::skip_test(why);
        return;
    }
    seccomp::fail(libc::SYS_io_uring_setup, libc::ENOMEM, Threads::This);
    let thread = reactor::thread(common::config(BackendChoice::Auto), || async {}).expect("a thread");
    assert_eq!(thread.backend(), Backend::Epoll);
    thread.join().expect("the thread ends");
}
