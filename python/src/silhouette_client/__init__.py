"""Workers publish key-value pairs in rounds, then look values up without the servers learning which keys they read.

>>> import silhouette_client
>>> from silhouette_client import RoundSpec
>>> client = silhouette_client.connect()
>>> degrees = client.start_round("degrees-0", RoundSpec(workers=1))
>>> published = client.publish(degrees, "worker-0", {"vertex-17": 3})
>>> client.get_many(client.wait(degrees), ["vertex-17", "vertex-99"], int)
[3, None]
"""

from ._native import VERSION, Baseline
from ._settings import ConnectionOptions
from .asynchronous import AsyncClient, connect_async
from .client import Client, connect
from .errors import (
    InconsistentError,
    InvalidArgumentError,
    InvalidKeyError,
    ListExpiredError,
    ListNotSignedError,
    ListTooShortError,
    OutcomeUnknownError,
    PossiblyOldWarning,
    RefusedError,
    RoundFailedError,
    RoundGoneError,
    SilhouetteError,
    SilhouetteWarning,
    TimedOutError,
    UnreachableError,
)
from .lists import PublishedList, SigningKey, Source, Tally
from .node import LocalNode
from .results import CheckedKeys, Invalid, KeyResult, Listed, SeriesValues, Unlisted
from .rounds import HashedList, Published, Round, RoundSpec
from .series import AsyncSeries, Series

__version__ = VERSION

__all__ = [
    "AsyncClient",
    "AsyncSeries",
    "Baseline",
    "CheckedKeys",
    "Client",
    "ConnectionOptions",
    "HashedList",
    "InconsistentError",
    "Invalid",
    "InvalidArgumentError",
    "InvalidKeyError",
    "KeyResult",
    "ListExpiredError",
    "ListNotSignedError",
    "ListTooShortError",
    "Listed",
    "LocalNode",
    "OutcomeUnknownError",
    "PossiblyOldWarning",
    "Published",
    "PublishedList",
    "RefusedError",
    "Round",
    "RoundFailedError",
    "RoundGoneError",
    "RoundSpec",
    "Series",
    "SeriesValues",
    "SigningKey",
    "SilhouetteError",
    "SilhouetteWarning",
    "Source",
    "Tally",
    "TimedOutError",
    "Unlisted",
    "UnreachableError",
    "connect",
    "connect_async",
]
