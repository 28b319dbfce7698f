//! `ringlog topic list`.

use clap::Args;
use operations::topic::{Listing, Sort};
use operations::{Context, Operation};

use crate::CliError;
use crate::output::{View, Watch};
use crate::request::{one_of, request, unless};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    /// Also show internal topics.
    #[arg(long)]
    internal: bool,
    /// Also show the bytes of one copy (SIZE) and of all replicas (ON DISK).
    #[arg(long)]
    sizes: bool,
    /// Also show sizes, and the records and bytes that arrive in a second. Measures for one --interval.
    #[arg(long)]
    rates: bool,
    /// The order of the topics: by name, or the largest number first. Adds the columns that it needs.
    #[arg(long, value_name = "KEY", default_value = "name", value_parser = one_of::<Sort>())]
    sort: Sort,
    #[command(flatten)]
    watch: Watch,
    #[command(flatten)]
    target: Target,
}

request!(List as flags => topic::List { internal, sizes, sort: unless(flags.sort, Sort::Name) });

impl List {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        self.target.run(async |cluster| {
            let mut sample = None;
            if self.rates || self.sort == Sort::Rate {
                sample = Some(cluster.sample().await?);
                reactor::sleep(self.watch.interval).await;
            }
            let look = async || {
                let mut view = self.view(&match sample.as_mut() {
                    None => request.run(Context::unattended(&cluster)).await?.value,
                    Some(sample) => {
                        let rates = cluster.rates(sample).await?;
                        request
                            .listing(&cluster, &sample.usage.topics, Some(&sample.usage), Some(&rates))
                            .await
                    }
                });
                if let Some(warning) = cluster.stale_metadata().await {
                    view.warn(warning);
                }
                Ok(view)
            };
            self.watch.run(look).await
        })
    }

    fn view(&self, listing: &Listing) -> View {
        let mut view = View::table(&listing.table, self.target.json);
        let unknown = listing.unknown_count;
        if unknown > 0 {
            view.warn(format!(
                "the sizes lack partitions without a replica on a live broker: {unknown}"
            ));
        }
        view
    }
}
