//! The options of one declaration, as names and values to print.

use prost_reflect::{DescriptorPool, Kind, MessageDescriptor};

use super::limits::{Budget, MAX_BRACKET_DEPTH};
use super::record::{Datum, Member, Record};
use super::{options, scalar};

pub(super) type Setting = (String, Literal);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Literal {
    Atom(String),
    List(Vec<Literal>),
    Message(Vec<Setting>),
}

/// Declared options come by number, because a descriptor has no other order. The others follow as written.
pub(super) fn read(
    kind: &str,
    encoded: &[u8],
    pool: &DescriptorPool,
    budget: &mut Budget,
) -> Result<Vec<Setting>, String> {
    let mut settings = Vec::new();
    if encoded.is_empty() {
        return Ok(settings);
    }
    let (known, written) = options::split(encoded)?;
    for (member, values) in Record::read(&options::declaration(pool, kind)?, &[&known], budget)?
        .0
        .values()
    {
        let name = match member {
            Member::Field(field) => field.name().to_owned(),
            Member::Extension(extension) => format!("({})", extension.full_name()),
        };
        budget.spend(name.len() * values.len())?;
        settings.extend(
            literals(member, values, 0, budget)?
                .into_iter()
                .map(|value| (name.clone(), value)),
        );
    }
    for option in written {
        let parts = option.name.iter().map(|part| match part.is_extension {
            true => format!("({})", part.name_part),
            false => part.name_part.clone(),
        });
        settings.push((
            parts.collect::<Vec<_>>().join("."),
            Literal::Atom(options::written_value(&option)),
        ));
    }
    Ok(settings)
}

fn literals(
    member: &Member,
    values: &[Datum<'_>],
    depth: usize,
    budget: &mut Budget,
) -> Result<Vec<Literal>, String> {
    let kind = member.kind();
    let mut literals = Vec::new();
    for datum in values {
        let atom = match (datum, &kind) {
            (Datum::Message(parts), Kind::Message(message)) => {
                literals.push(Literal::Message(fields(message, parts, depth + 1, budget)?));
                continue;
            }
            (Datum::Message(_), _) => continue,
            (Datum::Integer(number), Kind::Enum(declared)) => declared
                .get_value(*number as i32)
                .map_or_else(|| number.to_string(), |value| value.name().to_owned()),
            (Datum::Integer(number), _) => number.to_string(),
            (Datum::Bool(value), _) => value.to_string(),
            (Datum::Float(value), _) => scalar::float_literal(format!("{value:?}")),
            (Datum::Double(value), _) => scalar::float_literal(format!("{value:?}")),
            (Datum::Bytes(bytes), _) => scalar::quoted(bytes),
        };
        budget.spend(atom.len())?;
        literals.push(Literal::Atom(atom));
    }
    if member.map_entry().is_some() {
        literals.sort();
    }
    Ok(literals)
}

fn fields(
    message: &MessageDescriptor,
    parts: &[&[u8]],
    depth: usize,
    budget: &mut Budget,
) -> Result<Vec<Setting>, String> {
    if depth > MAX_BRACKET_DEPTH {
        return Err(format!(
            "an option is nested deeper than {MAX_BRACKET_DEPTH} levels"
        ));
    }
    let mut settings = Vec::new();
    for (member, values) in Record::read(message, parts, budget)?.0.values() {
        // Libraries differ in whether they write a value that is the default, above all in a map's entry.
        if let Member::Field(field) = member
            && !member.is_repeated()
            && !field.supports_presence()
            && values[..] == [Datum::absent(&field.kind())]
        {
            continue;
        }
        let name = match (member, member.kind()) {
            (Member::Field(field), Kind::Message(group)) if field.is_group() => group.name().to_owned(),
            _ => member.name().to_owned(),
        };
        budget.spend(name.len())?;
        let mut literals = literals(member, values, depth, budget)?;
        let value = if member.is_repeated() {
            Some(Literal::List(literals))
        } else {
            literals.pop()
        };
        settings.extend(value.map(|value| (name, value)));
    }
    Ok(settings)
}
