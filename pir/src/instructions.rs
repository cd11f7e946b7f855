//! Detects the vector instructions of this machine. Kernels are chosen at run time: one binary works on all machines,
//! and all of them produce the same bytes.

#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
use silhouette_okvs::may_use_vectors;

/// The instruction sets for which there are kernels. The value in a variant proves that the machine has them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Instructions {
    /// Plain Rust, as compiled for any machine.
    Portable,
    #[cfg(target_arch = "x86_64")]
    Avx2(Avx2),
    #[cfg(target_arch = "x86_64")]
    Avx512(Avx512),
    #[cfg(target_arch = "aarch64")]
    DotProduct(DotProduct),
}

/// AVX2 with fused multiply-add: x86-64 processors since 2013.
#[cfg(target_arch = "x86_64")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Avx2(());

/// AVX-512 with byte dot products (VNNI): x86-64 processors since 2019 (Intel) or 2022 (AMD).
#[cfg(target_arch = "x86_64")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Avx512(Avx2);

/// ARM's byte dot products: Neoverse N1 (Graviton 2, Ampere Altra), Apple's M1, and their successors.
#[cfg(target_arch = "aarch64")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DotProduct(());

#[cfg(target_arch = "x86_64")]
impl Avx2 {
    fn detect() -> Option<Self> {
        let found = may_use_vectors(256) && is_x86_feature_detected!("avx2") && is_x86_feature_detected!("fma");
        found.then_some(Self(()))
    }
}

#[cfg(target_arch = "x86_64")]
impl Avx512 {
    fn detect() -> Option<Self> {
        let narrower = Avx2::detect()?;
        let found = may_use_vectors(512)
            && is_x86_feature_detected!("avx512f")
            && is_x86_feature_detected!("avx512bw")
            && is_x86_feature_detected!("avx512vnni");
        found.then_some(Self(narrower))
    }

    /// Every machine with AVX-512 has AVX2. Only answers are faster with the wider vectors by enough to have a kernel of
    /// their own.
    pub(crate) const fn avx2(self) -> Avx2 {
        self.0
    }
}

#[cfg(target_arch = "aarch64")]
impl DotProduct {
    fn detect() -> Option<Self> {
        (may_use_vectors(128) && std::arch::is_aarch64_feature_detected!("dotprod")).then_some(Self(()))
    }
}

impl Instructions {
    /// Returns the fastest set that this machine has.
    pub(crate) fn detect() -> Self {
        #[cfg(target_arch = "x86_64")]
        if let Some(found) = Avx512::detect().map(Self::Avx512).or(Avx2::detect().map(Self::Avx2)) {
            return found;
        }
        #[cfg(target_arch = "aarch64")]
        if let Some(found) = DotProduct::detect() {
            return Self::DotProduct(found);
        }
        Self::Portable
    }

    /// Returns all sets that this machine has, by name, the portable one first. Prints those that are missing and thus
    /// not tested here.
    #[cfg(test)]
    pub(crate) fn every_set() -> Vec<(&'static str, Self)> {
        #[cfg(target_arch = "x86_64")]
        let special = [("AVX2", Avx2::detect().map(Self::Avx2)), ("AVX-512", Avx512::detect().map(Self::Avx512))];
        #[cfg(target_arch = "aarch64")]
        let special = [("ARM's dot products", DotProduct::detect().map(Self::DotProduct))];
        #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
        let special: [(&str, Option<Self>); 0] = [];
        let found = special.into_iter().filter_map(|(name, instructions)| {
            if instructions.is_none() {
                eprintln!("{name}: not run, this machine lacks it");
            }
            Some((name, instructions?))
        });
        std::iter::once(("portable", Self::Portable)).chain(found).collect()
    }
}
