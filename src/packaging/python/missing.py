"""Prints the missing packages, and whether a module is missing, as a JSON list.

The argument is the project's directory. Standard input has a JSON list: the packages and the modules to look for.
"""

import json
import sys
from importlib.metadata import distributions
from importlib.util import find_spec

sys.path.insert(0, sys.argv[1])
packages, modules = json.load(sys.stdin.buffer)
missing = [name for name in packages if not any(distributions(name=name))]
print(json.dumps([missing, not all(map(find_spec, modules))]))
