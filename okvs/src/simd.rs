//! Detects the vector instructions of this machine, once at run time.
//!
//! Each instruction set has a token type that can only be created by checking the processor. Code that holds a token
//! may call functions compiled for that set; the `unsafe` blocks of the vector modules rely on this. All sets produce
//! the same bytes.

pub(crate) mod lines;

use std::num::NonZeroUsize;

#[cfg(feature = "vector-limit")]
pub use limited::{limit_vectors, may_use_vectors};

/// A set of vector instructions that the code has kernels for.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Instructions {
    /// The instructions that the target always has.
    Portable,
    /// 256-bit integers: most x86-64 processors since 2013.
    #[cfg(target_arch = "x86_64")]
    Avx2(Avx2),
}

impl Instructions {
    /// Returns the best set that this machine has.
    pub(crate) fn detect() -> Self {
        #[cfg(target_arch = "x86_64")]
        if let Some(token) = Avx2::detect() {
            return Self::Avx2(token);
        }
        Self::Portable
    }
}

/// The resources that an encoding may use. They do not affect its bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExecutionOptions {
    pub(crate) threads: NonZeroUsize,
    pub(crate) instructions: Instructions,
}

/// Proof that the processor has AVX2.
#[cfg(target_arch = "x86_64")]
#[derive(Clone, Copy, Debug)]
pub(crate) struct Avx2(());

#[cfg(target_arch = "x86_64")]
impl Avx2 {
    pub(crate) fn detect() -> Option<Self> {
        (may_use_vectors(256) && is_x86_feature_detected!("avx2")).then_some(Self(()))
    }
}

/// Whether vectors of `bits` bits may be used if the machine has them.
#[cfg(not(feature = "vector-limit"))]
pub const fn may_use_vectors(_bits: u32) -> bool {
    true
}

#[cfg(feature = "vector-limit")]
mod limited {
    use std::sync::atomic::{AtomicU32, Ordering};

    static WIDEST: AtomicU32 = AtomicU32::new(u32::MAX);

    /// Makes this process avoid vectors of more than `bits` bits, as if the machine did not have them.
    pub fn limit_vectors(bits: u32) {
        WIDEST.store(bits, Ordering::Relaxed);
    }

    /// Whether vectors of `bits` bits may be used if the machine has them.
    pub fn may_use_vectors(bits: u32) -> bool {
        bits <= WIDEST.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
pub(crate) mod testing {
    use super::Instructions;

    /// Returns all sets that this machine has. Prints those that are missing and thus not tested here.
    pub(crate) fn every_set() -> Vec<Instructions> {
        #[cfg_attr(not(target_arch = "x86_64"), expect(unused_mut, reason = "nothing to add"))]
        let mut sets = vec![Instructions::Portable];
        #[cfg(target_arch = "x86_64")]
        match super::Avx2::detect() {
            Some(token) => sets.push(Instructions::Avx2(token)),
            None => eprintln!("AVX2: not run, this machine lacks it"),
        }
        sets
    }
}
