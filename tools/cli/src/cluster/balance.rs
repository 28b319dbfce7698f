//! `ringlog cluster balance`.

use balancer::{Obstacle, Status, StepStatus, Steps};
use clap::Args;
use operations::balance::{set_mode, text};
use operations::{Context, Operation};
use serde_json::json;

use crate::CliError;
use crate::output::{Style, Table, View, Watch, number};
use crate::request::request;
use crate::target::Target;

/// A longer table would bury what follows it.
const ROWS_MAX: usize = 20;

#[derive(Debug, Args)]
pub struct Balance {
    /// Do not plan what the mode `on` would do, which takes a few seconds. --watch implies this.
    #[arg(long)]
    no_preview: bool,
    #[command(flatten)]
    watch: Watch,
    #[command(flatten)]
    target: Target,
}

request!(Balance as flags => balance::Status { no_preview: flags.no_preview || flags.watch.watch });

impl Balance {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        let switch_on = self.target.suggest(set_mode("on"));
        self.target.run(async |cluster| {
            let refresh = async || {
                let answer = request.run(Context::unattended(&cluster)).await?;
                let mut view = match self.target.json {
                    true => View::json(&answer.json),
                    false => View::text(),
                };
                if !self.target.json {
                    add(&mut view, &answer.value, &switch_on);
                }
                answer.warnings.into_iter().for_each(|warning| view.warn(warning));
                Ok(view)
            };
            self.watch.run(refresh).await
        })
    }
}

/// The parts that may need the operator come first, because `--watch` cuts the view to the screen.
fn add(view: &mut View, status: &Status, switch_on: &str) {
    view.line(&[(Style::Heading, &text::duty(&status.settings))]);
    if !status.decommissions.is_empty() {
        heading(view, "decommissions", "");
    }
    for (style, state) in status.decommissions.iter().map(text::decommission) {
        view.line(&[(Style::Plain, "  "), (style, &state)]);
    }
    obstacles(view, &Vec::from_iter(&status.obstacles));
    if status.running.is_empty() && status.planned.count == 0 {
        view.line(&[]);
        view.line(&[(Style::Plain, "no step is running or planned")]);
    }
    running(view, status);
    if status.planned.count > 0 {
        waiting(view, "planned", &status.planned);
    }
    match &status.preview {
        Some(preview) if preview.count > 0 => {
            waiting(view, "with ringlog.balance=on", preview);
            view.line(&[]);
            view.line(&[(Style::Plain, "to switch it on:")]);
            view.line(&[(Style::Plain, "  "), (Style::Heading, switch_on)]);
        }
        Some(_) => heading(view, "with ringlog.balance=on", ": nothing would move"),
        None => {}
    }
}

pub(super) fn obstacles(view: &mut View, obstacles: &[&Obstacle]) {
    if !obstacles.is_empty() {
        heading(view, "obstacles", "");
    }
    for obstacle in obstacles {
        let (style, title) = text::obstacle(obstacle);
        view.line(&[
            (Style::Plain, "  "),
            (style, &title),
            (Style::Plain, ": "),
            (Style::Plain, &obstacle.message),
        ]);
        if let Some(partitions) = text::held_up(obstacle) {
            view.line(&[(Style::Plain, "    "), (Style::Plain, &partitions)]);
        }
    }
}

fn running(view: &mut View, status: &Status) {
    let moves = &status.running;
    if moves.is_empty() {
        return;
    }
    let totals = format!(
        ": {}, {} of {} copied, at up to {}/s for each broker",
        number::counted(moves.len(), "move"),
        number::bytes(moves.iter().map(|step| step.copied_bytes).sum()),
        number::bytes(moves.iter().map(|step| step.bytes).sum()),
        number::bytes(status.settings.bytes_per_second),
    );
    heading(view, "running", &totals);
    table(view, moves, moves.len(), Some("COPIED"));
}

fn waiting(view: &mut View, title: &str, steps: &Steps) {
    heading(view, title, &format!(": {}", text::steps(steps)));
    table(view, &steps.first, steps.count, None);
}

fn heading(view: &mut View, title: &str, totals: &str) {
    view.line(&[]);
    view.line(&[(Style::Heading, title), (Style::Plain, totals)]);
}

/// `count` includes the steps that the status has left out. `copied` names a column for the progress.
fn table(view: &mut View, steps: &[StepStatus], count: usize, copied: Option<&'static str>) {
    let mut columns = vec!["TOPIC", "PARTITION", "GOAL", "FROM", "TO"];
    columns.extend(copied);
    columns.extend(["COPY", "REASON"]);
    let mut table = Table::new(columns).with_unit(&["COPIED", "COPY"], number::bytes);
    for step in steps.iter().take(ROWS_MAX) {
        let to = match &step.directory {
            Some((broker, path)) => json!(format!("{broker}:{path}")),
            None => json!(step.to),
        };
        let mut cells = vec![
            json!(step.topic),
            json!(step.partition),
            json!(step.goal.name()),
            json!(step.from),
            to,
        ];
        cells.extend(copied.map(|_| json!(step.copied_bytes)));
        cells.extend([json!(step.bytes), json!(step.reason)]);
        table.row(cells);
    }
    if !table.is_empty() {
        view.add_table(&table);
    }
    if count > table.len() {
        let more = number::grouped((count - table.len()) as u64);
        view.line(&[(Style::Plain, &format!("and {more} more"))]);
    }
}

#[cfg(test)]
mod tests {
    use config::BalanceGoal;

    use super::*;

    /// Breaks in production: an operator takes the first rows for the whole plan, or a broker's path sends escapes to the terminal.
    #[test]
    fn a_preview_has_its_totals_and_the_command_that_starts_it() {
        let step = StepStatus {
            topic: "t".to_owned(),
            partition: 0,
            goal: BalanceGoal::Disk,
            reason: "a disk is full".to_owned(),
            from: vec![1, 2],
            to: vec![1, 2],
            directory: Some((1, "/\u{1b}".to_owned())),
            bytes: 5,
            copied_bytes: 0,
        };
        let status = Status {
            preview: Some(Steps {
                count: 3,
                bytes: 1500,
                first: vec![step],
            }),
            ..Status::default()
        };
        let lines = View::lines_of(|view| add(view, &status, "COMMAND"));
        let expected = [
            "the balancer is off: it moves replicas only for a decommission, or for a topic that grows",
            "",
            "no step is running or planned",
            "",
            "with ringlog.balance=on: 3 steps, 1.5 kB to copy",
            "TOPIC  PARTITION  GOAL  FROM  TO         COPY  REASON",
            "t              0  disk  1,2   1:/\\u{1b}     5  a disk is full",
            "and 2 more",
            "",
            "to switch it on:",
            "  COMMAND",
        ];
        assert_eq!(lines, expected);
    }
}
