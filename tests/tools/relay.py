"""A TCP relay for tests and benchmarks, which counts bytes, and can delay them or hold them back.

It models delay, bandwidth and the handshake of a new connection, but neither loss nor TCP's slow start. Unlike netem,
it needs no root or kernel module.
"""

import contextlib
import math
import socket
import threading
import time
from collections.abc import Iterator
from queue import SimpleQueue

SLICE_BYTES = 4096


class Direction:
    """One direction of the relay, whose bandwidth all connections share."""

    def __init__(self, delay_seconds: float, bits_per_second: float) -> None:
        """Begins idle."""
        self.carried_bytes = 0
        self.is_holding = threading.Event()
        self._delay_seconds = delay_seconds
        self._bits_per_second = bits_per_second
        self._free_at = 0.0
        self._limit = math.inf
        self._changed = threading.Condition()

    def hold_after(self, further_bytes: float) -> None:
        """Lets this many more bytes pass, and then none until the next call."""
        with self._changed:
            self._limit = self.carried_bytes + further_bytes
            self._changed.notify_all()

    def release(self) -> None:
        """Lets everything pass."""
        self.hold_after(math.inf)

    def schedule(self, size: int, now: float) -> float:
        """Waits while bytes are held back. Returns when this many arrive, if they are sent now."""
        with self._changed:
            while self.carried_bytes >= self._limit:
                self.is_holding.set()
                self._changed.wait()
            self.carried_bytes += size
            self._free_at = max(self._free_at, now) + 8 * size / self._bits_per_second
            return self._free_at + self._delay_seconds

    def carry(self, source: socket.socket, destination: socket.socket) -> None:
        """Passes bytes on until the source ends."""
        in_flight: SimpleQueue[tuple[float, bytes] | None] = SimpleQueue()

        def deliver() -> None:
            with contextlib.suppress(OSError):
                while item := in_flight.get():
                    arrival, data = item
                    time.sleep(max(arrival - time.monotonic(), 0))
                    destination.sendall(data)
                destination.shutdown(socket.SHUT_WR)

        destination.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        delivery = threading.Thread(target=deliver, daemon=True)
        delivery.start()
        with contextlib.suppress(OSError):
            while data := source.recv(SLICE_BYTES):
                in_flight.put((self.schedule(len(data), time.monotonic()), data))
        in_flight.put(None)
        delivery.join()


class Relay:
    """Clients connect to `endpoint` in place of the server, and must not discover other addresses."""

    def __init__(self, listener: socket.socket, server: str, round_trip_seconds: float, bits_per_second: float) -> None:
        """Relays the listener's connections until it is shut down."""
        self.endpoint = f"127.0.0.1:{listener.getsockname()[1]}"
        self.up = Direction(round_trip_seconds / 2, bits_per_second)
        self.down = Direction(round_trip_seconds / 2, bits_per_second)
        host, _, port = server.rpartition(":")
        self._server = (host, int(port))
        self._round_trip_seconds = round_trip_seconds
        threading.Thread(target=self._accept, args=(listener,), daemon=True).start()

    @property
    def carried_bytes(self) -> int:
        """The bytes of both directions so far."""
        return self.up.carried_bytes + self.down.carried_bytes

    def _accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = listener.accept()
                threading.Thread(target=self._relay, args=(client,), daemon=True).start()

    def _relay(self, client: socket.socket) -> None:
        time.sleep(self._round_trip_seconds)  # TCP's handshake.
        with contextlib.suppress(OSError), client, socket.create_connection(self._server) as server:
            upload = threading.Thread(target=self.up.carry, args=(client, server), daemon=True)
            upload.start()
            self.down.carry(server, client)
            upload.join()


@contextlib.contextmanager
def running_relay(server: str, round_trip_seconds: float = 0, bits_per_second: float = math.inf) -> Iterator[Relay]:
    """Runs a relay to this address."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        relay = Relay(listener, server, round_trip_seconds, bits_per_second)
        try:
            yield relay
        finally:
            relay.down.release()
            # This ends `accept` on Linux. On macOS it fails, and closing the socket has that effect.
            with contextlib.suppress(OSError):
                listener.shutdown(socket.SHUT_RDWR)
