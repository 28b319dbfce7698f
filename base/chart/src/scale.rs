//! The linear map from the values of an axis to coordinates.

#[derive(Clone, Copy, Debug)]
pub struct Scale {
    /// The values at the two ends of the axis.
    pub values: (f64, f64),
    /// The coordinates of these ends. They fall for a vertical axis.
    pub coordinates: (f64, f64),
}

impl Scale {
    /// A value beyond an end is drawn at that end.
    pub fn at(&self, value: f64) -> f64 {
        let ((low, high), (from, to)) = (self.values, self.coordinates);
        let share = if high > low {
            (value - low) / (high - low)
        } else {
            0.0
        };
        from + share.clamp(0.0, 1.0) * (to - from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a line leaves its chart, or an idle cluster divides by zero.
    #[test]
    fn every_value_is_on_the_axis() {
        let scale = |values| Scale {
            values,
            coordinates: (100.0, 0.0),
        };
        assert_eq!(
            [-1.0, 2.0, 1e300].map(|value| scale((0.0, 8.0)).at(value)),
            [100.0, 75.0, 0.0]
        );
        assert_eq!(scale((0.0, 0.0)).at(0.0), 100.0);
    }
}
