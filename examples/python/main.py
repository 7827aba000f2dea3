"""Any program that listens on $PORT can be a function: baton deploy examples/python --name python."""

import json
import os
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self) -> None:
        length = int(self.headers.get("content-length") or 0)
        received = self.rfile.read(length).decode("utf-8", "replace")
        body = json.dumps(
            {
                "message": "hello from Python",
                "path": self.path,
                "received": received,
                "sandbox": os.environ.get("BATON_SANDBOX", ""),
            }
        ).encode()
        self.send_response(200)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_DELETE = answer

    def log_message(self, format: str, *args: object) -> None:
        print(format % args, flush=True)


class Server(ThreadingTCPServer):
    """Unlike http.server's own, it listens without a DNS lookup, which takes half a minute on some Macs."""

    allow_reuse_address = True
    daemon_threads = True


if __name__ == "__main__":
    address = (os.environ.get("HOST", "127.0.0.1"), int(os.environ["PORT"]))
    Server(address, Handler).serve_forever()
