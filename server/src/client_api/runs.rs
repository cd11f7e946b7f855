//! The service `Runs`: workers join and leave a computation of many rounds, and others follow it.

mod waiting;
mod watch;
mod wire;

use std::sync::Arc;

use futures::{StreamExt as _, stream};
use prost::Message as _;
use silhouette_proto::v1::{self, get_run_request, runs_client::RunsClient, runs_server::Runs};
use tonic::{Request, Response, Status};
pub(super) use waiting::StepWait;

use super::{
    random,
    rounds::{
        PAGE_BYTES, ResponseStream, RoundsService,
        start::{Starts, check_memory_for_names, check_memory_for_records, propose_in_turn},
        watch::Watching,
    },
    unexpected,
    validate::{self, LeaveRequest, StepName, run_name, run_uid},
};
use crate::{
    access::Caller,
    error::ApiError,
    ids::{RunUid, WorkerName},
    node::Member,
    state::{Admission, Agreement, Attendance, Command, Rejection, Reply, Run, RunCommand, RunRecord, State},
};

/// The service `Runs` of a node. It shares the connection to the leader, and the turns of starts, with the service `Rounds`.
pub(super) struct RunsService(pub(super) RoundsService);

#[tonic::async_trait]
impl Runs for RunsService {
    async fn join_run(&self, request: Request<v1::JoinRunRequest>) -> Result<Response<v1::JoinRunResponse>, Status> {
        let (RoundsService { node, forwarder, starts }, caller) = (&self.0, Caller::of(&request));
        let forward = |leader, request| async move { RunsClient::new(leader).join_run(request).await };
        forwarder
            .execute(node.member()?, request, |member, request| join(member, caller, request, starts), forward)
            .await
    }

    type WaitForStepStream = ResponseStream<v1::WaitForStepResponse>;

    async fn wait_for_step(
        &self,
        request: Request<v1::WaitForStepRequest>,
    ) -> Result<Response<Self::WaitForStepStream>, Status> {
        let (node, watching) = (self.0.node.clone(), Watching::of(&request)?);
        let v1::WaitForStepRequest { step, with_table } = request.into_inner();
        let step = StepName::read(&step.unwrap_or_default())?;
        // A node without a leader refuses at once, so that the client does not take an open stream for progress.
        node.member()?.read_index().await?;
        let wait = StepWait { node, watching, step, with_table };
        let ready = async { Ok(v1::WaitForStepResponse { step: Some(wait.until_ready().await?) }) };
        Ok(Response::new(stream::once(ready).boxed()))
    }

    async fn leave_run(&self, request: Request<v1::LeaveRunRequest>) -> Result<Response<v1::LeaveRunResponse>, Status> {
        let (RoundsService { node, forwarder, .. }, caller) = (&self.0, Caller::of(&request));
        let forward = |leader, request| async move { RunsClient::new(leader).leave_run(request).await };
        forwarder.execute(node.member()?, request, |member, request| leave(member, caller, request), forward).await
    }

    async fn get_run(&self, request: Request<v1::GetRunRequest>) -> Result<Response<v1::GetRunResponse>, Status> {
        Ok(Response::new(get(&self.0.node.member()?, &Caller::of(&request), request.get_ref()).await?))
    }

    async fn list_runs(&self, request: Request<v1::ListRunsRequest>) -> Result<Response<v1::ListRunsResponse>, Status> {
        Ok(Response::new(list(&self.0.node.member()?, &Caller::of(&request), request.get_ref()).await?))
    }

    type WatchRunStream = ResponseStream<v1::WatchRunResponse>;

    async fn watch_run(&self, request: Request<v1::WatchRunRequest>) -> Result<Response<Self::WatchRunStream>, Status> {
        let uid = run_uid(&request.get_ref().run_uid)?;
        Ok(Response::new(watch::watch(self.0.node.clone(), Caller::of(&request), uid).await?))
    }

    async fn delete_run(
        &self,
        request: Request<v1::DeleteRunRequest>,
    ) -> Result<Response<v1::DeleteRunResponse>, Status> {
        let (RoundsService { node, forwarder, .. }, caller) = (&self.0, Caller::of(&request));
        let forward = |leader, request| async move { RunsClient::new(leader).delete_run(request).await };
        forwarder.execute(node.member()?, request, |member, request| delete(member, caller, request), forward).await
    }
}

/// Finds a run that may have ended. One that the caller may not see is not found, so that the error does not reveal its name.
fn find<'a>(state: &'a State, caller: &Caller, uid: RunUid) -> Result<&'a RunRecord, ApiError> {
    let record = state.run_record(uid).filter(|record| caller.may_see_run(record.name()));
    record.ok_or_else(|| ApiError::RunNotFound { run: uid.to_string(), end: None })
}

/// Finds a live run in which the caller may act as this worker.
pub(super) fn find_for_worker<'a>(
    state: &'a State,
    caller: &Caller,
    uid: RunUid,
    worker: &WorkerName,
) -> Result<&'a Run, ApiError> {
    caller.check_run_worker(find(state, caller, uid).map_err(|_| Rejection::RunUnknown)?.name(), worker)?;
    Ok(state.live_run(uid)?)
}

async fn join(
    member: Member,
    caller: Caller,
    request: v1::JoinRunRequest,
    starts: &Starts,
) -> Result<v1::JoinRunResponse, ApiError> {
    let decide = |state: &State| {
        let joining = validate::joining(&request, state)?;
        caller.check_run_worker(&joining.name, &joining.worker)?;
        if !state.marks_rounds() {
            return Err(ApiError::NeedsUpgrade { what: "runs" });
        }
        let is_new = state.check_join(&joining)? == Admission::New;
        if is_new {
            state.rounds_named_after(&joining.name).try_for_each(|(_, round)| caller.check_round_id(round.id()))?;
            caller.check_room_for_run(state, &joining.name)?;
            check_memory_for_records(state)?;
            check_memory_for_names(state, state.clock())?;
        }
        Ok((Box::new(joining), is_new))
    };
    // A share is checked before the run is proposed, so each new run has to see all earlier ones.
    let turn = Arc::clone(starts.turn_of(&caller, &request.name)).lock_owned().await;
    let (joining, is_new) = member.decide_write(decide, |_| true).await?;
    let command = Command::Run(RunCommand::Join { new_uid: RunUid(random()?), joining });
    let reply = if is_new {
        propose_in_turn(&member, command, turn).await?
    } else {
        drop(turn);
        member.propose(command).await?
    };
    match reply {
        Reply::Joined { uid, session } => {
            let has_begun = member.consensus.state().live_run(uid)?.agreement == Agreement::Reached;
            Ok(v1::JoinRunResponse { run_uid: uid.to_string(), session: session.0, has_begun })
        }
        Reply::Disagreed { why } => Err(Rejection::WorkersDisagree { why }.into()),
        other => Err(unexpected(&other)),
    }
}

async fn leave(member: Member, caller: Caller, request: v1::LeaveRunRequest) -> Result<v1::LeaveRunResponse, ApiError> {
    let LeaveRequest { uid, worker, session, how } = LeaveRequest::read(&request)?;
    let exists = |state: &State| match find_for_worker(state, &caller, uid, &worker) {
        Ok(run) => Ok(run.worker(&worker).map(|_| true)?),
        Err(ApiError::Rejected(_)) => Ok(false),
        Err(refusal) => Err(refusal),
    };
    if member.decide_write(exists, |exists| *exists).await? {
        member.propose(Command::Run(RunCommand::Leave { uid, worker, session, how })).await?;
    }
    Ok(v1::LeaveRunResponse {})
}

/// Lets the next step wait again for an absent worker whose step came too late. Otherwise the others could leave it behind for good.
pub(super) async fn note_late_worker(
    member: &Member,
    StepName { run: uid, worker, .. }: StepName,
) -> Result<(), ApiError> {
    if member.consensus.state().live_run(uid)?.worker(&worker)?.attendance == Attendance::Absent {
        member.propose(Command::Run(RunCommand::Return { uid, worker })).await?;
    }
    Ok(())
}

async fn delete(
    member: Member,
    caller: Caller,
    request: v1::DeleteRunRequest,
) -> Result<v1::DeleteRunResponse, ApiError> {
    let uid = run_uid(&request.run_uid)?;
    member.decide_write(|state| caller.check_run(find(state, &caller, uid)?.name()), |()| true).await?;
    member.propose(Command::Run(RunCommand::Delete { uid })).await?;
    Ok(v1::DeleteRunResponse {})
}

async fn get(member: &Member, caller: &Caller, request: &v1::GetRunRequest) -> Result<v1::GetRunResponse, ApiError> {
    member.read_index().await?;
    let state = member.consensus.state();
    let record = match &request.run {
        Some(get_run_request::Run::Name(name)) => {
            let name = run_name("name", name)?;
            caller.check_run(&name)?;
            state.run_named(&name).ok_or_else(|| ApiError::RunNotFound { run: name.to_string(), end: None })?
        }
        Some(get_run_request::Run::RunUid(uid)) => find(&state, caller, run_uid(uid)?)?,
        None => return Err(ApiError::field("run", "set name or run_uid")),
    };
    let run = match record {
        RunRecord::Live(run) => run,
        RunRecord::Ended(run) => return Err(ApiError::RunNotFound { run: run.name.to_string(), end: Some(run.end) }),
    };
    let step = match request.step {
        0 => state.ready_step(run),
        number => state.step_round(run, number).filter(|round| round.ready().is_some()).map(|round| (number, round)),
    };
    let step = step.map(|step| wire::step(&state, caller, run, step)).transpose()?;
    Ok(v1::GetRunResponse { run: Some(wire::run(&state, run)), step })
}

async fn list(
    member: &Member,
    caller: &Caller,
    request: &v1::ListRunsRequest,
) -> Result<v1::ListRunsResponse, ApiError> {
    let after = Some(&request.page_token).filter(|token| !token.is_empty());
    let after = after.map(|token| run_name("page_token", token)).transpose()?;
    member.read_index().await?;
    let state = member.consensus.state();
    let (mut page, mut bytes) = (v1::ListRunsResponse::default(), 0);
    for run in state.live_runs(after.as_ref()).filter(|run| caller.may_see_run(&run.name)) {
        let message = wire::run(&state, run);
        bytes += message.encoded_len();
        page.runs.push(message);
        if bytes > PAGE_BYTES {
            page.next_page_token = run.name.to_string();
            break;
        }
    }
    Ok(page)
}
