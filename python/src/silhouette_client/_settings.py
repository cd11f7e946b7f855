"""Where and as whom to connect: arguments, then the environment variables of `silhouettectl`, then defaults."""

import difflib
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Literal, TypedDict

from ._native import Client

DEFAULT_ENDPOINT = "127.0.0.1:7601"
PREFIX = "SILHOUETTECTL_"
FALSE = {"", "0", "f", "false", "n", "no", "off"}
DIRECTORY = {"ca_certificate": "ca.crt", "certificate": "tls.crt", "key": "tls.key"}


class ConnectionOptions(TypedDict, total=False):
    """The keyword arguments of `connect` and `connect_async`. The client reloads the files when they change."""

    timeout: float
    """The number of seconds that a call may go without progress. The default is 30."""

    tls_dir: str | os.PathLike[str]
    """A directory with `ca.crt`, `tls.crt` and `tls.key`, as written by `silhouettectl certificates create`."""

    ca_certificate: str | os.PathLike[str]
    """A PEM file with the CA that issued the nodes' certificates."""

    system_ca: bool
    """Whether to trust the operating system's CAs, in place of `ca_certificate`."""

    certificate: str | os.PathLike[str]
    """A PEM file with the client's certificate. Pass `key` with it."""

    key: str | os.PathLike[str]
    """A PEM file with the certificate's private key."""

    token_file: str | os.PathLike[str]
    """A file with a token, which authenticates the client instead of a certificate."""

    server_name: str
    """Name to expect in the nodes' certificates, instead of the host in the endpoint."""

    discover_members: bool
    """Whether to discover and use the cluster's other members. Pass `False` behind a load balancer or gateway."""

    trust: Literal["any-node", "majority"]
    """Whether lookups trust a single node (the default), or need a majority of three or more endpoints to agree."""

    cache_bytes: int
    """The memory limit of the cache for hints and downloads. The default is 1 GiB.

    Copies that are kept with `refresh` stay in memory even if they exceed the limit.
    """


def variable(environment: Mapping[str, str], name: str) -> str:
    """Returns a variable of `silhouettectl`; as there, a blank one counts as not set, and is returned empty."""
    value = environment.get(PREFIX + name, "")
    return value if value.strip() else ""


def endpoints(given: str | Iterable[str] | None, environment: Mapping[str, str]) -> list[str]:
    """Returns the client addresses of nodes; text may hold several, separated by commas."""
    if given is None:
        given = variable(environment, "ENDPOINTS") or DEFAULT_ENDPOINT
    if not isinstance(given, Iterable):
        raise TypeError(f"endpoints are addresses, such as a LocalNode's endpoint, not {type(given).__name__}")
    listed = given.split(",") if isinstance(given, str) else given
    return [endpoint.strip() for endpoint in listed if endpoint.strip()]


def client(addresses: list[str], options: ConnectionOptions, environment: Mapping[str, str]) -> Client:
    """Creates the client of the Rust library."""
    for name in options.keys() - ConnectionOptions.__optional_keys__:
        similar = difflib.get_close_matches(name, ConnectionOptions.__optional_keys__, n=1)
        raise TypeError(f"there is no option {name!r}" + "".join(f"; did you mean {each!r}?" for each in similar))
    files: dict[str, str | os.PathLike[str] | None] = {
        "ca_certificate": variable(environment, "CACERT"),
        "certificate": variable(environment, "CERT"),
        "key": variable(environment, "KEY"),
        "token_file": variable(environment, "TOKEN_FILE"),
    }
    # Nodes would take a token before a certificate, so only one of them is sent: an argument before a variable, and of
    # two variables the certificate, as silhouettectl does.
    if {"tls_dir", "certificate", "token_file"} & options.keys():
        files |= {"certificate": None, "key": None, "token_file": None}
    elif files["certificate"]:
        files["token_file"] = None
    if "tls_dir" in options:
        directory = Path(options["tls_dir"])
        files |= {name: directory / file for name, file in DIRECTORY.items()}
    given = {
        "ca_certificate": options.get("ca_certificate"),
        "certificate": options.get("certificate"),
        "key": options.get("key"),
        "token_file": options.get("token_file"),
    }
    files |= {name: file for name, file in given.items() if file}
    if "token_file" in options:
        files |= {"certificate": None, "key": None}

    paths = {name: Path(file) if file else None for name, file in files.items()}
    certificate, key = paths["certificate"], paths["key"]
    if (certificate is None) != (key is None):
        raise ValueError("certificate and key need each other")
    names_ca = bool({"tls_dir", "ca_certificate"} & options.keys())
    return Client(
        addresses,
        timeout=options.get("timeout") or variable(environment, "TIMEOUT") or None,
        ca_certificate=paths["ca_certificate"],
        certificate=(certificate, key) if certificate and key else None,
        token_file=paths["token_file"],
        server_name=options.get("server_name") or variable(environment, "SERVER_NAME") or None,
        discover_members=options.get("discover_members", variable(environment, "NO_DISCOVERY").lower() in FALSE),
        trust=options.get("trust", variable(environment, "TRUST") or None),
        system_ca=options.get("system_ca", not names_ca and variable(environment, "SYSTEM_CA").lower() not in FALSE),
        cache_bytes=options.get("cache_bytes"),
    )
