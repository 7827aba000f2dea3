"""Makes this process a template, which only forks (docs/internals/adr/0045-clones.md). Its messages are those of protocol-clones.ts."""
import gc
import json
import os
import sys

import baton_randomness as randomness
from baton_hooks import find_hooks, run_hooks, tell

CHANNEL = 3
# Servers import these at their first request, which every clone would repeat: package -> modules.
LATE_IMPORTS = {
    "anyio": ["anyio._backends._asyncio", "anyio.to_thread"],
    "asyncio": ["concurrent.futures.thread"],
    "socket": ["encodings.idna"],
    "uvicorn": ["uvicorn.loops.auto", "uvicorn.loops.asyncio", "uvicorn.loops.uvloop"],
}

# In a clone: its port, and its pipes to the worker.
port = commands = replies = None
# During a fork for the worker: the clone's stdout, stderr, commands and replies.
pipes = None


def refuse(reason):
    tell(CHANNEL, kind="failed", message=reason)
    os._exit(1)


def lines_of(fd):
    rest = b""
    for chunk in iter(lambda: os.read(fd, 4096), b""):
        *lines, rest = (rest + chunk).split(b"\n")
        yield from lines


def warm_up():
    for package, modules in LATE_IMPORTS.items():
        for module in modules if package in sys.modules else []:
            try:
                __import__(module)
            except ImportError:
                pass  # This version of the package does not have it.
    if "django.urls" in sys.modules and sys.modules["django.conf"].settings.configured:
        sys.modules["django.urls"].get_resolver().url_patterns


def prepare() -> None:
    """Call this before the application loads: callbacks for forks run in the order of their registration."""
    os.register_at_fork(after_in_child=begin_child)
    randomness.watch_draws()


def become_template(own_files=()):
    """Returns in each clone, and never in the template. Its result continues the application in the process that serves."""
    warm_up()
    try:
        run_hooks(find_hooks("before_freeze"))
    except Exception as error:
        refuse("before_freeze failed: %r" % error)
    after_resume = find_hooks("after_resume")
    drawers = randomness.stop_watching_draws()
    # Libraries such as OpenBLAS stop their threads at the first fork, and start them again on demand.
    os.waitpid(os.fork() or os._exit(0), 0)
    sys.stdout.flush()
    sys.stderr.flush()
    # The collector of a clone would write to every object, and so copy it
    # (https://docs.python.org/3/library/gc.html#gc.freeze).
    gc.collect()
    gc.freeze()
    tell(CHANNEL, kind="loaded", pid=os.getpid(), ownFiles=[0, 1, 2, CHANNEL, *own_files], ownThreads=1, drawers=drawers)
    fork_on_command()
    return lambda: run_hooks(after_resume)


def fork_on_command():
    global pipes
    zombies = set()
    for line in lines_of(CHANNEL):
        command = json.loads(line)
        if command["kind"] == "reap":
            zombies.add(command["pid"])
        zombies = {pid for pid in zombies if os.waitpid(pid, os.WNOHANG)[0] == 0}
        if command["kind"] != "fork":
            continue
        out, err, inbound, outbound = pipes = [os.pipe() for _ in range(4)]
        pid = os.fork()
        if pid == 0:
            return
        for fd in (*out, *err, *inbound, *outbound):
            os.close(fd)
        tell(CHANNEL, kind="forked", pid=pid, pipes=[out[1], err[1], inbound[0], outbound[1]])
    os._exit(0)


def begin_child() -> None:
    """Precedes the callbacks of libraries, so that they run in the clone's own cgroup and files, with new seeds."""
    global pipes
    try:
        if pipes is not None:
            (out, err, inbound, outbound), pipes = pipes, None
            become_clone(out[1], err[1], inbound[0], outbound[1], [*out, *err, *inbound, *outbound])
        randomness.reseed()
    except BaseException:
        # Python would ignore the exception, and the clone would go on with the template's state.
        sys.excepthook(*sys.exc_info())
        os._exit(1)


def become_clone(out, err, inbound, outbound, ends):
    global port, commands, replies
    os.close(CHANNEL)
    # Until the worker has moved this process, each page that it writes is charged to the template.
    begin = json.loads(next(lines_of(inbound)))
    os.setsid()
    os.dup2(out, 1)
    os.dup2(err, 2)
    for fd in ends:
        if fd not in (inbound, outbound):
            os.close(fd)
    directory = os.getcwd()
    os.chroot(begin["root"])
    os.chdir(directory)
    for file in begin["reopened"]:
        path = "/proc/self/fd/%d" % file["from"] if "from" in file else os.readlink("/proc/self/fd/%d" % file["fd"])
        own = os.open(path, file["flags"])
        if file["position"] > 0:
            os.lseek(own, file["position"], os.SEEK_SET)
        os.dup2(own, file["fd"], inheritable=False)
        os.close(own)
    port, commands, replies = begin["listen"]["port"], inbound, outbound
    os.environ.update(BATON_SANDBOX=begin["sandbox"], PORT=str(port))
    os.register_at_fork(after_in_child=close_replies)


def close_replies():
    """The worker takes the end of this pipe for the clone's exit, so its children must not hold it."""
    global replies
    if replies is not None:
        os.close(replies)
    replies = None
