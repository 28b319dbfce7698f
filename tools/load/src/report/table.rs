//! A table of the report, with a column for each run.

use maud::{Html, html};

pub struct Row {
    pub name: String,
    pub cells: Vec<Html>,
    pub is_marked: bool,
}

pub fn draw(title: &str, class: &str, runs: &[&str], rows: &[Row]) -> Html {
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
pub fn legend(at: usize, run: &str) -> Html {
    html! { span class={"legend run" (at)} { (run) } }
}
