//! Typed access to resolved properties, for the structs that contain them.

use super::layers::{Layers, Overrides};
use super::property::Owner;
use super::scope::{self, Scope};
use super::table;
use super::value::Value;

/// Reads the properties of one owner by name. Names come only from the code.
pub(super) struct Reader<'a> {
    owner: Owner,
    layers: Layers<'a>,
    own: &'a Overrides,
    /// Prefixes whose properties override the plain ones, with the scope that a property needs for them. The
    /// strongest is first.
    prefixes: Vec<(Scope, String)>,
}

impl<'a> Reader<'a> {
    pub(super) fn broker(layers: Layers<'a>) -> Reader<'a> {
        // Brokers have no overrides above their layers. Any value will do here, because `resolve` ignores it.
        Reader {
            owner: Owner::Broker,
            layers,
            own: layers.layer(super::ConfigSource::StaticBroker),
            prefixes: Vec::new(),
        }
    }

    pub(super) fn of(owner: Owner, layers: Layers<'a>, own: &'a Overrides) -> Reader<'a> {
        Reader {
            owner,
            layers,
            own,
            prefixes: Vec::new(),
        }
    }

    /// The properties of a topic without overrides.
    pub(super) fn topic_defaults(&self) -> Reader<'a> {
        static NONE: Overrides = Overrides::new();
        Reader::of(Owner::Topic, self.layers, &NONE)
    }

    /// The broker's properties without those of its file.
    pub(super) fn without_file(&self) -> Reader<'a> {
        static NONE: Overrides = Overrides::new();
        Reader::broker(self.layers.with(super::ConfigSource::StaticBroker, &NONE))
    }

    /// A reader of the properties as they apply to one listener.
    pub(super) fn of_listener(&self, listener: &str) -> Reader<'a> {
        self.with_prefixes(vec![(Scope::Listener, scope::listener_prefix(listener))])
    }

    /// A reader of the properties as they apply to one SASL mechanism of a listener.
    pub(super) fn of_mechanism(&self, listener: &str, mechanism: &str) -> Reader<'a> {
        self.with_prefixes(vec![
            (Scope::Mechanism, scope::mechanism_prefix(listener, mechanism)),
            (Scope::Listener, scope::listener_prefix(listener)),
        ])
    }

    fn with_prefixes(&self, prefixes: Vec<(Scope, String)>) -> Reader<'a> {
        Reader {
            owner: self.owner,
            layers: self.layers,
            own: self.own,
            prefixes,
        }
    }

    pub(super) fn value(&self, name: &'static str) -> Option<Value> {
        let row = table::known(self.owner, name);
        let own = self.own_value(name);
        match row.scope {
            Scope::OnlyMechanism => own,
            Scope::Broker | Scope::Listener | Scope::Mechanism => {
                own.or_else(|| self.layers.resolve(self.owner, row, self.own))
            }
        }
    }

    /// Only the value that is set with a prefix.
    pub(super) fn own_value(&self, name: &'static str) -> Option<Value> {
        let row = table::known(self.owner, name);
        #[cfg(test)]
        tests::note(self.owner, row);
        let allowed = self.prefixes.iter().filter(|(scope, _)| row.scope.allows(*scope));
        let mut prefixed = allowed.map(|(_, prefix)| self.layers.set_as(&format!("{prefix}{name}"), row));
        prefixed.find_map(|value| value)
    }

    /// A number that is set for this listener, and not for all.
    pub(super) fn count_of_listener(&self, listener: &str, name: &'static str) -> Option<u32> {
        let row = table::known(self.owner, name);
        let own_name = format!("{}{name}", scope::listener_prefix(listener));
        match self.layers.set_as(&own_name, row)? {
            Value::Integer(number) => u32::try_from(number).ok(),
            _ => None,
        }
    }

    /// Whether somebody has chosen the broker's value, even if it equals the default.
    pub(super) fn is_set(&self, name: &'static str) -> bool {
        self.layers.iter().any(|(_, layer)| layer.contains_key(name))
    }

    pub(super) fn boolean(&self, name: &'static str) -> bool {
        matches!(self.value(name), Some(Value::Boolean(true)))
    }

    pub(super) fn text(&self, name: &'static str) -> Option<String> {
        match self.value(name) {
            Some(Value::Text(text)) => Some(text),
            _ => None,
        }
    }

    /// `None` also if it only has its default.
    pub(super) fn text_if_set(&self, name: &'static str) -> Option<String> {
        let text = self.text(name);
        self.layers.set_as(name, table::known(self.owner, name)).and(text)
    }

    pub(super) fn password(&self, name: &'static str) -> Option<String> {
        match self.value(name) {
            Some(Value::Password(text)) => Some(text),
            _ => None,
        }
    }

    pub(super) fn list(&self, name: &'static str) -> Option<Vec<String>> {
        match self.value(name) {
            Some(Value::List(elements)) => Some(elements),
            _ => None,
        }
    }

    pub(super) fn ratio(&self, name: &'static str) -> f64 {
        match self.value(name) {
            Some(Value::Double(ratio)) => ratio,
            _ => 0.0,
        }
    }

    /// `None`: unset.
    pub(super) fn integer(&self, name: &'static str) -> Option<i64> {
        match self.value(name) {
            Some(Value::Integer(number)) => Some(number),
            _ => None,
        }
    }

    /// A count or size. Negative values, if the row allows them, become 0.
    pub(super) fn count(&self, name: &'static str) -> u32 {
        u32::try_from(self.integer(name).unwrap_or(0).max(0)).unwrap_or(u32::MAX)
    }

    pub(super) fn i32(&self, name: &'static str) -> i32 {
        let number = self.integer(name).unwrap_or(0);
        i32::try_from(number).unwrap_or(if number < 0 { i32::MIN } else { i32::MAX })
    }

    /// A duration or size. Negative values, if the row allows them, become 0.
    pub(super) fn amount(&self, name: &'static str) -> u64 {
        self.limit(name).unwrap_or(0)
    }

    /// A duration or size that is unlimited if it is negative.
    pub(super) fn limit(&self, name: &'static str) -> Option<u64> {
        u64::try_from(self.integer(name)?).ok()
    }

    /// A duration or count that is unlimited at Java's largest long.
    pub(super) fn limit_below_max(&self, name: &'static str) -> Option<u64> {
        self.limit(name).filter(|value| *value < i64::MAX as u64)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::cell::RefCell;
    use std::collections::BTreeSet;

    use super::super::property::{Applies, Property};
    use super::super::rules::GROUP_BOUNDS;
    use super::super::{ConfigView, Settings, broker};
    use super::*;

    thread_local! {
        static READ: RefCell<BTreeSet<(&'static str, &'static str)>> = const { RefCell::new(BTreeSet::new()) };
    }

    pub(super) fn note(owner: Owner, row: &'static Property) {
        READ.with_borrow_mut(|read| {
            read.insert((word(owner), row.name));
            read.extend(
                row.synonyms
                    .iter()
                    .map(|synonym| (word(Owner::Broker), synonym.name)),
            );
        });
    }

    pub(in super::super) fn broker_properties_read_by(work: impl FnOnce()) -> BTreeSet<&'static str> {
        READ.with_borrow_mut(BTreeSet::clear);
        work();
        let read = READ.take().into_iter();
        let of_broker = read.filter(|(owner, _)| *owner == word(Owner::Broker));
        of_broker.map(|(_, name)| name).collect()
    }

    fn word(owner: Owner) -> &'static str {
        match owner {
            Owner::Broker => "broker",
            Owner::Topic => "topic",
            Owner::Group => "group",
            Owner::ClientMetrics => "client metrics",
        }
    }

    #[test]
    fn the_longest_prefix_wins_in_any_layer() {
        let file = [
            ("ssl.client.auth", "none"),
            ("listener.name.internal.ssl.client.auth", "required"),
            ("listener.name.internal.plain.ssl.client.auth", "requested"),
            ("listener.name.internal.num.partitions", "7"),
        ];
        let overrides = |pairs: &[(&str, &str)]| -> Overrides {
            let pairs = pairs.iter();
            pairs
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect()
        };
        let (file, dynamic) = (overrides(&file), overrides(&[("ssl.client.auth", "requested")]));
        let none = Overrides::new();
        let broker = Reader::broker(Layers::new(&dynamic, &none, &file));
        let client_auth = |reader: Reader<'_>| reader.text("ssl.client.auth").unwrap();
        assert_eq!(client_auth(broker.of_listener("EXTERNAL")), "requested");
        assert_eq!(client_auth(broker.of_listener("INTERNAL")), "required");
        // It is no property of mechanisms.
        assert_eq!(client_auth(broker.of_mechanism("INTERNAL", "PLAIN")), "required");
        assert_eq!(broker.of_listener("INTERNAL").count("num.partitions"), 1);
    }

    #[test]
    fn every_effective_property_is_read_by_a_view() {
        // The documentation must not claim that an unread property has an effect. `cargo xtask verify` checks
        // whether the fields of the structs are used.
        let elsewhere = [
            "broker.id",                           // becomes node.id before the views are built
            "ringlog.jaas.file",                   // becomes ringlog.jaas.text before the views are built
            "controller.quorum.voters",            // becomes ringlog.store before the views are built
            "controller.quorum.bootstrap.servers", // becomes ringlog.store before the views are built
            "remote.log.delete.on.disable",        // is only checked when the topic changes
            "ringlog.wanted.replicas",             // the cluster image has an index of it
            "config.providers",                    // changes other values before the views are built
        ];
        READ.with_borrow_mut(BTreeSet::clear);
        let mut settings = Settings::default();
        // The properties of a security protocol are read for listeners that use it.
        let listener = b"listeners=SASL_SSL://:1\nssl.keystore.location=k\nssl.keystore.password=p\n\
                         sasl.enabled.mechanisms=PLAIN,GSSAPI,OAUTHBEARER\n\
                         sasl.oauthbearer.jwks.endpoint.url=file:///k\n\
                         sasl.oauthbearer.expected.audience=a\nsasl.oauthbearer.expected.issuer=i\n\
                         listener.name.sasl_ssl.plain.sasl.jaas.config=\
                         org.apache.kafka.common.security.plain.PlainLoginModule required user_a=b;\n\
                         listener.name.sasl_ssl.gssapi.sasl.jaas.config=\
                         com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab=k principal=p;";
        settings.add_file(listener).unwrap();
        let bucket = b"ringlog.remote.url=s3://b\nringlog.remote.credentials=environment";
        settings.add_file(bucket).unwrap();
        settings.add_file(b"ringlog.schema.registry=true").unwrap();
        let zookeeper = b"ringlog.store=zookeeper://a:1\nzookeeper.ssl.client.enable=true";
        settings.add_file(zookeeper).unwrap();
        let broker = broker::read(settings);
        let none = Overrides::new();
        let view = ConfigView::new(&broker, &none, &none);
        view.topic(&none);
        view.election(&none);
        view.deletion(&none);
        view.cordoned_log_dirs();
        view.demoted_brokers();
        view.group(&none);
        view.dynamic();
        view.metrics_subscription(&none).unwrap();
        let read = READ.with_borrow(BTreeSet::clone);
        let applies = |owner| {
            let rows = table::rows(owner).filter(|row| row.applies == Applies::Yes);
            rows.map(move |row| (word(owner), row.name))
        };
        let claimed: BTreeSet<_> = [Owner::Broker, Owner::Topic, Owner::Group, Owner::ClientMetrics]
            .into_iter()
            .flat_map(applies)
            .collect();
        let bounds = GROUP_BOUNDS.iter();
        let bounds: Vec<&str> = bounds
            .flat_map(|(_, min, max)| min.iter().chain(max).copied())
            .collect();
        let unread = claimed
            .difference(&read)
            .filter(|(_, name)| !elsewhere.contains(name) && !bounds.contains(name));
        let unread: Vec<_> = unread.collect();
        assert!(unread.is_empty(), "claimed, but not read: {unread:?}");
    }
}
