//! Runs the client commands of `ringlog`.

use std::io::Write;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use serde_json::Value;

use crate::waiting::{DEADLINE, within_deadline};

/// The program without the user's variables and profiles, which could name a real cluster.
pub fn ringlog() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ringlog"));
    command
        .env_clear()
        .env("HOME", env!("CARGO_TARGET_TMPDIR"))
        .stdin(Stdio::null());
    command
}

/// A client of the topic `numbers`, whose only partition has the number of each offset as its value.
pub struct Client {
    pub bootstrap: String,
}

impl Client {
    /// Returns the stdout of a command that must succeed.
    #[track_caller]
    pub fn run(&self, line: &str) -> String {
        let output = self.command(line).output().expect("the command starts");
        assert!(
            output.status.success(),
            "{line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).expect("UTF-8")
    }

    /// The partition as `topic describe` shows it.
    pub fn partition(&self) -> Value {
        let topics: Value = self.run("topic describe numbers --json").parse().expect("JSON");
        topics[0]["partitions"][0].clone()
    }

    /// Produces the numbers from `first` on: before a fault, during it and after it. Returns the end of the acknowledged ones.
    pub fn produce_during(&self, first: u64, fault: impl FnOnce()) -> u64 {
        let mut produce = self.command("produce numbers --compression=lz4");
        let mut producer = produce
            .stdin(Stdio::piped())
            .spawn()
            .expect("the producer starts");
        let mut input = producer.stdin.take().expect("a pipe");
        let (running, stopped) = mpsc::channel::<()>();
        let feeder = std::thread::spawn(move || {
            let mut next = first;
            loop {
                let is_last =
                    stopped.recv_timeout(Duration::from_millis(1)) != Err(RecvTimeoutError::Timeout);
                writeln!(input, "{next}").expect("the producer runs");
                next += 1;
                if is_last {
                    return next;
                }
            }
        });
        within_deadline("record", || {
            (self.numbers().len() as u64 > first + 100).then_some(())
        });
        fault();
        drop(running);
        let end = feeder.join().expect("the producer reads all input");
        let status = within_deadline("end of the producer", || producer.try_wait().expect("a child"));
        assert!(status.success(), "the producer: {status}");
        end
    }

    /// Checks that each number below `end` is there once, in order.
    #[track_caller]
    pub fn assert_has(&self, end: u64) {
        let numbers = self.numbers();
        assert_eq!(
            (0..).zip(&numbers).find(|(offset, number)| offset != *number),
            None
        );
        assert_eq!(numbers.len() as u64, end);
    }

    fn numbers(&self) -> Vec<u64> {
        let text = self.run("consume numbers --to-end");
        text.lines().map(|line| line.parse().expect("a number")).collect()
    }

    fn command(&self, line: &str) -> Command {
        let mut command = ringlog();
        command
            .args(line.split(' '))
            .args(["--bootstrap", &self.bootstrap]);
        command.arg(format!("--timeout-ms={}", DEADLINE.as_millis()));
        command
    }
}
