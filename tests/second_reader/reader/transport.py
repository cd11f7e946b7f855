"""The section "Transport": protobuf messages in binary gRPC-Web."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from functools import cache
from http import HTTPStatus
from http.client import HTTPConnection
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any
from urllib.parse import unquote

from google.protobuf.descriptor_pb2 import FileDescriptorSet
from google.protobuf.message import DecodeError
from google.protobuf.message_factory import GetMessages

from .errors import CallError, RefusalError, require

# The classes of messages are made at run time, so a type checker cannot know their fields.
type Message = Any

REPOSITORY = Path(__file__).parents[3]
MESSAGE_FRAME, TRAILERS_FRAME = 0x00, 0x80
TIMEOUT_SECONDS = 60


@cache
def message_classes() -> dict[str, type[Message]]:
    """Compiles lists.proto and the files that it imports."""
    with NamedTemporaryFile() as output:
        protoc = [sys.executable, "-m", "grpc_tools.protoc", f"--descriptor_set_out={output.name}", "--include_imports"]
        subprocess.run([*protoc, f"--proto_path={REPOSITORY}/proto", "silhouette/v1/lists.proto"], check=True)
        classes = GetMessages(FileDescriptorSet.FromString(output.read()).file)
    return {name.removeprefix("silhouette.v1."): each for name, each in classes.items()}


def decode(name: str, data: bytes) -> Message:
    """Decodes a message of the type with this name."""
    try:
        return message_classes()[name].FromString(data)
    except DecodeError as error:
        raise RefusalError(f"malformed {name}") from error


def frames(body: bytes) -> Iterator[tuple[int, bytes]]:
    """Yields the type and the content of each frame."""
    while body:
        end = 5 + int.from_bytes(body[1:5], "big")
        if body[0] not in (MESSAGE_FRAME, TRAILERS_FRAME) or end > len(body):
            raise CallError("malformed frame")
        yield body[0], body[5:end]
        body = body[end:]


class Server:
    """The service `Retrieval` at a `--web-addr`, given as HOST:PORT."""

    def __init__(self, address: str) -> None:
        self.address = address

    def call(self, method: str, **fields: object) -> Message:
        """Calls a method that returns one message."""
        messages = self.stream(method, **fields)
        require(len(messages) == 1, "wrong number of messages")
        return messages[0]

    def stream(self, method: str, **fields: object) -> list[Message]:
        """Sends a request with these fields, and returns all messages of the response."""
        request = message_classes()[f"{method}Request"](**fields).SerializeToString()
        headers, body = self._post(method, bytes([MESSAGE_FRAME]) + len(request).to_bytes(4, "big") + request)
        trailers = {} if body else headers
        messages = []
        for frame_type, content in frames(body):
            if frame_type == MESSAGE_FRAME:
                messages.append(decode(f"{method}Response", content))
            else:
                lines = (line.partition(":") for line in content.decode().splitlines())
                trailers = {name.lower(): value.strip() for name, _, value in lines}
        if (status := trailers.get("grpc-status")) != "0":
            raise CallError(f"gRPC status {status}: {unquote(trailers.get('grpc-message', ''))}")
        return messages

    def _post(self, method: str, body: bytes) -> tuple[dict[str, str], bytes]:
        with closing(HTTPConnection(self.address, timeout=TIMEOUT_SECONDS)) as connection:
            headers = {"content-type": "application/grpc-web+proto"}
            connection.request("POST", f"/silhouette.v1.Retrieval/{method}", body, headers)
            response = connection.getresponse()
            if response.status != HTTPStatus.OK:
                raise CallError(f"HTTP status {response.status}")
            return {name.lower(): value for name, value in response.getheaders()}, response.read()
