"""JavaScript: tsc checks the types that the comments name, ESLint looks for mistakes and sizes, and
webpack makes bundles of the client, as applications do, and its hooks run in React.

They come from the npm registry, in the versions that javascript/package-lock.json names, into the
build folder. Without npm or its registry the check is skipped.
"""

import argparse
import pathlib
import re
import shutil
import subprocess
import sys

from npm import install

ROOT = pathlib.Path(__file__).resolve().parents[2]
HERE = pathlib.Path(__file__).resolve().parent / "javascript"
JUDGED = ["web", "tests/web", "tests/live", "tests/conformance", "examples", "bench/peers/drivers"]
FOR_NODE = ["web/make_openapi.mjs", "examples/hooks/ship.mjs", "examples/hooks/shop.mjs",
            "bench/peers/drivers/driver.mjs"]
TYPES = ["tests/web/types.ts", "tests/web/types.paths.ts"]
SKIPPED = 77


def save_guide(folder):
    """Writes the files of the TypeScript guide, and returns their paths."""
    page = (ROOT / "docs/guides/typescript.md").read_text(encoding="utf-8")
    files = dict(re.findall(r"Save this as `(\S+)`:\s+```ts\n(.*?)```", page, re.DOTALL))
    assert files, "the guide has no files"
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")
    return [folder / name for name in files]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", type=pathlib.Path, required=True)
    tools = parser.parse_args().build / "javascript"
    why = install(HERE, tools) or install(ROOT / "tests/live/helpers/mqttjs", tools / "bridge")
    why = why or install(ROOT / "tests/live/helpers/opentelemetry", tools / "opentelemetry")
    if why is not None:
        print(f"SKIPPED: {why}")
        return SKIPPED
    package = tools / "node_modules/weft-client"  # as npm installs it from a git URL
    shutil.rmtree(package, ignore_errors=True)
    shutil.copytree(ROOT / "web/client", package / "web/client")
    shutil.copy(ROOT / "package.json", package)
    chat = [shutil.copy(path, tools) for path in (ROOT / "examples/chat").glob("*.tsx")]
    bridge = [shutil.copy(path, tools / "bridge") for path in ROOT.glob("examples/bridge/*.mjs")]
    traced = [shutil.copy(path, tools / "opentelemetry")
              for path in ROOT.glob("examples/opentelemetry/*.ts")]
    programs = tools / "node_modules/.bin"
    commands = [
        [programs / "tsc", "-p", "web/tsconfig.json"],
        [programs / "tsc", "--allowJs", "--checkJs", "--strict", "--noEmit", "--target", "es2022",
         "--module", "nodenext", "--typeRoots", tools / "node_modules/@types", "--types", "node",
         *FOR_NODE],
        [programs / "tsc", "--allowJs", "--checkJs", "--strict", "--noEmit", "--module", "nodenext",
         "--typeRoots", tools / "node_modules/@types", "--types", "node", "web/client/testing.mjs",
         "--allowImportingTsExtensions", tools / "testing.ts", *save_guide(tools)],
        [programs / "tsc", "--allowJs", "--checkJs", "--strict", "--noEmit", "--target", "es2022",
         "--module", "nodenext", "--skipLibCheck", *bridge],
        [programs / "tsc", "--strict", "--noEmit", "--target", "es2022", "--module", "nodenext",
         *TYPES],
        [programs / "tsc", "--strict", "--noEmit", "--target", "es2022", "--module", "nodenext",
         "--exactOptionalPropertyTypes", *TYPES],
        [programs / "tsc", "--strict", "--noEmit", "--target", "es2022", "--module", "nodenext",
         "--jsx", "react-jsx", tools / "types.tsx", *chat],
        [programs / "tsc", "--strict", "--noEmit", "--target", "es2022", "--module", "nodenext",
         "--allowImportingTsExtensions", "--skipLibCheck", "--typeRoots",
         tools / "node_modules/@types", "--types", "node", *traced],
        [programs / "eslint", "--config", tools / "eslint.config.js", *JUDGED],
        ["node", tools / "bundle.mjs", ROOT / "web/client"],
        ["node", tools / "react.mjs", ROOT],
    ]
    return max(subprocess.run(command, cwd=ROOT, check=False).returncode for command in commands)


if __name__ == "__main__":
    sys.exit(main())
