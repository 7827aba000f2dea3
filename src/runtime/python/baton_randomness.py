"""Gives each clone its own random numbers, and notices the random values that a template draws while it loads: all clones would have them."""
from __future__ import annotations

import functools
import os
import random
import re
import sys
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType, ModuleType
from typing import Any

from baton_hooks import APPLICATION, is_application_file

HERE = os.path.dirname(__file__)
STANDARD_LIBRARY = os.path.join(os.path.dirname(os.__file__), "")
DEVICES = ("/dev/urandom", "/dev/random", "/proc/sys/kernel/random/uuid")
# The methods through which all others of random.Random draw.
PRIMITIVES = ("random", "getrandbits")
# Modules whose draws may be equal in all clones: names in a clone's own /tmp, a seed that reseed() replaces,
# and the keys of a dictionary in memory, which FastAPI creates at its import.
HARMLESS = re.compile(r"(tempfile|numpy\.random(\..+)?|opentelemetry\.context)$")
# Draws in native code cannot be seen, so a native module counts as drawing if its package is named for ids or
# random numbers.
NATIVE_GENERATORS = re.compile(r"uuid|ulid|cuid|ksuid|nanoid|(^|_)(xid|rng)|rand(om|$)")
# Callers without a file of their own.
UNKNOWN = ("unidentified code", "/")
NUMPY = ("numpy", "/")

is_watching = False
# Each is a module's name and file.
drawing: set[tuple[str, str]] = set()
# Files that have registered a callback for the child of a fork.
resetting: set[str] = set()
# Generators that the system has seeded. One with a seed of the application's choice is meant to repeat.
generators: weakref.WeakValueDictionary[int, random.Random] = weakref.WeakValueDictionary()
numpy_generators: list[Any] = []
# NumPy's methods cannot be replaced, so a draw shows as a new state: generator -> its creator, and its state
# after the seeding.
numpy_states: dict[object, tuple[tuple[str, str], str]] = {}


def find_caller() -> tuple[str, str] | None:
    """The innermost caller outside the standard library. None: the value is harmless."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        file, module = frame.f_code.co_filename, str(frame.f_globals.get("__name__"))
        is_standard = file.startswith((STANDARD_LIBRARY, "<frozen ")) and "-packages" not in file
        # The standard library draws at an import only for multiprocessing's key.
        if HARMLESS.match(module) or (is_standard and frame.f_code.co_name == "<module>"):
            return None
        if not (is_standard or file.startswith("<") or os.path.dirname(file) == HERE):
            return module, file
        frame = frame.f_back
    return UNKNOWN


def note_draw(*_: object) -> None:
    caller = find_caller() if is_watching else None
    if caller is not None:
        drawing.add(caller)


@contextmanager
def unwatched() -> Iterator[None]:
    global is_watching
    was_watching, is_watching = is_watching, False
    try:
        yield
    finally:
        is_watching = was_watching


class Watched:
    """Replaces a built-in function. A Python function would become a method when a class keeps it."""

    def __init__(self, function: Callable[..., object], on_call: Callable[[dict[str, object]], None]) -> None:
        functools.update_wrapper(self, function)
        self.function, self.on_call = function, on_call

    def __call__(self, *given: object, **options: object) -> object:
        self.on_call(options)
        return self.function(*given, **options)

    def __reduce__(self) -> tuple[object, ...]:
        return functools.partial, (self.function,)


def watch_function(module: ModuleType, name: str, on_call: Callable[[dict[str, object]], None] = note_draw) -> None:
    if getattr(module, name, None) is not None:
        setattr(module, name, Watched(getattr(module, name), on_call))


def note_reset(callbacks: dict[str, object]) -> None:
    caller = find_caller() if is_watching and "after_in_child" in callbacks else None
    if caller is not None:
        resetting.add(caller[1])


def note_device(event: str, given: tuple[Any, ...]) -> None:
    if is_watching and event == "open" and not isinstance(given[0], int) and os.fsdecode(given[0]) in DEVICES:
        note_draw()


def watch_generators() -> None:
    seed = random.Random.seed

    def tracking_seed(self: random.Random, a: Any = None, *more: Any, **options: Any) -> None:
        if a is None:
            generators[id(self)] = self
        else:
            generators.pop(id(self), None)
        seed(self, a, *more, **options)

    def watched(method: Callable[..., object]) -> Callable[..., object]:
        @functools.wraps(method)
        def draw(self: random.Random, *given: object) -> object:
            if is_watching and id(self) in generators:
                note_draw()
            return method(self, *given)

        return draw

    random.Random.seed = tracking_seed  # type: ignore[method-assign]
    for name in PRIMITIVES:
        setattr(random.Random, name, watched(getattr(random.Random, name)))
    generators[id(random._inst)] = random._inst
    rebind_module_functions()


def rebind_module_functions() -> None:
    for name in ("seed", *PRIMITIVES):
        setattr(random, name, getattr(random._inst, name))


def state_of(generator: Any) -> str:
    import pickle

    return pickle.dumps(generator.state).hex()


def watch_numpy(module: Any) -> None:
    create, seed = module.default_rng, module.seed
    shared = module.mtrand._rand._bit_generator

    def track(generator: object, creator: tuple[str, str] | None) -> None:
        if is_watching and creator is not None:
            numpy_states[generator] = creator, state_of(generator)

    @functools.wraps(create)
    def default_rng(seed: object = None) -> object:
        if seed is not None or not is_watching:
            return create(seed)
        with unwatched():
            generator = create()
        numpy_generators.append(generator.bit_generator)
        track(generator.bit_generator, find_caller())
        return generator

    @functools.wraps(seed)
    def seed_shared(*given: object, **options: object) -> None:
        note_numpy_draws()
        with unwatched():
            seed(*given, **options)
        numpy_states.pop(shared, None)
        if all(value is None for value in (*given, *options.values())):
            track(shared, NUMPY)

    module.default_rng, module.seed = default_rng, seed_shared
    track(shared, NUMPY)


def note_numpy_draws() -> None:
    drawing.update(creator for generator, (creator, state) in numpy_states.items() if state_of(generator) != state)


# For modules that the application may import.
PATCHES: dict[str, Callable[[ModuleType], None]] = {
    "numpy.random": watch_numpy,
    "ssl": lambda module: watch_function(module, "RAND_bytes"),
    "uuid": lambda module: watch_function(module, "_generate_time_safe"),
}


def watch_draws() -> None:
    """Call this before the application loads. `secrets`, `uuid4` and NumPy's seeds all come from `urandom`."""
    global is_watching
    for module, name in ((os, "urandom"), (os, "getrandom"), (random, "_urandom")):
        watch_function(module, name)
    for name, patch in PATCHES.items():
        if name in sys.modules:
            patch(sys.modules[name])
    watch_function(os, "register_at_fork", note_reset)
    sys.addaudithook(note_device)
    watch_generators()
    is_watching = True


def find_native_generators() -> set[str]:
    """Without those whose package has registered a callback for forks."""
    files = {name: str(getattr(module, "__file__", None)) for name, module in list(sys.modules.items()) if NATIVE_GENERATORS.search(name.partition(".")[0])}
    native = {name.partition(".")[0] for name, file in files.items() if file.endswith(".so") and "lib-dynload" not in file}
    return native - {name.partition(".")[0] for name, file in files.items() if file in resetting}


def stop_watching_draws() -> list[str]:
    """
    Returns the packages, and the application's own files, whose random values all clones would share. A package's file that has registered
    a callback for forks is trusted to draw again. The application's is not: such a callback often only closes connections.
    """
    global is_watching
    is_watching = False
    note_numpy_draws()
    numpy_states.clear()
    for name in PRIMITIVES:
        delattr(random.Random, name)
    rebind_module_functions()
    own = {os.path.relpath(file, APPLICATION) for _, file in drawing if is_application_file(file)}
    packages = {module.partition(".")[0] for module, file in drawing if not (is_application_file(file) or file in resetting)}
    return sorted(own | packages | find_native_generators())


def reseed() -> None:
    for generator in list(generators.values()):
        generator.seed()
    # This also replaces the seed sequence, from which spawn() derives more generators.
    for bit_generator in numpy_generators:
        bit_generator.__init__()
    if "numpy.random" in sys.modules:
        sys.modules["numpy.random"].seed()
