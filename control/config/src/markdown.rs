//! Generates `docs/reference/configuration.md`.

use std::fmt::Write;

use super::property::{Applies, Owner, Property, Update};
use super::providers::PROVIDERS;
use super::scope::Scope;
use super::section::without_effect::{SIZES, why_harmless};
use super::table;

/// The whole page. It is committed; update it with `cargo run -p config --example config_doc >
/// docs/reference/configuration.md`.
pub fn markdown() -> String {
    let mut contents = Vec::new();
    let (mut effective, mut without_effect) = (String::new(), String::new());
    // Many sections have the same reason to ignore properties, so their rows share one table.
    let mut sizes: Vec<&Property> = Vec::new();
    for section in table::sections() {
        let documented = section.rows.iter().filter(|row| !row.internal);
        let (ignored, used): (Vec<&Property>, Vec<&Property>) =
            documented.partition(|row| matches!(row.applies, Applies::AcceptedNoEffect(_)));
        let (title, intro) = (section.title, section.intro);
        // Writing to a String cannot fail.
        if !used.is_empty() {
            contents.push(link(title));
            let _ = write!(
                effective,
                "\n## {title}\n\n{intro}\n\n{}",
                rows(section.owner, &used)
            );
        }
        if why_harmless(title) == SIZES {
            sizes.extend(ignored);
        } else if !ignored.is_empty() {
            let _ = write!(without_effect, "\n### {title}\n\n");
            if used.is_empty() {
                let _ = write!(without_effect, "{intro} ");
            }
            let _ = write!(without_effect, "{}\n\n", why_harmless(title));
            without_effect.push_str(&rows(section.owner, &ignored));
        }
    }
    let _ = write!(without_effect, "\n### Queues, buffers and waits\n\n{SIZES}\n\n");
    without_effect.push_str(&rows(Owner::Broker, &sizes));
    contents.push(link(WITHOUT_EFFECT));
    let contents = contents.join(",\n");
    format!(
        "{INTRO}\nContents:\n{contents}.\n{effective}\n## {WITHOUT_EFFECT}\n\n{WITHOUT_EFFECT_INTRO}{without_effect}"
    )
}

const INTRO: &str = "\
# Configuration

<!-- Generated from the property table (control/config/src/section): cargo run -p config --example config_doc -->

`ringlog serve --config FILE` reads Kafka's `server.properties`, with the names and units of Kafka 4.4. `--set NAME=VALUE`
and the flags named below override it. ringlog's own properties begin with `ringlog.`. The broker warns about unknown names and
ignores them. If a property has an invalid value, the broker does not start, and lists all such values with their lines. The exceptions are
`cordoned.log.dirs` and `log.remote.copy.lag.*`: it warns about their invalid values, and ignores those. In a container,
[variables](../start/install.md#variables) set properties, too.

`ringlog config` and `kafka-configs.sh` can change some properties while the broker runs: those marked *broker* for single brokers, and
those marked *all brokers* also as the default of all. Topic and group properties can be changed for each topic and group. Order of
precedence: topic or group, broker, all brokers, file, default.

Some properties can be set for one listener, as `listener.name.<listener>.<property>`, or for one SASL mechanism of it, as
`listener.name.<listener>.<mechanism>.<property>`, with both names in lower case. Such a value has precedence over that of all listeners.

A default is Kafka's, unless its row says that it differs. *Rejected* means that only the default is accepted, because the feature does
not exist. Kafka's properties that ringlog accepts and ignores are listed [at the end](#properties-without-effect).
";

const WITHOUT_EFFECT: &str = "Properties without effect";

const WITHOUT_EFFECT_INTRO: &str = "\
These properties are accepted, so that existing files and tools work, but they do nothing. None of them decides what the cluster is, who
gets in, or what is encrypted. Each row gives the reason, then the meaning in Kafka. Their values must still be valid. At its start, the
broker warns about each one that its configuration sets to another value than the default.
";

/// A link to a heading of this page.
fn link(title: &str) -> String {
    let anchor = title.to_lowercase().replace(['(', ')'], "").replace(' ', "-");
    format!("[{title}](#{anchor})")
}

/// One table. The lists of released properties are made from the rows that begin with a name in backticks.
fn rows(owner: Owner, properties: &[&Property]) -> String {
    let changes = match owner {
        Owner::Broker => "Change",
        Owner::Topic | Owner::Group | Owner::ClientMetrics => "Inherits from",
    };
    let mut text =
        format!("| Property | Type | Default | Allowed | {changes} | Meaning |\n|---|---|---|---|---|---|\n");
    for row in properties {
        let unit = row.unit.name();
        let kind = row.kind.name().to_ascii_lowercase();
        let kind = if unit.is_empty() {
            kind
        } else {
            format!("{kind}, {unit}")
        };
        let change = match owner {
            Owner::Broker => change(row).to_owned(),
            Owner::Topic | Owner::Group | Owner::ClientMetrics => {
                row.synonyms.first().map_or_else(String::new, |s| code(s.name))
            }
        };
        let _ = writeln!(
            text,
            "| {} | {kind} | {} | {} | {change} | {} |",
            code(row.name),
            default(row),
            escaped(&row.bounds.to_string()),
            meaning(row)
        );
    }
    text
}

fn change(row: &Property) -> &'static str {
    match row.update {
        // DescribeConfigs calls it dynamic, as Kafka does, but `alter` rejects a change.
        _ if row.name == PROVIDERS => "restart",
        Update::ReadOnly => "restart",
        Update::PerBroker => "broker",
        Update::ClusterWide => "all brokers",
        Update::DynamicOnly => "all brokers, not in a file",
        Update::ClusterOnly => "all brokers, not a single one",
    }
}

fn default(row: &Property) -> String {
    match row.default {
        None => "unset".to_owned(),
        Some("") => "empty".to_owned(),
        Some(text) => code(text),
    }
}

fn meaning(row: &Property) -> String {
    let mut text = String::new();
    match row.applies {
        Applies::Yes => {}
        Applies::AcceptedNoEffect(reason) => text.push_str(&format!("**No effect**: {reason}. ")),
        Applies::RefusedUnlessDefault(reason) => text.push_str(&format!("**Rejected**: {reason}. ")),
    }
    text.push_str(row.documentation);
    if row.applies == Applies::Yes {
        text.push_str(match row.scope {
            Scope::Broker => "",
            Scope::Listener => " Can be set per listener.",
            Scope::Mechanism => " Can be set per listener and SASL mechanism.",
            Scope::OnlyMechanism => " Must be set per listener and SASL mechanism.",
        });
    }
    if let Some(flag) = row.flag {
        text.push_str(&format!(" Flag: {}.", code(flag)));
    }
    if let Some(difference) = row.differs {
        let kafka = match difference.kafka_default {
            "" => "Kafka's default is empty".to_owned(),
            "unset" => "Kafka has no default".to_owned(),
            text => format!("Kafka's default is {}", code(text)),
        };
        text.push_str(&format!(" {kafka}. ringlog differs because {}.", difference.why));
    }
    escaped(&text)
}

fn code(text: &str) -> String {
    format!("`{text}`")
}

/// Markdown reads `<` as the start of a tag, except between backticks, where it shows an entity as written.
fn escaped(text: &str) -> String {
    let parts = text.split('`').enumerate().map(|(at, part)| match at % 2 {
        0 => part.replace('<', "&lt;"),
        _ => part.to_owned(),
    });
    Vec::from_iter(parts).join("`").replace('|', "\\|")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn committed_page_matches_the_table() {
        let checked_in = include_str!("../../../docs/reference/configuration.md");
        assert!(
            checked_in == markdown(),
            "renew it: cargo run -p config --example config_doc > docs/reference/configuration.md"
        );
    }

    /// An operator who finds a property in the first part must be able to rely on it. None may vanish from the page.
    #[test]
    fn each_property_is_listed_once_and_in_the_part_of_its_effect() {
        let page = markdown();
        let (first, last) = page.split_once("\n## Properties without effect\n").unwrap();
        for (part, is_ignored) in [(first, false), (last, true)] {
            let listed = part
                .lines()
                .filter_map(|line| line.strip_prefix("| `")?.split('`').next());
            let expected = table::sections()
                .iter()
                .flat_map(|section| section.rows)
                .filter(|row| {
                    !row.internal && matches!(row.applies, Applies::AcceptedNoEffect(_)) == is_ignored
                })
                .map(|row| row.name);
            let (mut listed, mut expected) = (Vec::from_iter(listed), Vec::from_iter(expected));
            listed.sort_unstable();
            expected.sort_unstable();
            assert_eq!(listed, expected);
        }
    }
}
