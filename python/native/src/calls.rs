//! Runs calls on threads of their own, and settles a Python future for each.

use std::{
    future::Future,
    mem, process,
    sync::atomic::{AtomicU64, Ordering},
};

use parking_lot::Mutex;
use pyo3::{IntoPyObjectExt as _, exceptions::PyRuntimeError, prelude::*, types::PyCFunction};
use tokio::runtime::{Builder, Handle, Runtime};

use crate::errors::Failure;

/// The progress of a call. Python reads it while it waits.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug, Default)]
pub(crate) struct Progress {
    done: AtomicU64,
    total: AtomicU64,
    step: Mutex<String>,
}

#[pymethods]
impl Progress {
    #[new]
    fn new() -> Self {
        Self::default()
    }

    /// Amount that is done.
    #[getter]
    fn done(&self) -> u64 {
        self.done.load(Ordering::Relaxed)
    }

    /// Total amount; 0 until it is known.
    #[getter]
    fn total(&self) -> u64 {
        self.total.load(Ordering::Relaxed)
    }

    /// What a call with several steps is doing; otherwise empty.
    #[getter]
    fn step(&self) -> String {
        self.step.lock().clone()
    }
}

impl Progress {
    pub(crate) fn set(&self, done: u64, total: u64) {
        self.done.store(done, Ordering::Relaxed);
        self.total.store(total, Ordering::Relaxed);
    }

    pub(crate) fn set_step(&self, step: String) {
        *self.step.lock() = step;
    }
}

/// The future of a call that has started.
pub(crate) type Started<'py> = PyResult<Bound<'py, PyAny>>;

/// Starts a call. Returns a `concurrent.futures.Future`; cancelling that ends the call.
pub(crate) fn start<'py, T, E>(
    py: Python<'py>,
    call: impl Future<Output = Result<T, E>> + Send + 'static,
) -> Started<'py>
where
    T: for<'any> IntoPyObject<'any> + Send + 'static,
    E: Into<Failure> + Send + 'static,
{
    let future = py.import("concurrent.futures")?.call_method0("Future")?;
    let runtime = runtime()?;
    let call = runtime.spawn(call);
    let abort = call.abort_handle();
    let cancel = PyCFunction::new_closure(py, None, None, move |_, _| abort.abort())?;
    future.call_method1("add_done_callback", (cancel,))?;

    let settled = future.clone().unbind();
    runtime.spawn(async move {
        let outcome = call.await;
        if outcome.as_ref().is_err_and(tokio::task::JoinError::is_cancelled) {
            return;
        }
        // Not on this thread, which other calls need: Python may be busy for long.
        tokio::task::spawn_blocking(move || {
            // If the interpreter has exited, no caller is waiting.
            Python::try_attach(|py| {
                let result = match outcome {
                    Ok(Ok(result)) => result.into_bound_py_any(py),
                    Ok(Err(error)) => Err(error.into().exception(py)),
                    Err(panic) => Err(PyRuntimeError::new_err(format!("a fault of silhouette_client: {panic}"))),
                };
                let settled = settled.bind(py);
                // This fails if the future has been cancelled.
                let _ = match result {
                    Ok(result) => settled.call_method1("set_result", (result,)),
                    Err(error) => settled.call_method1("set_exception", (error.into_value(py),)),
                };
            })
        });
    });
    Ok(future)
}

/// Starts a call that reads files or computes. Ctrl-C ends the wait for it, while it may run on.
pub(crate) fn start_blocking<'py, T, E>(
    py: Python<'py>,
    call: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Started<'py>
where
    T: for<'any> IntoPyObject<'any> + Send + 'static,
    E: Into<Failure> + Send + 'static,
{
    start(py, async move { tokio::task::block_in_place(call) })
}

/// Logs with one of Python's loggers at once, whereas Python shows a warning only when the call has ended.
pub(crate) fn log_warning(logger: &'static str, sentence: &str) {
    let sentence = sentence.to_owned();
    // Not on this thread, which other calls need: Python may be busy for long.
    tokio::task::spawn_blocking(move || {
        Python::try_attach(|py| {
            let logger = py.import("logging").and_then(|logging| logging.call_method1("getLogger", (logger,)));
            // A handler that fails must not end the call.
            let _ = logger.and_then(|logger| logger.call_method1("warning", (sentence,)));
        })
    });
}

/// The threads that run this process's calls.
fn runtime() -> PyResult<Handle> {
    static CURRENT: Mutex<Option<(u32, Runtime)>> = Mutex::new(None);
    let mut current = CURRENT.lock();
    let process = process::id();
    if let Some((owner, runtime)) = &*current
        && *owner == process
    {
        return Ok(runtime.handle().clone());
    }
    let runtime = Builder::new_multi_thread().thread_name("silhouette").enable_all().build()?;
    let handle = runtime.handle().clone();
    // A forked process has none of its parent's threads. Dropping their runtime would wait for them forever.
    mem::forget(current.replace((process, runtime)));
    Ok(handle)
}
