//! Draws figures over epsilon, as an SVG: a small plot for each measure.

use std::fmt::Write as _;

const WIDTH: f64 = 560.0;
const HEIGHT: f64 = 170.0;
const TITLE: f64 = 34.0;
/// Room for numbers at the left, and for epsilons below.
const LEFT: f64 = 64.0;
const BELOW: f64 = 40.0;
const ABOVE: f64 = 26.0;
const RIGHT: f64 = 24.0;
const COLOUR: &str = "#2f6f9f";

/// One measure, for several epsilons.
pub(crate) struct Series {
    pub(crate) name: &'static str,
    pub(crate) points: Vec<Point>,
}

/// The spread of several runs with one epsilon.
pub(crate) struct Point {
    pub(crate) epsilon: f64,
    pub(crate) least: f64,
    pub(crate) median: f64,
    pub(crate) greatest: f64,
}

/// Draws the median of each point, with a bar from the least to the greatest. Epsilons are on a logarithmic scale.
pub(crate) fn plot(title: &str, series: &[Series]) -> String {
    let mut drawing = String::new();
    text(&mut drawing, (LEFT, 22.0), "start", title);
    for (index, series) in series.iter().enumerate() {
        draw(&mut drawing, TITLE + index as f64 * HEIGHT, series);
    }
    let height = TITLE + series.len() as f64 * HEIGHT;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" width=\"{WIDTH}\" height=\"{height}\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"#ffffff\"/>\n{drawing}</svg>\n"
    )
}

fn draw(drawing: &mut String, top: f64, Series { name, points }: &Series) {
    let least = points.iter().map(|point| point.least).fold(0.0, f64::min);
    let greatest = points.iter().map(|point| point.greatest).fold(f64::MIN_POSITIVE, f64::max);
    let logarithms = points.iter().map(|point| point.epsilon.ln());
    let (first, last) = logarithms
        .fold((f64::INFINITY, f64::NEG_INFINITY), |(first, last), epsilon| (first.min(epsilon), last.max(epsilon)));
    let x = |epsilon: f64| {
        let share = if last > first { (epsilon.ln() - first) / (last - first) } else { 0.5 };
        LEFT + 12.0 + share * (WIDTH - LEFT - RIGHT - 24.0)
    };
    let (bottom, height) = (top + HEIGHT - BELOW, HEIGHT - BELOW - ABOVE);
    let y = |value: f64| bottom - (value - least) / (greatest - least) * height;
    text(drawing, (LEFT, top + 14.0), "start", name);
    for value in [least, greatest] {
        line(drawing, (LEFT, y(value)), (WIDTH - RIGHT, y(value)), "#d0d0d0");
        text(drawing, (LEFT - 6.0, y(value) + 4.0), "end", &format!("{value:.3}"));
    }
    for pair in points.windows(2) {
        line(drawing, (x(pair[0].epsilon), y(pair[0].median)), (x(pair[1].epsilon), y(pair[1].median)), COLOUR);
    }
    for point in points {
        let x = x(point.epsilon);
        line(drawing, (x, y(point.least)), (x, y(point.greatest)), COLOUR);
        // Writing to a string cannot fail.
        let _ = writeln!(drawing, r#"<circle cx="{x:.1}" cy="{:.1}" r="3.5" fill="{COLOUR}"/>"#, y(point.median));
        text(drawing, (x, bottom + 16.0), "middle", &point.epsilon.to_string());
    }
    text(drawing, (WIDTH - RIGHT, top + 14.0), "end", "over epsilon");
}

fn line(drawing: &mut String, from: (f64, f64), to: (f64, f64), colour: &str) {
    let ((x1, y1), (x2, y2)) = (from, to);
    let _ = writeln!(
        drawing,
        r#"<line x1="{x1:.1}" y1="{y1:.1}" x2="{x2:.1}" y2="{y2:.1}" stroke="{colour}" stroke-width="1.5"/>"#
    );
}

fn text(drawing: &mut String, (x, y): (f64, f64), anchor: &str, text: &str) {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    let _ = writeln!(
        drawing,
        r##"<text x="{x:.1}" y="{y:.1}" font-family="sans-serif" font-size="12" text-anchor="{anchor}" fill="#222">{text}</text>"##
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greater_values_are_higher_up() {
        let point = |epsilon, median| Point { epsilon, least: median - 0.5, median, greatest: median + 0.5 };
        let series = Series { name: "mean factor", points: vec![point(0.1, 3.5), point(1.0, 1.5)] };
        let plot = plot("a < b & c", &[series]);
        let heights: Vec<f64> =
            plot.lines().filter_map(|line| line.strip_prefix("<circle ")?.split('"').nth(3)?.parse().ok()).collect();
        assert!(heights.len() == 2 && heights[0] < heights[1], "{plot}");
        assert!(plot.contains("a &lt; b &amp; c") && plot.contains("mean factor"));
    }

    #[test]
    fn one_epsilon_and_equal_values_can_be_drawn() {
        let point = Point { epsilon: 1.0, least: 0.0, median: 0.0, greatest: 0.0 };
        assert!(!plot("t", &[Series { name: "error", points: vec![point] }]).contains("NaN"));
    }
}
