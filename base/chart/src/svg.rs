//! The elements of a chart, as text that is valid in a file of its own and inside an HTML page.

use std::fmt::Write;

/// The coordinates x and y. They are written with at most one decimal.
pub type Point = (f64, f64);

/// Names and values of the attributes that give an element its style.
pub type Attributes<'a> = &'a [(&'static str, &'a str)];

/// The part of a text that lies at its point.
#[derive(Clone, Copy, Debug)]
pub enum Anchor {
    Start,
    Middle,
    End,
}

/// A drawing. Later elements cover earlier ones.
#[derive(Debug)]
pub struct Svg(String);

impl Svg {
    /// A drawing inside a page, whose style sheet gives it its size and its colours.
    pub fn inline((width, height): Point, style: Attributes<'_>) -> Svg {
        let mut svg = Svg(String::new());
        svg.tag("svg", &format!(r#"viewBox="0 0 {width} {height}""#), style, ">\n");
        svg
    }

    /// A file of its own. It has a background, because it cannot know the colours of the page that shows it.
    pub fn picture(size: Point) -> Svg {
        let (width, height) = (size.0.to_string(), size.1.to_string());
        let style = [
            ("xmlns", "http://www.w3.org/2000/svg"),
            ("width", &*width),
            ("height", &*height),
            ("font-family", "sans-serif"),
            ("font-size", "12"),
            ("fill", "#1f2328"),
        ];
        let mut svg = Svg::inline(size, &style);
        svg.rectangle((0.0, 0.0), size, &[("rx", "6"), ("fill", "#fff")]);
        svg
    }

    pub fn text(&mut self, (x, y): Point, anchor: Anchor, content: &str, style: Attributes<'_>) {
        let anchor = match anchor {
            Anchor::Start => "start",
            Anchor::Middle => "middle",
            Anchor::End => "end",
        };
        let place = format!(r#"{} text-anchor="{anchor}""#, numbers(&[("x", x), ("y", y)]));
        self.tag("text", &place, style, &format!(">{}</text>\n", escape(content)));
    }

    pub fn line(&mut self, from: Point, to: Point, style: Attributes<'_>) {
        let ends = [("x1", from.0), ("y1", from.1), ("x2", to.0), ("y2", to.1)];
        self.tag("line", &numbers(&ends), style, "/>\n");
    }

    pub fn rectangle(&mut self, (x, y): Point, (width, height): Point, style: Attributes<'_>) {
        let place = [("x", x), ("y", y), ("width", width), ("height", height)];
        self.tag("rect", &numbers(&place), style, "/>\n");
    }

    /// A line through the points. A single point shows as a dot, if the style has round caps.
    pub fn polyline(&mut self, points: &[Point], style: Attributes<'_>) {
        let points = points.repeat(if points.len() == 1 { 2 } else { 1 });
        self.tag("polyline", &list(&points), style, "/>\n");
    }

    /// The area between a line through the points and the height `base`.
    pub fn area(&mut self, points: &[Point], base: f64, style: Attributes<'_>) {
        if let (Some(first), Some(last)) = (points.first(), points.last()) {
            let outline = [&[(first.0, base)], points, &[(last.0, base)]].concat();
            self.tag("polygon", &list(&outline), style, "/>\n");
        }
    }

    /// Puts the elements that `draw` adds into a group, for the style sheet.
    pub fn group(&mut self, class: &str, draw: impl FnOnce(&mut Svg)) {
        self.tag("g", &format!(r#"class="{}""#, escape(class)), &[], ">\n");
        draw(self);
        self.0.push_str("</g>\n");
    }

    pub fn finish(self) -> String {
        self.0 + "</svg>\n"
    }

    fn tag(&mut self, name: &str, geometry: &str, style: Attributes<'_>, end: &str) {
        // Writing to a string cannot fail.
        let _ = write!(self.0, "<{name} {geometry}");
        for (name, value) in style {
            let _ = write!(self.0, r#" {name}="{}""#, escape(value));
        }
        self.0.push_str(end);
    }
}

fn numbers(attributes: &[(&str, f64)]) -> String {
    let each = attributes
        .iter()
        .map(|(name, value)| format!(r#"{name}="{}""#, rounded(*value)));
    Vec::from_iter(each).join(" ")
}

fn list(points: &[Point]) -> String {
    let each = points
        .iter()
        .map(|(x, y)| format!("{},{}", rounded(*x), rounded(*y)));
    format!(r#"points="{}""#, Vec::from_iter(each).join(" "))
}

fn rounded(coordinate: f64) -> f64 {
    (coordinate * 10.0).round() / 10.0
}

fn escape(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('"', "&quot;");
    text.replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the name of a run or a group becomes a script in the reader's browser.
    #[test]
    fn texts_and_attributes_are_escaped() {
        let mut svg = Svg::inline((10.0, 5.0), &[("aria-label", r#""><b>"#)]);
        svg.text((1.0, 2.04), Anchor::End, "a < b & c", &[]);
        let expected = r#"<svg viewBox="0 0 10 5" aria-label="&quot;&gt;&lt;b&gt;">
<text x="1" y="2" text-anchor="end">a &lt; b &amp; c</text>
</svg>
"#;
        assert_eq!(svg.finish(), expected);
    }

    /// Breaks in production: a chart with one sample looks empty.
    #[test]
    fn a_single_point_is_a_dot_above_its_area() {
        let mut svg = Svg::inline((10.0, 5.0), &[]);
        svg.area(&[(1.26, 2.0)], 5.0, &[]);
        svg.polyline(&[(1.26, 2.0)], &[]);
        let svg = svg.finish();
        assert!(svg.contains(r#"<polygon points="1.3,5 1.3,2 1.3,5"/>"#), "{svg}");
        assert!(svg.contains(r#"<polyline points="1.3,2 1.3,2"/>"#), "{svg}");
    }
}
