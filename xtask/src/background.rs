//! Runs commands at the lowest priority beside tests that mostly wait.

use std::io::Write;
use std::process::Command;
use std::thread::{self, JoinHandle};

use crate::shell::{self, Done};

/// Runs commands one after another and continues after a failure. Their output is kept, so that it does not mix with the output of the
/// tests.
pub struct Background {
    what: &'static str,
    running: JoinHandle<(Vec<u8>, Done)>,
}

impl Background {
    pub fn start(what: &'static str, commands: Vec<Command>) -> Background {
        shell::step(&format!("{what}, in the background"));
        let running = thread::spawn(move || {
            let mut said = Vec::new();
            let done = shell::all_of(
                commands
                    .iter()
                    .map(|command| shell::run_kept(&mut yielding(command), &mut said)),
            );
            (said, done)
        });
        Background { what, running }
    }

    /// Waits for the commands and prints their output.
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

/// The same command with the lowest priority.
fn yielding(command: &Command) -> Command {
    shell::wrapped(&["nice", "-n", "19"], command)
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
    fn a_failure_hides_neither_output_nor_the_next_command() {
        let commands = vec![
            script("echo one; echo two >&2"),
            script("exit 3"),
            script("echo three"),
        ];
        let (said, done) = Background::start("a test", commands)
            .running
            .join()
            .expect("no panic");
        assert_eq!(said, b"one\ntwo\nthree\n");
        assert!(done.expect_err("the second fails").ends_with("exit status: 3"));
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
