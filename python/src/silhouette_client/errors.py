"""What goes wrong in calls.

A call that fails raises a `SilhouetteError`. Its `reason` is stable, so programs can branch on it; the message may
change. docs/reference/errors.md in Silhouette's repository lists the reasons. Wrong arguments and files raise
Python's own exceptions, such as `TypeError`, `ValueError` and `OSError`.

Every call about a round can be repeated safely, and so can `Series.publish_hashed`. A repeated `Series.publish` deletes
the list that `rollback` would restore, so first look at `Series.rounds` to see whether the call took effect.
"""


class SilhouetteError(Exception):
    """A call failed."""

    reason: str = ""
    """Why, in upper snake case, such as `ROUND_NOT_FOUND`."""

    is_retryable: bool = False
    """Whether the same call may succeed later."""

    request_id: str | None = None
    """The call's id in the logs of the nodes; `None` if no node was asked."""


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
    """Seconds that the node asks to wait before the call is repeated."""

    key: bytes | None = None
    """The published key that caused the refusal, if any."""


class UnreachableError(SilhouetteError, ConnectionError):
    """No node answered within the client's timeout. Check the endpoints and the nodes, then repeat the call."""


class TimedOutError(SilhouetteError, TimeoutError):
    """The call did not end within its timeout."""


class OutcomeUnknownError(SilhouetteError):
    """A change may or may not have been made.

    Repeat a call about a round: that settles what happened. With a series, look at `Series.rounds` first, since a
    repeated `publish` makes another list, and deletes the one that `rollback` would restore.
    """


class InconsistentError(SilhouetteError):
    """Nodes sent data that contradict the protocol, their digest or each other. Look at the nodes' logs."""


class RoundFailedError(SilhouetteError):
    """The round ended without values that can be looked up. Start a new one."""


class RoundGoneError(SilhouetteError):
    """The round was deleted or has expired."""


class InvalidArgumentError(SilhouetteError, ValueError):
    """An argument is invalid; no node was asked."""


class InvalidKeyError(SilhouetteError, ValueError):
    """A key is not of the hashed list's kind, such as a text that is not a host name. It is never "not listed"."""


class ListNotSignedError(SilhouetteError):
    """The list is not signed with one of the reader's public keys, or an unsigned list would replace a signed one."""


class ListExpiredError(SilhouetteError):
    """The list's signature has expired. Its publisher must publish it again."""


class ListTooShortError(SilhouetteError):
    """A list is empty or has shrunk, as after a failed download. The previous list stays; see `min_keys`."""


class SilhouetteWarning(UserWarning):
    """A call succeeded, but something about it needs attention. A client gives each warning once."""


class PossiblyOldWarning(SilhouetteWarning):
    """A verdict comes from a list that may be out of date. `check` and `get_many` mark each such result instead."""
