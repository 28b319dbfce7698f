//! `ringlog cluster clients`.

use clap::Args;
use net::client_list::ROWS_MAX;
use operations::cluster::{CLIENTS_LIMIT, ClientsBy as By, ClientsReport, ClientsSort as Sort};
use operations::{Answer, Context, Operation};

use crate::CliError;
use crate::output::{Style, View, Watch, number};
use crate::request::{one_of, request, unless};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Clients {
    /// Only the connections to this broker.
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// The unit that a row sums up. A client is all connections with one principal, client id, software and IP address.
    #[arg(long, value_name = "ROW", default_value = "client", value_parser = one_of::<By>())]
    by: By,
    /// Only the rows in whose names and address each of these words occurs, in any case.
    #[arg(long, value_name = "WORDS")]
    search: Option<String>,
    /// The order of the rows: the most bytes in, bytes out or connections first, or by name.
    #[arg(long, value_name = "KEY", default_value = "in", value_parser = one_of::<Sort>())]
    sort: Sort,
    /// Show at most this many rows.
    #[arg(long, value_name = "COUNT", default_value_t = CLIENTS_LIMIT, value_parser = clap::value_parser!(u32).range(1..=ROWS_MAX as i64))]
    limit: u32,
    /// Also list the connections between the brokers.
    #[arg(long)]
    internal: bool,
    #[command(flatten)]
    watch: Watch,
    #[command(flatten)]
    target: Target,
}

request!(Clients as flags => cluster::Clients {
    broker,
    by: unless(flags.by, By::Client),
    search,
    sort: unless(flags.sort, Sort::In),
    limit: unless(flags.limit, CLIENTS_LIMIT),
    internal,
});

impl Clients {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        self.target.run(async |cluster| {
            let look = async || {
                Ok(view(
                    request.run(Context::unattended(&cluster)).await?,
                    self.target.json,
                ))
            };
            self.watch.run(look).await
        })
    }
}

fn view(answer: Answer<ClientsReport>, is_json: bool) -> View {
    let mut view = match is_json {
        true => View::json(&answer.json),
        false => View::table(&answer.value.table, false),
    };
    let list = &answer.value.list;
    for (count, noun, advice) in [
        (list.internal_count, "internal connection", "add --internal"),
        (
            list.omitted_count,
            "more connection",
            "raise --limit, or use --search",
        ),
    ] {
        if count > 0 && !is_json {
            let counted = number::counted(count as usize, noun);
            view.line(&[]);
            view.line(&[(Style::Plain, &format!("{counted}: {advice}"))]);
        }
    }
    answer.warnings.into_iter().for_each(|warning| view.warn(warning));
    view
}
