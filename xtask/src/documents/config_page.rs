//! `docs/CONFIG.md`, which is generated from the property table.

use crate::shell::{self, Done};

const CONFIG: &str = "docs/CONFIG.md";

pub fn is_current() -> Done {
    if shell::read(&shell::root().join(CONFIG))? == generated()? {
        return Ok(());
    }
    Err(format!(
        "{CONFIG} differs from the property table. Run cargo xtask fix"
    ))
}

pub fn write() -> Done {
    std::fs::write(shell::root().join(CONFIG), generated()?).map_err(|why| format!("{CONFIG}: {why}"))
}

fn generated() -> Done<String> {
    shell::output(shell::cargo().args(["run", "--quiet", "-p", "config", "--example", "config_doc"]))
}
