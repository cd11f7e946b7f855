//! What the module exports and imports; `web/src/native.ts` is the other side.
//!
//! A step takes its input from the buffer, and leaves its output there. It returns the output's length, or the bitwise
//! complement of the length if the output is an error message.

#![expect(unsafe_code, reason = "exports need fixed names, and randomness comes from the host")]

use std::{cell::RefCell, mem};

use prost::Message as _;
use silhouette_lookup::{ChoiceStep, ListChoice};
use silhouette_proto::v1::GetShapeResponse;

use crate::{
    lookup::{List, Lookup, LookupError},
    status,
};

#[derive(Default)]
struct State {
    buffer: Vec<u8>,
    choice: ListChoice,
    list: Option<List>,
    lookup: Option<Lookup>,
}

impl State {
    /// Returns what the host does next: `ask`, `second opinion`, `read` or `fail`.
    fn announce(&mut self, next: Option<ChoiceStep>) -> Result<Vec<u8>, LookupError> {
        let word = match next {
            Some(ChoiceStep::Ask) => "ask",
            Some(ChoiceStep::SeekSecondOpinion) => "second opinion",
            Some(ChoiceStep::Read(list)) => {
                self.list = Some(List::read(*list)?);
                "read"
            }
            None => "fail",
        };
        Ok(word.into())
    }
}

thread_local! {
    static STATE: RefCell<State> = RefCell::default();
}

fn step(run: impl FnOnce(&mut State, &[u8]) -> Result<Vec<u8>, LookupError>) -> isize {
    STATE.with_borrow_mut(|state| {
        let input = mem::take(&mut state.buffer);
        let result = run(state, &input);
        let is_error = result.is_err();
        state.buffer = result.unwrap_or_else(|error| error.to_string().into());
        let length = state.buffer.len().cast_signed();
        if is_error { !length } else { length }
    })
}

/// Gives the buffer this length, and returns its address.
#[unsafe(no_mangle)]
extern "C" fn buffer(length: usize) -> *mut u8 {
    STATE.with_borrow_mut(|state| {
        state.buffer.resize(length, 0);
        state.buffer.as_mut_ptr()
    })
}

/// Takes a line with the id of the list that the client remembers, if any, and then the name of the series.
#[unsafe(no_mangle)]
extern "C" fn begin_choice() -> isize {
    step(|state, names| {
        let names = String::from_utf8_lossy(names);
        let (known, series) = names.split_once('\n').ok_or(LookupError::Order)?;
        state.choice = ListChoice::new(series.to_owned(), (!known.is_empty()).then(|| known.to_owned()));
        state.announce(Some(ChoiceStep::Ask))
    })
}

#[unsafe(no_mangle)]
extern "C" fn shape_request() -> isize {
    step(|state, _| Ok(state.choice.request().encode_to_vec()))
}

#[unsafe(no_mangle)]
extern "C" fn on_shape() -> isize {
    step(|state, response| {
        let next = state.choice.on_response(GetShapeResponse::decode(response)?)?;
        state.announce(Some(next))
    })
}

/// Takes the reason for which the request for a shape has failed.
#[unsafe(no_mangle)]
extern "C" fn on_failure() -> isize {
    step(|state, reason| {
        let next = state.choice.on_failure(&String::from_utf8_lossy(reason));
        state.announce(next)
    })
}

/// From the id that the client remembers now to three lines: the id to remember, that of the chosen list, and whether that
/// list is possibly old.
#[unsafe(no_mangle)]
extern "C" fn end_choice() -> isize {
    step(|state, remembered| {
        let list = state.list.as_ref().ok_or(LookupError::Order)?;
        let to_remember = state.choice.id_to_remember(list.round_id(), str::from_utf8(remembered).ok());
        Ok(format!("{to_remember}\n{}\n{}", list.round_id(), list.is_possibly_old()).into())
    })
}

#[unsafe(no_mangle)]
extern "C" fn description() -> isize {
    step(|state, _| Ok(state.list.as_ref().ok_or(LookupError::Order)?.encoded_description()))
}

#[unsafe(no_mangle)]
extern "C" fn hint_request() -> isize {
    step(|state, _| Ok(state.list.as_ref().ok_or(LookupError::Order)?.hint_request()))
}

#[unsafe(no_mangle)]
extern "C" fn add_hint() -> isize {
    step(|state, response| state.list.as_mut().ok_or(LookupError::Order)?.add_hint(response).map(|()| Vec::new()))
}

#[unsafe(no_mangle)]
extern "C" fn set_key() -> isize {
    step(|state, key| {
        state.lookup = Some(state.list.take().ok_or(LookupError::Order)?.look_up(key)?);
        Ok(Vec::new())
    })
}

/// Returns the next request with queries, or nothing after the last.
#[unsafe(no_mangle)]
extern "C" fn next_request() -> isize {
    step(|state, _| Ok(state.lookup.as_mut().ok_or(LookupError::Order)?.next_request()?.unwrap_or_default()))
}

#[unsafe(no_mangle)]
extern "C" fn add_answers() -> isize {
    step(|state, response| state.lookup.as_mut().ok_or(LookupError::Order)?.add_answers(response).map(|()| Vec::new()))
}

/// Returns the value after one extra byte, or nothing if the key is absent.
#[unsafe(no_mangle)]
extern "C" fn value() -> isize {
    step(|state, _| {
        let value = state.lookup.take().ok_or(LookupError::Order)?.value()?;
        Ok(value.map(|value| [&[1], &value[..]].concat()).unwrap_or_default())
    })
}

/// From the details of a refusal to its reason, or to nothing.
#[unsafe(no_mangle)]
extern "C" fn reason() -> isize {
    step(|_, details| Ok(status::reason(details).unwrap_or_default().into()))
}

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    /// Fills this memory with random bytes, or throws an exception, which ends the step.
    fn fill_randomly(address: *mut u8, length: usize);
}

/// The source of randomness for the crate `getrandom`, as chosen in `.cargo/config.toml`.
#[unsafe(no_mangle)]
#[expect(clippy::unnecessary_wraps, reason = "getrandom prescribes the signature")]
unsafe extern "Rust" fn __getrandom_v03_custom(address: *mut u8, length: usize) -> Result<(), getrandom::Error> {
    // SAFETY: getrandom passes memory that may be written, and the host writes nothing else.
    unsafe { fill_randomly(address, length) };
    Ok(())
}
