//! `ringlog group delete`.

use serde_json::json;

use super::obsolete::Obsolete;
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
        if !groups.is_empty() {
            let with = match self.delete_all_internal_topics {
                true => "all offsets and internal topics",
                false => "all offsets",
            };
            (cluster.confirm)(&format!("Delete {} with {with}", listed("group", &groups)))?;
        }
        let mut topics = Vec::new();
        for group in &groups {
            let obsolete = match self.delete_all_internal_topics {
                true => {
                    let found = cluster.group(group).await?;
                    Some(Obsolete::find(Some(&found), group, true, &[])?)
                }
                false => None,
            };
            cluster.delete_group(group).await?;
            (cluster.report)(&format!("deleted group {group}"));
            if let Some(obsolete) = obsolete {
                topics.extend(obsolete.delete(cluster).await?);
            }
        }
        let json = match self.delete_all_internal_topics {
            true => json!({"deleted": groups, "deleted_topics": topics}),
            false => json!({"deleted": groups}),
        };
        Ok(Answer::new(json, ()))
    }
}
