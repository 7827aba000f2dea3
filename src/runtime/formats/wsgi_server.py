"""Serves a WSGI function with the standard library, for a project without gunicorn. Its argument is MODULE:NAME."""

from __future__ import annotations

import importlib
import os
import socket
import socketserver
import sys
from typing import Any
from wsgiref import simple_server


class Server(socketserver.ThreadingMixIn, simple_server.WSGIServer):
    address_family = socket.AF_INET6 if ":" in os.environ.get("HOST", "") else socket.AF_INET
    daemon_threads = True
    request_queue_size = 128

    def server_bind(self) -> None:
        """The inherited method looks up its address in DNS, which can delay the start."""
        socketserver.TCPServer.server_bind(self)
        host, self.server_port = self.socket.getsockname()[:2]
        self.server_name = host
        self.setup_environ()


class Connection(simple_server.WSGIRequestHandler):
    def get_environ(self) -> dict[str, Any]:
        # X_Forwarded_For would get the same key as X-Forwarded-For, so a caller could forge it.
        for name in {name for name in self.headers if "_" in name}:
            del self.headers[name]
        return super().get_environ()

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        pass


def main() -> None:
    module, name = sys.argv[1].split(":")
    sys.path[0] = os.getcwd()
    application = getattr(importlib.import_module(module), name)
    # wsgiref would add the process's variables, with its secrets, to each request.
    simple_server.ServerHandler.os_environ = {}
    server = Server((os.environ.get("HOST", "127.0.0.1"), int(os.environ["PORT"])), Connection)
    server.set_app(application)
    server.serve_forever()


if __name__ == "__main__":
    main()
