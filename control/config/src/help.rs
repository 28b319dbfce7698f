//! Help texts of the command line about properties.

use super::property::{Applies, Owner, Property};
use super::table;

/// All broker properties that have an effect, with default and meaning, for `--set`.
pub fn help() -> String {
    let mut text = String::new();
    for section in table::sections()
        .iter()
        .filter(|section| section.owner == Owner::Broker)
    {
        let rows: Vec<&Property> = section
            .rows
            .iter()
            .filter(|row| row.applies == Applies::Yes)
            .collect();
        if rows.is_empty() {
            continue;
        }
        text.push_str(&format!("{}\n", section.title));
        for row in rows {
            let default = row.default.unwrap_or("unset");
            text.push_str(&format!(
                "  {}={default}  ({})\n      {}\n",
                row.name,
                row.allowed(),
                row.documentation
            ));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_lists_the_properties_that_have_an_effect() {
        let all = help();
        assert!(all.contains("  num.partitions=1  (int [1,...])"));
        assert!(
            !all.contains("num.io.threads"),
            "what does nothing is left to docs/reference/configuration.md"
        );
    }
}
