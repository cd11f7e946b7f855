//! What the module exports, in the order of a lookup; `web/src/native.ts` is the other side.
//!
//! A step takes its input from the buffer, and leaves its output there. It returns the output's length, or the bitwise
//! complement of the length if the output is an error: its reason, a blank, and its message.

#![expect(unsafe_code, reason = "exports need fixed names")]

use std::{cell::RefCell, mem};

use prost::Message as _;
use silhouette_lists::{ChoiceStep, ChosenList, Hit, KnownList, ListChoice, Manifest, PublicKey};
use silhouette_proto::v1::GetShapeResponse;

use crate::{
    lookup::{List, Lookup, LookupError, Part},
    status,
};

#[derive(Default)]
struct State {
    buffer: Vec<u8>,
    series: String,
    public_keys: Vec<PublicKey>,
    keys: Vec<Vec<u8>>,
    choice: ListChoice,
    list: Option<List>,
    lookup: Option<Lookup>,
    verdicts: Vec<Option<Hit>>,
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

    fn list(&mut self) -> Result<&mut List, LookupError> {
        self.list.as_mut().ok_or(LookupError::Order)
    }

    fn part(&mut self, index: u64) -> Result<&mut Part, LookupError> {
        let parts = &mut self.list()?.parts;
        usize::try_from(index).ok().and_then(|index| parts.get_mut(index)).ok_or(LookupError::Order)
    }

    fn lookup(&mut self) -> Result<&mut Lookup, LookupError> {
        self.lookup.as_mut().ok_or(LookupError::Order)
    }

    fn hit(&self, index: u64) -> Result<&Hit, LookupError> {
        usize::try_from(index).ok().and_then(|index| self.verdicts.get(index)?.as_ref()).ok_or(LookupError::Order)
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
        state.buffer = result.unwrap_or_else(|error| format!("{} {error}", error.reason()).into());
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

#[unsafe(no_mangle)]
extern "C" fn set_series() -> isize {
    step(|state, name| {
        state.series = String::from_utf8_lossy(name).into_owned();
        Ok(Vec::new())
    })
}

#[unsafe(no_mangle)]
extern "C" fn add_public_key() -> isize {
    step(|state, text| {
        state.public_keys.push(String::from_utf8_lossy(text).parse()?);
        Ok(Vec::new())
    })
}

#[unsafe(no_mangle)]
extern "C" fn add_key() -> isize {
    step(|state, key| {
        state.keys.push(key.to_vec());
        Ok(Vec::new())
    })
}

/// Takes what the client remembers from [`to_remember`], or nothing. A lookup that starts again returns to this step.
#[unsafe(no_mangle)]
extern "C" fn begin_choice(now_ms: u64) -> isize {
    step(|state, known| {
        let known = KnownList::decode(known)?;
        state.choice = ListChoice::new(state.series.clone(), state.public_keys.clone(), known, now_ms);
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
        let next = state.choice.on_failure(&String::from_utf8_lossy(reason))?;
        state.announce(next)
    })
}

/// From what the client remembers now to what it is to remember.
#[unsafe(no_mangle)]
extern "C" fn to_remember() -> isize {
    step(|state, remembered| {
        let chosen = &state.list.as_ref().ok_or(LookupError::Order)?.chosen;
        Ok(state.choice.to_remember(chosen, &KnownList::decode(remembered)?).encode_to_vec())
    })
}

/// Returns the number of the list's parts, as text. The next four steps take the index of one.
#[unsafe(no_mangle)]
extern "C" fn parts() -> isize {
    step(|state, _| Ok(state.list()?.parts.len().to_string().into()))
}

/// Returns bytes that are equal for equal descriptions.
#[unsafe(no_mangle)]
extern "C" fn description(part: u64) -> isize {
    step(|state, _| Ok(state.part(part)?.shape.encode_to_vec()))
}

#[unsafe(no_mangle)]
extern "C" fn hint_request(part: u64) -> isize {
    step(|state, _| Ok(state.part(part)?.hint_request()))
}

#[unsafe(no_mangle)]
extern "C" fn add_hint(part: u64) -> isize {
    step(|state, response| state.part(part)?.add_hint(response).map(|()| Vec::new()))
}

#[unsafe(no_mangle)]
extern "C" fn check_hint(part: u64) -> isize {
    step(|state, _| state.part(part)?.check_hint().map(|()| Vec::new()))
}

/// Returns the number of queries in all parts, as text. With 0 for `exactly`, it follows from the number of keys.
#[unsafe(no_mangle)]
extern "C" fn begin_queries(exactly: u64) -> isize {
    step(|state, _| {
        let list = state.list.as_ref().ok_or(LookupError::Order)?;
        let lookup = state.lookup.insert(list.look_up(&state.keys, (exactly > 0).then_some(exactly))?);
        Ok(lookup.remaining_queries().to_string().into())
    })
}

/// Returns a request to send, or nothing if the request has room for more queries.
#[unsafe(no_mangle)]
extern "C" fn add_query() -> isize {
    step(|state, _| Ok(state.lookup()?.current_part()?.add_query()?.unwrap_or_default()))
}

#[unsafe(no_mangle)]
extern "C" fn add_answers() -> isize {
    step(|state, response| state.lookup()?.current_part()?.add_answers(response).map(|()| Vec::new()))
}

#[unsafe(no_mangle)]
extern "C" fn open_answer() -> isize {
    step(|state, _| state.lookup()?.open_answer().map(|()| Vec::new()))
}

/// Returns a byte for each key: 1 if it is listed, otherwise 0.
#[unsafe(no_mangle)]
extern "C" fn finish() -> isize {
    step(|state, _| {
        state.verdicts = state.lookup.take().ok_or(LookupError::Order)?.finish()?;
        Ok(state.verdicts.iter().map(|verdict| verdict.is_some().into()).collect())
    })
}

/// Returns the value of the listed key with this index.
#[unsafe(no_mangle)]
extern "C" fn value(index: u64) -> isize {
    step(|state, _| Ok(state.hit(index)?.value.clone()))
}

/// Returns the entry that the listed key with this index has matched.
#[unsafe(no_mangle)]
extern "C" fn matched(index: u64) -> isize {
    step(|state, _| Ok(state.hit(index)?.entry.clone()))
}

/// Returns four lines: whether the list is possibly old, whether it is verified, when it was signed if at all, and its id.
#[unsafe(no_mangle)]
extern "C" fn list_details() -> isize {
    step(|state, _| {
        let ChosenList { possibly_old, verified, manifest, round_id, .. } = &state.list()?.chosen;
        let signature = manifest.as_ref().and_then(Manifest::signature);
        let signed_ms = signature.map(|signature| signature.signed_ms.to_string()).unwrap_or_default();
        Ok(format!("{possibly_old}\n{verified}\n{signed_ms}\n{round_id}").into())
    })
}

/// From the details of a refusal to its reason, or to nothing.
#[unsafe(no_mangle)]
extern "C" fn reason() -> isize {
    step(|_, details| Ok(status::reason(details).unwrap_or_default().into()))
}
