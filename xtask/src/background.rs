//! Runs a command at the lowest priority beside tests that mostly wait.

use std::io::Write;
use std::process::Command;
use std::thread::{self, JoinHandle};

use crate::shell::{self, Done};

/// The command's output is kept, so that it does not mix with the output of the tests.
pub struct Background {
    what: &'static str,
    running: JoinHandle<(Vec<u8>, Done)>,
}

impl Background {
    pub fn start(what: &'static str, command: Command) -> Background {
        shell::step(&format!("{what}, in the background"));
        let running = thread::spawn(move || {
            let mut said = Vec::new();
            let done = shell::run_kept(&mut yielding(&command), &mut said);
            (said, done)
        });
        Background { what, running }
    }

    /// Waits for the command and prints its output.
    pub fn finish(self) -> Done {
        let (said, done) = self
            .running
            .join()
            .map_err(|_| format!("{}: panicked", self.what))?;
        shell::step(self.what);
        // the reader may have closed the pipe
        let _ = std::io::stdout().write_all(&said);
        done
    }
}

/// A copy of `command` that runs with the lowest priority. The step is relative, and reaches 19 from every nice value.
fn yielding(command: &Command) -> Command {
    shell::wrapped(&["nice", "-n", "39"], command)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    fn a_failure_keeps_its_output() {
        let command = script("echo one; echo two >&2; exit 3");
        let (said, done) = Background::start("a test", command)
            .running
            .join()
            .expect("no panic");
        assert_eq!(said, b"one\ntwo\n");
        assert!(done.expect_err("it fails").ends_with("exit status: 3"));
    }

    #[test]
    fn commands_keep_their_environment() {
        let mut command = script("echo $TOLD; nice");
        command.env("TOLD", "so");
        let mut said = Vec::new();
        shell::run_kept(&mut yielding(&command), &mut said).expect("succeeds");
        assert_eq!(said, b"so\n19\n");
    }
}
