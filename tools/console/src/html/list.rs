//! A table that the server searches, sorts and divides into pages. Its state is in the address, so a link shows the same.

use std::cmp::Reverse;
use std::rc::Rc;

use maud::{Html, html};
use operations::number;

use super::{link, moment, none, zone};
use crate::link::Link;
use crate::visit::Visit;

const PAGE_ROWS: usize = 100;
/// A list with fewer rows needs no search field.
const SEARCHED_ROWS_MIN: usize = 12;

pub struct List<'a, T> {
    rows: Rc<[&'a T]>,
    table: Table<'a>,
}

/// Knows the rows only by their indexes, so that it is compiled once for all types of rows.
struct Table<'a> {
    /// The plural of what the rows are. It tells the lists of one page apart.
    noun: &'static str,
    rows: Vec<usize>,
    columns: Vec<Column<'a>>,
    first_order: Option<&'static str>,
    controls: Option<(&'static [&'static str], Html)>,
}

struct Column<'a> {
    label: &'static str,
    key: Key<'a>,
    is_short: bool,
    is_ahead: bool,
    cell: Box<dyn Fn(usize) -> Html + 'a>,
}

enum Key<'a> {
    None,
    Moment,
    Text(Box<dyn Fn(usize) -> &'a str + 'a>),
    Number(Box<dyn Fn(usize) -> Option<u64> + 'a>),
}

impl<'a, T> List<'a, T> {
    /// Without [`List::sorted_by`], the rows keep their order until the user chooses one.
    pub fn new(noun: &'static str, rows: impl IntoIterator<Item = &'a T>) -> List<'a, T> {
        let rows: Rc<[&T]> = Vec::from_iter(rows).into();
        let table = Table {
            noun,
            rows: (0..rows.len()).collect(),
            columns: Vec::new(),
            first_order: None,
            controls: None,
        };
        List { rows, table }
    }

    /// A column that is searched and sorted by its text.
    pub fn text(
        self,
        label: &'static str,
        text: impl Fn(&'a T) -> &'a str + 'a,
        cell: impl Fn(&'a T) -> Html + 'a,
    ) -> Self {
        let key = Key::Text(self.by_index(text));
        self.with(label, key, cell)
    }

    /// Like [`List::text`], for a few known words. The column is as narrow as they are, and does not wrap.
    pub fn word(
        self,
        label: &'static str,
        text: impl Fn(&'a T) -> &'a str + 'a,
        cell: impl Fn(&'a T) -> Html + 'a,
    ) -> Self {
        let mut list = self.text(label, text, cell);
        if let Some(column) = list.table.columns.last_mut() {
            column.is_short = true;
        }
        list
    }

    /// A column of numbers with their unit. The largest comes first when it is sorted.
    pub fn number(
        self,
        label: &'static str,
        number: impl Fn(&'a T) -> Option<u64> + Copy + 'a,
        unit: fn(u64) -> String,
    ) -> Self {
        self.number_as(label, number, move |row| match number(row) {
            Some(0) => html! { span.muted { (unit(0)) } },
            Some(number) => html! { (unit(number)) },
            None => none(),
        })
    }

    /// Like [`List::number`], with a cell of the caller's.
    pub fn number_as(
        self,
        label: &'static str,
        number: impl Fn(&'a T) -> Option<u64> + 'a,
        cell: impl Fn(&'a T) -> Html + 'a,
    ) -> Self {
        let key = Key::Number(self.by_index(number));
        self.with(label, key, cell)
    }

    /// A column that is neither searched nor sorted. One without a label holds the buttons of each row.
    pub fn column(self, label: &'static str, cell: impl Fn(&'a T) -> Html + 'a) -> Self {
        self.with(label, Key::None, cell)
    }

    /// A column of moments. Its heading names their zone.
    pub fn moment(self, label: &'static str, ms: impl Fn(&'a T) -> Option<i64> + 'a) -> Self {
        self.with(label, Key::Moment, move |row| ms(row).map_or_else(none, moment))
    }

    /// On a narrow screen, the last added column stands beside the first one, where it is seen without scrolling.
    pub fn ahead(mut self) -> Self {
        if let Some(column) = self.table.columns.last_mut() {
            column.is_ahead = true;
        }
        self
    }

    /// The columns Topic, with a link to it, and Partition.
    pub fn partition(
        self,
        topic: impl Fn(&'a T) -> &'a str + Copy + 'a,
        index: impl Fn(&'a T) -> Option<u64> + Copy + 'a,
    ) -> Self {
        self.text("Topic", topic, move |row| {
            link(&Link::topic(topic(row)), topic(row))
        })
        .number_as("Partition", index, move |row| {
            index(row).map_or_else(none, |index| html! { (index) })
        })
    }

    pub fn sorted_by(mut self, label: &'static str) -> Self {
        self.table.first_order = Some(label);
        self
    }

    /// Further controls beside the search field, and the names of their fields.
    pub fn controls(mut self, fields: &'static [&'static str], controls: Html) -> Self {
        self.table.controls = Some((fields, controls));
        self
    }

    /// `empty` stands in place of a list without any row.
    pub fn render(self, visit: &Visit, empty: Html) -> Html {
        self.table.render(visit, empty)
    }

    fn with(mut self, label: &'static str, key: Key<'a>, cell: impl Fn(&'a T) -> Html + 'a) -> Self {
        self.table.add(label, key, self.by_index(cell));
        self
    }

    fn by_index<R>(&self, of_row: impl Fn(&'a T) -> R + 'a) -> Box<dyn Fn(usize) -> R + 'a> {
        let rows = self.rows.clone();
        Box::new(move |index| of_row(rows[index]))
    }
}

impl<'a> Table<'a> {
    fn add(&mut self, label: &'static str, key: Key<'a>, cell: Box<dyn Fn(usize) -> Html + 'a>) {
        self.columns.push(Column {
            label,
            key,
            is_short: false,
            is_ahead: false,
            cell,
        });
    }

    fn render(mut self, visit: &Visit, empty: Html) -> Html {
        let state = State::of(self.noun, self.first_order, visit);
        let total = self.rows.len();
        self.search(&state.search);
        self.sort(&state);
        let page = state.page.clamp(1, self.rows.len().div_ceil(PAGE_ROWS).max(1));
        let shown = (page - 1) * PAGE_ROWS..(page * PAGE_ROWS).min(self.rows.len());
        let is_searched = total >= SEARCHED_ROWS_MIN || !state.search.is_empty();
        html! {
            @if is_searched || self.controls.is_some() { (state.toolbar(self.controls.as_ref())) }
            div id=(format!("list-{}", state.prefix)) data-live {
                @if total == 0 {
                    (empty)
                } @else if self.rows.is_empty() {
                    p.unavailable { "No " (self.noun) " match this search." }
                } @else {
                    div.scroll { table aria-label=(self.noun) {
                        thead { tr { @for column in &self.columns { (state.heading(column)) } } }
                        tbody { @for row in &self.rows[shown.clone()] { tr {
                            @for column in &self.columns { td class=[column.class()] data-ahead[column.is_ahead] { ((column.cell)(*row)) } }
                        } } }
                    } }
                    @if self.rows.len() > PAGE_ROWS { (state.pager(page, shown.start + 1, shown.end, self.rows.len())) }
                }
            }
        }
    }

    /// Keeps the rows in whose texts each word occurs.
    fn search(&mut self, search: &str) {
        let search = search.to_lowercase();
        let words: Vec<&str> = search.split_whitespace().collect();
        let has = |row: usize, word: &str| {
            let mut keys = self.columns.iter().map(|column| &column.key);
            keys.any(|key| matches!(key, Key::Text(text) if text(row).to_lowercase().contains(word)))
        };
        self.rows.retain(|row| words.iter().all(|word| has(*row, word)));
    }

    fn sort(&mut self, state: &State) {
        let column = self
            .columns
            .iter()
            .find(|column| slug(column.label) == state.sort);
        match column.map(|column| &column.key) {
            Some(Key::Text(text)) => self.rows.sort_by_key(|row| text(*row)),
            Some(Key::Number(number)) => self.rows.sort_by_cached_key(|row| Reverse(number(*row))),
            Some(Key::None | Key::Moment) | None => return,
        }
        if state.is_reversed {
            self.rows.reverse();
        }
    }
}

impl Column<'_> {
    fn class(&self) -> Option<&'static str> {
        match self.key {
            Key::Number(_) => Some("number"),
            Key::Text(_) => (!self.is_short).then_some("text"),
            Key::None | Key::Moment => self.label.is_empty().then_some("buttons"),
        }
    }
}

impl Key<'_> {
    fn kind(&self) -> Option<Sorted> {
        match self {
            Key::None | Key::Moment => None,
            Key::Text(_) => Some(Sorted::AsText),
            Key::Number(_) => Some(Sorted::AsNumber),
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Sorted {
    AsText,
    AsNumber,
}

/// The user's filter, sort order and page: the fields `NOUN.q`, `NOUN.sort` and `NOUN.page` of the query.
struct State {
    noun: &'static str,
    prefix: String,
    here: Link,
    search: String,
    sort: String,
    is_reversed: bool,
    page: usize,
}

impl State {
    fn of(noun: &'static str, first_order: Option<&str>, visit: &Visit) -> State {
        let prefix = slug(noun);
        let get = |name: &str| visit.query.get(&format!("{prefix}.{name}"));
        let sort = get("sort")
            .map(str::to_owned)
            .or(first_order.map(slug))
            .unwrap_or_default();
        State {
            noun,
            here: visit.here(),
            search: get("q").unwrap_or_default().chars().take(200).collect(),
            is_reversed: sort.starts_with('-'),
            sort: sort.trim_start_matches('-').to_owned(),
            page: get("page").and_then(|page| page.parse().ok()).unwrap_or(1),
            prefix,
        }
    }

    fn field(&self, name: &str) -> String {
        format!("{}.{name}", self.prefix)
    }

    fn first_page(&self) -> Link {
        self.here.clone().without(&self.field("page"))
    }

    fn toolbar(&self, controls: Option<&(&[&str], Html)>) -> Html {
        let fields = controls.iter().flat_map(|(fields, _)| fields.iter());
        let kept = fields.fold(self.first_page(), |link, field| link.without(field));
        let label = format!("Search {}", self.noun);
        html! {
            form.toolbar role="search" action=(Link::to(self.here.path())) data-instant {
                (kept.without(&self.field("q")).hidden_fields())
                input type="search" name=(self.field("q")) value=(self.search) placeholder=(label) aria-label=(label)
                    autocomplete="off" spellcheck="false";
                @if let Some((_, controls)) = controls { (controls) }
                button.unscripted { "Search" }
            }
        }
    }

    fn heading(&self, column: &Column<'_>) -> Html {
        let Column { label, is_ahead, .. } = *column;
        let Some(sorted) = column.key.kind() else {
            let has_zone = matches!(column.key, Key::Moment);
            return html! { th scope="col" data-ahead[is_ahead] { (label) @if has_zone { " (" (zone()) ")" } } };
        };
        let is_number = sorted == Sorted::AsNumber;
        let is_chosen = slug(label) == self.sort;
        let order = is_chosen.then_some(if is_number == self.is_reversed {
            "ascending"
        } else {
            "descending"
        });
        let sign = if is_chosen && !self.is_reversed { "-" } else { "" };
        let to = self
            .first_page()
            .with(&self.field("sort"), format!("{sign}{}", slug(label)));
        html! { th.number[is_number] scope="col" aria-sort=[order] data-ahead[is_ahead] { a href=(to) { (label) } } }
    }

    fn pager(&self, page: usize, first: usize, last: usize, count: usize) -> Html {
        let to = |page: usize| self.first_page().with(&self.field("page"), page);
        let grouped = |count: usize| number::grouped(count as u64);
        html! {
            nav.pager aria-label={ "Pages of " (self.noun) } {
                span { (grouped(first)) "–" (grouped(last)) " of " (grouped(count)) " " (self.noun) }
                @if page > 1 { a.button href=(to(page - 1)) { "Previous" } }
                @if last < count { a.button href=(to(page + 1)) { "Next" } }
            }
        }
    }
}

fn slug(label: &str) -> String {
    let lower = label.to_ascii_lowercase();
    lower.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-")
}
