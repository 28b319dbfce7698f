//! Full names, and the scopes in which a relative name is searched.

/// The full name of `name` in a package or message.
pub(super) fn join(scope: &str, name: &str) -> String {
    if scope.is_empty() {
        name.to_owned()
    } else {
        format!("{scope}.{name}")
    }
}

/// The full names that `name` can mean in `scope`, innermost first.
pub(super) fn candidates<'a>(scope: &'a str, name: &'a str) -> impl Iterator<Item = String> + 'a {
    let (scope, name) = name.strip_prefix('.').map_or((scope, name), |full| ("", full));
    scopes(scope).map(move |outer| join(outer, name))
}

/// The most work that a search through the [`candidates`] takes. It leaves no memory behind, so it counts little.
pub(super) fn search_cost(scope: &str, name: &str) -> usize {
    let count = if name.starts_with('.') {
        1
    } else {
        scopes(scope).count()
    };
    count * (1 + (scope.len() + name.len()) / 32)
}

/// `a.b`, `a`, and the root.
pub(super) fn scopes(scope: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(scope), |inner| {
        (!inner.is_empty()).then(|| inner.rsplit_once('.').map_or("", |(outer, _)| outer))
    })
}

/// A field's name in JSON, unless it has the option `json_name`.
pub(super) fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut camel = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut characters = word.chars();
        camel.extend(characters.next().map(|first| first.to_ascii_uppercase()));
        camel.push_str(characters.as_str());
    }
    camel
}

/// protoc's name for the message that a map implies.
pub(super) fn entry_name(field_name: &str) -> String {
    camel_case(&format!("_{field_name}_Entry"))
}
