#!/usr/bin/env bash
# package.sh - installs the Python package from a git address and as a wheel, without a registry.
set -eu

place=$(mktemp -d "${TMPDIR:-/tmp}/weft-python-XXXXXX")
trap 'rm -rf "$place"' EXIT
python=/usr/bin/python3
if ! "$python" -c 'import ensurepip, venv' 2>/dev/null; then
    echo "SKIPPED: python3-venv is not installed"
    exit 77
fi
"$python" -m venv --system-site-packages "$place/env"

# try CLAIM PACKAGE - installs it, uses it outside the tree, removes it.
try() {
    "$place/env/bin/pip" install -q --no-index "$2"
    found=$(cd "$place" && env/bin/python -c 'import weft; print(weft.__file__)')
    case $found in
        "$place"/env/*) ;;
        *) echo "FAILED: $1: weft is $found"; exit 1 ;;
    esac
    grep -qx 'weft.pytest_plugin = weft.pytest_plugin' "${found%/*}"-*.dist-info/entry_points.txt ||
        { echo "FAILED: $1: pytest would not find the fixtures"; exit 1; }
    "$place/env/bin/pip" uninstall -q -y weft
    echo "installed $1"
}

# The tree as it is now, not as it was committed.
mkdir "$place/tree"
cp -r "$WEFT_SOURCE/python" "$place/tree/python"
git -C "$place/tree" init -q
git -C "$place/tree" add .
git -C "$place/tree" -c user.name=test -c user.email=test@localhost commit -q -m tree
try "from a git address" "git+file://$place/tree#subdirectory=python"

"$python" -B "$place/tree/python/build_wheel.py" "$place" >/dev/null
try "as a wheel" "$(echo "$place"/weft-*.whl)"
