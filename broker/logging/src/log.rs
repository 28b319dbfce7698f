//! Starts the log, and writes the lines that no filter may drop.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io;
use std::panic::PanicHookInfo;
use std::time::Duration;

use tracing_subscriber::EnvFilter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use types::printable;

use crate::escaping::Escaping;
use crate::levels::Levels;
use crate::{Console, Stream};

/// How long a panic waits until its message is written, because the process may end with it. Short, because
/// after the panic of a task, its shard must go on.
const PANIC_TIMEOUT: Duration = Duration::from_millis(100);

/// Target of panics and of the error that ends the process. It has its own name, so that `RUST_LOG` cannot
/// disable it.
pub(crate) const END: &str = "ringlog::end";

/// The log works until this is dropped.
#[derive(Debug)]
pub struct Log {
    _console: Console,
}

impl Log {
    /// Call it once per process.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start() -> io::Result<Log> {
        let console = Console::start("log", Stream(io::stderr()), |lines| {
            tracing::warn!(
                lines,
                "lines are missing here: the reader of the log was too slow"
            );
        })?;
        let is_json = std::env::var_os("RINGLOG_LOG").is_some_and(|format| format == "json");
        let lines = Escaping {
            lines: console.lines(),
            escape: if is_json { printable::json } else { printable::line },
        };
        let chosen = std::env::var(EnvFilter::DEFAULT_ENV).ok();
        let filtered = tracing_subscriber::registry().with(Levels::new(chosen.as_deref()).install());
        let format = tracing_subscriber::fmt::layer()
            // it would write to standard error directly, and panic if that fails
            .log_internal_errors(false)
            .with_writer(move || lines.clone());
        if is_json {
            filtered.with(format.json()).init();
        } else {
            filtered.with(format.with_ansi(false)).init();
        }
        let lines = console.lines();
        std::panic::set_hook(Box::new(move |panic| {
            log_panic(panic);
            lines.settle(PANIC_TIMEOUT);
        }));
        Ok(Log { _console: console })
    }

    /// Logs the error that ends the process. An invalid configuration has a line for each problem.
    pub fn end(&self, error: &dyn std::error::Error) {
        for line in error.to_string().lines() {
            tracing::error!(target: END, "{line}");
        }
    }
}

fn log_panic(panic: &PanicHookInfo<'_>) {
    let payload = panic.payload();
    let text = payload.downcast_ref::<&str>().copied();
    let text = text
        .or_else(|| payload.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("(no text)");
    let thread = std::thread::current();
    let thread = thread.name().unwrap_or("(no name)");
    let place = panic.location().map(ToString::to_string).unwrap_or_default();
    let backtrace = Backtrace::capture();
    match backtrace.status() {
        BacktraceStatus::Captured => {
            tracing::error!(target: END, thread, place, %backtrace, "panicked: {text}")
        }
        _ => tracing::error!(target: END, thread, place, "panicked: {text}"),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;
    use crate::fixtures::with_subscriber;

    #[derive(Clone, Default)]
    struct Written(Arc<Mutex<Vec<u8>>>);

    impl io::Write for Written {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0
                .lock()
                .expect("no other test has it")
                .extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// Breaks in production: an operator enables the log of the control plane, and gets no lines.
    #[test]
    fn control_is_one_logger() {
        let has_debug = |chosen: &str| {
            let subscriber = tracing_subscriber::fmt().with_env_filter(Levels::new(Some(chosen)).filter());
            with_subscriber(subscriber.finish(), || {
                [
                    tracing::enabled!(target: "metadata::service", tracing::Level::DEBUG),
                    tracing::enabled!(target: "coordinator::group", tracing::Level::DEBUG),
                    tracing::enabled!(target: "engine", tracing::Level::DEBUG),
                ]
            })
        };
        assert_eq!(has_debug("warn,control=debug"), [true, true, false]);
        assert_eq!(has_debug("control::service=debug"), [true, false, false]);
        assert_eq!(has_debug("control::group=debug,warn"), [false, true, false]);
        assert_eq!(has_debug("controller=debug"), [false, false, false]);
    }

    /// Breaks in production: a broker or one of its tasks ends, and the log does not say why.
    #[test]
    fn fatal_errors_are_always_logged() {
        for (chosen, told) in [
            (None, "info error end"),
            (Some(""), "info error end"),
            (Some("not=a=filter"), "info error end"),
            (Some("warn"), "error end"),
            (Some("net=debug"), "end"),
            (Some("ringlog=off"), "end"),
            (Some("off"), "end"),
        ] {
            let written = Written::default();
            let writer = written.clone();
            let subscriber = tracing_subscriber::fmt()
                .with_env_filter(Levels::new(chosen).filter())
                .with_writer(move || writer.clone())
                .without_time()
                .with_level(false)
                .with_target(false)
                .with_ansi(false)
                .finish();
            with_subscriber(subscriber, || {
                tracing::info!(target: "ringlog", "info");
                tracing::error!(target: "ringlog", "error");
                tracing::error!(target: END, "end");
            });
            let written = written.0.lock().expect("no other test has it").clone();
            let lines = String::from_utf8(written).expect("text");
            let words: Vec<&str> = lines.split_whitespace().collect();
            assert_eq!(words.join(" "), told, "{chosen:?}");
        }
    }

    /// Breaks in production: a client writes its own lines into the log, through the name of its group.
    #[test]
    fn an_event_is_one_line() {
        let name = "g\nINVENTED \u{1b}[2J\u{9b}";
        let logged = |is_json: bool| {
            let written = Written::default();
            let writer = Escaping {
                lines: written.clone(),
                escape: if is_json { printable::json } else { printable::line },
            };
            let builder = tracing_subscriber::fmt()
                .with_writer(move || writer.clone())
                .without_time()
                .with_level(false)
                .with_target(false)
                .with_ansi(false);
            let log = || tracing::info!(group = %name, "one\ntwo");
            match is_json {
                true => with_subscriber(builder.json().finish(), log),
                false => with_subscriber(builder.finish(), log),
            }
            let written = written.0.lock().expect("no other test has it").clone();
            String::from_utf8(written).expect("text")
        };
        assert_eq!(logged(false), "one\\ntwo group=g\\nINVENTED \\u{1b}[2J\\u{9b}\n");
        let json = logged(true);
        assert!(!json.trim_end().contains(char::is_control), "{json:?}");
        let event: serde_json::Value = serde_json::from_str(&json).expect("JSON");
        assert_eq!(event["fields"]["group"], name);
    }
}
