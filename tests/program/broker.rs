//! A process of `ringlog serve`, which keeps its port and its data directory across restarts.

use std::fs::{self, File};
use std::process::{Child, Command};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::commands::ringlog;
use crate::waiting::within_deadline;

/// Broker settings that save disk space and time.
const SETTINGS: [&str; 3] = [
    "ringlog.journal.file.bytes=4194304",
    "offsets.topic.num.partitions=2",
    "group.initial.rebalance.delay.ms=0",
];

pub struct Broker {
    pub address: String,
    serve: Command,
    process: Child,
    home: TempDir,
}

impl Broker {
    /// Starts the process without waiting, because the brokers of a cluster need each other to become ready.
    pub fn spawn(arguments: &[&str]) -> Broker {
        let home = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
        let address = format!("127.0.0.1:{}", reactor::free_port());
        let mut serve = serve(&home);
        serve.args(["--listen", &address]).args(arguments);
        serve.stderr(File::create(home.path().join("log")).expect("a log file"));
        let process = spawn(&mut serve, &home);
        Broker {
            address,
            serve,
            process,
            home,
        }
    }

    pub fn respawn(&mut self) {
        self.process = spawn(&mut self.serve, &self.home);
    }

    pub fn await_ready(&mut self) {
        within_deadline("ready line", || {
            assert_eq!(
                self.process.try_wait().expect("a child"),
                None,
                "the broker has ended"
            );
            self.read("stdout").contains("ringlog ready:").then_some(())
        });
    }

    /// `kill -9`
    pub fn kill(&mut self) {
        assert_eq!(
            self.process.try_wait().expect("a child"),
            None,
            "the broker has ended"
        );
        self.process.kill().expect("a child");
        self.process.wait().expect("a child");
    }

    pub fn stop(&mut self) {
        kill_process(Pid::from_child(&self.process), Signal::TERM).expect("it runs");
        let status = within_deadline("end of the broker", || self.process.try_wait().expect("a child"));
        assert!(status.success(), "{status}");
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.home.path().join(file)).unwrap_or_default()
    }
}

/// The command of a small broker. It has at most two shards, however large the machine is.
pub fn serve(home: &TempDir) -> Command {
    let cores: Vec<String> = reactor::allowed_cores()
        .iter()
        .take(2)
        .map(usize::to_string)
        .collect();
    let mut serve = ringlog();
    serve.args(["serve", "--admin=none", "--cores", &cores.join(",")]);
    serve.arg("--data-dir").arg(home.path().join("data"));
    serve.args(SETTINGS.map(|setting| format!("--set={setting}")));
    serve
}

fn spawn(serve: &mut Command, home: &TempDir) -> Child {
    let stdout = File::create(home.path().join("stdout")).expect("a file");
    serve.stdout(stdout).spawn().expect("the broker starts")
}

/// Leaves no process behind. The test harness shows the log only if the test has failed.
impl Drop for Broker {
    fn drop(&mut self) {
        let _ended = self.process.kill();
        let _ended = self.process.wait();
        println!("log of the broker at {}:\n{}", self.address, self.read("log"));
    }
}
