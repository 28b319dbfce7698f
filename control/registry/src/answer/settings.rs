//! Reads and changes of configs and modes.

use serde_json::json;

use super::access::Act;
use super::batch::Batch;
use super::call::{Answer, Call, Reply, subject_not_found};
use super::register::not_permitted;
use crate::error::{Code, Refusal};
use crate::outcome::Action;
use crate::record::{Key, value};
use crate::route::{Deletion, OnSetting};
use crate::settings::{Config, LEVEL, Mode};
use crate::subject::{self, GLOBAL_SCOPE};

impl Call<'_> {
    pub fn on_setting(&self, scope: &str, operation: &OnSetting) -> Answer {
        let is_read = matches!(operation, OnSetting::GetConfig { .. } | OnSetting::GetMode { .. });
        self.authorize(if is_read { Act::Read } else { Act::Configure }, scope)?;
        let missing =
            |code: Code, setting| code.because(format!("Subject '{scope}' has no {setting} of its own"));
        match operation {
            OnSetting::GetConfig { inherited: true } => Ok(Reply::json(&self.state.config(scope).0)),
            OnSetting::GetConfig { inherited: false } => Ok(Reply::json(
                &self
                    .shown_config(scope)
                    .ok_or_else(|| missing(Code::ConfigNotFound, "config"))?
                    .0,
            )),
            OnSetting::UpdateConfig(update) => self.update_config(scope, update),
            OnSetting::DeleteConfig => {
                let old = self.shown_config(scope).ok_or_else(|| subject_not_found(scope))?;
                self.check_writable(scope)?;
                let mut batch = Batch::new(self.state);
                batch.delete(&Key::Config(scope.into()));
                batch.finish(Reply::json(&old.0), Action::DeleteConfig, scope, String::new())
            }
            OnSetting::GetMode { inherited: true } => Ok(mode_reply(self.state.mode(scope))),
            OnSetting::GetMode { inherited: false } => Ok(mode_reply(
                self.shown_mode(scope)
                    .ok_or_else(|| missing(Code::ModeNotFound, "mode"))?,
            )),
            OnSetting::UpdateMode { mode, force } => self.update_mode(scope, *mode, *force),
            OnSetting::DeleteMode => {
                let old = self.shown_mode(scope).ok_or_else(|| subject_not_found(scope))?;
                let mut batch = Batch::new(self.state);
                batch.delete(&Key::Mode(scope.into()));
                batch.finish(mode_reply(old), Action::DeleteMode, scope, String::new())
            }
        }
    }

    /// The scope's own members, and always the level that applies.
    fn shown_config(&self, scope: &str) -> Option<Config> {
        let mut config = self
            .state
            .own_config(scope)
            .cloned()
            .or_else(|| is_top(scope).then(Config::default))?;
        config
            .0
            .insert(LEVEL.to_owned(), self.state.config(scope).level().into());
        Some(config)
    }

    fn shown_mode(&self, scope: &str) -> Option<Mode> {
        self.state
            .own_mode(scope)
            .or_else(|| is_top(scope).then(|| self.state.mode(scope)))
    }

    fn update_config(&self, scope: &str, update: &Config) -> Answer {
        subject::check_scope(scope)?;
        self.check_writable(scope)?;
        let mut config = self.state.own_config(scope).cloned().unwrap_or_default();
        config.0.extend(update.0.clone());
        config.0.retain(|_, value| !value.is_null());
        let mut echo = update.0.clone();
        echo.retain(|_, value| !value.is_null());
        if let Some(level) = echo.remove(LEVEL) {
            echo.insert("compatibility".to_owned(), level);
        }
        let detail = |name: &String| match name.as_str() {
            LEVEL => format!("compatibility={}", update.text(LEVEL).unwrap_or("null")),
            other => other.to_owned(),
        };
        let details = update.0.keys().map(detail).collect::<Vec<_>>().join(" ");
        let mut batch = Batch::new(self.state);
        batch.put(&Key::Config(scope.into()), value::write_config(scope, &config));
        batch.finish(Reply::json(&echo), Action::UpdateConfig, scope, details)
    }

    fn update_mode(&self, scope: &str, mode: Mode, force: bool) -> Answer {
        subject::check_scope(scope)?;
        let mut batch = Batch::new(self.state);
        if mode == Mode::Import {
            // An import chooses ids, and those belong to all subjects: it could use up the range, or take the id of a deleted schema.
            self.authorize(Act::Configure, "")?;
            if !force && self.state.mode(scope) != Mode::Import {
                self.make_room_for_import(&mut batch, scope)?;
            }
        }
        batch.put(&Key::Mode(scope.into()), value::write_mode(scope, mode));
        batch.finish(
            mode_reply(mode),
            Action::UpdateMode,
            scope,
            format!("mode={}", mode.name()),
        )
    }

    /// Removes the soft-deleted versions of a scope that has no others.
    fn make_room_for_import(&self, batch: &mut Batch<'_>, scope: &str) -> Result<(), Refusal> {
        if self
            .state
            .subjects_in(scope)
            .any(|(_, versions)| versions.iter().any(|version| !version.is_deleted))
        {
            return Err(not_permitted(scope, "has schemas, so IMPORT needs force=true"));
        }
        let is_in_scope = |other: &str| match subject::split(scope) {
            (context, "") => scope == GLOBAL_SCOPE || context == subject::context_of(other),
            _ => scope == other,
        };
        for (subject, versions) in self.state.subjects_in(scope) {
            self.authorize(Act::Delete, subject)?;
            for version in versions {
                self.check_unreferenced(subject, version.number, Deletion::Permanent, &is_in_scope)?;
            }
            self.remove_versions(batch, subject);
        }
        Ok(())
    }
}

/// Whether the scope shows the defaults when it has no setting.
fn is_top(scope: &str) -> bool {
    scope.is_empty() || scope == GLOBAL_SCOPE
}

fn mode_reply(mode: Mode) -> Reply {
    Reply::json(&json!({ "mode": mode.name() }))
}
