//! What the module exports, in the order of a lookup; `web/src/native.ts` is the other side.
//!
//! A step takes its input from the buffer, and leaves its output there. It returns the output's length, or the bitwise
//! complement of the length if the output is an error: its reason, a blank, and its message.

#![expect(unsafe_code, reason = "exports need fixed names")]

use std::{cell::RefCell, mem};

use prost::Message as _;
use silhouette_lists::{ChoiceStep, ChosenList, Hit, KnownList, ListChoice, Manifest, PublicKey, Verdict};
use silhouette_proto::v1::GetShapeResponse;

use crate::{
    error::LookupError,
    list::{File, List, Part},
    lookup::Lookup,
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
    /// The number of lookups in each part, including dummies.
    lookups: u64,
    lookup: Option<Lookup>,
    verdicts: Vec<Verdict>,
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

    fn verdict(&self, index: u64) -> Option<&Verdict> {
        self.verdicts.get(usize::try_from(index).ok()?)
    }

    fn hit(&self, index: u64) -> Result<&Hit, LookupError> {
        match self.verdict(index) {
            Some(Verdict::Listed(hit)) => Ok(hit),
            _ => Err(LookupError::Order),
        }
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

/// Returns bytes that are equal for lists with the same files.
#[unsafe(no_mangle)]
extern "C" fn list_identity() -> isize {
    step(|state, _| Ok(state.list()?.identity()))
}

/// Fixes the number of lookups, which follows from the number of keys if `exactly` is 0. Returns the method that suits it:
/// `download` or `queries`.
#[unsafe(no_mangle)]
extern "C" fn plan(exactly: u64) -> isize {
    step(|state, _| {
        let list = state.list.as_ref().ok_or(LookupError::Order)?;
        state.lookups = list.lookups(state.keys.len(), (exactly > 0).then_some(exactly));
        Ok(if list.is_worth_downloading(state.lookups) { "download" } else { "queries" }.into())
    })
}

/// Returns the number of the list's parts, as text. The steps from here to [`reuse_file`] take the index of one.
#[unsafe(no_mangle)]
extern "C" fn parts() -> isize {
    step(|state, _| Ok(state.list()?.parts.len().to_string().into()))
}

/// Takes the kind of file: `hint` or `encoding`.
#[unsafe(no_mangle)]
extern "C" fn begin_file(part: u64) -> isize {
    step(|state, kind| {
        state.part(part)?.begin(if kind == b"hint" { File::Hint } else { File::Encoding });
        Ok(Vec::new())
    })
}

/// Returns the request for the rest of the file, or nothing if it is complete.
#[unsafe(no_mangle)]
extern "C" fn file_request(part: u64) -> isize {
    step(|state, _| Ok(state.part(part)?.request()?.unwrap_or_default()))
}

/// Takes a response to that request. Returns whether the file has grown, as text.
#[unsafe(no_mangle)]
extern "C" fn add_to_file(part: u64) -> isize {
    step(|state, response| Ok(state.part(part)?.add(response)?.to_string().into()))
}

#[unsafe(no_mangle)]
extern "C" fn check_file(part: u64) -> isize {
    step(|state, _| state.part(part)?.end(false).map(|()| Vec::new()))
}

/// Replaces [`check_file`] if the same responses have passed that step before, in a list with the same identity.
#[unsafe(no_mangle)]
extern "C" fn reuse_file(part: u64) -> isize {
    step(|state, _| state.part(part)?.end(true).map(|()| Vec::new()))
}

/// Finds the verdicts in the encodings of all parts, in place of the steps from here to [`finish_queries`].
#[unsafe(no_mangle)]
extern "C" fn read_download() -> isize {
    step(|state, _| {
        state.verdicts = state.list.as_ref().ok_or(LookupError::Order)?.read_download(&state.keys, state.lookups)?;
        Ok(Vec::new())
    })
}

/// Returns the number of queries in all parts, as text.
#[unsafe(no_mangle)]
extern "C" fn begin_queries() -> isize {
    step(|state, _| {
        let list = state.list.as_ref().ok_or(LookupError::Order)?;
        let lookup = state.lookup.insert(list.query(&state.keys, state.lookups)?);
        Ok(lookup.remaining_queries().to_string().into())
    })
}

/// Returns a request to send, or nothing if a request of this many bytes has room for more queries.
#[unsafe(no_mangle)]
extern "C" fn add_query(most_bytes: u64) -> isize {
    step(|state, _| Ok(state.lookup()?.current_part()?.add_query(most_bytes)?.unwrap_or_default()))
}

#[unsafe(no_mangle)]
extern "C" fn add_answers() -> isize {
    step(|state, response| state.lookup()?.current_part()?.add_answers(response).map(|()| Vec::new()))
}

#[unsafe(no_mangle)]
extern "C" fn open_answer() -> isize {
    step(|state, _| state.lookup()?.open_answer().map(|()| Vec::new()))
}

#[unsafe(no_mangle)]
extern "C" fn finish_queries() -> isize {
    step(|state, _| {
        state.verdicts = state.lookup.take().ok_or(LookupError::Order)?.finish()?;
        Ok(Vec::new())
    })
}

/// For calls that have only two answers: fails if a key has no normal form, and otherwise returns a warning or nothing.
#[unsafe(no_mangle)]
extern "C" fn refuse_invalid_keys() -> isize {
    step(|state, _| {
        Verdict::into_hits(state.verdicts.clone())?;
        Ok(Verdict::length_warning(&state.verdicts).unwrap_or_default().into())
    })
}

/// Returns the verdict of the key with this index: `listed`, `unlisted` or `invalid`.
#[unsafe(no_mangle)]
extern "C" fn verdict(index: u64) -> isize {
    step(|state, _| {
        let word = match state.verdict(index).ok_or(LookupError::Order)? {
            Verdict::Listed(_) => "listed",
            Verdict::Unlisted => "unlisted",
            Verdict::Invalid(_) => "invalid",
        };
        Ok(word.into())
    })
}

/// Returns what is wrong with the invalid key with this index.
#[unsafe(no_mangle)]
extern "C" fn problem(index: u64) -> isize {
    step(|state, _| match state.verdict(index) {
        Some(Verdict::Invalid(problem)) => Ok(problem.to_string().into()),
        _ => Err(LookupError::Order),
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
