//! `ringlog cluster`: the actions that ask a running cluster, one file each.

pub mod activity;
pub mod balance;
mod brokers;
mod check;
pub mod clients;
pub mod decommission;
pub mod elect_leaders;
mod features;
mod health;
mod info;
mod log;
pub mod log_dirs;
mod may_stop;
mod quorum;
mod store;
mod unregister;
mod upload;
mod voter;

use clap::Subcommand;

use super::CliError;

#[derive(Debug, Subcommand)]
pub enum ClusterAction {
    /// Show the cluster id, the controller and its epoch, the kind of store, and the numbers of brokers, topics and partitions.
    #[command(alias = "describe")]
    Info(info::Info),
    /// Tell whether the cluster is healthy, why not, and what to do. Exits with 3 if it is degraded, and with 4 if unavailable.
    Health(health::Health),
    /// Check whether the cluster is fit for production, and give each finding with its remedy. It changes nothing.
    ///
    /// Exits with 3 if a check has failed, and otherwise with 4 if one could not be made.
    Check(check::Checklist),
    /// Tell whether a broker may stop now, or which partitions and quorum its stop would cost.
    ///
    /// Exits with 3 if it must wait for other replicas or voters, and with 4 if waiting does not help, as for a topic with one replica.
    MayStop(may_stop::MayStop),
    /// List brokers, with the number of partitions that they lead.
    Brokers(brokers::Brokers),
    /// Show the traffic, latency and processor load of each broker, and the clients that quotas delay now.
    Activity(activity::Activity),
    /// List the connected clients, with their principal, software, address and recent traffic.
    Clients(clients::Clients),
    /// Show the metadata log, a line for each record: elections, registrations, fenced brokers, leaders and configs.
    ///
    /// With --json, each line is an object.
    Log(log::Log),
    /// Show log directories, with all that uses their disks and what frees it, or the size of each partition.
    LogDirs(log_dirs::LogDirs),
    /// Show features and API versions of a broker, or change feature levels.
    Features(features::Features),
    /// Elect the preferred leaders, or any live replica if no replica is in sync.
    ElectLeaders(elect_leaders::ElectLeaders),
    /// Show the balancer: its mode, its running and planned steps, decommissions, and what blocks them.
    ///
    /// In the modes `off` and `heal`, it also shows what `on` would do. It changes nothing: the config ringlog.balance sets the mode.
    Balance(balance::Balance),
    /// Move all replicas off brokers, or off one log directory, so that you can remove them.
    ///
    /// The controller does the work, so it continues without this command. Meanwhile they get no new replicas. Stop a broker when it
    /// is empty: the cluster then unregisters it.
    Decommission(decommission::Decommission),
    /// Unregister a broker that will not return.
    Unregister(unregister::Unregister),
    /// Show voters and observers of the metadata log, if the brokers store it themselves.
    Quorum(quorum::Quorum),
    /// Add a broker to the voters of the metadata quorum.
    AddVoter(voter::AddVoter),
    /// Remove a voter from the metadata quorum.
    RemoveVoter(voter::RemoveVoter),
    /// Show which metadata store each broker uses, and which one it is prepared for.
    Store(store::Store),
    /// Move the metadata of the running cluster to the store in the brokers' ringlog.store.next.
    ///
    /// The brokers do the work, so it continues without this command. The command can be repeated: it then waits for the move.
    MoveStore(store::MoveStore),
    /// Upload all records of tiered and compacted topics now, and back up metadata and offsets. Waits, and says what the bucket still lacks.
    Upload(upload::Upload),
    /// Restore the topics, configs, offsets, quotas and ACLs of a lost cluster from the bucket of tiered storage.
    Restore(crate::restore::RestoreCluster),
}

impl ClusterAction {
    pub fn run(self) -> Result<(), CliError> {
        match self {
            Self::Info(action) => action.run(),
            Self::Health(action) => action.run(),
            Self::Check(action) => action.run(),
            Self::MayStop(action) => action.run(),
            Self::Brokers(action) => action.run(),
            Self::Activity(action) => action.run(),
            Self::Clients(action) => action.run(),
            Self::Log(action) => action.run(),
            Self::LogDirs(action) => action.run(),
            Self::Features(action) => action.run(),
            Self::ElectLeaders(action) => action.run(),
            Self::Balance(action) => action.run(),
            Self::Decommission(action) => action.run(),
            Self::Unregister(action) => action.run(),
            Self::Quorum(action) => action.run(),
            Self::AddVoter(action) => action.run(),
            Self::RemoveVoter(action) => action.run(),
            Self::Store(action) => action.run(),
            Self::MoveStore(action) => action.run(),
            Self::Upload(action) => action.run(),
            Self::Restore(action) => action.run(),
        }
    }
}
