//! `ringlog token renew` and `ringlog token expire`: both set the time at which a token expires.

use std::time::Duration;

use clap::Args;
use operations::duration::parse_interval;
use serde_json::json;

use crate::CliError;
use crate::confirm::Confirm;
use crate::output::{self, time};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Renew {
    #[arg(value_name = "TOKEN_ID")]
    id: String,
    /// How long the token is valid from now on, like 12h. By default and at most delegation.token.expiry.time.ms.
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_interval)]
    period: Option<Duration>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Expire {
    #[arg(value_name = "TOKEN_ID")]
    id: String,
    /// End the token after this time, like 10m. Without it, the token is removed at once.
    #[arg(long, value_name = "DURATION", value_parser = parse_interval)]
    after: Option<Duration>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl Renew {
    pub fn run(self) -> Result<(), CliError> {
        let expires_ms = self.target.run(async |cluster| {
            let token = cluster.token(&self.id).await?;
            Ok(cluster.renew_token(&token, self.period).await?)
        })?;
        report(&self.target, &self.id, "expires", expires_ms);
        Ok(())
    }
}

impl Expire {
    pub fn run(self) -> Result<(), CliError> {
        let expires_ms = self.target.run(async |cluster| {
            let token = cluster.token(&self.id).await?;
            self.confirm
                .ask(&cluster, &format!("End token {} of {}", token.id, token.owner))?;
            Ok(cluster.expire_token(&token, self.after).await?)
        })?;
        let verb = if self.after.is_some() {
            "expires"
        } else {
            "expired"
        };
        report(&self.target, &self.id, verb, expires_ms);
        Ok(())
    }
}

fn report(target: &Target, id: &str, verb: &str, expires_ms: i64) {
    let expires = time::format(expires_ms);
    output::emit(
        target.json,
        || json!({"token_id": id, "expires": expires}),
        || format!("token {id} {verb} at {expires}"),
    );
}
