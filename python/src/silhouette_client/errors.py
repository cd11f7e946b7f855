"""The exceptions and warnings of the client.

A call that fails raises a `SilhouetteError`. Its `reason` is stable, so programs can branch on it, whereas the message
may change. docs/reference/errors.md in Silhouette's repository lists the reasons. Wrong arguments and files raise
Python's own exceptions, such as `TypeError`, `ValueError` and `OSError`.

It is safe to retry any call on a round, and `Series.publish_hashed`. Repeating `Series.publish` deletes the rollback
list, so first look at `Series.rounds` to see whether the call took effect.
"""


class SilhouetteError(Exception):
    """The base class of the errors that a failed call raises."""

    reason: str = ""
    """A stable error code, such as `ROUND_NOT_FOUND`."""

    is_retryable: bool = False
    """Whether the same call may succeed later."""

    request_id: str | None = None
    """The call's id in the nodes' logs, or `None` if no request was sent."""


class RefusedError(SilhouetteError):
    """A node refused the call.

    >>> from silhouette_client import RefusedError, connect
    >>> with connect() as client:
    ...     try:
    ...         client.get_round("no-such-round")
    ...     except RefusedError as error:
    ...         print(error.reason, error.is_retryable)
    ROUND_NOT_FOUND False
    """

    retry_after: float | None = None
    """The number of seconds that the node asks you to wait before you retry."""

    key: bytes | None = None
    """The published key that caused the refusal, if any."""


class UnreachableError(SilhouetteError, ConnectionError):
    """No node answered within the client's timeout. Check the endpoints and the nodes, then repeat the call."""


class TimedOutError(SilhouetteError, TimeoutError):
    """The call did not finish within its timeout or deadline."""


class OutcomeUnknownError(SilhouetteError):
    """A change may or may not have been made.

    For a round, repeat the call, which settles the outcome. For a series, look at `Series.rounds` first, because
    repeating `publish` creates another list and deletes the rollback list.
    """


class InconsistentError(SilhouetteError):
    """A node's data violate the protocol, do not match their digest, or differ from another node's data.

    Look at the nodes' logs.
    """


class RoundFailedError(SilhouetteError):
    """The round has failed, so it has no values to look up. Start a new round."""


class RoundGoneError(SilhouetteError):
    """The round was deleted or has expired."""


class InvalidArgumentError(SilhouetteError, ValueError):
    """An argument is invalid. No request was sent."""


class InvalidKeyError(SilhouetteError, ValueError):
    """A key is not of the kind that the hashed list holds, such as a string that is not a host name.

    Treat this error as "unknown", and never as "not listed".
    """


class ListNotSignedError(SilhouetteError):
    """The list is not signed with one of the reader's public keys, or an unsigned list would replace a signed one."""


class ListExpiredError(SilhouetteError):
    """The list's signature has expired. Its publisher must publish it again."""


class ListTooShortError(SilhouetteError):
    """The new list is empty or has shrunk, as it would after a failed download.

    The previous list stays in service. To set your own minimum, publish with `min_keys`.
    """


class StepsError(SilhouetteError):
    """A run of `Steps` cannot start or continue safely. docs/guides/own-computation.md lists the reasons."""

    state: bytes | None = None
    """The state that this worker saved last, if it could be read. It is there even if the run can never continue."""


def steps_error(reason: str, message: str) -> StepsError:
    """Returns an error with this reason."""
    error = StepsError(message)
    error.reason = reason
    return error


class SilhouetteWarning(UserWarning):
    """A call succeeded, but something about it needs attention. A client issues each warning once.

    Where a message names an option of the command line, use the keyword argument: `--keys url` is `keys="url"`.
    """


class PossiblyOldWarning(SilhouetteWarning):
    """A verdict comes from a list that may be stale. `check` and `get_many` set `possibly_old` instead of warning."""
