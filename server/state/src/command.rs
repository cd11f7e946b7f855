//! The content of log entries: a [`Command`], and the cluster time at which the leader proposed it.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{
    encoding_plan::{EncodingPlan, Seeds},
    member::MemberRecord,
    run::{Attendance, RunSpec},
    spec::RoundSpec,
};
use crate::ids::{
    ClusterTime, Digest, InstanceId, LogIndex, MemberId, RoundId, RoundUid, RunName, RunUid, UploadId, WorkerName,
};

/// One entry of the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// When the leader proposed it. The state's clock advances to this time, unless it is already later.
    pub time: ClusterTime,
    pub command: Command,
}

/// A change of the replicated state. [`Command::secret_round`] says which commands hold secrets, and of which round.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Advances the clock of an idle cluster.
    Tick,
    /// Allocates a member id to an instance, or returns the one that it has.
    AllocateMember {
        instance: InstanceId,
        /// Its name and addresses; the id in it is ignored.
        record: MemberRecord,
        /// The member that it replaces.
        replaces: Option<MemberId>,
    },
    /// A member reports its addresses, what it can encode and how much memory it offers.
    RegisterMember {
        /// The whole record, its id included.
        record: MemberRecord,
    },
    StartRound {
        /// Drawn by the leader.
        uid: RoundUid,
        /// Given by the user.
        id: RoundId,
        spec: RoundSpec,
    },
    /// Stages a chunk of a publication.
    AppendChunk {
        uid: RoundUid,
        worker: WorkerName,
        upload: UploadId,
        /// Position of the chunk in its upload, from 0.
        sequence: u64,
        /// An encoded `silhouette.v1.PublishChunk`, checked by the leader against the spec's lengths.
        pairs: Bytes,
    },
    /// Publishes the staged chunks.
    CommitPublication {
        uid: RoundUid,
        worker: WorkerName,
        upload: UploadId,
        /// How many chunks it has.
        chunks: u64,
        /// How many pairs it has.
        pairs: u64,
        /// `silhouette_proto::content_digest` of the pairs, if the worker has sent it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        digest: Option<Digest>,
        /// `silhouette_proto::chunks_digest`, which is quicker to check.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        chunks_digest: Option<Digest>,
        /// They seal the round if this publication completes it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        seeds: Option<Seeds>,
        /// Only the step of a run has one.
        #[serde(default, skip_serializing_if = "Bytes::is_empty")]
        note: Bytes,
    },
    /// Stages the only chunk of a publication, and commits it.
    Publish {
        uid: RoundUid,
        worker: WorkerName,
        upload: UploadId,
        /// As in [`Command::AppendChunk`].
        pairs: Bytes,
        /// They seal the round if this publication completes it.
        seeds: Seeds,
        /// `silhouette_proto::content_digest` of the pairs, if the round keeps receipts.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        digest: Option<Digest>,
        /// As in [`Command::CommitPublication`].
        #[serde(default, skip_serializing_if = "Bytes::is_empty")]
        note: Bytes,
    },
    /// Below cluster version 9: gives a round that has started small its whole reservation, if that fits.
    Grow { uid: RoundUid },
    /// Drops the staged chunks if the upload has been idle since `idle_since`.
    AbortPublication {
        uid: RoundUid,
        worker: WorkerName,
        upload: UploadId,
        /// A no-op if the upload was active after this.
        idle_since: ClusterTime,
    },
    /// Closes publication and fixes the seeds and parameters of the encoding; also seals a round again with fresh
    /// seeds.
    Seal {
        uid: RoundUid,
        /// 0 closes an open round; n > 0 replaces reseal n - 1 of a sealed one. Anything else is stale: a no-op.
        reseal: u32,
        plan: EncodingPlan,
    },
    /// A member has encoded the round, or could not.
    ReportEncoding {
        uid: RoundUid,
        /// The sealing that it encoded.
        reseal: u32,
        member: MemberId,
        outcome: EncodingOutcome,
    },
    /// A member has stored the Ready encoding, which it encoded or fetched.
    ReportHeld { uid: RoundUid, member: MemberId },
    /// A member no longer holds the Ready encoding: its files are damaged or gone, or it is fenced.
    ReportLost { uid: RoundUid, member: MemberId },
    /// Lets every member destroy a round's pairs.
    Shred { uid: RoundUid },
    /// A member has destroyed its key to a round's pairs.
    ReportDestroyed { uid: RoundUid, member: MemberId },
    /// Fails a round whose deadline has passed, or that cannot grow or be encoded.
    Fail {
        uid: RoundUid,
        /// A no-op in another phase.
        expected: ExpectedPhase,
        /// The reason, as a phrase for users.
        reason: String,
    },
    /// Ends a Ready or Failed round whose retention is over, with the other rounds of its hashed list.
    Expire { uid: RoundUid },
    /// Removes a round in any phase, with the other rounds of its hashed list.
    DeleteRound { uid: RoundUid },
    /// Raises the cluster's version. It may be proposed only once every member has marked its data directory, which keeps out
    /// programs that do not support the version.
    RaiseVersion {
        /// The new version; a no-op if the cluster has this version or a later one.
        version: u32,
    },
    /// Changes limits, by their names, for rounds that start later.
    SetLimits { changes: BTreeMap<String, u64> },
    /// Adds to the revoked certificates and tokens.
    Revoke { entries: Vec<String> },
    /// Makes a Ready, hashed round the list in service.
    AttachManifest {
        uid: RoundUid,
        manifest: Bytes,
        /// The list in service until now, if the series has one.
        replaces: Option<RoundUid>,
        /// The list's other rounds.
        parts: Vec<RoundUid>,
        /// When the manifest's signature expires, in milliseconds since 1970.
        expires_ms: Option<u64>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pruning: Option<Pruning>,
    },
    /// Like [`Command::DeleteRound`], but rejected unless its conditions hold.
    DeleteConditionally {
        uid: RoundUid,
        /// Whether to spare the rounds of the list in service.
        unless_in_service: bool,
        /// Another round, which must still exist.
        if_kept: Option<RoundUid>,
    },
    /// Deletes the list in service and all unfinished ones, if readers then get `to`.
    RollBack { from: RoundUid, to: RoundUid },
    /// From cluster version 9 on.
    Run(RunCommand),
}

/// A change of a run. None of them holds a secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunCommand {
    /// Begins a worker's session. If that creates the run, it gets `new_uid`.
    Join {
        new_uid: RunUid,
        joining: Box<Joining>,
    },
    /// Ends a worker's session, as stopped, failed or finished.
    Leave {
        uid: RunUid,
        worker: WorkerName,
        session: LogIndex,
        how: Attendance,
    },
    /// An absent worker has sent a step too late, so the next step waits for it again.
    Return {
        uid: RunUid,
        worker: WorkerName,
    },
    Delete {
        uid: RunUid,
    },
    /// Ends a run that has not changed for too long.
    Expire {
        uid: RunUid,
    },
}

/// What a worker says when it joins a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joining {
    pub name: RunName,
    pub worker: WorkerName,
    pub spec: RunSpec,
    /// The run that its saved step belongs to. A worker of release 0.10 has saved none.
    pub saved_uid: Option<RunUid>,
    /// 0 if it has saved no step.
    pub saved_step: u64,
}

/// Asks for the deletion of the lists before a new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pruning {
    /// The list that stays for a rollback.
    pub spare: Option<RoundUid>,
}

/// The phase in which a command that fails a round applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExpectedPhase {
    /// Open, and past its deadline.
    Open,
    /// Open, and not grown. Only leaders of 0.10 fail such a round.
    Small,
    /// Members encode this sealing.
    Sealed { reseal: u32 },
}

/// The result of an encoding on one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EncodingOutcome {
    Encoded {
        /// BLAKE3 keyed by the cell seed, over the round's pairs or chunks.
        input: Digest,
        /// Digest of the encoding's file.
        encoding: Digest,
        hint: Digest,
    },
    Failed,
}

/// A membership change, stored in the context of a Raft configuration entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MembershipChange {
    /// When the leader proposed it.
    pub time: ClusterTime,
    /// The configuration that the caller saw.
    pub expected_conf_index: LogIndex,
    pub parts: Vec<(MemberId, MemberAction)>,
}

/// What a membership change does with a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberAction {
    /// An allocated member becomes a learner.
    AddLearner,
    /// A learner becomes a voter.
    Promote,
    /// A learner or voter leaves permanently.
    Remove,
}

impl EncodingOutcome {
    /// Whether the encoded pairs differ from those with this digest.
    pub fn is_of_other_pairs(&self, agreed: Digest) -> bool {
        matches!(self, Self::Encoded { input, .. } if *input != agreed)
    }
}

impl Command {
    /// The round whose key must encrypt this command on disk, if it holds a secret: pairs, cell seeds or digests of
    /// publications.
    pub fn secret_round(&self) -> Option<RoundUid> {
        match self {
            Self::AppendChunk { uid, .. }
            | Self::CommitPublication { uid, .. }
            | Self::Publish { uid, .. }
            | Self::Seal { uid, .. } => Some(*uid),
            _ => None,
        }
    }

    /// The round whose key index the command may use.
    pub fn indexed_round(&self) -> Option<RoundUid> {
        self.secret_round().filter(|_| !matches!(self, Self::Seal { .. }))
    }

    /// All kinds of commands.
    pub const KINDS: [&'static str; 29] = [
        "tick",
        "allocate_member",
        "register_member",
        "start_round",
        "append_chunk",
        "commit_publication",
        "publish",
        "grow",
        "abort_publication",
        "seal",
        "report_encoding",
        "report_held",
        "report_lost",
        "shred",
        "report_destroyed",
        "fail",
        "expire",
        "delete_round",
        "raise_version",
        "set_limits",
        "revoke",
        "attach_manifest",
        "delete_conditionally",
        "roll_back",
        "join_run",
        "leave_run",
        "return_to_run",
        "delete_run",
        "expire_run",
    ];

    /// The command's kind, for logs and metrics; never its content.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Tick => "tick",
            Self::AllocateMember { .. } => "allocate_member",
            Self::RegisterMember { .. } => "register_member",
            Self::StartRound { .. } => "start_round",
            Self::AppendChunk { .. } => "append_chunk",
            Self::CommitPublication { .. } => "commit_publication",
            Self::Publish { .. } => "publish",
            Self::Grow { .. } => "grow",
            Self::AbortPublication { .. } => "abort_publication",
            Self::Seal { .. } => "seal",
            Self::ReportEncoding { .. } => "report_encoding",
            Self::ReportHeld { .. } => "report_held",
            Self::ReportLost { .. } => "report_lost",
            Self::Shred { .. } => "shred",
            Self::ReportDestroyed { .. } => "report_destroyed",
            Self::Fail { .. } => "fail",
            Self::Expire { .. } => "expire",
            Self::DeleteRound { .. } => "delete_round",
            Self::RaiseVersion { .. } => "raise_version",
            Self::SetLimits { .. } => "set_limits",
            Self::Revoke { .. } => "revoke",
            Self::AttachManifest { .. } => "attach_manifest",
            Self::DeleteConditionally { .. } => "delete_conditionally",
            Self::RollBack { .. } => "roll_back",
            Self::Run(RunCommand::Join { .. }) => "join_run",
            Self::Run(RunCommand::Leave { .. }) => "leave_run",
            Self::Run(RunCommand::Return { .. }) => "return_to_run",
            Self::Run(RunCommand::Delete { .. }) => "delete_run",
            Self::Run(RunCommand::Expire { .. }) => "expire_run",
        }
    }
}

impl std::fmt::Debug for Command {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Command").field("kind", &self.kind()).finish_non_exhaustive()
    }
}
