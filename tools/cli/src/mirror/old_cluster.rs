//! The command's own connection to the source of a link. The link's credentials are files on the brokers, and may only read.

use std::path::PathBuf;

use clap::Args;
use client::Cluster;
use config::MirrorLink;

use crate::CliError;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct OldCluster {
    /// Addresses of the old cluster, which is the link's source. By default those of the profile or file, or else the link's.
    #[arg(long, visible_alias = "to-bootstrap-server", value_name = "HOST:PORT")]
    to_bootstrap: Option<String>,
    /// The profile of the old cluster.
    #[arg(long, value_name = "NAME|FILE", conflicts_with = "to_command_config")]
    to_profile: Option<String>,
    /// Properties of the connection to the old cluster. It never gets the credentials of this cluster, or those of the link.
    #[arg(long, value_name = "FILE")]
    to_command_config: Option<PathBuf>,
}

impl OldCluster {
    /// Fails if an address leads to another cluster than the link's source. `target`: the cluster that has the link.
    pub async fn connect(&self, target: &Target, link: &MirrorLink) -> Result<Cluster, CliError> {
        let (profile, file) = (self.to_profile.clone(), self.to_command_config.clone());
        let address = match &self.to_bootstrap {
            Some(typed) => Some(typed.clone()),
            // Somebody else may have chosen the link's address, so it gets no credentials of this user.
            None if profile.is_some() || file.is_some() => None,
            None if link.config_file.is_none() => Some(link.source.clone()),
            None => {
                return Err(CliError::Usage(format!(
                    "only the brokers have the credentials of link {}; name the old cluster with --to-bootstrap, --to-command-config \
                     or --to-profile",
                    link.name
                )));
            }
        };
        let mut config = target.other(address, profile, file).config()?;
        config.security = config.security.only_for_cluster(&link.source_cluster_id);
        Ok(Cluster::connect(config).await?)
    }
}
