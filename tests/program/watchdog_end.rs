//! When a broker ends, its watchdog must end too, even if it is stopped or cannot write its log.

use std::fs;
use std::io::{BufRead, BufReader, PipeWriter, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::broker::serve;
use crate::waiting::{DEADLINE, within_deadline};

/// Size, ApiVersions, version 0, a correlation id, no client id.
const API_VERSIONS: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff];

/// A cluster of one broker with its watchdog.
struct Served {
    broker: Child,
    watchdog: Pid,
    address: SocketAddr,
    _dir: tempfile::TempDir,
}

impl Served {
    fn start(log: Stdio) -> Served {
        let dir = tempfile::tempdir().expect("dir");
        let mut broker = serve(&dir)
            .args(["--listen=127.0.0.1:0", "--node-id=1"])
            .arg(format!("--store=quorum://1@127.0.0.1:{}", reactor::free_port()))
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn()
            .expect("started");
        let out = broker.stdout.take().expect("a pipe");
        let ready = BufReader::new(out).lines().next();
        let ready = ready.expect("the broker runs").expect("a line");
        let address = ready
            .split_once("PLAINTEXT://")
            .and_then(|(_, rest)| rest.split(',').next());
        let parent = broker.id();
        let watchdog = within_deadline("a watchdog", || watchdog_of(parent));
        Served {
            broker,
            watchdog,
            address: address
                .and_then(|address| address.parse().ok())
                .expect("an address"),
            _dir: dir,
        }
    }
}

/// Leaves no process behind if the test fails.
impl Drop for Served {
    fn drop(&mut self) {
        let _ended = self.broker.kill();
        let _ended = self.broker.wait();
        if is_there(self.watchdog) {
            let _ended = kill_process(self.watchdog, Signal::KILL);
        }
    }
}

/// Two fields of `/proc/PID/stat` after the name in brackets: state and parent.
fn stat(pid: &str) -> Option<(char, u32)> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let mut fields = text.rsplit_once(") ")?.1.split(' ');
    Some((fields.next()?.chars().next()?, fields.next()?.parse().ok()?))
}

fn state(pid: Pid) -> Option<char> {
    Some(stat(&pid.as_raw_nonzero().to_string())?.0)
}

/// False for zombies.
fn is_there(pid: Pid) -> bool {
    state(pid).is_some_and(|state| state != 'Z')
}

/// Finds the watchdog once it runs its own program. Before that, the broker waits for the `exec` of this child,
/// and would wait for ever if a test stopped the child there.
fn watchdog_of(parent: u32) -> Option<Pid> {
    let mut names = fs::read_dir("/proc")
        .ok()?
        .flatten()
        .map(|entry| entry.file_name());
    names.find_map(|name| {
        let name = name.to_str()?;
        let (_, its_parent) = stat(name)?;
        let command = fs::read(format!("/proc/{name}/cmdline")).ok()?;
        let is_watchdog = its_parent == parent && command.starts_with(b"ringlog-watchdog");
        is_watchdog.then(|| Pid::from_raw(name.parse().ok()?))?
    })
}

#[test]
fn a_broker_ends_although_its_watchdog_is_stopped() {
    if !crate::ptrace::allows_watchdog() {
        return;
    }
    // SIGTERM once waited for the watchdog, which waited for the debugger.
    let mut stopped = Served::start(Stdio::inherit());
    kill_process(stopped.watchdog, Signal::STOP).expect("it runs");
    within_deadline("stop", || (state(stopped.watchdog)? == 'T').then_some(()));
    let broker = Pid::from_child(&stopped.broker);
    kill_process(broker, Signal::TERM).expect("it runs");
    let status = within_deadline("end of the broker", || {
        stopped.broker.try_wait().expect("its child")
    });
    assert!(status.success(), "{status}");
    assert!(!is_there(stopped.watchdog));
}

#[test]
fn a_watchdog_that_cannot_write_its_log_ends_with_its_killed_broker() {
    if !crate::ptrace::allows_watchdog() {
        return;
    }
    // Otherwise the watchdog would keep the port from the next broker.
    let (_unread, log) = std::io::pipe().expect("a pipe");
    let own = log.try_clone().expect("another");
    let served = Served::start(log.into());
    let mut client = TcpStream::connect(served.address).expect("connected");
    client.set_read_timeout(Some(DEADLINE)).expect("set");
    client.write_all(&API_VERSIONS).expect("sent");
    client.read_exact(&mut [0; 4]).expect("an answer");
    fill(own);
    kill_process(Pid::from_child(&served.broker), Signal::STOP).expect("it runs");
    let closed = client.read_to_end(&mut Vec::new());
    closed.expect("an orderly end");
    within_deadline("wait for the log", || {
        (state(served.watchdog)? == 'S').then_some(())
    });

    kill_process(Pid::from_child(&served.broker), Signal::KILL).expect("it is there");
    within_deadline("end of the watchdog", || {
        (!is_there(served.watchdog)).then_some(())
    });
}

/// Fills the pipe until the next write would block.
fn fill(mut log: PipeWriter) {
    rustix::io::ioctl_fionbio(&log, true).expect("set");
    for piece in [4096, 1] {
        while log.write(&vec![b'.'; piece]).is_ok() {}
    }
    rustix::io::ioctl_fionbio(&log, false).expect("set");
}
