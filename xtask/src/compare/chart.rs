//! Draws the ratios of the summary as bars in an SVG.
//!
//! The scale is logarithmic, so a factor of two has the same length whichever broker wins. The picture has its own background, because it
//! cannot know the colours of the page that shows it.

use super::broker::Contender;
use super::figures::Figure;
use super::summary::Line;

/// One for each figure of [`Line::compared`], with the exponent that turns its ratio into ringlog's lead.
const PANELS: [(&str, i32); 3] = [("throughput", 1), ("CPU per GB", -1), ("p99 or time", -1)];
const LABELS_WIDTH: f64 = 420.0;
const PANEL_WIDTH: f64 = 170.0;
const HEAD_HEIGHT: f64 = 56.0;
const LINE_HEIGHT: f64 = 22.0;
/// Length of a bar for a factor of two.
const DOUBLING: f64 = 25.0;
/// Bars end at a factor of eight. Their labels have the whole factor.
const DOUBLINGS_MAX: f64 = 3.0;
/// Blue and orange differ for colour-blind readers, too.
const OURS: &str = "#0969da";
const THEIRS: &str = "#c4510a";

pub fn svg(lines: &[Line<'_>], rival: Contender) -> String {
    let ratios = |line: &Line<'_>| {
        line.compared
            .map(|figure| figure.and_then(Figure::ratio).filter(|ratio| *ratio > 0.0))
    };
    let lines: Vec<&Line<'_>> = lines
        .iter()
        .filter(|line| ratios(line).iter().any(Option::is_some))
        .collect();
    let width = LABELS_WIDTH + PANEL_WIDTH * PANELS.len() as f64;
    let height = HEAD_HEIGHT + LINE_HEIGHT * lines.len() as f64 + 10.0;
    let mut out = vec![
        format!(
            r##"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="12" fill="#1f2328">"##
        ),
        format!(r##"<rect width="{width}" height="{height}" rx="6" fill="#fff"/>"##),
        text(
            axis(1) - 8.0,
            20.0,
            "end",
            THEIRS,
            &format!("← {} is better", rival.name()),
        ),
        text(axis(1) + 8.0, 20.0, "start", OURS, "ringlog is better →"),
    ];
    for (index, line) in lines.iter().enumerate() {
        let top = HEAD_HEIGHT + LINE_HEIGHT * index as f64;
        if index.is_multiple_of(2) {
            out.push(format!(
                r##"<rect y="{top}" width="{width}" height="{LINE_HEIGHT}" fill="#f3f5f7"/>"##
            ));
        }
        out.push(text(10.0, top + 15.0, "start", "inherit", line.what));
        for (panel, ratio) in ratios(line).into_iter().enumerate() {
            let marks = line.compared[panel].map(Figure::signs).unwrap_or_default();
            out.extend(ratio.map(|ratio| bar(axis(panel), top, ratio.powi(PANELS[panel].1), &marks)));
        }
    }
    for (panel, (title, _)) in PANELS.into_iter().enumerate() {
        let x = axis(panel);
        out.push(text(x, HEAD_HEIGHT - 10.0, "middle", "inherit", title));
        out.push(format!(
            r##"<path d="M{x} {HEAD_HEIGHT}V{}" stroke="#59636e"/>"##,
            height - 10.0
        ));
    }
    out.join("\n") + "\n</svg>\n"
}

/// The position of a panel's line of equal figures.
fn axis(panel: usize) -> f64 {
    LABELS_WIDTH + PANEL_WIDTH * (panel as f64 + 0.5)
}

/// A bar to the right if `lead` is above 1, else to the left. Its label stands on the other side of the axis.
fn bar(axis: f64, top: f64, lead: f64, marks: &str) -> String {
    let length = (lead.log2().abs().min(DOUBLINGS_MAX) * DOUBLING).round();
    let (x, colour, factor, label_x, anchor) = match lead >= 1.0 {
        true => (axis, OURS, lead, axis - 5.0, "end"),
        false => (axis - length, THEIRS, 1.0 / lead, axis + 5.0, "start"),
    };
    let digits = usize::from(factor < 10.0);
    let label = text(
        label_x,
        top + 15.0,
        anchor,
        colour,
        &format!("{factor:.digits$}×{marks}"),
    );
    format!(
        r#"<rect x="{x}" y="{}" width="{length}" height="14" fill="{colour}"/>{label}"#,
        top + 4.0
    )
}

fn text(x: f64, y: f64, anchor: &str, colour: &str, content: &str) -> String {
    let content = content.replace('&', "&amp;").replace('<', "&lt;");
    format!(r#"<text x="{x}" y="{y}" text-anchor="{anchor}" fill="{colour}">{content}</text>"#)
}

#[cfg(test)]
mod tests {
    use super::super::figures::{CPU, Figures, Mark, P99, RATE};
    use super::super::row::Row;
    use super::super::summary;
    use super::*;

    /// A chart that draws Kafka's wins smaller, or on ringlog's side, would mislead its reader.
    #[test]
    fn wins_of_both_brokers_have_the_same_length() {
        let mut figures = Figures::default();
        for (unit, ours, theirs) in [(RATE, 100.0, 200.0), (CPU, 1.0, 2.0), (P99, 900.0, 9.0)] {
            figures.add(Row::Small, "a < b", unit, Contender::Ringlog, ours);
            figures.add(Row::Small, "a < b", unit, Contender::Kafka, theirs);
        }
        figures.mark(Row::Small, "a < b", P99, Contender::Kafka, Mark::Unsteady);
        let svg = svg(&summary::lines(&figures), Contender::Kafka);
        for (x, length, colour) in [
            (axis(0) - 25.0, 25, THEIRS),
            (axis(1), 25, OURS),
            (axis(2) - 75.0, 75, THEIRS),
        ] {
            let bar = format!(r#"<rect x="{x}" y="60" width="{length}" height="14" fill="{colour}"/>"#);
            assert!(svg.contains(&bar), "{bar} in {svg}");
        }
        assert_eq!(svg.matches(">2.0×<").count(), 2);
        assert!(svg.contains(">100×+<") && svg.contains("a &lt; b"));
    }
}
