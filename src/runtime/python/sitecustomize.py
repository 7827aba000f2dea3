"""Patches Python's web servers when they are imported. The worker puts this file on PYTHONPATH, so it works with any command.

gunicorn takes no address from a header, and uvicorn cannot know the addresses of data planes and trusted proxies. So both get the caller's
scheme and address here, from headers that a data plane always overwrites. baton_servers.py adds the patches for clones and pauses.
"""

from __future__ import annotations

import os
import sys
from importlib.machinery import ModuleSpec, PathFinder

# Importing typing would slow down each start.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable

HERE = os.path.dirname(__file__)


def address_of(real_ip: str, forwarded_for: str) -> str:
    """Behind trusted proxies, the caller may have written the beginning of the list."""
    return real_ip or forwarded_for.rpartition(",")[2].strip()


def show_caller_to_gunicorn(module: Any) -> None:
    create = module.create

    def create_with_caller(*given: Any, **options: Any) -> Any:
        created = create(*given, **options)
        environ = created[1]
        address = address_of(environ.get("HTTP_X_REAL_IP", ""), environ.get("HTTP_X_FORWARDED_FOR", ""))
        if address:
            environ["REMOTE_ADDR"] = address
        if environ.get("HTTP_X_FORWARDED_PROTO") == "https":
            environ["wsgi.url_scheme"] = "https"
        return created

    module.create = create_with_caller


def show_caller_to_uvicorn(module: Any) -> None:
    async def call_with_caller(self: Any, scope: Any, receive: Any, send: Any) -> Any:
        headers = dict(scope.get("headers", ()))
        real_ip = headers.get(b"x-real-ip", b"").decode("latin1")
        address = address_of(real_ip, headers.get(b"x-forwarded-for", b"").decode("latin1"))
        if address:
            scope["client"] = (address, 0)
        if headers.get(b"x-forwarded-proto") == b"https":
            scope["scheme"] = "wss" if scope["type"] == "websocket" else "https"
        return await self.app(scope, receive, send)

    module.ProxyHeadersMiddleware.__call__ = call_with_caller


class Patcher:
    def __init__(self, patches: dict[str, Callable[[Any], None]]) -> None:
        self.patches = patches

    def find_spec(self, name: str, path: Any, target: Any = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path) if name in self.patches else None
        if spec is not None:
            loader: Any = spec.loader
            execute = loader.exec_module

            def execute_and_patch(module: Any) -> None:
                execute(module)
                # The modules of a zip archive share one loader.
                if module.__name__ == name:
                    self.patches[name](module)

            loader.exec_module = execute_and_patch
        return spec


def wanted_patches() -> dict[str, Callable[[Any], None]]:
    patches: dict[str, Callable[[Any], None]] = {}
    if "BATON_TEMPLATE_PORT" in os.environ or "BATON_HOOKS_PORT" in os.environ:
        patches.update(__import__("baton_servers").install())
    if "BATON_FORWARDED" in os.environ:
        patches["gunicorn.http.wsgi"] = show_caller_to_gunicorn
        patches["uvicorn.middleware.proxy_headers"] = show_caller_to_uvicorn
    return patches


def run_hidden_sitecustomize() -> None:
    """Debian and some tools have a module of this name too."""
    sys.path[:] = [folder for folder in sys.path if folder != HERE]
    if PathFinder.find_spec(__name__) is not None:
        del sys.modules[__name__]
        __import__(__name__)


sys.meta_path.insert(0, Patcher(wanted_patches()))
run_hidden_sitecustomize()
