//! The error of a command that needs the broker.

use cli::CliError;

#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error(transparent)]
    Cli(#[from] CliError),
    #[error("{0}")]
    Settings(#[from] config::SettingsError),
    #[error("{0}")]
    Start(#[from] config::StartError),
    #[error("{0}")]
    Serve(#[from] ringlog::serve::ServeError),
    #[error("{0}")]
    Survivor(#[from] metadata::store::kraft::SurvivorError),
    #[error("{0}")]
    SavedImage(#[from] metadata::store::shared::SavedImageError),
    #[error("{0}")]
    Watchdog(#[from] ringlog::watchdog::WatchdogError),
    #[error("cannot run {program:?}: {source}")]
    Exec {
        program: std::path::PathBuf,
        source: std::io::Error,
    },
    #[error("cannot start logging: {0}")]
    Log(std::io::Error),
    #[error("see the log for the reason")]
    Logged,
}
