//! An SVG bar chart of Silhouette's cost relative to its peers.

use std::fmt::Write as _;

const WIDTH: f64 = 760.0;
const LEFT: f64 = 12.0;
/// The peer's bar.
const WHOLE: f64 = 480.0;
const BAR: f64 = 16.0;
const HEADING: f64 = 34.0;
/// A title, a bar and a gap.
const ROW: f64 = 48.0;

const OURS: &str = "#2f6f9f";
const PEER: &str = "#e3ded3";

/// One comparison.
pub struct Bar {
    /// What was measured.
    pub name: String,
    pub peer: String,
    /// Ours, as a share of the peer's.
    pub share: f64,
}

/// Draws a bar for each comparison over the peer's, which is always as long.
pub fn shares(title: &str, bars: &[Bar]) -> String {
    let mut drawing = String::new();
    text(&mut drawing, LEFT, 20.0, "600", title);
    let mut top = HEADING;
    for Bar { name, peer, share } in bars {
        text(&mut drawing, LEFT, top + 12.0, "400", name);
        for (width, colour) in [(WHOLE, PEER), (WHOLE * share.min(1.0), OURS)] {
            let y = top + 18.0;
            writeln!(drawing, r#"<rect x="{LEFT}" y="{y}" width="{width:.1}" height="{BAR}" fill="{colour}"/>"#)
                .expect("writing to a string cannot fail");
        }
        text(&mut drawing, LEFT + WHOLE + 8.0, top + 30.0, "400", &format!("{share:.2} x {peer}"));
        top += ROW;
    }
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {top}\" width=\"{WIDTH}\" height=\"{top}\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"#ffffff\"/>\n{drawing}</svg>\n"
    )
}

fn text(drawing: &mut String, x: f64, y: f64, weight: &str, text: &str) {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    writeln!(
        drawing,
        r##"<text x="{x:.1}" y="{y}" font-family="sans-serif" font-size="13" font-weight="{weight}" fill="#222">{text}</text>"##
    )
    .expect("writing to a string cannot fail");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_is_as_long_as_its_share() {
        let bar = Bar { name: "a < b".to_owned(), peer: "peer".to_owned(), share: 0.25 };
        let plot = shares("title", &[bar]);
        assert!(plot.contains("width=\"480.0\"") && plot.contains("width=\"120.0\""));
        assert!(plot.contains("a &lt; b") && plot.contains("0.25 x peer"));
    }
}
