//! Private graph computation: partitions with their ledgers, and runs of algorithms.

mod partition;
mod run;
mod simulation;

pub(crate) use partition::Partition;
pub(crate) use run::{Private, Run};
pub(crate) use simulation::simulate;

use pyo3::{prelude::*, types::PyByteArray};

/// Numbers that Python gets as a one-dimensional array.
#[derive(Debug)]
pub(crate) enum Numbers {
    Signed(Vec<i64>),
    Unsigned(Vec<u64>),
}

impl<'py> IntoPyObject<'py> for Numbers {
    type Target = PyAny;
    type Output = Bound<'py, PyAny>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        let (bytes, kind): (Vec<u8>, _) = match self {
            Self::Signed(numbers) => (numbers.into_iter().flat_map(i64::to_le_bytes).collect(), "<i8"),
            Self::Unsigned(numbers) => (numbers.into_iter().flat_map(u64::to_le_bytes).collect(), "<u8"),
        };
        // A bytearray, so that the numpy array is writable.
        py.import("numpy")?.call_method1("frombuffer", (PyByteArray::new(py, &bytes), kind))
    }
}
