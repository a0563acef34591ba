"""long_bursts.py - the bursts of tests/conformance at a larger size, in every language.
Arguments select scenarios."""

import os
import subprocess
import sys

from _mesh import SOURCE

SCRIPT = os.path.join(SOURCE, "tests", "conformance", "bursts.py")


def passes(language):
    print(language, flush=True)
    return subprocess.call([sys.executable, "-B", SCRIPT, *sys.argv[1:]],
                           env=dict(os.environ, WEFT_BURSTS="long", WEFT_LANGUAGE=language)) == 0


sys.exit(not all([passes(language) for language in ("c", "javascript", "python")]))
