//! `ringlog group lag`.

use clap::Args;
use operations::group::{By, LagSort as Sort, Report};
use operations::{Answer, Context, Operation};

use crate::CliError;
use crate::output::{Style, View, Watch, number};
use crate::request::{one_of, request, unless};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Lag {
    #[arg(value_name = "GROUP")]
    groups: Vec<String>,
    /// All groups that read topics, as without a GROUP.
    #[arg(long, conflicts_with = "groups")]
    all: bool,
    /// Only the lag in this topic, and only the groups that read it.
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,
    /// The unit that a row sums up. By default a partition if groups are named, and otherwise a group.
    #[arg(long, value_name = "ROW", value_parser = one_of::<By>())]
    by: Option<By>,
    /// The order of the rows: the largest lag or time lag first, or by name.
    #[arg(long, value_name = "KEY", default_value = "lag", value_parser = one_of::<Sort>())]
    sort: Sort,
    /// Let the leaders open idle logs to read the time lag. Without it, a log that is unused since its broker started has none.
    #[arg(long)]
    open_logs: bool,
    #[command(flatten)]
    watch: Watch,
    #[command(flatten)]
    target: Target,
}

request!(Lag as flags => group::Lag { groups, topic, by, sort: unless(flags.sort, Sort::Lag), open_logs });

impl Lag {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        self.target.run(async |cluster| {
            let look = async || {
                Ok(view(
                    &request.run(Context::unattended(&cluster)).await?,
                    self.target.json,
                ))
            };
            self.watch.run(look).await
        })
    }
}

fn view(answer: &Answer<Report>, is_json: bool) -> View {
    let report = &answer.value;
    let mut view = if is_json {
        View::json(&answer.json)
    } else {
        let mut view = View::table(&report.table, false);
        let bound = if report.is_complete() { "" } else { "at least " };
        let total = format!("total lag {bound}{}", view.number(report.total, number::grouped));
        view.line(&[]);
        view.line(&[(Style::Heading, &total)]);
        view
    };
    answer
        .warnings
        .iter()
        .for_each(|warning| view.warn(warning.clone()));
    view
}
