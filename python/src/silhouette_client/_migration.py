"""Continues the runs that release 0.10 began. The nodes adopt their rounds."""

import json
from typing import Any

from . import _notes
from .client import Client

FIRST_MAGIC = b"silhouette step 1\n"


def upgrade_fields(fields: list[bytes]) -> list[bytes]:
    """Converts the fields of a step that was saved in the first format. It had no uid and no array."""
    header, state, note, *pairs = fields
    content = json.loads(header)
    content["identity"]["spec"].pop("deadline", None)
    content["identity"]["spec"].pop("on_deadline", None)
    return [json.dumps(content).encode(), state, _notes.encode(json.loads(note)["public"]), b"", *pairs]


def read_public(client: Client, step: str, workers: list[str]) -> dict[str, Any]:
    """Returns the public numbers of a step that release 0.10 has published. They had a round of their own."""
    notes = client.pairs(f"{step}-public", bytes)
    return {worker: json.loads(notes[worker])["public"] for worker in workers}
