//! What the module exports, in the order of a lookup; `web/src/native.ts` is the other side.
//!
//! A step takes its input from the buffer, and leaves its output there. It returns the output's length, or the bitwise
//! complement of the length if the output is an error: its reason, a blank, and its message.

#![expect(unsafe_code, reason = "exports need fixed names")]

use std::{cell::RefCell, mem};

use prost::Message as _;
use silhouette_lists::{ChoiceStep, ChosenList, Hit, KeyKind, KnownList, ListChoice, Manifest, PublicKey, Verdict};
use silhouette_proto::v1::GetShapeResponse;

use crate::{
    error::LookupError,
    files::Kind,
    host::host_of,
    list::{List, identity},
    lookup::{Lookup, Queries},
    status,
};

#[derive(Default)]
struct State {
    buffer: Vec<u8>,
    series: String,
    public_keys: Vec<PublicKey>,
    /// The list that was chosen last, by this call or an earlier one.
    list: Option<List>,
    keys: Vec<Vec<u8>>,
    choice: ListChoice,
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
                self.list = Some(List::read(*list, self.list.take())?);
                "read"
            }
            None => "fail",
        };
        Ok(word.into())
    }

    fn list(&mut self) -> Result<&mut List, LookupError> {
        self.list.as_mut().ok_or(LookupError::Order)
    }

    fn target(&mut self, index: u64) -> Result<&mut Queries, LookupError> {
        let targets = &mut self.lookup.as_mut().ok_or(LookupError::Order)?.targets;
        usize::try_from(index).ok().and_then(|index| targets.get_mut(index)).ok_or(LookupError::Order)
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

/// The first step of a call.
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

/// Uses the time until the response, if an earlier call has queried a list.
#[unsafe(no_mangle)]
extern "C" fn prepare_query() -> isize {
    step(|state, _| state.list.as_mut().map_or(Ok(()), List::prepare_query).map(|()| Vec::new()))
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
    step(|state, _| Ok(identity(&state.list()?.chosen)))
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

/// Returns the number of the list's parts, as text.
#[unsafe(no_mangle)]
extern "C" fn parts() -> isize {
    step(|state, _| Ok(state.list()?.files.parts.len().to_string().into()))
}

fn kind_of(name: &[u8]) -> Kind {
    if name == b"hint" { Kind::Hint } else { Kind::Encoding }
}

/// Takes a kind of file: `hint` or `encoding`. Returns the number of parts that lack it, as text.
#[unsafe(no_mangle)]
extern "C" fn missing_files() -> isize {
    step(|state, kind| Ok(state.list()?.files.missing(kind_of(kind)).len().to_string().into()))
}

/// Takes a kind of file. `was_checked` is 1 if the responses that follow have passed before, in a list with the same identity.
#[unsafe(no_mangle)]
extern "C" fn begin_files(was_checked: u64) -> isize {
    step(|state, kind| {
        state.list()?.files.begin(kind_of(kind), was_checked == 1);
        Ok(Vec::new())
    })
}

/// Returns a request for what is missing, or nothing if all files are complete.
#[unsafe(no_mangle)]
extern "C" fn files_request() -> isize {
    step(|state, _| Ok(state.list()?.files.request()?.unwrap_or_default()))
}

/// Takes a response to that request. Returns whether a file has grown, as text.
#[unsafe(no_mangle)]
extern "C" fn add_to_files() -> isize {
    step(|state, response| Ok(state.list()?.files.add(response)?.to_string().into()))
}

/// Finds the verdicts in the encodings of all parts, in place of the steps from here to [`finish_queries`].
#[unsafe(no_mangle)]
extern "C" fn read_download() -> isize {
    step(|state, _| {
        state.verdicts = state.list.as_ref().ok_or(LookupError::Order)?.read_download(&state.keys, state.lookups)?;
        Ok(Vec::new())
    })
}

/// Returns the number of queries to each target, with blanks between. The next three steps take the index of a target.
#[unsafe(no_mangle)]
extern "C" fn begin_queries() -> isize {
    step(|state, _| {
        let list = state.list.as_mut().ok_or(LookupError::Order)?;
        let targets = &state.lookup.insert(list.query(&state.keys, state.lookups)?).targets;
        Ok(targets.iter().map(|queries| queries.remaining().to_string()).collect::<Vec<_>>().join(" ").into())
    })
}

/// Returns the number of requests to send, as text. It is 0 if a request of this many bytes has room for more queries.
#[unsafe(no_mangle)]
extern "C" fn add_query(target: u64, most_bytes: u64) -> isize {
    step(|state, _| Ok(state.target(target)?.add_query(most_bytes)?.to_string().into()))
}

/// Returns the next of those requests.
#[unsafe(no_mangle)]
extern "C" fn query_request(target: u64) -> isize {
    step(|state, _| state.target(target)?.take_request())
}

/// Takes the responses in the order of their requests. Returns the number of requests to send now, as text.
#[unsafe(no_mangle)]
extern "C" fn add_answers(target: u64) -> isize {
    step(|state, response| Ok(state.target(target)?.add_answers(response)?.to_string().into()))
}

/// Decrypts the answers to one query. All hints must have been checked.
#[unsafe(no_mangle)]
extern "C" fn open_answers() -> isize {
    step(|state, _| {
        let (list, lookup) = state.list.as_ref().zip(state.lookup.as_mut()).ok_or(LookupError::Order)?;
        lookup.open_answers(&list.files).map(|()| Vec::new())
    })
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

/// Forgets the call's keys, secrets and verdicts. The series and its list stay for the next call.
#[unsafe(no_mangle)]
extern "C" fn end_call() -> isize {
    step(|state, _| {
        (state.keys, state.lookup, state.verdicts) = (Vec::new(), None, Vec::new());
        state.list()?.blank = None;
        Ok(Vec::new())
    })
}

/// From a URL to its normal form, or to nothing. The tests compare it with that of the Rust client.
#[unsafe(no_mangle)]
extern "C" fn url_normal_form() -> isize {
    step(|_, typed| Ok(KeyKind::Url.normal_form_with(typed, host_of).unwrap_or_default().into_owned()))
}

/// From the details of a refusal to its reason, or to nothing.
#[unsafe(no_mangle)]
extern "C" fn reason() -> isize {
    step(|_, details| Ok(status::reason(details).unwrap_or_default().into()))
}
