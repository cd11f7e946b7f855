//! Arithmetic on eight numbers at a time, with any instruction set.

#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "values that prove what the machine has call its instructions")]
mod avx2;

use zeroize::Zeroize;

use crate::instructions::Instructions;

/// Number of lanes.
pub(crate) const LANES: usize = 8;

/// Eight numbers in memory.
#[derive(Clone, Copy, Zeroize)]
#[repr(align(64))]
pub(crate) struct Lanes(pub(crate) [f64; LANES]);

impl Lanes {
    /// Zeros.
    pub(crate) const ZERO: Self = Self([0.0; LANES]);
}

/// Arithmetic on eight numbers. A value of an implementing type proves that the machine has the instructions.
pub(crate) trait Arithmetic: Copy {
    /// Eight numbers in registers.
    type Vector: Copy;
    /// Four bytes of each of eight columns in registers.
    type Bytes: Copy;

    /// The same number eight times.
    fn splat(self, number: f64) -> Self::Vector;
    /// Loads from memory.
    fn load(self, lanes: &Lanes) -> Self::Vector;
    /// Stores to memory.
    fn store(self, vector: Self::Vector, lanes: &mut Lanes);
    /// `left + right`.
    fn add(self, left: Self::Vector, right: Self::Vector) -> Self::Vector;
    /// `left - right`.
    fn subtract(self, left: Self::Vector, right: Self::Vector) -> Self::Vector;
    /// `left right`.
    fn multiply(self, left: Self::Vector, right: Self::Vector) -> Self::Vector;
    /// `sum + left right`.
    fn multiply_add(self, left: Self::Vector, right: Self::Vector, sum: Self::Vector) -> Self::Vector;
    /// `sum - left right`.
    fn multiply_subtract(self, left: Self::Vector, right: Self::Vector, sum: Self::Vector) -> Self::Vector;
    /// Adds the last four numbers of each vector to its first four. Returns the sums of `left`, then those of `right`.
    fn fold(self, left: Self::Vector, right: Self::Vector) -> Self::Vector;
    /// Loads four rows of eight columns.
    fn load_bytes(self, columns: &[[u8; 4]; LANES]) -> Self::Bytes;
    /// Returns one of the four rows, read as `i8`.
    fn digits(self, bytes: Self::Bytes, row: usize) -> Self::Vector;
    /// [`part`], inlined where vectors are registers.
    fn part(self, lower: &mut Point<Self::Vector>, upper: &mut Point<Self::Vector>, root: Root);
    /// [`join`], inlined where vectors are registers.
    fn join(self, left: &mut Point<Self::Vector>, right: &mut Point<Self::Vector>, root: Root);

    /// Changes points that are in memory: loads them into registers, and stores them afterwards. `change` must be
    /// `#[inline(always)]`.
    #[inline(always)]
    fn update<const N: usize>(
        self,
        points: [&mut Point<Lanes>; N],
        change: impl FnOnce([&mut Point<Self::Vector>; N]),
    ) {
        let mut loaded = [Point::ZERO.load(self); N];
        for (loaded, point) in loaded.iter_mut().zip(&points) {
            *loaded = point.load(self);
        }
        change(loaded.each_mut());
        for (loaded, point) in loaded.into_iter().zip(points) {
            point.store(self, loaded);
        }
    }
}

/// Code that is compiled once per instruction set, with or without an [`Arithmetic`].
pub(crate) trait Task {
    /// Runs the task. Must be `#[inline(always)]`, as must all functions that it calls in loops; otherwise they are
    /// compiled without the special instructions.
    fn run(self, arithmetic: impl Arithmetic);
}

impl Instructions {
    /// Runs a task with these instructions.
    pub(crate) fn run(self, task: impl Task) {
        match self {
            Self::Portable => task.run(Plain),
            #[cfg(target_arch = "x86_64")]
            Self::Avx2(avx2) => avx2.run(task),
            #[cfg(target_arch = "x86_64")]
            Self::Avx512(avx512) => avx512.avx2().run(task),
            // Only answers use dot products.
            #[cfg(target_arch = "aarch64")]
            Self::DotProduct(_) => task.run(Plain),
        }
    }
}

/// Plain Rust, for any machine.
#[derive(Clone, Copy)]
struct Plain;

impl Arithmetic for Plain {
    type Vector = Lanes;
    type Bytes = [[u8; 4]; LANES];

    #[inline(always)]
    fn splat(self, number: f64) -> Lanes {
        Lanes([number; LANES])
    }

    #[inline(always)]
    fn load(self, lanes: &Lanes) -> Lanes {
        *lanes
    }

    #[inline(always)]
    fn store(self, vector: Lanes, lanes: &mut Lanes) {
        *lanes = vector;
    }

    #[inline(always)]
    fn add(self, mut left: Lanes, right: Lanes) -> Lanes {
        for (left, right) in left.0.iter_mut().zip(right.0) {
            *left += right;
        }
        left
    }

    #[inline(always)]
    fn subtract(self, mut left: Lanes, right: Lanes) -> Lanes {
        for (left, right) in left.0.iter_mut().zip(right.0) {
            *left -= right;
        }
        left
    }

    #[inline(always)]
    fn multiply(self, mut left: Lanes, right: Lanes) -> Lanes {
        for (left, right) in left.0.iter_mut().zip(right.0) {
            *left *= right;
        }
        left
    }

    #[inline(always)]
    fn multiply_add(self, left: Lanes, right: Lanes, sum: Lanes) -> Lanes {
        self.add(sum, self.multiply(left, right))
    }

    #[inline(always)]
    fn multiply_subtract(self, left: Lanes, right: Lanes, sum: Lanes) -> Lanes {
        self.subtract(sum, self.multiply(left, right))
    }

    #[inline(always)]
    fn fold(self, Lanes(left): Lanes, Lanes(right): Lanes) -> Lanes {
        const HALF: usize = LANES / 2;
        Lanes(std::array::from_fn(|lane| {
            if lane < HALF { left[lane] + left[lane + HALF] } else { right[lane - HALF] + right[lane] }
        }))
    }

    #[inline(always)]
    fn load_bytes(self, columns: &[[u8; 4]; LANES]) -> [[u8; 4]; LANES] {
        *columns
    }

    #[inline(always)]
    fn digits(self, bytes: [[u8; 4]; LANES], row: usize) -> Lanes {
        let mut digits = Lanes::ZERO;
        for (digit, bytes) in digits.0.iter_mut().zip(bytes) {
            *digit = bytes[row].cast_signed().into();
        }
        digits
    }

    #[inline(never)]
    fn part(self, lower: &mut Point<Lanes>, upper: &mut Point<Lanes>, root: Root) {
        part(self, lower, upper, root);
    }

    #[inline(never)]
    fn join(self, left: &mut Point<Lanes>, right: &mut Point<Lanes>, root: Root) {
        join(self, left, right, root);
    }

    /// These vectors stay in memory. In WebAssembly, copying them would take as long as the arithmetic.
    #[inline(always)]
    fn update<const N: usize>(self, points: [&mut Point<Lanes>; N], change: impl FnOnce([&mut Point<Lanes>; N])) {
        change(points);
    }
}

/// A complex number of each of eight polynomials, in memory or in registers.
#[derive(Clone, Copy, Zeroize)]
pub(crate) struct Point<V> {
    pub(crate) re: V,
    pub(crate) im: V,
}

impl Point<Lanes> {
    /// Zeros.
    pub(crate) const ZERO: Self = Self { re: Lanes::ZERO, im: Lanes::ZERO };

    /// Loads into registers.
    #[inline(always)]
    pub(crate) fn load<A: Arithmetic>(&self, arithmetic: A) -> Point<A::Vector> {
        Point { re: arithmetic.load(&self.re), im: arithmetic.load(&self.im) }
    }

    /// Stores from registers.
    #[inline(always)]
    pub(crate) fn store<A: Arithmetic>(&mut self, arithmetic: A, point: Point<A::Vector>) {
        arithmetic.store(point.re, &mut self.re);
        arithmetic.store(point.im, &mut self.im);
    }
}

/// A complex number of magnitude 1.
#[derive(Clone, Copy)]
pub(crate) struct Root {
    pub(crate) re: f64,
    pub(crate) im: f64,
}

/// `lower + r upper` and `lower - r upper`.
#[inline(always)]
fn part<A: Arithmetic>(arithmetic: A, lower: &mut Point<A::Vector>, upper: &mut Point<A::Vector>, root: Root) {
    let turned = times(arithmetic, *upper, root);
    (*lower, *upper) = (sum(arithmetic, *lower, turned), difference(arithmetic, *lower, turned));
}

/// Reverts [`part`], except that the results are doubled.
#[inline(always)]
fn join<A: Arithmetic>(arithmetic: A, left: &mut Point<A::Vector>, right: &mut Point<A::Vector>, root: Root) {
    // The root's inverse is its conjugate.
    let inverse = Root { re: root.re, im: -root.im };
    let turned = difference(arithmetic, *left, *right);
    (*left, *right) = (sum(arithmetic, *left, *right), times(arithmetic, turned, inverse));
}

#[inline(always)]
fn sum<A: Arithmetic>(arithmetic: A, left: Point<A::Vector>, right: Point<A::Vector>) -> Point<A::Vector> {
    Point { re: arithmetic.add(left.re, right.re), im: arithmetic.add(left.im, right.im) }
}

#[inline(always)]
fn difference<A: Arithmetic>(arithmetic: A, left: Point<A::Vector>, right: Point<A::Vector>) -> Point<A::Vector> {
    Point { re: arithmetic.subtract(left.re, right.re), im: arithmetic.subtract(left.im, right.im) }
}

#[inline(always)]
fn times<A: Arithmetic>(arithmetic: A, point: Point<A::Vector>, root: Root) -> Point<A::Vector> {
    let factor = Point { re: arithmetic.splat(root.re), im: arithmetic.splat(root.im) };
    product(arithmetic, point, factor)
}

/// `left right`.
#[inline(always)]
pub(crate) fn product<A: Arithmetic>(
    arithmetic: A,
    left: Point<A::Vector>,
    right: Point<A::Vector>,
) -> Point<A::Vector> {
    Point {
        re: arithmetic.multiply_subtract(left.im, right.im, arithmetic.multiply(left.re, right.re)),
        im: arithmetic.multiply_add(left.im, right.re, arithmetic.multiply(left.re, right.im)),
    }
}
