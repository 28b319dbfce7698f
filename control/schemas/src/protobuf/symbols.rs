//! The packages and types that a schema and its imports declare.

use std::collections::BTreeMap;

use super::limits::{Budget, MAX_NAME_BYTES, TOKEN_COST, excerpt};
use super::model::{Enum, File, Message, join};

#[derive(Default)]
pub(super) struct Symbols(BTreeMap<String, Symbol>);

#[derive(Clone, Copy)]
pub(super) struct Symbol {
    pub kind: SymbolKind,
    /// The position of the declaring file in the order of linking.
    pub file: usize,
    /// The length of that file's package name.
    package_bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SymbolKind {
    Package,
    Message,
    Enum,
    Service,
}

impl Symbols {
    pub(super) fn declare(&mut self, file: &File, index: usize, budget: &mut Budget) -> Result<(), String> {
        let package = file.package();
        let symbol = Symbol {
            kind: SymbolKind::Package,
            file: index,
            package_bytes: package.len(),
        };
        if !package.is_empty() {
            let mut scope = String::new();
            for part in package.split('.') {
                scope = self.insert(&scope, part, symbol, budget)?;
            }
        }
        for service in &file.services {
            self.insert(
                package,
                &service.name,
                Symbol {
                    kind: SymbolKind::Service,
                    ..symbol
                },
                budget,
            )?;
        }
        self.declare_types(package, &file.messages, &file.enums, symbol, budget)
    }

    /// The message or enum that `name` means in `scope`, with its full name.
    pub(super) fn resolve(
        &self,
        scope: &str,
        name: &str,
        budget: &mut Budget,
    ) -> Result<(String, Symbol), String> {
        for candidate in candidates(scope, name) {
            budget.spend(candidate.len())?;
            if let Some(&symbol) = self.0.get(&candidate)
                && matches!(symbol.kind, SymbolKind::Message | SymbolKind::Enum)
            {
                return Ok((candidate, symbol));
            }
        }
        Err(format!("unknown type {}", excerpt(name)))
    }

    /// The name that people write in `scope` for the type `.full.name`: relative inside `package`, else with
    /// its package. The leading dot stays if protoc would find something else first.
    pub(super) fn shorten<'a>(&self, package: &str, scope: &str, qualified: &'a str) -> &'a str {
        let full = qualified.trim_start_matches('.');
        let is_local = self
            .0
            .get(full)
            .is_some_and(|symbol| &full[..symbol.package_bytes] == package);
        let encloses = |outer: &&str| full.strip_prefix(outer).is_some_and(|rest| rest.starts_with('.'));
        let base = scopes(scope)
            .find(encloses)
            .filter(|_| is_local)
            .unwrap_or_default();
        let short = full[base.len()..].trim_start_matches('.');
        let first = short.split('.').next().unwrap_or(short);
        let mut inner_scopes = scopes(scope).take_while(|inner| inner.len() > base.len());
        let is_hidden = inner_scopes.any(|inner| self.0.contains_key(&join(inner, first)));
        if is_hidden || KEYWORDS.split_whitespace().any(|word| word == first) {
            qualified
        } else {
            short
        }
    }

    fn declare_types(
        &mut self,
        scope: &str,
        messages: &[Message],
        enums: &[Enum],
        symbol: Symbol,
        budget: &mut Budget,
    ) -> Result<(), String> {
        for message in messages {
            let name = self.insert(
                scope,
                &message.name,
                Symbol {
                    kind: SymbolKind::Message,
                    ..symbol
                },
                budget,
            )?;
            self.declare_types(&name, &message.messages, &message.enums, symbol, budget)?;
        }
        for declared in enums {
            self.insert(
                scope,
                &declared.name,
                Symbol {
                    kind: SymbolKind::Enum,
                    ..symbol
                },
                budget,
            )?;
        }
        Ok(())
    }

    fn insert(
        &mut self,
        scope: &str,
        name: &str,
        symbol: Symbol,
        budget: &mut Budget,
    ) -> Result<String, String> {
        let full = full_name(scope, name, budget)?;
        match self.0.insert(full.clone(), symbol) {
            Some(old) if old.kind != SymbolKind::Package || symbol.kind != SymbolKind::Package => {
                Err(format!("{full} is defined twice"))
            }
            _ => Ok(full),
        }
    }
}

/// Checks a declared name, and pays for the copies of its full name.
pub(super) fn full_name(scope: &str, name: &str, budget: &mut Budget) -> Result<String, String> {
    let is_identifier = name.starts_with(|first: char| !first.is_ascii_digit())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !is_identifier {
        return Err(format!("invalid name {}", excerpt(name)));
    }
    let full = join(scope, name);
    if full.len() > MAX_NAME_BYTES {
        return Err(format!(
            "the name {} is longer than {MAX_NAME_BYTES} bytes",
            excerpt(&full)
        ));
    }
    budget.spend(TOKEN_COST + 2 * full.len())?;
    Ok(full)
}

/// The full names that `name` can mean in `scope`, innermost first.
pub(super) fn candidates<'a>(scope: &'a str, name: &'a str) -> impl Iterator<Item = String> + 'a {
    let (scope, name) = name.strip_prefix('.').map_or((scope, name), |full| ("", full));
    scopes(scope).map(move |outer| join(outer, name))
}

/// `a.b`, `a`, and the root.
fn scopes(scope: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(scope), |inner| {
        (!inner.is_empty()).then(|| inner.rsplit_once('.').map_or("", |(outer, _)| outer))
    })
}

/// Words that do not mean a type's name at the start of a field or of an argument.
const KEYWORDS: &str = "bool bytes double enum extend extensions fixed32 fixed64 float group int32 int64 map
    message oneof option optional repeated required reserved sfixed32 sfixed64 sint32 sint64 stream string
    uint32 uint64";
