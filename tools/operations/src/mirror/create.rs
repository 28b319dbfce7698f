//! `ringlog mirror create`, and `ringlog mirror check`, its preview.

use client::{AskError, Cluster};
use config::MirrorLink;
use mirror::{CheckReport, LinkStatus, MirrorRequest, MirrorResponse};
use serde_json::json;

use super::ask::{ask, change, only_link};
use super::{Source, Status, patterns};
use crate::{Answer, Error, FLATTEN, OPERAND, request};

request! {
    pub struct Check: "mirror check" -> CheckReport {
        source: Source => FLATTEN,
    }
}

request! {
    pub struct Create: "mirror create" -> Created {
        name: String => OPERAND,
        source: Source => FLATTEN,
        groups: Vec<String> => "group",
        replication_factor: Option<i16> => "replication-factor",
        tiered: bool => "tiered",
        no_quotas: bool => "no-quotas",
        follow_truncation: bool => "follow-truncation",
    }
}

pub struct Created {
    pub status: LinkStatus,
    /// False if the link has existed with the same settings.
    pub is_new: bool,
}

impl Check {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<CheckReport>, Error> {
        let link = self.source.link(self.suggested_name())?;
        match ask(cluster, &MirrorRequest::Check(Box::new(link))).await? {
            MirrorResponse::Check(report) => Ok(Answer::new(json!(report), *report)),
            _ => Err(Error::Ask(AskError::Incomplete {
                what: "mirror",
                lacks: "the report".to_owned(),
            })),
        }
    }

    /// The request that creates the checked link.
    pub fn creation(&self) -> Create {
        Create {
            name: self.suggested_name().to_owned(),
            source: self.source.clone(),
            groups: Vec::new(),
            replication_factor: None,
            tiered: false,
            no_quotas: false,
            follow_truncation: false,
        }
    }

    fn suggested_name(&self) -> &'static str {
        if self.source.failback { "back" } else { "old" }
    }
}

impl Create {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Created>, Error> {
        let link = MirrorLink {
            groups: patterns::of_groups(&self.groups)?,
            replication_factor: self.replication_factor,
            is_tiered: self.tiered,
            skips_quotas: self.no_quotas,
            follows_truncation: self.follow_truncation,
            ..self.source.link(&self.name)?
        };
        // One try: the creation explains any other error.
        let is_new = cluster
            .mirror(&Status::of(&self.name, &[]).request())
            .await
            .is_err();
        let status = only_link(change(cluster, &MirrorRequest::Create(Box::new(link))).await?)?;
        let json = json!({"links": [status.to_json()], "created": is_new});
        Ok(Answer::new(json, Created { status, is_new }))
    }
}
