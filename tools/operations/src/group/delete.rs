//! `ringlog group delete`.

use serde_json::json;
use types::AclOperation;

use super::checks;
use super::obsolete::{Obsolete, steps};
use super::selection::Selection;
use crate::{Answer, Context, Error, FLATTEN, listed, request};

request! {
    #[derive(Default)]
    pub struct Delete: "group delete" -> () {
        selection: Selection => FLATTEN,
        delete_all_internal_topics: bool => "delete-all-internal-topics",
    }
}

impl Delete {
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<()>, Error> {
        // `--all` leaves out groups with members.
        let groups = self.selection.names(cluster, &["Empty".to_owned()]).await?;
        let mut found = Vec::new();
        for group in &groups {
            found.push(match self.delete_all_internal_topics {
                true => cluster.group(group).await?,
                false => cluster.visible_group(group).await?,
            });
        }
        found.iter().try_for_each(checks::inactive)?;
        checks::allowed(cluster, &found, AclOperation::Delete).await?;
        if !groups.is_empty() {
            let with = match self.delete_all_internal_topics {
                true => "all offsets and internal topics",
                false => "all offsets",
            };
            (cluster.confirm)(&format!("Delete {} with {with}", listed("group", &groups)))?;
        }
        let (mut deleted, mut topics) = (Vec::new(), Vec::new());
        for group in &found {
            let obsolete = Obsolete::find(Some(group), &group.id, self.delete_all_internal_topics, &[])?;
            let mut outcome = cluster.delete_group(&group.id).await;
            if outcome.is_ok() {
                (cluster.report)(&format!("deleted {}", listed("group", &[&group.id])));
                deleted.push(group.id.clone());
                outcome = obsolete.delete(cluster, &mut topics).await;
            }
            outcome.map_err(|cause| Error::after(&steps("deleted", &deleted, &topics), cause))?;
        }
        let json = match self.delete_all_internal_topics {
            true => json!({"deleted": groups, "deleted_topics": topics}),
            false => json!({"deleted": groups}),
        };
        Ok(Answer::new(json, ()))
    }
}
