//! The conventions of the container image `bitnami/kafka`: properties in `KAFKA_CFG_*`, and variables for users and keys.

mod security;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use super::environment::Environment;
use super::kafka_image::{self, DATA};
use super::sasl;
use super::settings::{Origin, Settings};

/// The variables whose meaning depends on the listeners, by name. None of them is blank.
#[derive(Clone, Default)]
pub(super) struct Bitnami(BTreeMap<&'static str, String>);

/// Omits the values, among which are passwords.
impl fmt::Debug for Bitnami {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.keys()).finish()
    }
}

impl Bitnami {
    pub(super) fn has_variable(name: &str) -> bool {
        Meaning::of(name).is_some()
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }
}

/// The meaning of a variable in Bitnami's image.
enum Meaning<'a> {
    /// `KAFKA_CFG_*`, with the rest of its name.
    Property(&'a str),
    /// `KAFKA_TLS_*_CLIENT_AUTH`, with the name of the listener.
    ClientAuth(&'a str),
    ClusterId,
    InitialControllers,
    /// One of [`security::VARIABLES`].
    Security(&'static str),
    /// `*_FILE`: the path of a file with the value of this variable.
    File(&'a str),
    /// A shell command that prints a setting.
    Command,
    /// The variable is read elsewhere, or concerns only Bitnami's scripts.
    Nothing,
}

impl Meaning<'_> {
    fn of(name: &str) -> Option<Meaning<'_>> {
        if let Some(known) = security::VARIABLES.iter().find(|known| **known == name) {
            return Some(Meaning::Security(known));
        }
        // A property may end in `.file`, so only these have a variant with a file.
        let has_file = |name: &&str| {
            security::VARIABLES.contains(name)
                || matches!(
                    *name,
                    "KAFKA_CFG_SASL_ENABLED_MECHANISMS" | "KAFKA_KRAFT_CLUSTER_ID"
                )
        };
        if let Some(variable) = name.strip_suffix("_FILE").filter(has_file) {
            return Some(Meaning::File(variable));
        }
        let of_tls = name.strip_prefix("KAFKA_TLS_");
        if let Some(listener) = of_tls.and_then(|rest| rest.strip_suffix("_CLIENT_AUTH")) {
            return Some(Meaning::ClientAuth(listener));
        }
        match name {
            "KAFKA_KRAFT_CLUSTER_ID" => Some(Meaning::ClusterId),
            "KAFKA_INITIAL_CONTROLLERS" => Some(Meaning::InitialControllers),
            "KAFKA_NODE_ID_COMMAND"
            | "KAFKA_BROKER_ID_COMMAND"
            | "BROKER_ID_COMMAND"
            | "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND" => Some(Meaning::Command),
            MOUNTED_FOLDER
            | "KAFKA_ENABLE_KRAFT"
            | "KAFKA_SKIP_KRAFT_STORAGE_INIT"
            | "KAFKA_CLIENT_LISTENER_NAME"
            | "KAFKA_CLIENT_SASL_MECHANISM" => Some(Meaning::Nothing),
            _ => name.strip_prefix("KAFKA_CFG_").map(Meaning::Property),
        }
    }
}

impl Settings {
    /// Returns whether the variable has an effect.
    pub(super) fn add_bitnami_variable(
        &mut self,
        variable: &'static str,
        value: &str,
        environment: &Environment,
    ) -> Result<bool, String> {
        let meaning = Meaning::of(variable).filter(|_| !kafka_image::is_service_link(variable, value));
        let Some(meaning) = meaning else {
            return Ok(false);
        };
        let bitnami = self.bitnami.get_or_insert_default();
        let (property, value) = match meaning {
            Meaning::Property(rest) => {
                let found = kafka_image::setting(&format!("KAFKA_{rest}"), value, environment)?;
                let Some((property, value)) = found else {
                    return Ok(false);
                };
                // Two names of listeners keep their underscore.
                let property = property
                    .replace("name.sasl.ssl.", "name.sasl_ssl.")
                    .replace("name.sasl.plaintext.", "name.sasl_plaintext.");
                (property, value)
            }
            _ if value.trim().is_empty() => return Ok(false),
            Meaning::ClientAuth(listener) => {
                let property = format!("listener.name.{}.ssl.client.auth", listener.to_lowercase());
                (property, value.to_owned())
            }
            Meaning::ClusterId => ("ringlog.cluster.id".to_owned(), value.to_owned()),
            Meaning::InitialControllers => ("controller.quorum.voters".to_owned(), voters(value)),
            Meaning::Security(name) => {
                bitnami.0.insert(name, value.to_owned());
                return Ok(true);
            }
            Meaning::File(name) => {
                let text = environment.text(Path::new(value))?;
                return self.add_bitnami_variable(name, text.trim_end_matches(['\r', '\n']), environment);
            }
            Meaning::Command => {
                return Err("commands are not run: set the value in its KAFKA_CFG_* variable".to_owned());
            }
            Meaning::Nothing => return Ok(false),
        };
        // Bitnami's image ignores one of the two. The one that asks for authentication must not lose.
        if self.values().get(&property).is_some_and(|other| *other != value) {
            let other = self.origin(&property);
            return Err(format!(
                "{property} has another value in {other}; remove one of them"
            ));
        }
        self.insert(property, value, Origin::Variable(variable));
        Ok(true)
    }

    /// Uses the volume and the JAAS file that are mounted where Bitnami's image has them.
    pub(super) fn add_bitnami_paths(&mut self, environment: &Environment) {
        if self.bitnami.is_none() {
            return;
        }
        let mounts = environment.text(Path::new("/proc/self/mountinfo"));
        let mounts = mounts.unwrap_or_default();
        let mut mount_points = mounts.lines().filter_map(|line| line.split(' ').nth(4));
        let has_volume = mount_points.any(|point| point != "/" && Path::new(BITNAMI_DATA).starts_with(point));
        // Earlier releases kept their data in the default directory, whatever was mounted.
        let has_data = environment.may_exist(&Path::new(DATA).join("meta.properties"));
        if has_volume && !has_data && !self.values().contains_key("log.dir") {
            self.add_default("log.dirs", BITNAMI_DATA);
        }
        if let Some(file) = config_file("kafka_jaas.conf", environment)
            && !self.values().contains_key(sasl::JAAS_TEXT)
        {
            self.add_default(sasl::JAAS_FILE, &file);
        }
    }
}

/// The folders in which Bitnami's image finds mounted files. The first one has precedence.
pub(super) fn config_folders(environment: &Environment) -> [PathBuf; 2] {
    let mounted = (environment.variable)(MOUNTED_FOLDER).filter(|folder| !folder.is_empty());
    let mounted = mounted.as_deref().unwrap_or("/bitnami/kafka/config");
    [mounted.into(), "/opt/bitnami/kafka/config".into()]
}

fn config_file(name: &str, environment: &Environment) -> Option<String> {
    let mut files = config_folders(environment)
        .map(|folder| folder.join(name))
        .into_iter();
    Some(
        files
            .find(|file| environment.may_exist(file))?
            .display()
            .to_string(),
    )
}

/// Removes the directory ids from a list of `ID@HOST:PORT:DIRECTORY`.
fn voters(controllers: &str) -> String {
    let voters = controllers.split(',').map(|one| match one.rsplit_once(':') {
        Some((voter, directory)) if directory.trim().parse::<u16>().is_err() => voter,
        Some(_) | None => one,
    });
    voters.collect::<Vec<_>>().join(",")
}

const MOUNTED_FOLDER: &str = "KAFKA_MOUNTED_CONF_DIR";
const BITNAMI_DATA: &str = "/bitnami/kafka/data";
