//! The text for consumers: `map<key, value>` where the stored text declares the entry, which protoc and Go's protocompile reject.

use std::collections::BTreeMap;

use super::names::{entry_name, join};
use super::print;
use super::tree::{DEFAULT, FieldKind, File, JSON_NAME, Label, Message, option};
use super::types::{Kind, MessageId, Types};

/// `None` if no entry can be replaced.
pub(super) fn text(mut file: File, types: &Types) -> Option<String> {
    let mut use_counts = BTreeMap::new();
    let fields = types.messages.iter().flat_map(|message| message.fields.iter());
    for member in fields.chain(types.extensions.values()) {
        if let Kind::Message(id) = member.kind {
            *use_counts.entry(id).or_insert(0_usize) += 1;
        }
    }
    if !replace_entries(types, &use_counts, &file.package, &mut file.body) {
        return None;
    }
    print::stored(&file).ok()
}

/// Records name a nested message by its position, so an entry stays if another message follows it. Returns whether `body` has changed.
fn replace_entries(
    types: &Types,
    use_counts: &BTreeMap<MessageId, usize>,
    scope: &str,
    body: &mut Message,
) -> bool {
    let mut has_changed = false;
    for message in &mut body.messages {
        let inner = join(scope, &message.name);
        has_changed |= replace_entries(types, use_counts, &inner, message);
    }
    let mut lists: BTreeMap<_, _> = (body.fields.iter_mut())
        .filter(|field| field.label == Some(Label::Repeated) && option(&field.options, DEFAULT).is_none())
        .map(|field| (entry_name(&field.name), field))
        .collect();
    while let Some(last) = body.messages.last()
        && has_only_implied_options(last)
        && let Some(field) = lists.remove(&*last.name)
        && let Some(entry) = types.find_message(&join(scope, &last.name))
        && let Some(parts) = types.map_parts(Kind::Message(entry.id))
        && use_counts.get(&entry.id) == Some(&1)
        && matches!(&field.kind, FieldKind::Named(name) if types.resolve(scope, name) == Some(Kind::Message(entry.id)))
    {
        let names = parts.each_ref().map(|part| types.qualified(part.kind).into());
        field.label = None;
        field.kind = FieldKind::Map(Box::new(names));
        body.messages.pop();
        has_changed = true;
    }
    has_changed
}

/// A map has no place for other options, such as the tags that select the fields to encrypt.
fn has_only_implied_options(entry: &Message) -> bool {
    let mut settings = entry.fields.iter().flat_map(|field| &field.options);
    entry.options.len() == 1 && settings.all(|setting| *setting.name == *JSON_NAME)
}
