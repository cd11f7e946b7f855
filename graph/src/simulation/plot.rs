//! Draws the accuracy of an algorithm over epsilon, as an SVG: a panel for each measure.

use std::ops::Range;

use plotters::{
    coord::{
        Shift,
        ranged1d::{DefaultFormatting, KeyPointHint},
        types::RangedCoordf64,
    },
    element::DashedPathElement,
    prelude::*,
};

use super::{Spread, exact_value, label};

/// Width and height of a panel, and the height of the title and of the legend, in pixels.
const PANEL: (u32, u32) = (380, 290);
const TITLE: u32 = 36;
const LEGEND: u32 = 30;
/// An axis is logarithmic if its greatest value is this many times its least.
const WIDE_RANGE: f64 = 30.0;
const BARS: &str = "median; bars from minimum to maximum";
const FONT: &str = "sans-serif";
const MEASURED: RGBColor = RGBColor(0x1f, 0x5f, 0x9f);
const EXACT: RGBColor = RGBColor(0xc0, 0x50, 0x10);
const OWN_DEGREES: RGBColor = RGBColor(0x70, 0x70, 0x70);
const GRID: RGBColor = RGBColor(0xe4, 0xe4, 0xe4);

type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
type Drawn = Result<(), DrawingAreaErrorKind<std::io::Error>>;

/// Draws the median of each measure, with a bar from its minimum to its maximum.
#[expect(clippy::missing_panics_doc, reason = "drawing into a string cannot fail")]
pub fn plot(title: &str, spreads: &[Spread]) -> String {
    let mut measures = Vec::new();
    for spread in spreads {
        if !measures.contains(&&*spread.measure) {
            measures.push(&spread.measure);
        }
    }
    let columns = if measures.len() == 3 { 3 } else { measures.len().clamp(1, 2) };
    let rows = measures.len().div_ceil(columns).max(1);
    let size = (PANEL.0 * columns as u32 + if columns == 1 { PANEL.0 / 2 } else { 0 }, PANEL.1 * rows as u32);
    let mut svg = String::new();
    let mut draw = || -> Drawn {
        let all = SVGBackend::with_string(&mut svg, (size.0, TITLE + size.1 + LEGEND)).into_drawing_area();
        all.fill(&WHITE)?;
        all.draw(&Text::new(title.to_owned(), (12, 12), (FONT, 19)))?;
        let (panels, legend) = all.margin(TITLE, 0, 0, 0).split_vertically(size.1);
        let mut shows_exact = false;
        for (area, measure) in panels.split_evenly((rows, columns)).iter().zip(&measures) {
            let mut points: Vec<_> = spreads.iter().filter(|spread| spread.measure == *measure).collect();
            points.sort_by_key(|point| point.epsilon);
            shows_exact |= Axis::of_values(measure, &points).range.contains(&exact_value(measure));
            draw_panel(area, measure, &points)?;
        }
        draw_legend(&legend, shows_exact, spreads.iter().any(|spread| spread.own_degrees.is_some()))?;
        all.present()
    };
    draw().expect("drawing into a string cannot fail");
    svg
}

/// Whether a file with this content is a [`plot`], so that another may replace it.
pub fn is_plot(content: &str) -> bool {
    content.starts_with("<svg ") && content.contains(BARS)
}

fn draw_panel(area: &Area<'_>, measure: &str, points: &[&Spread]) -> Drawn {
    let (across, up, exact) = (Axis::of_epsilons(points), Axis::of_values(measure, points), exact_value(measure));
    let title = format!("{}{}", label(measure), if up.is_logarithmic { " (log scale)" } else { "" });
    let (ends, lowest) = ([across.range.start, across.range.end], up.range.start);
    let mut chart = ChartBuilder::on(area);
    let mut chart = chart.margin(12).x_label_area_size(42).y_label_area_size(62).build_cartesian_2d(across, up)?;
    chart
        .configure_mesh()
        .x_desc("epsilon (log scale)")
        .y_desc(title)
        .x_label_formatter(&|&value| tick(value))
        .y_label_formatter(&|&value| tick(value))
        .label_style((FONT, 15))
        .bold_line_style(GRID)
        .light_line_style(TRANSPARENT)
        .draw()?;
    if exact >= lowest {
        chart.draw_series(DashedLineSeries::new(ends.map(|end| (end, exact)), 6, 4, EXACT.stroke_width(2)))?;
    }
    let own_degrees = points.iter().filter_map(|point| Some((point.epsilon.to_f64(), point.own_degrees?)));
    chart.draw_series(LineSeries::new(own_degrees, OWN_DEGREES.stroke_width(2)).point_size(2))?;
    let medians = points.iter().map(|point| (point.epsilon.to_f64(), point.median));
    chart.draw_series(LineSeries::new(medians, MEASURED.stroke_width(2)))?;
    let bar = |point: &&Spread| {
        ErrorBar::new_vertical(point.epsilon.to_f64(), point.least, point.median, point.greatest, MEASURED.filled(), 8)
    };
    chart.draw_series(points.iter().map(bar)).map(drop)
}

fn draw_legend(area: &Area<'_>, shows_exact: bool, shows_own_degrees: bool) -> Drawn {
    area.draw(&PathElement::new([(20, 12), (50, 12)], MEASURED.stroke_width(2)))?;
    area.draw(&Circle::new((35, 12), 4, MEASURED.filled()))?;
    area.draw(&Text::new(BARS, (58, 6), (FONT, 15)))?;
    if shows_own_degrees {
        area.draw(&PathElement::new([(490, 12), (520, 12)], OWN_DEGREES.stroke_width(2)))?;
        area.draw(&Text::new("own degrees, without a run", (528, 6), (FONT, 15)))?;
    }
    if !shows_exact {
        return Ok(());
    }
    area.draw(&DashedPathElement::new([(340, 12), (370, 12)], 6, 4, EXACT.stroke_width(2)))?;
    area.draw(&Text::new("exact result", (378, 6), (FONT, 15)))
}

/// A tick's number, without what binary fractions add to it. One that would run into the axis title gets an exponent.
fn tick(value: f64) -> String {
    const MAX_CHARACTERS: usize = 5;
    let plain = format!("{value:.12}").trim_end_matches('0').trim_end_matches('.').to_owned();
    let short = format!("{:e}", plain.parse().unwrap_or(value));
    if plain.len() > MAX_CHARACTERS && short.len() < plain.len() { short } else { plain }
}

#[derive(Debug, Clone)]
struct Axis {
    range: Range<f64>,
    is_logarithmic: bool,
    ticks: Vec<f64>,
}

impl Axis {
    /// A tick for each epsilon that has room for its number.
    fn of_epsilons(points: &[&Spread]) -> Self {
        const TICKS: f64 = 7.0;
        let mut ticks: Vec<_> = points.iter().map(|point| point.epsilon.to_f64()).collect();
        let (first, last) = (ticks[0], ticks[ticks.len() - 1]);
        let room = (last / first).powf(1.0 / TICKS);
        ticks.dedup_by(|next, kept| *next < *kept * room);
        let margin = (last / first).powf(0.06).max(1.05);
        Self { range: first / margin..last * margin, is_logarithmic: true, ticks }
    }

    /// An axis that includes the exact result, unless that is 0 and the errors need a logarithmic one.
    fn of_values(measure: &str, points: &[&Spread]) -> Self {
        let exact = exact_value(measure);
        let own_degrees = || points.iter().filter_map(|point| point.own_degrees);
        let least = points.iter().map(|point| point.least).chain(own_degrees()).fold(f64::INFINITY, f64::min);
        let greatest = points.iter().map(|point| point.greatest).chain(own_degrees()).fold(exact, f64::max);
        if least > 0.0 && greatest > WIDE_RANGE * least && greatest > exact {
            let least = if exact > 0.0 { least.min(exact) } else { least };
            let powers = least.log10().floor() as i32..=greatest.log10().ceil() as i32;
            let ticks: Vec<_> = powers.map(|power| 10_f64.powi(power)).collect();
            return Self { range: ticks[0]..ticks[ticks.len() - 1], is_logarithmic: true, ticks };
        }
        let least = least.min(exact);
        let margin = if greatest > least { (greatest - least) * 0.06 } else { 0.1 };
        let range = least - margin..greatest + margin;
        Self { ticks: RangedCoordf64::from(range.clone()).key_points(7), range, is_logarithmic: false }
    }
}

impl Ranged for Axis {
    type FormatOption = DefaultFormatting;
    type ValueType = f64;

    fn map(&self, value: &f64, (first, last): (i32, i32)) -> i32 {
        let [start, end, value] = [self.range.start, self.range.end, *value]
            .map(|value| if self.is_logarithmic { value.ln() } else { value });
        first + (f64::from(last - first) * (value - start) / (end - start)).round() as i32
    }

    fn key_points<Hint: KeyPointHint>(&self, _: Hint) -> Vec<f64> {
        self.ticks.clone()
    }

    fn range(&self) -> Range<f64> {
        self.range.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drawn(measure: &str, figures: &[(&str, f64)]) -> String {
        let figure = |&(epsilon, value): &(&str, f64)| (epsilon.parse().expect("an epsilon"), measure, value);
        plot("a < b & c", &Spread::of(figures.iter().map(figure)))
    }

    #[test]
    fn a_plot_has_axis_titles_ticks_and_a_legend() {
        let plot = drawn("mean factor", &[("0.1", 3.5), ("0.5", 2.0), ("1", 1.5)]);
        let texts: Vec<_> = plot.lines().filter(|line| !line.starts_with('<')).collect();
        for text in ["a &lt; b &amp; c", "epsilon (log scale)", "mean factor", "0.5", "2.5", "3", "exact result"] {
            assert!(texts.contains(&text), "{text} is not in {texts:?}");
        }
    }

    #[test]
    fn the_order_of_epsilons_does_not_matter() {
        let figures = [("0.1", 4_000.0), ("0.5", 3.0), ("1", 0.05)];
        let plot = drawn("relative error", &figures);
        assert_eq!(plot, drawn("relative error", &[figures[1], figures[2], figures[0]]));
        assert!(plot.contains("relative error (log scale)"));
    }

    #[test]
    fn ticks_are_short() {
        assert_eq!(
            [0.1 + 0.2, 0.001, 0.000_01, 1e-7, 0.000_25, 1e6].map(tick),
            ["0.3", "0.001", "1e-5", "1e-7", "2.5e-4", "1e6"]
        );
    }

    #[test]
    fn one_epsilon_and_equal_values_can_be_drawn() {
        assert!(!drawn("relative error", &[("1", 0.0)]).contains("NaN"));
    }
}
