"""Runs an application's hooks `before_freeze` and `after_resume`. Around a pause, the worker asks for them as it asks a shim (protocol.ts)."""
import fcntl
import json
import os
import signal
import socket
import sys

APPLICATION = os.path.join(os.getcwd(), "")
NAMES = {"beforeFreeze": "before_freeze", "afterResume": "after_resume"}
MESSAGE_BYTES = 4096

is_frozen = False


def tell(fd, **message):
    os.write(fd, json.dumps(message).encode() + b"\n")


def is_application_file(file: str) -> bool:
    return os.path.abspath(file).startswith(APPLICATION) and "site-packages" not in file


def find_hooks(name):
    """A hook is a function of that name in one of the application's own modules, and needs no argument."""
    found = []
    for module in list(sys.modules.values()):
        names = getattr(module, "__dict__", {})
        hook, file = names.get(name), names.get("__file__") or ""
        if not callable(hook) or hook in found:
            continue
        if is_application_file(file) and needs_no_argument(hook):
            found.append(hook)
    return found


def needs_no_argument(function):
    import inspect

    try:
        inspect.signature(function).bind()
    except (TypeError, ValueError):
        return False
    return True


def has_hooks():
    return any(find_hooks(name) for name in NAMES.values())


def run_hooks(hooks):
    for hook in hooks:
        result = hook()
        if hasattr(result, "__await__"):
            import asyncio

            asyncio.run(result)


def on_commands(commands, replies, run):
    """
    A signal announces each command, so that hooks run in the main thread: Django's and SQLite's connections belong to their thread.
    `run` takes the name of a hook, and a function to call with whether it has failed.
    """

    def respond(has_failed):
        tell(replies, kind="activity", hasHookFailed=has_failed)

    def read(*_):
        try:
            line = os.read(commands, MESSAGE_BYTES)
        except OSError:
            return
        if line:
            run(json.loads(line)["hook"], respond)

    signal.signal(signal.SIGIO, read)
    fcntl.fcntl(commands, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(commands, fcntl.F_SETFL, os.O_ASYNC | os.O_NONBLOCK)
    read()


def run_here(hook, respond):
    """Asynchronous connections belong to the server's event loop, so the hooks run on it if there is one."""
    global is_frozen
    # gunicorn may have started this process after the pause.
    hooks = find_hooks(NAMES[hook]) if is_frozen or hook == "beforeFreeze" else []
    is_frozen = hook == "beforeFreeze"

    def fail():
        import traceback

        print("%s failed: %s" % (NAMES[hook], traceback.format_exc()), end="", file=sys.stderr)
        respond(True)

    def run():
        try:
            run_hooks(hooks)
        except Exception:
            return fail()
        respond(False)

    async def run_on_loop():
        try:
            for one in hooks:
                result = one()
                if hasattr(result, "__await__"):
                    await result
        except Exception:
            return fail()
        respond(False)

    asyncio = sys.modules.get("asyncio")
    loop = asyncio and asyncio._get_running_loop()
    if loop:
        return asyncio.run_coroutine_threadsafe(run_on_loop(), loop)
    # gevent handles signals in its hub, which must not wait.
    if "gevent.monkey" in sys.modules and sys.modules["gevent.monkey"].is_module_patched("socket"):
        return sys.modules["gevent"].spawn(run)
    run()


class GunicornWorkers:
    """The master passes each command on to its workers, which have the application's connections."""

    def __init__(self, arbiter):
        self.sockets = {}
        self.worker_end = None
        spawn, load = arbiter.spawn_worker, arbiter.app.wsgi

        def spawn_connected():
            self.sockets = {pid: end for pid, end in self.sockets.items() if pid in arbiter.WORKERS}
            master_end, self.worker_end = socket.socketpair()
            # It returns only in the master.
            pid = spawn()
            self.worker_end.close()
            self.sockets[pid], self.worker_end = master_end, None
            return pid

        def load_and_listen():
            application, end = load(), self.worker_end
            if end is not None and has_hooks():
                on_commands(end.fileno(), end.fileno(), run_here)
            elif end is not None:
                end.shutdown(socket.SHUT_RDWR)
            return application

        arbiter.spawn_worker, arbiter.app.wsgi = spawn_connected, load_and_listen

    def run(self, hook, respond):
        asked = []
        for end in self.sockets.values():
            try:
                tell(end.fileno(), hook=hook)
                asked.append(end)
            except OSError:
                pass  # That worker has no hooks, or has exited.
        respond(any([self.has_failed(end) for end in asked]))

    @staticmethod
    def has_failed(end):
        try:
            line = end.recv(MESSAGE_BYTES)
        except OSError:
            return False
        return bool(line) and json.loads(line)["hasHookFailed"]
