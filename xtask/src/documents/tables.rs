//! Tables. A renderer reports no fault in them: it drops surplus cells, and shows rows without a header as running text.

use super::{Finding, markdown};

pub fn broken(text: &str) -> Vec<Finding> {
    let lines: Vec<(usize, &str)> = markdown::prose(text).collect();
    // Only an empty line ends a table: text directly below the rows would become a row, too.
    lines
        .split(|(_, line)| line.is_empty())
        .filter_map(|block| Some(&block[block.iter().position(|(_, line)| is_row(line))?..]))
        .flat_map(faults)
        .collect()
}

/// The faults of one table. `lines` is not empty, and begins with a row.
fn faults(lines: &[(usize, &str)]) -> Vec<Finding> {
    let (first, header) = lines[0];
    if !lines.get(1).is_some_and(|(_, line)| is_delimiter(line)) {
        return vec![(first, "table rows without a header".to_owned())];
    }
    let columns = cell_count(header);
    let mut found = Vec::new();
    for (index, &(number, line)) in lines.iter().enumerate() {
        if !is_row(line) {
            found.push((number, "no empty line after a table".to_owned()));
            break;
        }
        let cells = cell_count(line);
        if index > 1 && is_delimiter(line) {
            found.push((number, "a second header in a table".to_owned()));
        } else if cells != columns {
            found.push((
                number,
                format!("cells in this row: {cells}, in its header: {columns}"),
            ));
        }
    }
    found
}

fn is_row(line: &str) -> bool {
    line.starts_with('|')
}

/// Whether the line is like `|---|:--|`, which makes the line above it a header. Single dashes are cells without a value.
fn is_delimiter(line: &str) -> bool {
    let is_dashes = |cell: &str| {
        let dashes = cell.trim().trim_matches(':');
        !dashes.is_empty() && dashes.chars().all(|c| c == '-')
    };
    is_row(line) && line[1..].split_terminator('|').all(is_dashes) && line.contains("--")
}

/// Each `|` ends a cell, even between backticks, unless it is written as `\|`.
fn cell_count(row: &str) -> usize {
    row[1..].replace("\\|", "/").split_terminator('|').count()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "| a | b |\n|---|---|\n";

    fn assert_finds(text: &str, line: usize, what: &str) {
        assert_eq!(broken(text), [(line, what.to_owned())], "{text}");
    }

    #[test]
    fn sound_tables_pass() {
        let text = "Text above.\n| | b |\n|:--|--:|\n| `x \\| y` | |\n| - | - |\n| open | end\n\n\
                    - in a list:\n\n  | a |\n  | --- |\n  | 1 |\n\n```sh\nseq 3 \\\n| wc -l\n```\n";
        assert_eq!(broken(text), []);
    }

    /// A reader never sees the cells beyond the header's last one.
    #[test]
    fn a_row_has_the_cells_of_its_header() {
        let wrong = |cells| format!("cells in this row: {cells}, in its header: 2");
        assert_finds(&format!("{HEADER}| 1 | 2 |\n| 1 | 2 | 3 |"), 4, &wrong(3));
        assert_finds(&format!("{HEADER}| 1 |"), 3, &wrong(1));
        assert_finds(&format!("{HEADER}| 1 | `a | b` |"), 3, &wrong(3));
        assert_finds("| a | b |\n|---|\n| 1 | 2 |", 2, &wrong(1));
    }

    /// An empty line between two rows turns the rest of a table into running text.
    #[test]
    fn rows_need_a_header() {
        let what = "table rows without a header";
        assert_finds(&format!("{HEADER}| 1 | 2 |\n\n| 3 | 4 |\n| 5 | 6 |"), 5, what);
        assert_finds("Text.\n| 1 | 2 |", 2, what);
        assert_finds("|", 1, what);
    }

    /// A wrapped row, a paragraph or another table would become rows of the table above.
    #[test]
    fn a_table_ends_with_an_empty_line() {
        assert_finds(
            &format!("{HEADER}| 1 | a long\ncell |\n| 3 | 4 |"),
            4,
            "no empty line after a table",
        );
        assert_finds(&format!("{HEADER}{HEADER}"), 4, "a second header in a table");
    }
}
