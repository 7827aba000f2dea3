"""Takes over when a Python web server is about to listen: to make it a template (baton_clones.py), and to run its hooks around pauses (baton_hooks.py)."""
import os
import socket
import stat
import sys
import weakref

import baton_clones as clones
import baton_hooks as hooks
import baton_randomness as randomness

IS_TEMPLATE = "BATON_TEMPLATE_PORT" in os.environ
VARIABLE = "BATON_TEMPLATE_PORT" if IS_TEMPLATE else "BATON_HOOKS_PORT"
PORT = int(os.environ.get(VARIABLE, -1))

gunicorn_workers = None
has_reported = False


def has_channel():
    """A process that the application has started has the variable, but not the descriptor."""
    try:
        return PORT != -1 and stat.S_ISSOCK(os.fstat(clones.CHANNEL).st_mode)
    except OSError:
        return False


def is_before_fork():
    return IS_TEMPLATE and clones.port is None


def become_template(own_files=()):
    os.environ.pop(VARIABLE, None)
    return clones.become_template(own_files)


def report_ready():
    global has_reported
    commands, replies = (clones.commands, clones.replies) if IS_TEMPLATE else (clones.CHANNEL, clones.CHANNEL)
    if has_reported or replies is None:
        return
    has_reported = True
    os.environ.pop(VARIABLE, None)
    has_hooks = gunicorn_workers is not None or hooks.has_hooks()
    try:
        if has_hooks:
            hooks.on_commands(commands, replies, gunicorn_workers.run if gunicorn_workers else hooks.run_here)
    except ValueError:
        print("hooks do not run around pauses, because the server listens outside the main thread", file=sys.stderr)
        has_hooks = False
    hooks.tell(replies, kind="ready", loadMicros=0, listenMicros=0, hasHooks=has_hooks)


def patch_sockets():
    """For servers that load their application and then bind, such as Flask's and Django's. gunicorn binds here too."""
    bind, listen = socket.socket.bind, socket.socket.listen
    listeners = weakref.WeakSet()

    def bind_own_port(self, address):
        if self.family not in (socket.AF_INET, socket.AF_INET6) or address[1] != PORT:
            return bind(self, address)
        if is_before_fork():
            if "uvicorn.supervisors" in sys.modules and sys._getframe(1).f_code.co_name == "bind_socket":
                clones.refuse("uvicorn runs with --workers or --reload")
            resume = become_template([self.fileno()])
            with socket.socket(self.family, self.type, self.proto) as own:
                own.setblocking(self.gettimeout() is None)
                os.dup2(own.fileno(), self.fileno(), inheritable=False)
            resume()
        listeners.add(self)
        return bind(self, (address[0], clones.port or PORT, *address[2:]))

    def listen_and_report(self, *backlog):
        listen(self, *backlog)
        if self in listeners:
            report_ready()

    socket.socket.bind, socket.socket.listen = bind_own_port, listen_and_report


def patch_uvicorn(module):
    """The application's lifespan runs in each clone. With uvloop, the server listens without Python's sockets."""
    run, startup = module.Server.run, module.Server.startup

    def run_in_clones(self, sockets=None):
        if is_before_fork() and not sockets and self.config.port == PORT:
            if not self.config.loaded:
                self.config.load()
            become_template()()
            self.config.port = clones.port
        return run(self, sockets)

    async def start_and_report(self, *given, **options):
        await startup(self, *given, **options)
        if self.started and self.config.port == (clones.port or PORT):
            report_ready()

    module.Server.run, module.Server.startup = run_in_clones, start_and_report


def patch_gunicorn(module):
    run = module.Arbiter.run

    def run_with_hooks(self):
        global gunicorn_workers
        if gunicorn_workers is None and any(address[1:2] == (PORT,) for address in self.cfg.address):
            # With it, newer versions listen in the workers instead of the master.
            self.cfg.set("reuse_port", False)
            if is_before_fork():
                clone_master(self)
            gunicorn_workers = hooks.GunicornWorkers(self)
        return run(self)

    module.Arbiter.run = run_with_hooks


def clone_master(arbiter):
    """As with --preload. Each clone is a master with its own workers."""
    settings = arbiter.cfg
    if any(name in settings.worker_class_str for name in ("gevent", "eventlet")):
        clones.refuse("gunicorn's %s workers must load the application themselves" % settings.worker_class_str)
    application = arbiter.app.wsgi()
    # These files may be in /run, which clones share.
    for name, value in (("pidfile", None), ("control_socket_disable", True)):
        if name in settings.settings:
            settings.set(name, value)
    resume = become_template()
    arbiter.app.wsgi = lambda: resume() or application


def install():
    """Returns the patches that sitecustomize.py applies, by module."""
    if not has_channel():
        return {}
    patches = {"uvicorn.server": patch_uvicorn, "gunicorn.arbiter": patch_gunicorn}
    if IS_TEMPLATE:
        clones.prepare()
        patches.update(randomness.PATCHES)
    patch_sockets()
    return patches
