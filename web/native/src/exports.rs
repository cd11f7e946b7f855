//! What the module exports, in the order of a lookup; `web/src/native.ts` is the other side.
//!
//! A step takes its input from the buffer, and leaves its output there. It returns the output's length, or the bitwise
//! complement of the length if the output is an error: its reason, a space, and its message. Several values travel as
//! [fields](crate::fields).

#![expect(unsafe_code, reason = "exports need fixed names")]

use std::{cell::RefCell, mem, sync::Arc};

use prost::Message as _;
use silhouette_lists::{ChoiceStep, ChosenList, KeyKind, KnownList, ListChoice, Manifest, PublicKey, Verdict};
use silhouette_proto::v1::GetShapeResponse;

use crate::{
    error::LookupError,
    fields::{self, flag},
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
    /// Whether an invalid key fails the call.
    is_strict: bool,
    choice: ListChoice,
    /// The number of lookups in each part, including dummies.
    lookups: u64,
    lookup: Option<Lookup>,
}

impl State {
    /// Returns what the host does next: `ask`, `second opinion`, `read` or `fail`.
    fn announce(&mut self, next: Option<ChoiceStep>) -> Result<Vec<u8>, LookupError> {
        let word = match next {
            Some(ChoiceStep::Ask) => "ask",
            Some(ChoiceStep::SeekSecondOpinion) => "second opinion",
            Some(ChoiceStep::Read(list)) => {
                // Early queries for another list are dropped with their secrets, so their answers can never be opened.
                if !self.list.as_ref().is_some_and(|earlier| earlier.chosen.has_manifest_of(&list)) {
                    self.lookup = None;
                }
                self.list = Some(List::read(Arc::new(*list), self.list.take())?);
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

    /// The fields that `web/src/results.ts` reads: four about the list, and then three for each key.
    fn results(&self, verdicts: Vec<Verdict>) -> Result<Vec<u8>, LookupError> {
        let list = self.list.as_ref().ok_or(LookupError::Order)?;
        let ChosenList { possibly_old, verified, manifest, round_id, .. } = &*list.chosen;
        let signature = manifest.as_ref().and_then(Manifest::signature);
        let signed_ms = signature.map(|signature| signature.signed_ms.to_string()).unwrap_or_default();
        let details = [round_id.as_bytes(), flag(*possibly_old), flag(*verified), signed_ms.as_bytes()];
        let mut results = fields::join(&details);
        for verdict in &verdicts {
            results.extend(match verdict {
                Verdict::Listed(hit) => fields::join(&[b"listed", &hit.entry, &hit.value]),
                Verdict::Unlisted => fields::join(&[b"unlisted", b"", b""]),
                Verdict::Invalid(problem) => fields::join(&[b"invalid", problem.to_string().as_bytes(), b""]),
            });
        }
        if self.is_strict {
            Verdict::into_hits(verdicts)?;
        }
        Ok(results)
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

/// Takes the name of the series, this many public keys, and the keys to look up. If `is_strict` is 1, an invalid key fails the call.
#[unsafe(no_mangle)]
extern "C" fn begin_call(public_keys: u64, is_strict: u64) -> isize {
    step(|state, input| {
        let mut fields = fields::split(input);
        state.series = String::from_utf8_lossy(fields.next().unwrap_or_default()).into_owned();
        let public_keys = fields.by_ref().take(public_keys as usize).map(|text| String::from_utf8_lossy(text).parse());
        state.public_keys = public_keys.collect::<Result<_, _>>()?;
        (state.keys, state.is_strict) = (fields.map(<[u8]>::to_vec).collect(), is_strict == 1);
        Ok(Vec::new())
    })
}

/// Takes what the client remembers. Returns whether the last call's list may be queried before it is chosen again.
#[unsafe(no_mangle)]
extern "C" fn allows_early_query(now_ms: u64) -> isize {
    step(|state, known| {
        let known = KnownList::decode(known)?;
        Ok(flag(state.list.as_ref().is_some_and(|list| known.allows_early_query(&list.chosen, now_ms))).into())
    })
}

/// Takes what the client remembers from [`end_choice`], or nothing. A lookup that starts again returns to this step.
#[unsafe(no_mangle)]
extern "C" fn begin_choice(now_ms: u64) -> isize {
    step(|state, known| {
        let known = KnownList::decode(known)?;
        let earlier = state.list.as_ref().map(|list| Arc::clone(&list.chosen));
        state.choice = ListChoice::new(state.series.clone(), state.public_keys.clone(), known, now_ms).after(earlier);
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

/// Takes what the client remembers now. Returns what it is to remember, bytes that are equal for lists with the same files, the number
/// of parts, and whether the queries that have begun are for this list.
#[unsafe(no_mangle)]
extern "C" fn end_choice() -> isize {
    step(|state, remembered| {
        let chosen = &state.list.as_ref().ok_or(LookupError::Order)?.chosen;
        let known = state.choice.to_remember(chosen, &KnownList::decode(remembered)?).encode_to_vec();
        let parts = chosen.shapes.len().to_string();
        Ok(fields::join(&[&known, &identity(chosen), parts.as_bytes(), flag(state.lookup.is_some())]))
    })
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

/// Returns the results from the encodings of all parts, in place of the steps from here to [`finish_queries`].
#[unsafe(no_mangle)]
extern "C" fn read_download() -> isize {
    step(|state, _| {
        let list = state.list.as_ref().ok_or(LookupError::Order)?;
        state.results(list.read_download(&state.keys, state.lookups)?)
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

/// Returns the request to send. It is empty if a request of this many bytes has room for more queries.
#[unsafe(no_mangle)]
extern "C" fn add_query(target: u64, most_bytes: u64) -> isize {
    step(|state, _| Ok(state.target(target)?.add_query(most_bytes)?.unwrap_or_default()))
}

/// Takes the response to that request.
#[unsafe(no_mangle)]
extern "C" fn add_answers(target: u64) -> isize {
    step(|state, response| state.target(target)?.add_answers(response).map(|()| Vec::new()))
}

/// Decrypts the answers to one query. All hints must have been checked.
#[unsafe(no_mangle)]
extern "C" fn open_answers() -> isize {
    step(|state, _| {
        let (list, lookup) = state.list.as_ref().zip(state.lookup.as_mut()).ok_or(LookupError::Order)?;
        lookup.open_answers(&list.files).map(|()| Vec::new())
    })
}

/// Returns the results.
#[unsafe(no_mangle)]
extern "C" fn finish_queries() -> isize {
    step(|state, _| {
        let verdicts = state.lookup.take().ok_or(LookupError::Order)?.finish()?;
        state.results(verdicts)
    })
}

/// Forgets the call's keys and secrets. Its list stays for the next call.
#[unsafe(no_mangle)]
extern "C" fn end_call() -> isize {
    step(|state, _| {
        (state.keys, state.lookup) = (Vec::new(), None);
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
