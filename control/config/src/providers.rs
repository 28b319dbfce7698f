//! Kafka's config providers (KIP-421): `${provider:path:key}` in a value stands for a secret in a file or a variable.
//!
//! Only the settings of a start are resolved. Otherwise a client that may alter configs could read the broker's files.

use std::path::{Component, Path, PathBuf};

use regex::Regex;

use super::environment::Environment;
use super::error::ConfigError;
use super::layers::Overrides;
use super::properties;

pub(super) const PROVIDERS: &str = "config.providers";

const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
const CLASS: &str = "class";
const ALLOWED_PATHS: &str = "param.allowed.paths";
const ALLOWED_VARIABLES: &str = "param.allowlist.pattern";

/// The providers that some settings declare.
pub(super) struct Providers<'a>(pub &'a Overrides);

enum Class {
    /// A property of a file.
    File,
    /// A whole file of a directory.
    Directory,
    EnvVar,
}

impl Providers<'_> {
    /// The errors of providers that cannot be used.
    pub fn errors(&self) -> Vec<ConfigError> {
        let errors = self.names().filter_map(|provider| self.class(provider).err());
        errors.map(ConfigError::Conflict).collect()
    }

    /// Whether the property configures one of the providers.
    pub fn has_property(&self, name: &str) -> bool {
        let parts = [CLASS, ALLOWED_PATHS, ALLOWED_VARIABLES];
        self.names()
            .any(|provider| parts.iter().any(|part| name == property(provider, part)))
    }

    /// The value of a property with its references replaced. What they stand for is not searched for more of them. Text that
    /// names no provider stays, as in Kafka.
    pub fn resolve(&self, name: &str, value: &str, environment: &Environment) -> Result<String, ConfigError> {
        let (mut resolved, mut rest) = (String::new(), value);
        while let Some((before, inside)) = rest.split_once("${")
            && let Some((reference, after)) = inside.split_once('}')
        {
            resolved.push_str(before);
            match reference.split_once(':') {
                Some((provider, place)) if self.names().any(|known| known == provider) => {
                    let found = self.find(provider, place, environment);
                    let found = found.map_err(|why| ConfigError::Conflict(format!("{name}: {why}")))?;
                    resolved.push_str(&found);
                    rest = after;
                }
                _ => {
                    resolved.push_str("${");
                    rest = inside;
                }
            }
        }
        Ok(resolved + rest)
    }

    /// The file that a value stands for, if it is nothing but one reference to a whole file.
    pub fn whole_file(&self, value: &str) -> Option<PathBuf> {
        let reference = value.trim().strip_prefix("${")?.strip_suffix('}')?;
        let (provider, place) = reference.split_once(':').filter(|_| !reference.contains('}'))?;
        let (path, file) = place.split_once(':')?;
        let is_declared = self.names().any(|known| known == provider);
        let is_directory = is_declared && matches!(self.class(provider), Ok(Class::Directory));
        is_directory.then_some(self.allowed_path(provider, path).ok()?.join(file))
    }

    /// `place` is `path:key` or `key`.
    fn find(&self, provider: &str, place: &str, environment: &Environment) -> Result<String, String> {
        match (
            self.class(provider)?,
            place.split_once(':').unwrap_or(("", place)),
        ) {
            (Class::EnvVar, ("", variable)) => {
                self.check_variable(provider, variable)?;
                (environment.variable)(variable).ok_or_else(|| format!("the variable {variable} is not set"))
            }
            (Class::EnvVar, _) => Err(format!("expected ${{{provider}:VARIABLE}}")),
            (Class::File | Class::Directory, ("", _)) => Err(format!("expected ${{{provider}:PATH:KEY}}")),
            (Class::File, (path, key)) => {
                let text = environment.text(&self.allowed_path(provider, path)?)?;
                let entries =
                    properties::parse(text.as_bytes()).map_err(|error| format!("{path}: {error}"))?;
                let last = entries.into_iter().rfind(|entry| entry.name == key);
                last.map(|entry| entry.value)
                    .ok_or_else(|| format!("{path} has no property {key}"))
            }
            (Class::Directory, (_, file)) if file.contains('/') => {
                Err(format!("{file} is not the name of a file"))
            }
            (Class::Directory, (path, file)) => {
                environment.text(&self.allowed_path(provider, path)?.join(file))
            }
        }
    }

    fn class(&self, provider: &str) -> Result<Class, String> {
        match self
            .value(provider, CLASS)
            .and_then(|class| class.strip_prefix(PACKAGE))
        {
            Some("FileConfigProvider") => Ok(Class::File),
            Some("DirectoryConfigProvider") => Ok(Class::Directory),
            Some("EnvVarConfigProvider") => Ok(Class::EnvVar),
            _ => Err(format!(
                "{} must be {PACKAGE}FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider: other classes \
                 run in Java only",
                property(provider, CLASS)
            )),
        }
    }

    fn allowed_path(&self, provider: &str, path: &str) -> Result<PathBuf, String> {
        let Some(allowed) = self.value(provider, ALLOWED_PATHS) else {
            return Ok(path.into());
        };
        let path = normalized(path);
        let mut allowed = allowed.split(',').map(|folder| normalized(folder.trim()));
        match allowed.any(|folder| folder.is_absolute() && path.starts_with(&folder)) {
            true => Ok(path),
            false => Err(format!(
                "{} is not in {}",
                path.display(),
                property(provider, ALLOWED_PATHS)
            )),
        }
    }

    fn check_variable(&self, provider: &str, variable: &str) -> Result<(), String> {
        let Some(pattern) = self.value(provider, ALLOWED_VARIABLES) else {
            return Ok(());
        };
        let name = property(provider, ALLOWED_VARIABLES);
        let whole =
            Regex::new(&format!("^(?:{pattern})$")).map_err(|_| format!("{name} is not a valid pattern"))?;
        match whole.is_match(variable) {
            true => Ok(()),
            false => Err(format!("the variable {variable} does not match {name}")),
        }
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        let names = self.0.get(PROVIDERS).map_or("", String::as_str).split(',');
        names.map(str::trim).filter(|name| !name.is_empty())
    }

    fn value(&self, provider: &str, part: &str) -> Option<&str> {
        let value = self.0.get(&property(provider, part))?.trim();
        (!value.is_empty()).then_some(value)
    }
}

fn property(provider: &str, part: &str) -> String {
    format!("{PROVIDERS}.{provider}.{part}")
}

/// The path without `..`, with which it could leave an allowed directory.
fn normalized(path: &str) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in Path::new(path).components() {
        match component {
            Component::ParentDir => drop(normal.pop()),
            other => normal.push(other),
        }
    }
    normal
}

#[cfg(test)]
pub(super) mod tests {
    use std::io;

    use super::super::{BrokerConfig, Settings};
    use super::*;

    pub const ENVIRONMENT: Environment = Environment {
        read: |path| match path.to_str() {
            Some("/secrets/all") => {
                Ok(b"\xef\xbb\xbfpassword=old\npassword=geheim\nnested=${e:RACK}".to_vec())
            }
            Some("/secrets/whole" | "/etc/shadow") => Ok(b"one\ntwo\n".to_vec()),
            _ => Err(io::ErrorKind::NotFound.into()),
        },
        variable: |name| matches!(name, "RACK" | "RACK_KEY").then(|| "7".to_owned()),
    };

    pub const DECLARED: &str = "config.providers=f, d,e\n\
        config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
        config.providers.f.param.allowed.paths=/opt,/secrets\n\
        config.providers.d.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n\
        config.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
        config.providers.e.param.allowlist.pattern=RACK|ZONE\n";

    fn resolved(rest: &str) -> Result<Settings, String> {
        let mut settings = Settings::default();
        settings.add_file(format!("{DECLARED}{rest}").as_bytes()).unwrap();
        settings
            .resolve(&ENVIRONMENT)
            .map_err(|error| error.to_string())?;
        Ok(settings)
    }

    fn rack(value: &str) -> Result<String, String> {
        Ok(resolved(&format!("broker.rack={value}"))?.values()["broker.rack"].clone())
    }

    /// Breaks in production: the broker takes a reference for the password.
    #[test]
    fn references_are_replaced() {
        for (value, expected) in [
            ("${f:/secrets/all:password}", "geheim"),
            ("${d:/secrets:whole}", "one\ntwo\n"),
            ("a-${e:RACK}-${e::RACK}}", "a-7-7}"),
            ("${f:/secrets/all:nested}", "${e:RACK}"),
            (
                "${other:a} ${RACK} ${ ${e:RACK} ${e:RACK",
                "${other:a} ${RACK} ${ 7 ${e:RACK",
            ),
        ] {
            assert_eq!(rack(value).as_deref(), Ok(expected), "{value}");
        }
        let (config, warnings) = BrokerConfig::from_settings(resolved("node.id=${e:RACK}").unwrap()).unwrap();
        assert_eq!((config.node_id, warnings), (7, Vec::new()));
    }

    #[test]
    fn what_cannot_be_resolved_is_an_error() {
        for (value, why) in [
            ("${f:/secrets/all:other}", "/secrets/all has no property other"),
            ("${f:/secrets/none:a}", "cannot read /secrets/none"),
            (
                "${f:/secrets/../etc/shadow:one}",
                "/etc/shadow is not in config.providers.f.param.allowed.paths",
            ),
            ("${f:/secrets2/all:a}", "/secrets2/all is not in"),
            ("${f:password}", "expected ${f:PATH:KEY}"),
            (
                "${d:/secrets:/etc/shadow}",
                "/etc/shadow is not the name of a file",
            ),
            ("${e:ZONE}", "the variable ZONE is not set"),
            ("${e:RACK_KEY}", "the variable RACK_KEY does not match"),
            ("${e:/a:RACK}", "expected ${e:VARIABLE}"),
        ] {
            let error = rack(value).unwrap_err();
            assert!(
                error.starts_with(&format!("line 7: broker.rack: {why}")),
                "{error}"
            );
        }
        let foreign = resolved("config.providers.e.class=com.example.Vault").unwrap();
        let error = BrokerConfig::from_settings(foreign)
            .map(drop)
            .unwrap_err()
            .to_string();
        assert!(error.starts_with("config.providers.e.class must be"), "{error}");
    }
}
