//! The log of a broker process: lines with time and level on standard error.
//!
//! `RUST_LOG` selects the lines, `RINGLOG_LOG=json` the format. Panics, and the error that ends the process,
//! are always logged.

mod console;
mod escaping;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io;
use std::panic::PanicHookInfo;
use std::time::Duration;

use tracing_subscriber::EnvFilter;
use types::printable;

pub use console::{Console, Stream};
use escaping::Escaping;

/// How long a panic waits until its message is written, because the process may end with it. Short, because
/// after the panic of a task, its shard must go on.
const PANIC_PATIENCE: Duration = Duration::from_millis(100);

/// Target of panics and of the error that ends the process. It has its own name, so that `RUST_LOG` cannot
/// disable it.
const END: &str = "ringlog::end";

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
        let builder = tracing_subscriber::fmt()
            .with_env_filter(filter(chosen.as_deref()))
            // it would write to standard error directly, and panic if that fails
            .log_internal_errors(false)
            .with_writer(move || lines.clone());
        if is_json {
            builder.json().init();
        } else {
            builder.with_ansi(false).init();
        }
        let lines = console.lines();
        std::panic::set_hook(Box::new(move |panic| {
            log_panic(panic);
            lines.settle(PANIC_PATIENCE);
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

/// The filter for the value of `RUST_LOG`.
fn filter(chosen: Option<&str>) -> EnvFilter {
    let is_valid = |chosen: &&str| !chosen.is_empty() && EnvFilter::try_new(chosen).is_ok();
    let chosen = chosen.filter(is_valid).unwrap_or("info");
    let chosen: Vec<String> = chosen.split(',').flat_map(directives).collect();
    EnvFilter::new(format!("{},{END}=error", chosen.join(",")))
}

/// Translates one directive of `RUST_LOG` to today's crates. `control` means three of them.
fn directives(chosen: &str) -> Vec<String> {
    let Some(rest) = chosen.trim().strip_prefix("control") else {
        return vec![chosen.to_owned()];
    };
    if let Some(module) = rest.strip_prefix("::") {
        return vec![if module.starts_with("config") {
            module.to_owned()
        } else if module.starts_with("group") {
            format!("coordinator::{module}")
        } else {
            format!("metadata::{module}")
        }];
    }
    if rest.is_empty() || rest.starts_with(['=', '[']) {
        return ["config", "coordinator", "metadata"]
            .map(|target| format!("{target}{rest}"))
            .into();
    }
    vec![chosen.to_owned()]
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
            let subscriber = tracing_subscriber::fmt().with_env_filter(filter(Some(chosen)));
            tracing::subscriber::with_default(subscriber.finish(), || {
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
                .with_env_filter(filter(chosen))
                .with_writer(move || writer.clone())
                .without_time()
                .with_level(false)
                .with_target(false)
                .with_ansi(false)
                .finish();
            tracing::subscriber::with_default(subscriber, || {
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
                true => tracing::subscriber::with_default(builder.json().finish(), log),
                false => tracing::subscriber::with_default(builder.finish(), log),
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
