//! The uses of the space on the brokers' disks.

use net::activity::{self, Question};
use net::disk_usage::DiskUsage;

use crate::{AskError, Cluster};

#[derive(Debug, Default)]
pub struct Disks {
    /// Each online directory, with the id of its broker.
    pub directories: Vec<(i32, DiskUsage)>,
    /// Brokers that gave no answer, with the reason.
    pub missing: Vec<(i32, AskError)>,
}

impl Cluster {
    /// The disks of all live brokers, or of `only` one. Needs DESCRIBE on the cluster. Fails only if no broker answers.
    #[reactor::boxed(?Send)]
    pub async fn disks(&self, only: Option<i32>) -> Result<Disks, AskError> {
        let decode = |id, answer: &[u8]| {
            let directories: Vec<DiskUsage> = activity::decode(answer)?;
            Some(Vec::from_iter(directories.into_iter().map(|usage| (id, usage))))
        };
        let (parts, missing) = self
            .ask_each(only, "what uses its disks", &Question::DiskUsage, &decode)
            .await?;
        let directories = parts.into_iter().flatten().collect();
        Ok(Disks { directories, missing })
    }
}
