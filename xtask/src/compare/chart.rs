//! Draws the ratios of the summary as bars in an SVG.
//!
//! The scale is logarithmic, so a factor of two has the same length whichever broker wins.

use chart::{Anchor, Attributes, Svg};

use super::broker::Contender;
use super::case::Disk;
use super::figures::{Figures, Mark, RATE};
use super::summary::{self, COLUMNS};

const LABELS_WIDTH: f64 = 450.0;
const PANEL_WIDTH: f64 = 116.0;
const HEAD_HEIGHT: f64 = 72.0;
const LINE_HEIGHT: f64 = 22.0;
/// Length of a bar for a factor of two.
const DOUBLING: f64 = 18.0;
/// Bars end at a factor of eight. Their labels have the whole factor.
const DOUBLINGS_MAX: f64 = 3.0;
/// Blue and orange differ for colour-blind readers, too.
pub const BLUE: &str = "#0969da";
pub const ORANGE: &str = "#c4510a";
pub const AXIS: Attributes<'static> = &[("stroke", "#59636e")];
const OURS: &str = BLUE;
const THEIRS: &str = ORANGE;

pub fn svg(figures: &Figures, rival: Contender) -> String {
    let lines = summary::headlines(figures, rival);
    let panels = Disk::ALL.map(|disk| COLUMNS.map(|(column, _)| (disk, column)));
    let panels = panels.as_flattened();
    let width = LABELS_WIDTH + PANEL_WIDTH * panels.len() as f64;
    let signs = String::from_iter(lines.iter().flat_map(|line| &line.cells).map(|cell| cell.signs()));
    let marks = Vec::from_iter(Mark::ALL.into_iter().filter(|mark| signs.contains(mark.sign())));
    let bottom = HEAD_HEIGHT + LINE_HEIGHT * lines.len() as f64;
    let height = bottom + LINE_HEIGHT * marks.len() as f64 + 10.0;
    let mut svg = Svg::picture((width, height));
    let theirs = format!("← {} is better", rival.name());
    svg.text((axis(1) - 8.0, 20.0), Anchor::End, &theirs, &[("fill", THEIRS)]);
    svg.text(
        (axis(1) + 8.0, 20.0),
        Anchor::Start,
        "ringlog is better →",
        &[("fill", OURS)],
    );
    for (index, line) in lines.iter().enumerate() {
        let top = HEAD_HEIGHT + LINE_HEIGHT * index as f64;
        if index.is_multiple_of(2) {
            svg.rectangle((0.0, top), (width, LINE_HEIGHT), &[("fill", "#f3f5f7")]);
        }
        let label = format!("{} ({})", line.what, line.unit);
        svg.text((10.0, top + 15.0), Anchor::Start, &label, &[]);
        for (panel, cell) in line.cells.iter().enumerate() {
            if let Some(ratio) = cell.ratio().filter(|ratio| *ratio > 0.0) {
                let lead = if line.unit == RATE { ratio } else { 1.0 / ratio };
                bar(&mut svg, axis(panel), top, lead, &cell.signs());
            }
        }
    }
    for (panel, (disk, column)) in panels.iter().enumerate() {
        let (x, disk) = (axis(panel), format!("{} disk:", disk.name()));
        svg.text((x, HEAD_HEIGHT - 26.0), Anchor::Middle, &disk, &[]);
        svg.text((x, HEAD_HEIGHT - 10.0), Anchor::Middle, column, &[]);
        svg.line((x, HEAD_HEIGHT), (x, bottom), AXIS);
    }
    for (index, mark) in marks.iter().enumerate() {
        let legend = format!("{} {}", mark.sign(), mark.meaning());
        let y = bottom + LINE_HEIGHT * (index + 1) as f64;
        svg.text((10.0, y), Anchor::Start, &legend, &[]);
    }
    svg.finish()
}

/// The position of a panel's line of equal figures.
fn axis(panel: usize) -> f64 {
    LABELS_WIDTH + PANEL_WIDTH * (panel as f64 + 0.5)
}

/// A bar to the right if `lead` is above 1, else to the left. Its label stands on the other side of the axis.
fn bar(svg: &mut Svg, axis: f64, top: f64, lead: f64, marks: &str) {
    let length = (lead.log2().abs().min(DOUBLINGS_MAX) * DOUBLING).round();
    let (x, colour, factor, label_x, anchor) = match lead >= 1.0 {
        true => (axis, OURS, lead, axis - 5.0, Anchor::End),
        false => (axis - length, THEIRS, 1.0 / lead, axis + 5.0, Anchor::Start),
    };
    let digits = usize::from(factor < 10.0);
    let label = format!("{factor:.digits$}×{marks}");
    svg.rectangle((x, top + 4.0), (length, 14.0), &[("fill", colour)]);
    svg.text((label_x, top + 15.0), anchor, &label, &[("fill", colour)]);
}

#[cfg(test)]
mod tests {
    use super::super::figures::{P99, TIME};
    use super::super::row::Row;
    use super::*;

    /// A chart that draws Kafka's wins smaller, or on ringlog's side, would mislead its reader.
    #[test]
    fn wins_of_both_brokers_have_the_same_length() {
        let mut figures = Figures::default();
        for (unit, ours, theirs) in [(RATE, 100.0, 200.0), (P99, 900.0, 9.0), (TIME, 1.0, 2.0)] {
            figures.add(Row::Small, "a < b", unit, Contender::Ringlog, ours);
            figures.add(Row::Small, "a < b", unit, Contender::Kafka, theirs);
        }
        figures.mark(Row::Small, "a < b", P99, Contender::Kafka, Mark::Unsteady);
        let svg = svg(&figures, Contender::Kafka);
        for (x, y, length, colour) in [
            (axis(2) - 18.0, 76, 18, THEIRS),
            (axis(2) - 54.0, 98, 54, THEIRS),
            (axis(2), 120, 18, OURS),
        ] {
            let bar = format!(r#"<rect x="{x}" y="{y}" width="{length}" height="14" fill="{colour}"/>"#);
            assert!(svg.contains(&bar), "{bar} in {svg}");
        }
        assert_eq!(svg.matches(">2.0×<").count(), 2);
        assert!(svg.contains(">100×+<") && svg.contains("a &lt; b"));
        assert!(svg.contains(Mark::Unsteady.meaning()) && !svg.contains(Mark::Saturated.meaning()));
    }
}
