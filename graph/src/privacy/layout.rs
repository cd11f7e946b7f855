//! Whose values a release has, and how much room they need. All of it is public.

use std::sync::Arc;

use serde::Serialize;

use super::Epsilon;

/// Bytes of a value about which nothing is known.
pub(crate) const VALUE_BYTES: usize = size_of::<i64>();
/// Noise exceeds this many times its scale with a probability below 2^-72. So among 2^32 values, one does so with a
/// probability below 2^-40.
const NOISE_SCALES: u128 = 51;

/// What a plan says about the values of a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) enum Form {
    /// This many values for each vertex.
    Vertices(usize),
    /// A value for each vertex that is 0 without neighbours, and has this sensitivity.
    Bounded(u64),
    /// This many totals for each worker.
    Totals(usize),
    /// An array for each worker, whose length follows from earlier releases.
    Arrays,
}

/// How the values of a release are arranged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Layout {
    /// Each vertex has `width` values, which almost certainly fit into `bytes` each.
    Vertices { width: usize, bytes: usize },
    /// Each [owner](crate::exchange::Owners) has this many values.
    Workers(Arc<[usize]>),
}

impl Form {
    /// Whether values belong to workers, who must then know each other.
    pub(crate) const fn needs_owners(self) -> bool {
        matches!(self, Self::Totals(_) | Self::Arrays)
    }

    /// The layout of a release that costs `epsilon`, if it is known in advance.
    pub(crate) fn layout(self, epsilon: Epsilon, vertices: usize, owners: usize) -> Option<Layout> {
        match self {
            Self::Vertices(width) => Some(Layout::Vertices { width, bytes: VALUE_BYTES }),
            Self::Bounded(sensitivity) => {
                let noise = (NOISE_SCALES * 2_000_000).div_ceil(epsilon.millionths().max(1).into());
                let greatest = u128::from(sensitivity) * (vertices as u128 + noise);
                let bits_with_sign = greatest.bit_width() + 1;
                Some(Layout::Vertices { width: 1, bytes: (bits_with_sign.div_ceil(8) as usize).min(VALUE_BYTES) })
            }
            Self::Totals(totals) => Some(Layout::Workers(vec![totals; owners].into())),
            Self::Arrays => None,
        }
    }
}

impl Layout {
    pub(crate) const ONE_EACH: Self = Self::Vertices { width: 1, bytes: VALUE_BYTES };

    /// Whether a partition with this many vertices can have this many values.
    pub(crate) const fn fits(&self, vertices: usize, values: usize) -> bool {
        match self {
            Self::Vertices { width, .. } => values == vertices * *width,
            Self::Workers(_) => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_has_room_for_all_vertices_and_for_its_noise() {
        for (vertices, epsilon, bytes) in [
            (20, "1", 1),
            (30, "1", 2),
            (4_039, "0.5", 2),
            (4_039, "0.001", 3),
            (5_000_000, "0.1", 3),
            (1 << 23, "1", 4),
        ] {
            let layout = Form::Bounded(1).layout(epsilon.parse().expect("an epsilon"), vertices, 1);
            assert_eq!(layout, Some(Layout::Vertices { width: 1, bytes }), "{vertices} vertices, epsilon {epsilon}");
        }
    }
}
