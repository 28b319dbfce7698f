//! A standard stream that never blocks the broker. A separate thread writes the lines. If the reader stops,
//! the pipe closes or the disk is full, lines are lost, but the broker continues.
//!
//! ```text
//! shards --push--> waiting lines (bounded) --taken whole--> writer thread --write--> the reader, if there is one
//! ```

use std::io::{self, Write};
use std::os::fd::AsFd;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;

/// Bytes that may wait for the writer, which holds up to as many again. That is some 8,000 lines: enough for
/// a short pause of the reader.
const WAITING_BYTES_MAX: usize = 1 << 20;

/// How long the end of the process waits for the reader.
const END_TIMEOUT: Duration = Duration::from_secs(1);

/// Owns the stream. Dropping it first writes the waiting lines, unless the reader does not take them.
#[derive(Debug)]
pub struct Console {
    lines: Lines,
}

/// Accepts lines without blocking or failing. Each write must be whole lines.
#[derive(Clone, Debug)]
pub struct Lines(Arc<Queue>);

#[derive(Debug, Default)]
struct Queue {
    state: Mutex<State>,
    /// Wakes the writer for new lines or the end.
    filled: Condvar,
    /// Wakes callers of [`Lines::settle`].
    written: Condvar,
}

#[derive(Debug, Default)]
struct State {
    waiting: Vec<u8>,
    is_writing: bool,
    has_ended: bool,
    /// Lost lines that no notice has reported yet.
    lost: u64,
}

impl Console {
    /// The writer thread calls `notice` with the number of lost lines as soon as the stream accepts lines
    /// again.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start(
        name: &str,
        stream: impl Write + Send + 'static,
        notice: impl Fn(u64) + Send + 'static,
    ) -> io::Result<Console> {
        let lines = Lines(Arc::default());
        let queue = lines.0.clone();
        std::thread::Builder::new()
            .name(name.to_owned())
            .spawn(move || queue.write_out(stream, notice))?;
        Ok(Console { lines })
    }

    pub fn lines(&self) -> Lines {
        self.lines.clone()
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        self.lines.settle(END_TIMEOUT);
        self.lines.0.lock().has_ended = true;
        self.lines.0.filled.notify_all();
    }
}

impl Lines {
    /// Adds one line. `line` has no line end.
    pub fn push(&self, line: &str) {
        self.0.push(format!("{line}\n").as_bytes());
    }

    /// Waits until all lines are written, or until `timeout` is over.
    pub fn settle(&self, timeout: Duration) {
        let began = Instant::now();
        let mut state = self.0.lock();
        while state.is_writing || !state.waiting.is_empty() {
            let Some(left) = timeout.checked_sub(began.elapsed()) else {
                return;
            };
            let woken = self.0.written.wait_timeout(state, left);
            state = woken.unwrap_or_else(PoisonError::into_inner).0;
        }
    }
}

impl Write for Lines {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        self.0.push(lines);
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Queue {
    fn push(&self, lines: &[u8]) {
        let mut state = self.lock();
        if state.waiting.len() + lines.len() > WAITING_BYTES_MAX {
            state.lost += line_count(lines);
        } else {
            state.waiting.extend_from_slice(lines);
            self.filled.notify_one();
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs the writer thread.
    fn write_out(&self, mut stream: impl Write, notice: impl Fn(u64)) {
        let mut taken = Vec::new();
        let mut is_torn = false;
        let mut is_read = true;
        let mut telling = 0; // lines reported by a notice that is not written yet
        while let Some(lost) = self.take(&mut taken, is_read) {
            let told = std::mem::replace(&mut telling, lost);
            if lost > 0 {
                notice(lost); // this cannot exceed the bound, because all waiting lines were just taken
            }
            let unwritten = write_lines(&mut stream, &taken, &mut is_torn);
            is_read = unwritten == 0;
            if !is_read {
                self.lock().lost += unwritten + told;
            }
        }
    }

    /// Waits for lines and swaps them with `taken`. Returns the number of lost lines if a notice can be
    /// written now. `None`: the end.
    fn take(&self, taken: &mut Vec<u8>, is_read: bool) -> Option<u64> {
        taken.clear();
        let mut state = self.lock();
        state.is_writing = false;
        while state.waiting.is_empty() && !(is_read && state.lost > 0) {
            self.written.notify_all();
            if state.has_ended {
                return None;
            }
            state = self.filled.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        std::mem::swap(&mut state.waiting, taken);
        state.is_writing = true;
        Some(if is_read {
            std::mem::take(&mut state.lost)
        } else {
            0
        })
    }
}

/// Returns the number of lines that were not written completely. `is_torn`: the stream ends within a line.
fn write_lines(stream: &mut impl Write, lines: &[u8], is_torn: &mut bool) -> u64 {
    if *is_torn && stream.write_all(b"\n").is_err() {
        return line_count(lines);
    }
    *is_torn = false;
    let mut rest = lines;
    while !rest.is_empty() {
        match stream.write(rest) {
            Ok(0) => break,
            Ok(count) => {
                let (written, unwritten) = rest.split_at(count.min(rest.len()));
                *is_torn = !written.ends_with(b"\n");
                rest = unwritten;
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(_) => break,
        }
    }
    line_count(rest)
}

fn line_count(lines: &[u8]) -> u64 {
    lines.iter().filter(|byte| **byte == b'\n').count() as u64
}

/// A standard stream without the standard library's lock, so that other threads that print never wait for the
/// reader.
#[derive(Debug)]
pub struct Stream<F>(pub F);

impl<F: AsFd> Write for Stream<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        loop {
            match rustix::io::write(&self.0, bytes) {
                // another process that shares the stream may have made it non-blocking
                Err(Errno::AGAIN) => {
                    poll(&mut [PollFd::new(&self.0, PollFlags::OUT)], None)?;
                }
                result => return Ok(result?),
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, Sender, channel};

    use super::*;

    /// A stream controlled by the test: each order lets one write take so many bytes, or fail. Without an
    /// order it blocks.
    struct Ordered {
        orders: Receiver<Option<usize>>,
        written: Sender<String>,
    }

    impl Write for Ordered {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let taken = self.orders.recv().ok().flatten();
            let taken = taken.ok_or(io::ErrorKind::StorageFull)?.min(bytes.len());
            let text = String::from_utf8_lossy(&bytes[..taken]).into_owned();
            let _test_may_be_over = self.written.send(text);
            Ok(taken)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    struct Stage {
        console: Console,
        orders: Sender<Option<usize>>,
        written: Receiver<String>,
        notices: Receiver<u64>,
    }

    impl Stage {
        fn new() -> Stage {
            let (orders, obeyed) = channel();
            let (write, written) = channel();
            let (notice, notices) = channel();
            let stream = Ordered {
                orders: obeyed,
                written: write,
            };
            let told = move |lines| notice.send(lines).expect("the test goes on");
            Stage {
                console: Console::start("console", stream, told).expect("a thread"),
                orders,
                written,
                notices,
            }
        }

        fn push(&self, line: &str) {
            self.console
                .lines()
                .write_all(line.as_bytes())
                .expect("never fails");
        }

        fn order(&self, what: Option<usize>) {
            self.orders.send(what).expect("the writer lives");
        }

        fn written(&self) -> String {
            self.written.recv().expect("the writer lives")
        }
    }

    /// Breaks in production: a full disk under the log file stops the broker, or lines are missing without a
    /// notice.
    #[test]
    fn lost_lines_are_counted_and_reported() {
        let stage = Stage::new();
        stage.push("one\ntwo\n");
        stage.order(Some(5)); // within the second line
        assert_eq!(stage.written(), "one\nt");
        stage.order(None);
        stage.console.lines().settle(Duration::MAX);
        stage.push("three\n");
        stage.order(None);
        stage.console.lines().settle(Duration::MAX);
        stage.push("four\n");
        stage.order(Some(100));
        stage.order(Some(100));
        assert_eq!(
            (stage.written(), stage.written()),
            ("\n".to_owned(), "four\n".to_owned())
        );
        assert_eq!(stage.notices.recv(), Ok(2), "two and three");
        stage.push("five\n");
        stage.order(Some(100));
        assert_eq!(stage.written(), "five\n");
        drop(stage.orders);
        drop(stage.console);
        assert_eq!(stage.notices.try_iter().count(), 0, "told once");
    }

    /// Breaks in production: a shard that logs blocks when the log's reader stops, or fills the memory.
    #[test]
    fn a_stopped_reader_does_not_block_writers() {
        let stage = Stage::new();
        let line = format!("{}\n", "x".repeat(1023));
        stage.push("first\n");
        stage.order(Some(1));
        assert_eq!(stage.written(), "f"); // the writer blocks on the rest
        for _ in 0..3 * WAITING_BYTES_MAX / line.len() {
            stage.push(&line);
        }
        assert!(stage.console.lines.0.lock().waiting.len() <= WAITING_BYTES_MAX);
        let lost = stage.console.lines.0.lock().lost;
        assert!(lost > 0);
        for _ in 0..4 {
            stage.order(Some(usize::MAX));
        }
        assert_eq!(stage.notices.recv(), Ok(lost));
    }
}
