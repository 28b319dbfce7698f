//! Standard error, as a terminal that only a job in the foreground draws on. A job in the background would erase the shell's prompt.
//!
//! Each draw asks again, because `bg` and `fg` move a running job.

use std::io;

use console::Term;
use indicatif::TermLike;

#[derive(Debug)]
pub struct Foreground(Term);

impl Foreground {
    pub fn stderr() -> Foreground {
        Foreground(Term::buffered_stderr())
    }

    fn draw(&self, draw: impl FnOnce(&Term) -> io::Result<()>) -> io::Result<()> {
        if is_in_background() { Ok(()) } else { draw(&self.0) }
    }
}

/// A terminal that does not control this process has no foreground, and may be drawn on.
pub fn is_in_background() -> bool {
    rustix::termios::tcgetpgrp(io::stderr()).is_ok_and(|group| group != rustix::process::getpgrp())
}

impl TermLike for Foreground {
    fn width(&self) -> u16 {
        self.0.size().1
    }

    fn height(&self) -> u16 {
        self.0.size().0
    }

    fn move_cursor_up(&self, count: usize) -> io::Result<()> {
        self.draw(|term| term.move_cursor_up(count))
    }

    fn move_cursor_down(&self, count: usize) -> io::Result<()> {
        self.draw(|term| term.move_cursor_down(count))
    }

    fn move_cursor_right(&self, count: usize) -> io::Result<()> {
        self.draw(|term| term.move_cursor_right(count))
    }

    fn move_cursor_left(&self, count: usize) -> io::Result<()> {
        self.draw(|term| term.move_cursor_left(count))
    }

    fn write_line(&self, line: &str) -> io::Result<()> {
        self.draw(|term| term.write_line(line))
    }

    fn write_str(&self, text: &str) -> io::Result<()> {
        self.draw(|term| term.write_str(text))
    }

    fn clear_line(&self) -> io::Result<()> {
        self.draw(Term::clear_line)
    }

    fn flush(&self) -> io::Result<()> {
        self.draw(Term::flush)
    }
}
