//! The report of a run: all figures for `target/compare`, and the summary for the documents.

use super::broker::Contender;
use super::case::Disk;
use super::figures::{Figure, Figures, legend, number};
use super::session::Session;
use super::{chart, dirty_limit, kafka, place, profile, summary};
use crate::shell::{self, Done};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

pub const DOCUMENT: &str = "docs/reference/performance.md";
const README: &str = "README.md";
/// Beside the document, and in `target/compare`.
const CHART: &str = "performance.svg";
/// The end of a generated part of a document.
const END: &str = "<!-- end -->";

/// Describes the run and the machine. Figures are useless without both.
pub fn head(session: &Session, shards: &str) -> String {
    let one_line = |program: &str, arguments: &[&str]| {
        let text = shell::output(shell::program(program).args(arguments)).unwrap_or_default();
        text.trim().to_owned()
    };
    let of = |path: &str, key: &str| {
        let text = fs::read_to_string(path).unwrap_or_default();
        let line = text
            .lines()
            .find(|line| line.starts_with(key))
            .unwrap_or_default();
        line.split_once(':')
            .map_or(String::new(), |(_, value)| value.trim().to_owned())
    };
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let kib: f64 = of("/proc/meminfo", "MemTotal")
        .trim_end_matches(" kB")
        .parse()
        .unwrap_or(0.0);
    let memory = format!("{:.0} GiB", kib / 1048576.0);
    let quick = match session.options.scale.is_quick {
        true => " **This is a --quick run: the figures mean nothing.**",
        false => "",
    };
    let mut short_rows: BTreeMap<(Disk, usize), Vec<String>> = BTreeMap::new();
    for (disk, row) in session.options.schedule() {
        let rounds = session.rounds_begun.get(&(disk, row)).copied().unwrap_or(0);
        if rounds < session.options.rounds {
            short_rows
                .entry((disk, rounds))
                .or_default()
                .push(format!("`{}`", row.name()));
        }
    }
    let sentence = |((disk, rounds), names): ((Disk, usize), Vec<String>)| {
        format!(
            "\nOn the {} disk, {} had {rounds} of these rounds.",
            disk.name(),
            names.join(", ")
        )
    };
    let shortened: String = short_rows.into_iter().map(sentence).collect();
    let rounds = match session.options.rounds {
        1 => "one round".to_owned(),
        count => format!("median of {count} rounds"),
    };
    let kafka = session.jars.as_deref().and_then(kafka::version);
    let kafka = kafka.map_or(String::new(), |version| format!(", Kafka {version}"));
    let dirty = match session.dirty_limits.is_empty() {
        true => "**dirty pages were not limited**".to_owned(),
        false => format!("at most {} MiB of dirty pages", dirty_limit::BYTES >> 20),
    };
    let placement = match session.options.suite.broker_count() {
        1 => format!("broker on core 0 (shards: {shards}), load on core 1"),
        count => format!("{count} brokers (shards: {shards} each) and the load on cores 0 and 1"),
    };
    format!(
        "`{}`: {rounds} in turns; {}{kafka}; {placement}, loopback TCP; {dirty}.{quick}\n\
         Machine: {cores} cores ({}), {memory}, Linux {}; local disk: {}. {}.{shortened}\n",
        session.options.line,
        session.version,
        of("/proc/cpuinfo", "model name"),
        one_line("uname", &["-r"]),
        place::describe(&session.options.data_dir),
        one_line("date", &["-u", "+%Y-%m-%d %H:%M UTC"]),
    )
}

/// Every figure, with the values of its rounds.
fn table(figures: &Figures) -> String {
    let mut figures: Vec<&Figure> = figures.lines.iter().collect();
    figures.sort_by_key(|figure| figure.case);
    let columns: Vec<Contender> = Contender::ALL
        .into_iter()
        .filter(|who| figures.iter().any(|figure| figure.median(*who).is_some()))
        .collect();
    let names: Vec<&str> = columns.iter().map(|who| who.name()).collect();
    let mut out = format!(
        "| row | what | | {} | ratio |\n|{}\n",
        names.join(" | "),
        "---|".repeat(columns.len() + 4)
    );
    for figure in &figures {
        let cell = |who: &Contender| {
            let rounds: Vec<String> = figure.rounds(*who).into_iter().map(number).collect();
            match figure.cell(*who) {
                None => "-".to_owned(),
                Some(median) if rounds.len() == 1 => median,
                Some(median) => format!("{median} ({})", rounds.join("; ")),
            }
        };
        let cells: Vec<String> = columns.iter().map(cell).collect();
        let ratio = figure.ratio().map(number).unwrap_or_default();
        out += &format!(
            "| {}{} | {} | {} | {} | {ratio} |\n",
            figure.case.row.name(),
            figure.case.suffix(),
            figure.what,
            figure.unit,
            cells.join(" | ")
        );
    }
    out + &legend(&figures)
}

/// Saves the figures so far in `target/compare`, so that an interrupted run has a result. Returns the text.
pub fn save(session: &Session) -> Done<String> {
    let folder = profile::folder()?;
    let head = head(session, &session.options.shards.to_string());
    let mut text = format!("{head}\n{}", table(&session.figures));
    match session.options.contenders[..] {
        [_, rival] if session.options.suite.has_only_defaults() => {
            text += &format!("\n{}", summary::table_of_defaults(&session.figures, rival));
        }
        [_, rival] => {
            text += &format!("\n{}", summary::tables(&session.figures, rival));
            put(&folder.join(CHART), &chart::svg(&session.figures, rival))?;
        }
        _ => {}
    }
    for note in &session.notes {
        text += &format!("\n- failed: {note}\n");
    }
    put(&folder.join("compare.md"), &text)?;
    Ok(text)
}

/// Writes the suite's block of the document. The summary also has a chart, and a short table in the README.
pub fn write(session: &Session) -> Done {
    let figures = &session.figures;
    let document = shell::root().join(DOCUMENT);
    let (suite, head) = (
        session.options.suite,
        head(session, &session.options.shards.to_string()),
    );
    if suite.has_only_defaults() {
        let table = summary::table_of_defaults(figures, Contender::Kafka);
        return fill(&document, suite.mark(), &format!("{table}\n{head}"));
    }
    put(
        &document.with_file_name(CHART),
        &chart::svg(figures, Contender::Kafka),
    )?;
    let section = format!(
        "{}\n![The main ratios as bars]({CHART})\n\n{head}",
        summary::tables(figures, Contender::Kafka)
    );
    fill(&document, suite.mark(), &section)?;
    fill(
        &shell::root().join(README),
        suite.mark(),
        &summary::short_table(figures),
    )
}

pub fn fill(path: &Path, mark: &str, content: &str) -> Done {
    let text = filled(&shell::read(path)?, mark, content);
    put(
        path,
        &text.ok_or_else(|| format!("{} lacks {}", path.display(), mark.trim()))?,
    )
}

pub fn put(path: &Path, text: &str) -> Done {
    fs::write(path, text).map_err(|why| format!("{}: {why}", path.display()))
}

fn filled(text: &str, mark: &str, content: &str) -> Option<String> {
    let (before, rest) = text.split_once(mark)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{mark}\n{content}\n{END}{after}"))
}

#[cfg(test)]
mod tests {
    use super::super::row::Row;
    use super::super::suite::Suite;
    use super::*;

    #[test]
    fn only_text_between_the_marks_is_replaced() {
        let text = "a\n<!-- compare summary -->\nold\n<!-- end -->\nb\n<!-- end -->\n";
        assert_eq!(
            filled(text, Suite::Summary.mark(), "new\n").as_deref(),
            Some("a\n<!-- compare summary -->\n\nnew\n\n<!-- end -->\nb\n<!-- end -->\n")
        );
        assert_eq!(filled("a\n", Suite::Summary.mark(), "new"), None);
    }

    /// `--write` must find its places when the run ends.
    #[test]
    fn the_documents_have_their_marks() {
        let blocks =
            [Suite::Summary, Suite::Shards, Suite::Replicas, Suite::Encodings].map(|suite| (DOCUMENT, suite));
        for (document, suite) in blocks.into_iter().chain([(README, Suite::Summary)]) {
            let text = shell::read(&shell::root().join(document)).expect("the document");
            assert!(filled(&text, suite.mark(), "").is_some(), "{document}");
        }
    }

    #[test]
    fn the_table_has_medians_rounds_and_ratios() {
        let mut figures = Figures::default();
        for value in [30.0, 10.0, 20.0] {
            figures.add(Row::Small, "x", "MB/s", Contender::Ringlog, value);
        }
        figures.add(Row::Small, "x", "MB/s", Contender::Other, 40.0);
        assert_eq!(
            table(&figures),
            "| row | what | | ringlog | other | ratio |\n|---|---|---|---|---|---|\n| small, local disk | x | MB/s | 20 (30; 10; 20) | 40 | 0.5 |\n"
        );
    }
}
