//! A table of the report, with a column for each run.

use maud::{Markup, html};

pub struct Row {
    pub name: String,
    pub cells: Vec<Markup>,
    pub is_marked: bool,
}

pub fn draw(title: &str, class: &str, runs: &[&str], rows: &[Row]) -> Markup {
    html! {
        div.card.scroll {
            table class=(class) {
                thead { tr { th { (title) } @for (at, run) in runs.iter().enumerate() { th { (legend(at, run)) } } } }
                tbody {
                    @for row in rows {
                        tr.marked[row.is_marked] { th { (row.name) } @for cell in &row.cells { td { (cell) } } }
                    }
                }
            }
        }
    }
}

/// The name of a run, behind a piece of its line.
pub fn legend(at: usize, run: &str) -> Markup {
    html! { span class={"legend run" (at)} { (run) } }
}
