//! Draws the ratios of the headlines as bars in an SVG.
//!
//! The scale is logarithmic, so a factor of two has the same length whichever broker wins.

use chart::{Anchor, Attributes, Svg};

use super::summary::{Headline, factor};

const TITLES_LEFT: f64 = 190.0;
/// The position of the line of equal figures.
const MIDDLE: f64 = 660.0;
const HEAD_HEIGHT: f64 = 32.0;
const LINE_HEIGHT: f64 = 24.0;
/// Length of a bar for a factor of two.
const DOUBLING: f64 = 50.0;
/// Bars end at a factor of eight. Their labels have the whole factor.
const DOUBLINGS_MAX: f64 = 3.0;
/// Blue and orange differ for colour-blind readers, too.
pub const BLUE: &str = "#0969da";
pub const ORANGE: &str = "#c4510a";
pub const AXIS: Attributes<'static> = &[("stroke", "#59636e")];
const OURS: &str = BLUE;
const THEIRS: &str = ORANGE;

pub fn svg(lines: &[Headline]) -> String {
    let width = MIDDLE + DOUBLING * DOUBLINGS_MAX + 10.0;
    let bottom = HEAD_HEIGHT + LINE_HEIGHT * lines.len() as f64;
    let mut svg = Svg::picture((width, bottom + 10.0));
    for (shift, anchor, text, colour) in [
        (-8.0, Anchor::End, "← Kafka is better", THEIRS),
        (8.0, Anchor::Start, "ringlog is better →", OURS),
    ] {
        svg.text((MIDDLE + shift, 20.0), anchor, text, &[("fill", colour)]);
    }
    let mut top = HEAD_HEIGHT;
    let groups = lines.chunk_by(|one, next| one.conditions() == next.conditions());
    for (index, group) in groups.enumerate() {
        if index.is_multiple_of(2) {
            let height = LINE_HEIGHT * group.len() as f64;
            svg.rectangle((0.0, top), (width, height), &[("fill", "#f3f5f7")]);
        }
        let bold = [("font-weight", "bold")];
        svg.text((10.0, top + 16.0), Anchor::Start, &group[0].conditions(), &bold);
        for line in group {
            svg.text((TITLES_LEFT, top + 16.0), Anchor::Start, line.title(), &[]);
            if let Some(lead) = line.lead() {
                bar(&mut svg, top, lead);
            }
            top += LINE_HEIGHT;
        }
    }
    svg.line((MIDDLE, HEAD_HEIGHT), (MIDDLE, bottom), AXIS);
    svg.finish()
}

/// A bar to the right if `lead` is above 1, else to the left. Its label stands on the other side of the axis.
fn bar(svg: &mut Svg, top: f64, lead: f64) {
    let length = (lead.log2().abs().min(DOUBLINGS_MAX) * DOUBLING).round();
    let (x, colour, label, label_x, anchor) = match lead >= 1.0 {
        true => (MIDDLE, OURS, factor(lead), MIDDLE - 5.0, Anchor::End),
        false => (
            MIDDLE - length,
            THEIRS,
            factor(lead.recip()),
            MIDDLE + 5.0,
            Anchor::Start,
        ),
    };
    svg.rectangle((x, top + 5.0), (length, 14.0), &[("fill", colour)]);
    svg.text((label_x, top + 16.0), anchor, &label, &[("fill", colour)]);
}

#[cfg(test)]
mod tests {
    use super::super::figures::{CORES, P50, P99};
    use super::super::matrix::DEFAULTS;
    use super::super::row::Row;
    use super::super::suite::Suite;
    use super::super::summary::{example, headlines};
    use super::*;

    /// A chart that draws Kafka's wins smaller, or on ringlog's side, would mislead its reader.
    #[test]
    fn wins_of_both_brokers_have_the_same_length() {
        let entries = [(CORES, 20.0), (P99, 1000.0), (P50, 5.0)]
            .map(|(unit, ours)| example(Suite::Replicas, DEFAULTS, Row::Steady, unit, ours));
        let svg = svg(&headlines(&entries));
        for (x, y, length, colour) in [
            (MIDDLE - 50.0, 37, 50, THEIRS),
            (MIDDLE - 150.0, 61, 150, THEIRS),
            (MIDDLE, 85, 50, OURS),
        ] {
            let bar = format!(r#"<rect x="{x}" y="{y}" width="{length}" height="14" fill="{colour}"/>"#);
            assert!(svg.contains(&bar), "{bar} in {svg}");
        }
        assert_eq!(svg.matches(">2.0×<").count(), 2);
        assert!(svg.contains(">100×<"));
    }
}
