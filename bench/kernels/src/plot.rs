//! An SVG chart of Silhouette's cost relative to its peers.

use plotters::prelude::*;

use crate::report::two_digits;

const WIDTH: u32 = 940;
/// The width of the rows' names, and the height of a row, in pixels.
const NAMES: u32 = 440;
const ROW: u32 = 34;
const FONT: (&str, u32) = ("sans-serif", 15);
const BETTER: RGBColor = RGBColor(0x1f, 0x5f, 0x9f);
const WORSE: RGBColor = RGBColor(0xc0, 0x50, 0x10);

/// One comparison.
pub struct Bar {
    /// What was measured.
    pub name: String,
    pub peer: String,
    /// Our cost, divided by the peer's.
    pub ratio: f64,
}

/// Draws a bar from 1 to each ratio, on a logarithmic axis.
pub fn ratios(bars: &[Bar]) -> String {
    let mut svg = String::new();
    draw(bars, &mut svg).expect("drawing into a string cannot fail");
    svg
}

fn draw(bars: &[Bar], svg: &mut String) -> Result<(), DrawingAreaErrorKind<std::io::Error>> {
    let area = SVGBackend::with_string(svg, (WIDTH, ROW * bars.len() as u32 + 100)).into_drawing_area();
    area.fill(&WHITE)?;
    let least = bars.iter().map(|bar| bar.ratio).fold(1.0, f64::min) / 1.5;
    let greatest = bars.iter().map(|bar| bar.ratio).fold(1.0, f64::max) * 1.5;
    let mut chart = ChartBuilder::on(&area);
    chart.margin(12).margin_left(NAMES).margin_right(190).x_label_area_size(44);
    let mut chart = chart.build_cartesian_2d((least..greatest).log_scale(), bars.len() as f64..0.0)?;
    chart
        .configure_mesh()
        .disable_y_mesh()
        .light_line_style(TRANSPARENT)
        .x_labels(6)
        .x_label_formatter(&f64::to_string)
        .x_desc("our cost divided by the peer's (log scale)")
        .label_style(FONT)
        .draw()?;
    for (row, Bar { name, peer, ratio }) in bars.iter().enumerate() {
        let (top, colour) = (row as f64, if *ratio <= 1.0 { BETTER } else { WORSE });
        chart.draw_series([Rectangle::new([(1.0, top + 0.2), (*ratio, top + 0.8)], colour.filled())])?;
        let (right, y) = chart.backend_coord(&(greatest, top + 0.3));
        area.draw(&Text::new(name.clone(), (12, y), FONT))?;
        area.draw(&Text::new(format!("{} x {peer}", two_digits(*ratio)), (right + 6, y), FONT))?;
    }
    area.present()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn losses_are_shown_like_gains() {
        let bar = |ratio| Bar { name: "a < b".to_owned(), peer: "peer".to_owned(), ratio };
        let plot = ratios(&[bar(0.25), bar(38.0)]);
        for text in ["a &lt; b", "0.25 x peer", "38 x peer", "#1F5F9F", "#C05010"] {
            assert!(plot.contains(text), "{text} is not in {plot}");
        }
    }
}
