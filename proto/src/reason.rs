//! The stable reasons of errors, and their gRPC codes. docs/reference/errors.md is generated from this list.

use std::fmt;

use tonic::Code;

/// The domain of the `google.rpc.ErrorInfo` that carries a [`Reason`].
pub const ERROR_DOMAIN: &str = "silhouette.dev";

/// Declares the reasons. Each has a description, a name and a code.
macro_rules! reasons {
    ($(
        $(#[doc = $about:literal])+
        const $list:ident = { $($(#[doc = $description:literal])+ $reason:ident = $text:literal, $code:ident;)* }
    )*) => {
        /// Why a call failed: what a node sent in `google.rpc.ErrorInfo`, or what a client found out by itself. Later
        /// versions may add reasons.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum Reason {
            $($($(#[doc = $description])+ $reason,)*)*
        }

        impl Reason {
            $($(#[doc = $about])+ pub const $list: &[Self] = &[$(Self::$reason,)*];)*

            /// The reason with this name, such as `ROUND_NOT_FOUND`; `None` if this version does not know it.
            pub fn from_name(name: &str) -> Option<Self> {
                match name {
                    $($($text => Some(Self::$reason),)*)*
                    _ => None,
                }
            }

            /// The reason's name, as it is sent.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $($(Self::$reason => $text,)*)*
                }
            }

            /// The gRPC code of errors with this reason, or the closest one if nodes never send it.
            pub const fn code(self) -> Code {
                match self {
                    $($(Self::$reason => Code::$code,)*)*
                }
            }

            /// What the reason means, in Markdown.
            pub const fn description(self) -> &'static str {
                match self {
                    $($(Self::$reason => concat!($($description),+).trim_ascii(),)*)*
                }
            }
        }
    };
}

reasons! {
    /// All reasons that nodes of this version send.
    const ALL = {
        /// There is no round with this id or uid.
        RoundNotFound = "ROUND_NOT_FOUND", NotFound;
        /// The round is no longer Open, so it does not accept publications.
        RoundClosed = "ROUND_CLOSED", FailedPrecondition;
        /// The round is still Open or Sealed, so it cannot be read yet.
        RoundNotReady = "ROUND_NOT_READY", FailedPrecondition;
        /// The round ended without an encoding.
        RoundFailed = "ROUND_FAILED", FailedPrecondition;
        /// The id belonged to a round that was deleted or has expired; it cannot be reused for `rounds.tombstone_ms`.
        RoundIdRetired = "ROUND_ID_RETIRED", FailedPrecondition;
        /// A round with this id already exists and has a different spec.
        RoundSpecDiffers = "ROUND_SPEC_DIFFERS", AlreadyExists;
        /// This node lacks the encoding, or is loading it; ask `holders`.
        RoundNotHeld = "ROUND_NOT_HELD", Unavailable;
        /// The query, hint or download names a different encoding digest; fetch the shape again.
        EncodingMismatch = "ENCODING_MISMATCH", FailedPrecondition;
        /// The query has the wrong length, or stray bits at the end.
        QueryMalformed = "QUERY_MALFORMED", InvalidArgument;
        /// Too many private queries are waiting on this node, or from this connection.
        TooManyQueries = "TOO_MANY_QUERIES", ResourceExhausted;
        /// The round's spec does not allow downloads.
        DownloadsForbidden = "DOWNLOADS_FORBIDDEN", FailedPrecondition;
        /// The round is plain, so it has no hint and answers no queries. Download it instead.
        RoundPlain = "ROUND_PLAIN", FailedPrecondition;
        /// The release of the client, mirror or peer is too old for this round or this call.
        ClientTooOld = "CLIENT_TOO_OLD", FailedPrecondition;
        /// A series cannot hold both hashed and unhashed lists, or both lists and other rounds. Delete the series, or choose another name.
        SeriesMixed = "SERIES_MIXED", FailedPrecondition;
        /// Another publisher or rollback has changed the list in service since this publication or rollback began.
        ListReplaced = "LIST_REPLACED", Aborted;
        /// The round is the list in service, and the caller asked not to delete that one.
        ListInService = "LIST_IN_SERVICE", FailedPrecondition;
        /// The download would begin past the end.
        OffsetOutOfRange = "OFFSET_OUT_OF_RANGE", OutOfRange;
        /// One or more fields are invalid.
        InvalidRequest = "INVALID_REQUEST", InvalidArgument;
        /// A key is empty.
        KeyEmpty = "KEY_EMPTY", InvalidArgument;
        /// A key is longer than allowed.
        KeyTooLong = "KEY_TOO_LONG", InvalidArgument;
        /// A value is longer than the round's spec allows.
        ValueTooLong = "VALUE_TOO_LONG", InvalidArgument;
        /// A value does not have exactly the length that the round's spec requires.
        ValueLength = "VALUE_LENGTH", InvalidArgument;
        /// A chunk is larger than allowed.
        ChunkTooLarge = "CHUNK_TOO_LARGE", InvalidArgument;
        /// A chunk is missing; continue with `nextSequence`.
        ChunkGap = "CHUNK_GAP", Aborted;
        /// The worker has started another upload.
        UploadSuperseded = "UPLOAD_SUPERSEDED", Aborted;
        /// The publication would exceed the round's maximum number of pairs.
        TooManyPairs = "TOO_MANY_PAIRS", ResourceExhausted;
        /// The publication would exceed the maximum total size of a round's pairs, or the memory that a node has for one round.
        RoundTooLarge = "ROUND_TOO_LARGE", ResourceExhausted;
        /// The round would not fit into a node's memory, or into what is left of a team's quota. It needs less with a lower `max_pairs`.
        MemoryBudgetExceeded = "MEMORY_BUDGET_EXCEEDED", ResourceExhausted;
        /// The maximum number of rounds has been reached. Clients wait while other rounds are being deleted or are expiring.
        TooManyRounds = "TOO_MANY_ROUNDS", ResourceExhausted;
        /// The maximum number of rounds that are Open or Sealed has been reached. Clients wait while those are finishing.
        TooManyOpenRounds = "TOO_MANY_OPEN_ROUNDS", ResourceExhausted;
        /// The nodes have no memory for the names of more deleted and expired rounds. Clients wait if a name is about to be freed.
        TooManyEndedRounds = "TOO_MANY_ENDED_ROUNDS", ResourceExhausted;
        /// A key occurs twice in one publication.
        DuplicateKey = "DUPLICATE_KEY", InvalidArgument;
        /// Another worker has already published the key, and the round rejects conflicts.
        KeyConflict = "KEY_CONFLICT", AlreadyExists;
        /// This worker has already published different content. A new run of a program needs new names for its rounds.
        PublicationDiffers = "PUBLICATION_DIFFERS", AlreadyExists;
        /// The commit's chunk count, pair count or digest does not match the uploaded chunks.
        PublicationIncomplete = "PUBLICATION_INCOMPLETE", InvalidArgument;
        /// A publication stream lacks its header or commit, or has two headers or too many tiny chunks.
        StreamMalformed = "STREAM_MALFORMED", InvalidArgument;
        /// The round lists its workers by name, and this worker is not one of them.
        WorkerNotExpected = "WORKER_NOT_EXPECTED", FailedPrecondition;
        /// There is no run with this name or uid.
        RunNotFound = "RUN_NOT_FOUND", NotFound;
        /// The worker's run or saved step has expired, was deleted, or is in another cluster; or the name was in use within a day.
        RunExpired = "RUN_EXPIRED", FailedPrecondition;
        /// The round would be a step of a run, so only that run can start it.
        RoundOfRun = "ROUND_OF_RUN", FailedPrecondition;
        /// The workers of a run have different settings or specs.
        WorkersDisagree = "WORKERS_DISAGREE", FailedPrecondition;
        /// The worker has published a later step than the one that it has saved.
        StateLost = "STATE_LOST", FailedPrecondition;
        /// The step was sealed without this worker, or has been deleted.
        StepClosed = "STEP_CLOSED", FailedPrecondition;
        /// The step cannot start before the workers have agreed and the previous step is Ready.
        StepTooEarly = "STEP_TOO_EARLY", FailedPrecondition;
        /// The step cannot be sealed, because it lacks workers that its run needs.
        RoundIncomplete = "ROUND_INCOMPLETE", FailedPrecondition;
        /// The step needs a worker that has failed. All workers can resume.
        WorkerFailed = "WORKER_FAILED", Aborted;
        /// The step needs a worker that has finished.
        WorkerFinished = "WORKER_FINISHED", FailedPrecondition;
        /// The cluster has not reached its initial size yet.
        ClusterForming = "CLUSTER_FORMING", Unavailable;
        /// The cluster's data is from an earlier release, and the leader has yet to raise its version. Start, update or
        /// replace the members in `memberIds`, which hold that up.
        UpgradePending = "UPGRADE_PENDING", Unavailable;
        /// This node is not the leader; `leader` is.
        NotLeader = "NOT_LEADER", Unavailable;
        /// The leader is unknown or unreachable; an election may be in progress.
        NoLeader = "NO_LEADER", Unavailable;
        /// The leader changed or became unreachable during the call, which may or may not have taken effect. Repeat the
        /// same call.
        OutcomeUnknown = "OUTCOME_UNKNOWN", Unavailable;
        /// Retry soon. Causes include too many pending proposals, a round changing too fast to seal, newly changed
        /// access rules, and a blocked audit log.
        Busy = "BUSY", Unavailable;
        /// The node has reached `limits.connections`, its maximum number of client connections.
        TooManyConnections = "TOO_MANY_CONNECTIONS", ResourceExhausted;
        /// The node has reached `limits.requests_per_second`.
        TooManyRequests = "TOO_MANY_REQUESTS", ResourceExhausted;
        /// The caller's address has reached `limits.requests_per_second_per_address`.
        TooManyRequestsOfAddress = "TOO_MANY_REQUESTS_OF_ADDRESS", ResourceExhausted;
        /// The connection has reached `limits.calls_per_connection`, its maximum number of concurrent calls.
        TooManyCallsOfConnection = "TOO_MANY_CALLS_OF_CONNECTION", ResourceExhausted;
        /// The node has reached `limits.calls`, its maximum number of concurrent calls.
        TooManyCalls = "TOO_MANY_CALLS", ResourceExhausted;
        /// The node has reached `limits.publications`, its maximum number of concurrent publications.
        TooManyPublications = "TOO_MANY_PUBLICATIONS", ResourceExhausted;
        /// The node has reached `limits.watches`, its maximum number of concurrent watches.
        TooManyWatches = "TOO_MANY_WATCHES", ResourceExhausted;
        /// The node has reached `limits.downloads` or `limits.anonymous_downloads`, its limits on concurrent downloads.
        TooManyDownloads = "TOO_MANY_DOWNLOADS", ResourceExhausted;
        /// The node has reached `limits.administration_calls`, its maximum number of concurrent administrators' calls.
        TooManyAdministrationCalls = "TOO_MANY_ADMINISTRATION_CALLS", ResourceExhausted;
        /// A message is larger than `limits.message_bytes`.
        MessageTooLarge = "MESSAGE_TOO_LARGE", ResourceExhausted;
        /// The node accepts TLS only, and the call was made in plaintext.
        TlsRequired = "TLS_REQUIRED", Unauthenticated;
        /// The call has no credentials, or invalid ones.
        Unauthenticated = "UNAUTHENTICATED", Unauthenticated;
        /// The caller's credentials do not allow this call, round or worker name.
        Forbidden = "FORBIDDEN", PermissionDenied;
        /// The node is shutting down and does not accept new streams.
        Draining = "DRAINING", Unavailable;
        /// The node has not opened its data directory yet.
        Starting = "STARTING", Unavailable;
        /// The node has stopped serving because its disk is full, read-only or broken, or its data must not be served.
        StorageFailed = "STORAGE_FAILED", Unavailable;
        /// The disks of most voters are nearly full, or would be; the cluster accepts no more rounds or pairs until rounds are
        /// deleted.
        DiskFull = "DISK_FULL", ResourceExhausted;
        /// The node's pairs differ from those of its cluster. It serves nothing until `cluster add --replaces`
        /// replaces it.
        Fenced = "FENCED", Unavailable;
        /// The node does not belong to a cluster.
        Uninitialised = "UNINITIALISED", FailedPrecondition;
        /// The node, or the member that the call names, was removed from its cluster.
        Removed = "REMOVED", FailedPrecondition;
        /// The server is a mirror, which answers only lookups and downloads, and the call needs a node.
        Mirror = "MIRROR", FailedPrecondition;
        /// The call names another cluster.
        WrongCluster = "WRONG_CLUSTER", FailedPrecondition;
        /// The caller is a member of a cluster that a recovery has given up.
        GivenUp = "GIVEN_UP", FailedPrecondition;
        /// The call names another member.
        WrongMember = "WRONG_MEMBER", FailedPrecondition;
        /// The Bootstrap or Join call names a data directory other than the node's current one.
        WrongInstance = "WRONG_INSTANCE", FailedPrecondition;
        /// The Bootstrap or Join call reached a node that already has another identity.
        AlreadyInitialised = "ALREADY_INITIALISED", FailedPrecondition;
        /// The membership has changed since `expected_conf_index`; read it again.
        ConfigurationChanged = "CONFIGURATION_CHANGED", Aborted;
        /// Another membership change is in progress.
        ChangeInFlight = "CHANGE_IN_FLIGHT", Aborted;
        /// The change would leave no live quorum, only two voters, or an encoding without a majority of holders.
        ChangeUnsafe = "CHANGE_UNSAFE", FailedPrecondition;
        /// The leader heard from the member to be replaced less than `replaced_silent_ms` ago.
        MemberActive = "MEMBER_ACTIVE", FailedPrecondition;
        /// A member's release does not support this cluster version, or the request needs it and the cluster is below it.
        VersionUnsupported = "VERSION_UNSUPPORTED", FailedPrecondition;
        /// The leader must ask this member first, but cannot reach it.
        MemberUnreachable = "MEMBER_UNREACHABLE", FailedPrecondition;
        /// A learner lags behind, or does not hold every Ready encoding.
        NotCaughtUp = "NOT_CAUGHT_UP", FailedPrecondition;
        /// There is no such member.
        MemberNotFound = "MEMBER_NOT_FOUND", NotFound;
        /// The member offers too little memory for existing rounds.
        MemberBudgetTooSmall = "MEMBER_BUDGET_TOO_SMALL", FailedPrecondition;
    }

    /// The further reasons that only clients report.
    const CLIENT_ONLY = {
        /// No node could be reached within the timeout.
        Unreachable = "UNREACHABLE", Unavailable;
        /// The call made no progress within the timeout.
        TimedOut = "TIMED_OUT", DeadlineExceeded;
        /// A worker's wait for a step has reached its timeout. The run goes on, and the worker can resume.
        StepTimedOut = "STEP_TIMED_OUT", DeadlineExceeded;
        /// The client and the node do not trust each other, or the node does not speak TLS.
        NotSecured = "NOT_SECURED", Unauthenticated;
        /// The answer came from something other than a Silhouette node, such as a proxy.
        Foreign = "FOREIGN", Unknown;
        /// An answer does not match its digest, or contradicts the protocol or an earlier answer.
        Inconsistent = "INCONSISTENT", DataLoss;
        /// The nodes run a release that is too old for this client, or that does not have this call.
        Unimplemented = "UNIMPLEMENTED", Unimplemented;
        /// Creating the cluster cannot be resumed, because none of the endpoints is a voter.
        NoVoter = "NO_VOTER", FailedPrecondition;
        /// The round was deleted or has expired.
        RoundGone = "ROUND_GONE", NotFound;
        /// This worker has already published, and the nodes have no receipt to compare the pairs with, usually because the
        /// round started below cluster version 8. The round keeps the first publication.
        PublicationUnchecked = "PUBLICATION_UNCHECKED", FailedPrecondition;
        /// An argument is invalid; no node was asked.
        InvalidArgument = "INVALID_ARGUMENT", InvalidArgument;
        /// A key is not valid for the list's kind of key, so it is neither listed nor unlisted.
        InvalidKey = "INVALID_KEY", InvalidArgument;
        /// The reader has public keys, and the list is not signed with any of them.
        ListNotSigned = "LIST_NOT_SIGNED", Unauthenticated;
        /// The list's signature has expired, or is dated more than a day in the future, by the reader's clock.
        ListExpired = "LIST_EXPIRED", FailedPrecondition;
        /// The new list is empty, has many bad rows, or is much shorter than the one in service, which usually means that a download has failed.
        ListTooShort = "LIST_TOO_SHORT", FailedPrecondition;
        /// The publisher's signing key does not match the expected public key, or that of the list in service.
        WrongSigner = "WRONG_SIGNER", FailedPrecondition;
        /// The publisher's clock is so far from the node's that readers would refuse its signature.
        WrongClock = "WRONG_CLOCK", FailedPrecondition;
        /// The round belongs to a hashed list, which is read through its series.
        RoundHashed = "ROUND_HASHED", FailedPrecondition;
        /// Only the pairs of a plain round can be listed. The encoding of any other round contains no keys.
        RoundNotPlain = "ROUND_NOT_PLAIN", FailedPrecondition;
        /// The operating system provided no random bytes.
        NoRandomness = "NO_RANDOMNESS", Internal;
    }
}

impl Reason {
    /// Whether a retry after a short wait is likely to succeed. The status then carries a `RetryInfo`.
    pub const fn is_worth_waiting(self) -> bool {
        matches!(
            self,
            Self::ClusterForming
                | Self::NoLeader
                | Self::Busy
                | Self::Starting
                | Self::ChangeInFlight
                | Self::TooManyQueries
                | Self::TooManyConnections
                | Self::TooManyRequests
                | Self::TooManyRequestsOfAddress
                | Self::TooManyCallsOfConnection
                | Self::TooManyCalls
                | Self::TooManyPublications
                | Self::TooManyWatches
                | Self::TooManyDownloads
                | Self::TooManyAdministrationCalls
        )
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_is_found_by_its_name() {
        for &reason in Reason::ALL.iter().chain(Reason::CLIENT_ONLY) {
            assert_eq!(Reason::from_name(&reason.to_string()), Some(reason));
        }
        assert_eq!(Reason::from_name("FROM_A_LATER_VERSION"), None);
    }
}
