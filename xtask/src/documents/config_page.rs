//! `docs/reference/configuration.md`, which is generated from the property table. A test of the crate `config` fails if the page is out of
//! date.

use crate::shell::{self, Done};

const CONFIG: &str = "docs/reference/configuration.md";

pub fn write() -> Done {
    let page =
        shell::output(shell::cargo().args(["run", "--quiet", "-p", "config", "--example", "config_doc"]))?;
    std::fs::write(shell::root().join(CONFIG), page).map_err(|why| format!("{CONFIG}: {why}"))
}
