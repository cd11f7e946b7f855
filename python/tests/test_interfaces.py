"""What the command line, Python or Rust publishes comes back unchanged through each of them."""

import base64
import csv
import io
import json
import math
import os
import random
import struct
import subprocess
from typing import Any, get_args

import pytest

from nodes import PROGRAMS
from silhouette_client import Client, RoundSpec
from silhouette_client._values import TypeName

SEED = int(os.environ.get("SILHOUETTE_SEED", "116"))
PAIRS = 150
PIECES = [*"a7 ,;|:\t\n\r\"'\\#{[\0\x1a\x7f\x85é\u0301\u202e\ufeff😀", "key", "NO", "null", "1e3", "base64:", "007"]
PACKING = {"i64": "<q", "u64": "<Q", "f64": "<d"}


def any_text(generator: random.Random) -> str:
    return "".join(generator.choices(PIECES, k=generator.randrange(6)))


def any_value(generator: random.Random, kind: TypeName) -> bytes:
    if kind == "text":
        return any_text(generator).encode()
    if kind == "json":
        number = f"{generator.getrandbits(90)}.{generator.getrandbits(70)}"
        documents = [number, "null", "1e999", repr(generator.random()), json.dumps(any_text(generator))]
        return generator.choice(["%s", '{"b": %s,"a":  1.10}', "[%s]"]).encode() % generator.choice(documents).encode()
    if kind == "bytes":
        return generator.randbytes(generator.randrange(12))
    # JSON has one NaN, so its other patterns of bits cannot pass through the command line.
    bits = generator.choice([generator.randbytes(8), bytes(8), bytes(7) + b"\x80", bytes(6) + b"\xf0\x7f"])
    return struct.pack("<d", math.nan) if kind == "f64" and math.isnan(struct.unpack("<d", bits)[0]) else bits


def any_pairs(generator: random.Random, kind: TypeName, worker: str) -> dict[bytes, bytes]:
    """The worker's name keeps its keys apart from the others'. Only CSV cannot carry all bytes."""
    pairs = {}
    for number in range(PAIRS):
        ends = [any_text(generator).encode(), any_text(generator).encode()]
        if worker != "csv" and number % 3 == 0:
            ends[1] += generator.randbytes(2) + bytes(number % 2)
        pair = ends[0] + f"{worker}{number}.".encode() + ends[1], any_value(generator, kind)
        if worker != "csv" or b"\0" not in pair[0] + (pair[1] if kind == "text" else b""):
            pairs[pair[0]] = pair[1]
    return pairs


def as_object(value: bytes, kind: TypeName) -> Any:
    if kind in PACKING:
        return struct.unpack(PACKING[kind], value)[0]
    return value if kind == "bytes" else value.decode()


def as_field(value: bytes, kind: TypeName) -> str:
    return base64.b64encode(value).decode() if kind == "bytes" else str(as_object(value, kind))


def json_bytes(key: bytes) -> str:
    try:
        return json.dumps(key.decode())
    except UnicodeDecodeError:
        return json.dumps({"base64": base64.b64encode(key).decode()})


def json_line(key: bytes, value: bytes, kind: TypeName) -> str:
    written = value.decode() if kind == "json" else json.dumps(as_field(value, kind))
    return f'{{"key": {json_bytes(key)}, "value": {written}}}\n'


def printed_value(line: str, kind: TypeName) -> bytes:
    """Reads the value in a line of `round pairs`."""
    if kind == "json":
        _, end = json.JSONDecoder().raw_decode(line, len('{"key":'))
        return line[end + len(',"value":') : -1].encode()
    return shown_value(json.loads(line)["value"], kind)


def shown_value(shown: Any, kind: TypeName) -> bytes:
    if kind in PACKING:
        return struct.pack(PACKING[kind], float(shown) if kind == "f64" else shown)
    return base64.b64decode(shown["base64"]) if isinstance(shown, dict) else str(shown).encode()


def run(program: str, *arguments: str, given: str = "") -> str:
    done = subprocess.run([PROGRAMS / program, *arguments], input=given.encode(), capture_output=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.decode()


@pytest.mark.parametrize("plain", [False, True])
@pytest.mark.parametrize("kind", get_args(TypeName.__value__))
def test_arbitrary_pairs_pass_through_every_interface(
    client: Client, endpoint: str, kind: TypeName, plain: bool
) -> None:
    generator, name = random.Random(f"{SEED} {kind} {plain}"), f"interfaces/{kind}-{plain}"
    workers = {worker: any_pairs(generator, kind, worker) for worker in ["jsonl", "csv", "python", "rust"]}
    round = client.start_round(name, RoundSpec(workers=list(workers), value_type=kind, plain=plain))

    table = io.StringIO()
    csv.writer(table, quoting=csv.QUOTE_ALL).writerows(
        (k.decode(), as_field(v, kind)) for k, v in workers["csv"].items()
    )
    files = {"csv": table.getvalue(), "jsonl": "".join(json_line(*pair, kind) for pair in workers["jsonl"].items())}
    for form, content in files.items():
        flags = [f"--worker={form}", f"--format={form}", "--no-header", "--from=-"]
        run("silhouettectl", "round", "publish", name, *flags, given=content)
    # Python takes an int for an i64, and so needs an array for the largest u64.
    objects = {key: as_object(value, kind) for key, value in workers["python"].items()}
    client.publish(round, "python", workers["python"] if kind == "u64" else objects)
    lines = "".join(f"{key.hex()} {value.hex()}\n" for key, value in workers["rust"].items())
    run("examples/copy_pairs", endpoint, "publish", name, given=lines)
    client.wait(round)

    pairs = dict(sorted(pair for own in workers.values() for pair in own.items()))
    in_rust = run("examples/copy_pairs", endpoint, "get", name, given="".join(f"{key.hex()}\n" for key in pairs))
    assert in_rust.splitlines() == [value.hex() for value in pairs.values()]
    # Unlike `==`, this tells 0.0 from -0.0, and finds NaN equal to itself.
    assert repr(client.get_many(round, pairs)) == repr([as_object(value, kind) for value in pairs.values()])
    keys = "".join(f'{{"key": {json_bytes(key)}}}\n' for key in pairs)
    output = run("silhouettectl", "round", "get", name, "--from=-", "-o", "json", given=keys)
    entries = json.loads(output, parse_float=str if kind == "json" else None)
    assert [shown_value(entry["key"], "text") for entry in entries] == list(pairs)
    if kind == "json":
        assert [entry["value"] for entry in entries] == [json.loads(value, parse_float=str) for value in pairs.values()]
    else:
        assert [shown_value(entry["value"], kind) for entry in entries] == list(pairs.values())
    if plain:
        assert client.pairs(round, bytes, key_type=bytes) == pairs
        printed = run("silhouettectl", "round", "pairs", name).split("\n")[:-1]
        assert [printed_value(line, kind) for line in printed] == list(pairs.values())
    client.delete_round(round)
