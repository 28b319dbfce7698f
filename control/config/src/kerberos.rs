//! With which key a listener accepts Kerberos, and how it names the clients.

use super::error::ConfigError;
use super::jaas::LoginModule;
use super::read::Reader;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KerberosSettings {
    /// `service/host@REALM`: clients ask for a ticket with this name.
    pub principal: String,
    /// The file with its key.
    pub keytab: String,
    /// `sasl.kerberos.principal.to.local.rules`.
    pub local_name_rules: Vec<String>,
}

const SERVICE: &str = "sasl.kerberos.service.name";

/// Options of Java's `Krb5LoginModule`. All but three concern tickets or questions, of which a broker has none.
const OPTIONS: [&str; 17] = [
    "useKeyTab",
    "keyTab",
    "principal",
    "serviceName",
    "storeKey",
    "useTicketCache",
    "ticketCache",
    "renewTGT",
    "doNotPrompt",
    "refreshKrb5Config",
    "isInitiator",
    "useFirstPass",
    "tryFirstPass",
    "storePass",
    "clearPass",
    "debug",
    "noAddresses",
];

pub(super) fn is_option(key: &str) -> bool {
    OPTIONS.contains(&key)
}

impl KerberosSettings {
    /// `settings` are those of the listener, and `jaas` is the name of the property that has the module.
    pub(super) fn new(
        settings: &Reader<'_>,
        jaas: &str,
        module: Option<LoginModule>,
    ) -> Result<KerberosSettings, ConfigError> {
        let mut options = module.unwrap_or_default().options;
        let uses_keytab = options
            .get("useKeyTab")
            .is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let (Some(keytab), Some(principal), true) =
            (options.remove("keyTab"), options.remove("principal"), uses_keytab)
        else {
            return Err(ConfigError::Conflict(format!(
                "GSSAPI needs a key: set {jaas} to `{MODULE} required useKeyTab=true keyTab=\"FILE\" \
                 principal=\"kafka/HOST@REALM\";`, or sasl.enabled.mechanisms to other mechanisms."
            )));
        };
        // Clients use the name of the service to ask for a ticket, so another one helps nobody.
        let service = principal.split(['/', '@']).next().unwrap_or_default();
        let names = [
            (SERVICE, settings.text(SERVICE)),
            ("serviceName", options.remove("serviceName")),
        ];
        for (property, name) in names {
            if let Some(name) = name.filter(|name| name != service) {
                return Err(ConfigError::Conflict(format!(
                    "{property} is {name}, but the principal in {jaas} is {principal}."
                )));
            }
        }
        Ok(KerberosSettings {
            principal,
            keytab,
            local_name_rules: settings
                .list("sasl.kerberos.principal.to.local.rules")
                .unwrap_or_default(),
        })
    }
}

pub(super) const MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule";

#[cfg(test)]
mod tests {
    use super::super::{BrokerConfig, Settings};
    use super::*;

    const LISTENER: &str = "listeners=IN://127.0.0.1:1\nlistener.security.protocol.map=IN:SASL_PLAINTEXT\n";

    fn start(options: &str, rest: &str) -> Result<KerberosSettings, String> {
        let mut settings = Settings::default();
        let jaas = format!("listener.name.in.gssapi.sasl.jaas.config={MODULE} required {options};");
        settings
            .add_file(format!("{LISTENER}{jaas}\n{rest}").as_bytes())
            .unwrap();
        let (mut config, _) = BrokerConfig::from_settings(settings).map_err(|error| error.to_string())?;
        let sasl = config.listeners.security.remove("IN").unwrap().sasl.unwrap();
        Ok(sasl.kerberos.unwrap())
    }

    const KEY: &str =
        r#"useKeyTab=true storeKey=true keyTab="/etc/kafka.keytab" principal="kafka/a.example@EXAMPLE""#;

    /// GSSAPI is the default mechanism.
    #[test]
    fn the_key_comes_from_the_jaas_configuration() {
        let rules = "sasl.kerberos.principal.to.local.rules=RULE:[1:$1@$0](.*@X)s/@.*//,DEFAULT";
        let settings = start(KEY, &format!("sasl.kerberos.service.name=kafka\n{rules}")).unwrap();
        assert_eq!(
            settings,
            KerberosSettings {
                principal: "kafka/a.example@EXAMPLE".to_owned(),
                keytab: "/etc/kafka.keytab".to_owned(),
                local_name_rules: vec!["RULE:[1:$1@$0](.*@X)s/@.*//".to_owned(), "DEFAULT".to_owned()],
            }
        );
        assert_eq!(start(KEY, "").unwrap().local_name_rules, ["DEFAULT"]);
    }

    #[test]
    fn settings_without_a_usable_key_are_refused() {
        let refused = |options: &str, rest: &str, reason: &str| {
            let error = start(options, rest).unwrap_err();
            assert!(error.contains(reason), "{error}");
        };
        refused(
            "useKeyTab=true keyTab=a",
            "",
            "listener.name.in.gssapi.sasl.jaas.config",
        );
        refused("keyTab=a principal=b", "", "useKeyTab=true");
        refused("keytab=a principal=b", "", "GSSAPI needs a key");
        refused(KEY, "sasl.kerberos.service.name=other", "the principal");
        refused(&format!("{KEY} serviceName=other"), "", "serviceName is other");
    }
}
