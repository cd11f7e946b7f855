"""Publish signed lists, and check keys in them without the servers learning which keys you check.

This example starts a temporary node, publishes a signed list of domains, and checks a URL and a domain against it. A
reader needs only a server's address, the name of the series and the publisher's public key.

>>> from silhouette_client import LocalNode, SigningKey, connect
>>> key = SigningKey.generate()
>>> with LocalNode() as node, connect(node.endpoint) as client:
...     blocklist = client.series("blocklist", public_key=key.public_key)
...     published = blocklist.publish_hashed(["phishing.example"], keys="domain", sign_with=key)
...     checked = blocklist.check(["https://www.phishing.example/login", "news.example"])
>>> [each.verdict for each in checked.results], checked.verified
(['listed', 'unlisted'], True)

Start with `connect`, or with `connect_async` if you use asyncio. `Series` has the methods for lists. Workers can also
exchange keys and values in rounds, as `Client.start_round` shows. `Steps` runs a computation of many rounds.
"""

from ._history import StepRecord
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
    StepsError,
    TimedOutError,
    UnreachableError,
)
from .lists import PublishedList, SigningKey, Source, Tally
from .node import LocalNode
from .results import CheckedKeys, Invalid, KeyResult, Listed, SeriesValues, Unlisted
from .rounds import HashedList, Published, Round, RoundSpec
from .series import AsyncSeries, Series
from .steps import Steps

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
    "StepRecord",
    "Steps",
    "StepsError",
    "Tally",
    "TimedOutError",
    "Unlisted",
    "UnreachableError",
    "connect",
    "connect_async",
]
