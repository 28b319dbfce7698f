//! Writes the SVG of the charts in the console, the benchmark reports and the manual.
//!
//! A [`Scale`] turns values into coordinates, and an [`Svg`] draws and escapes. The caller decides the layout and the style.

mod scale;
mod svg;

pub use scale::Scale;
pub use svg::{Anchor, Attributes, Point, Svg};
