//! The result of a workload: the figures of its producers and its consumers, and its verdict.

use cli::{CliError, output};
use serde_json::{Value, json};

use super::phases::Backlog;
use crate::figures::Figures;
use crate::flags;
use crate::run::Run;

pub struct Outcome<'a> {
    pub run: &'a Run,
    pub backlog: Option<Backlog>,
    pub is_idempotent: bool,
    pub settings: Value,
    /// The brokers and the clients, as text.
    pub subject: String,
}

impl Outcome<'_> {
    pub fn print(self, is_json: bool) -> Result<(), CliError> {
        let Outcome { run, backlog, .. } = self;
        let produced = run.figures_of(&run.tally);
        let consumed = (run.subscriptions > 0).then(|| run.arrivals.borrow().result(None));
        if self.is_idempotent && consumed.as_ref().is_some_and(|figures| figures.duplicates > 0) {
            run.fail("records of idempotent producers have arrived twice".to_owned());
        }
        let is_worse =
            |consumed: &&Figures| produced.errors == 0 && (consumed.errors > 0 || produced.unsent == 0);
        let judged = consumed.as_ref().filter(is_worse).unwrap_or(&produced);
        let to_json = || {
            let backlog =
                backlog.map(|times| json!({"built_s": times.built_s, "drained_s": times.drained_s}));
            let consumers = consumed.as_ref().map(|figures| figures.to_json());
            let own = json!({"settings": self.settings, "consumers": consumers, "backlog": backlog});
            flags::merged([produced.to_json(), own, run.to_json(judged)])
        };
        let to_text = || {
            let mut lines = vec![format!(
                "produced {}",
                produced.to_text("send to acknowledgement")
            )];
            lines.extend(
                consumed
                    .as_ref()
                    .map(|figures| format!("consumed {}", figures.to_text("send to arrival"))),
            );
            if let Some((built, drained)) = backlog.and_then(|times| times.built_s.zip(times.drained_s)) {
                lines.push(format!(
                    "the backlog was built in {built:.1} s, and drained in {drained:.1} s"
                ));
            }
            // A file with the result must say what ran. A terminal has shown that at the start.
            if !std::io::IsTerminal::is_terminal(&std::io::stdout()) {
                lines.push(self.subject.clone());
            }
            lines.join("\n")
        };
        output::emit(is_json, to_json, to_text);
        run.verdict(judged)
    }
}
