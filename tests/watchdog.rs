//! Tests the watchdog process, which closes the client connections of its parent: here, of this test. The test has a process of its own
//! because other tests' sockets would be closed, too.

#[path = "program/ptrace.rs"]
mod ptrace;

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(3);
const BEAT: Duration = Duration::from_millis(50);
/// Limit for events without a fixed time.
const DEADLINE: Duration = Duration::from_secs(120);

/// A broker's listener, a client, and the broker's end of the client's connection.
fn listen() -> (TcpListener, TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let client = TcpStream::connect(listener.local_addr().expect("bound")).expect("connected");
    let (connection, _) = listener.accept().expect("accepted");
    listener.set_nonblocking(true).expect("set");
    (listener, client, connection)
}

fn is_open(client: &TcpStream) -> bool {
    client.set_nonblocking(true).expect("set");
    let peeked = client.peek(&mut [0]);
    client.set_nonblocking(false).expect("set");
    peeked.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
}

#[test]
fn client_connections_are_closed_while_the_broker_is_silent() {
    if !crate::ptrace::allows_watchdog() {
        return;
    }
    let (clients, mut client, _held) = listen();
    let (others, other, _kept) = listen();
    let address = clients.local_addr().expect("bound");
    let mut watchdog = Command::new(env!("CARGO_BIN_EXE_ringlog"))
        .args(["watchdog", "--timeout-ms", &TIMEOUT.as_millis().to_string()])
        .arg(format!("--listener={address}"))
        .stdin(Stdio::piped())
        .spawn()
        .expect("started");
    if let Some(pid) = rustix::process::Pid::from_raw(watchdog.id() as i32) {
        // needed only if the kernel restricts ptrace (Yama)
        let _allowed = rustix::process::set_ptracer(rustix::process::PTracer::ProcessID(pid));
    }
    let mut beats = watchdog.stdin.take().expect("a pipe");
    for _ in 0..20 {
        beats.write_all(b".").expect("it runs");
        std::thread::sleep(BEAT);
        assert!(is_open(&client), "closed although the broker sends heartbeats");
    }

    client.set_read_timeout(Some(DEADLINE)).expect("set");
    assert_eq!(client.read(&mut [0]).expect("an orderly end"), 0);
    let mut late = TcpStream::connect(address).expect("the kernel accepts it");
    late.set_read_timeout(Some(DEADLINE)).expect("set");
    let refused = late.read(&mut [0]).map_err(|error| error.kind());
    assert_eq!(refused, Err(io::ErrorKind::ConnectionReset));
    assert!(is_open(&other), "a connection to another port was closed");
    let to_others = TcpStream::connect(others.local_addr().expect("bound")).expect("connected");
    assert!(is_open(&to_others) && others.accept().is_ok());

    let began = Instant::now();
    loop {
        assert!(began.elapsed() < DEADLINE, "connections are still closed");
        beats.write_all(b".").expect("it runs");
        std::thread::sleep(BEAT);
        let _again = TcpStream::connect(address).expect("connected");
        std::thread::sleep(BEAT);
        if clients.accept().is_ok() {
            break; // the watchdog did not close it
        }
    }
    drop(beats);
    assert!(watchdog.wait().expect("its end").success());
}
