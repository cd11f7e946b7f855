"""A relay in front of a node, which counts bytes and can hold the node's answers back."""

import math
import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

BLOCK_BYTES = 16_384


class Relay(socketserver.ThreadingTCPServer):
    """Clients connect to `endpoint`, with `discover_members=False`."""

    daemon_threads = True

    def __init__(self, node: str) -> None:
        super().__init__(("127.0.0.1", 0), _Connection)
        host, port = node.rsplit(":", 1)
        self.node = (host, int(port))
        self.endpoint = f"127.0.0.1:{self.server_address[1]}"
        self.sent = 0
        self.received = 0
        self.is_holding = threading.Event()
        self._limit = math.inf
        self._changed = threading.Condition()

    def hold_after(self, further_bytes: float) -> None:
        """Lets this many more bytes from the node pass, and then none until the next call."""
        with self._changed:
            self._limit = self.received + further_bytes
            self._changed.notify_all()

    def release(self) -> None:
        """Lets everything pass."""
        self.hold_after(math.inf)

    def copy(self, source: socket.socket, target: socket.socket, is_from_node: bool) -> None:
        """Relays one direction of a connection, until either side closes it."""
        with suppress(OSError):
            while block := source.recv(BLOCK_BYTES):
                with self._changed:
                    while is_from_node and self.received >= self._limit:
                        self.is_holding.set()
                        self._changed.wait()
                    if is_from_node:
                        self.received += len(block)
                    else:
                        self.sent += len(block)
                target.sendall(block)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


class _Connection(socketserver.BaseRequestHandler):
    server: Relay

    def handle(self) -> None:
        with socket.create_connection(self.server.node) as node:
            requests = threading.Thread(target=self.server.copy, args=(self.request, node, False), daemon=True)
            requests.start()
            self.server.copy(node, self.request, True)
            requests.join()


@contextmanager
def running_relay(node: str) -> Iterator[Relay]:
    """Runs a relay to the node with this address."""
    with Relay(node) as relay:
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        try:
            yield relay
        finally:
            relay.release()
            relay.shutdown()
