//! Writes metrics in either of two text formats: `OpenMetrics`, or the older Prometheus format that `promtool` and many
//! collectors read.

use std::fmt::Error;

use prometheus_client::{
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
};

/// The format in which a scrape wants its metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exposition {
    /// `OpenMetrics` 1.0.
    OpenMetrics,
    /// Prometheus' text format 0.0.4.
    Prometheus,
}

impl Exposition {
    /// The format that the `Accept` header asks for. Without `OpenMetrics` in it, that is the older format, which every
    /// collector reads.
    pub(crate) fn asked_by(accept: Option<&str>) -> Self {
        let asks = accept.is_some_and(|accept| accept.contains("application/openmetrics-text"));
        if asks { Self::OpenMetrics } else { Self::Prometheus }
    }

    /// The value of the `Content-Type` header.
    pub(crate) const fn content_type(self) -> &'static str {
        match self {
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Prometheus => "text/plain; version=0.0.4; charset=utf-8",
        }
    }

    /// Converts `OpenMetrics` text into this format.
    pub(crate) fn write(self, openmetrics: String) -> String {
        match self {
            Self::OpenMetrics => openmetrics,
            Self::Prometheus => to_prometheus(&openmetrics),
        }
    }
}

/// In the older format a counter is declared with its `_total` suffix, and there are no `info` types, units or end
/// marker. Samples are the same.
fn to_prometheus(openmetrics: &str) -> String {
    let mut text = String::with_capacity(openmetrics.len());
    let mut help = "";
    for line in openmetrics.lines() {
        if line.starts_with("# HELP ") {
            // The help line must repeat the metric's name as declared in the type line, which follows.
            help = line.rsplit_once("# HELP ").and_then(|(_, rest)| rest.split_once(' ')).map_or("", |(_, help)| help);
        } else if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')) {
            let (suffix, kind) = match kind {
                "counter" => ("_total", kind),
                "info" => ("_info", "gauge"),
                "unknown" => ("", "untyped"),
                _ => ("", kind),
            };
            for part in ["# HELP ", name, suffix, " ", help, "\n# TYPE ", name, suffix, " ", kind, "\n"] {
                text.push_str(part);
            }
        } else if !line.starts_with("# UNIT ") && line != "# EOF" {
            text.push_str(line);
            text.push('\n');
        }
    }
    text
}

/// The labels of a series.
pub(super) type Labels<'a, const COUNT: usize> = [(&'static str, &'a str); COUNT];

/// Writes metrics whose values are known at the time of the scrape.
pub(super) struct MetricsEncoder<'a> {
    pub(super) encoder: DescriptorEncoder<'a>,
}

impl MetricsEncoder<'_> {
    /// Writes a value that can go up and down.
    pub(super) fn gauge<N>(&mut self, name: &str, help: &str, value: N) -> Result<(), Error>
    where
        ConstGauge<N>: EncodeMetric,
    {
        self.write(name, help, &ConstGauge::new(value))
    }

    /// Writes a value that only increases. The encoder appends `_total` to the name.
    pub(super) fn counter<N>(&mut self, name: &str, help: &str, value: N) -> Result<(), Error>
    where
        ConstCounter<N>: EncodeMetric,
    {
        self.write(name, help, &ConstCounter::new(value))
    }

    /// Writes values that can go up and down, by their labels.
    pub(super) fn gauges<'l, const COUNT: usize>(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (Labels<'l, COUNT>, u64)>,
    ) -> Result<(), Error> {
        self.family(name, help, MetricType::Gauge, series.into_iter().map(|(labels, n)| (labels, ConstGauge::new(n))))
    }

    /// Writes values that only increase, by their labels.
    pub(super) fn counters<'l, const COUNT: usize, N>(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (Labels<'l, COUNT>, N)>,
    ) -> Result<(), Error>
    where
        ConstCounter<N>: EncodeMetric,
    {
        let series = series.into_iter().map(|(labels, n)| (labels, ConstCounter::new(n)));
        self.family(name, help, MetricType::Counter, series)
    }

    /// Writes an existing metric.
    pub(super) fn write(&mut self, name: &str, help: &str, metric: &impl EncodeMetric) -> Result<(), Error> {
        metric.encode(self.encoder.encode_descriptor(name, &sentence(help), None, metric.metric_type())?)
    }

    fn family<'l, const COUNT: usize, M: EncodeMetric>(
        &mut self,
        name: &str,
        help: &str,
        kind: MetricType,
        series: impl Iterator<Item = (Labels<'l, COUNT>, M)>,
    ) -> Result<(), Error> {
        let help = sentence(help);
        let mut family = self.encoder.encode_descriptor(name, &help, None, kind)?;
        for (labels, metric) in series {
            metric.encode(family.encode_family(&labels)?)?;
        }
        Ok(())
    }
}

/// The registry ends its descriptions with a full stop; this does the same.
fn sentence(help: &str) -> String {
    format!("{help}.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_older_format_is_for_a_client_that_does_not_ask_for_openmetrics() {
        let prometheus = "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.2,*/*;q=0.1";
        assert_eq!(Exposition::asked_by(Some(prometheus)), Exposition::OpenMetrics);
        for older in [None, Some("*/*"), Some("text/plain;version=0.0.4")] {
            assert_eq!(Exposition::asked_by(older), Exposition::Prometheus, "{older:?}");
        }
    }

    #[test]
    fn the_older_format_declares_metrics_by_their_sample_names() {
        let openmetrics = "# HELP a_seconds Time.\n# TYPE a_seconds histogram\n# UNIT a_seconds seconds\n\
                           a_seconds_sum 1.0\n# HELP b Count.\n# TYPE b counter\nb_total{c=\"d\"} 2\n\
                           # HELP e The program.\n# TYPE e info\ne_info{version=\"1\"} 1\n# EOF\n";
        let older = "# HELP a_seconds Time.\n# TYPE a_seconds histogram\na_seconds_sum 1.0\n\
                     # HELP b_total Count.\n# TYPE b_total counter\nb_total{c=\"d\"} 2\n\
                     # HELP e_info The program.\n# TYPE e_info gauge\ne_info{version=\"1\"} 1\n";
        assert_eq!(Exposition::Prometheus.write(openmetrics.to_owned()), older);
        assert_eq!(Exposition::OpenMetrics.write(openmetrics.to_owned()), openmetrics);
    }
}
