"""A TCP relay for tests and benchmarks, which counts bytes, and can hold them back."""

import contextlib
import math
import socket
import threading
from collections.abc import Iterator

SLICE_BYTES = 4096


class Direction:
    """One direction of the relay, which all connections share."""

    def __init__(self) -> None:
        """Begins idle."""
        self.carried_bytes = 0
        self.is_holding = threading.Event()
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

    def _count(self, size: int) -> None:
        """Waits while bytes are held back."""
        with self._changed:
            while self.carried_bytes >= self._limit:
                self.is_holding.set()
                self._changed.wait()
            self.carried_bytes += size

    def carry(self, source: socket.socket, destination: socket.socket) -> None:
        """Passes bytes on until the source ends."""
        destination.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError):
            while data := source.recv(SLICE_BYTES):
                self._count(len(data))
                destination.sendall(data)
        with contextlib.suppress(OSError):
            destination.shutdown(socket.SHUT_WR)


class Relay:
    """Clients connect to `endpoint` in place of the server, and must not discover other addresses."""

    def __init__(self, listener: socket.socket, server: str) -> None:
        """Relays the listener's connections until it is shut down."""
        self.endpoint = f"127.0.0.1:{listener.getsockname()[1]}"
        self.up = Direction()
        self.down = Direction()
        host, _, port = server.rpartition(":")
        self._server = (host, int(port))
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
        with contextlib.suppress(OSError), client, socket.create_connection(self._server) as server:
            upload = threading.Thread(target=self.up.carry, args=(client, server), daemon=True)
            upload.start()
            self.down.carry(server, client)
            upload.join()


@contextlib.contextmanager
def running_relay(server: str) -> Iterator[Relay]:
    """Runs a relay to this address."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        relay = Relay(listener, server)
        try:
            yield relay
        finally:
            relay.down.release()
            # This ends `accept` on Linux. On macOS it fails, and closing the socket has that effect.
            with contextlib.suppress(OSError):
                listener.shutdown(socket.SHUT_RDWR)
