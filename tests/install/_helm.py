"""_helm.py - finds or installs Helm, and renders packaging/helm."""

import fcntl
import json
import os
import pathlib
import shutil
import subprocess
import sys

import yaml

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "live", "helpers"))
from _mesh import BIN, SOURCE, check  # noqa: E402

BUILD = pathlib.Path(BIN).resolve().parent
CHART = pathlib.Path(SOURCE, "packaging", "helm").resolve()
CONTAINER = CHART.parent / "container"


def install_program(name, package):
    """Returns the path of a program from conda-forge in the build directory, or exits."""
    prefix = BUILD / name
    with open(BUILD / f"{name}.lock", "w") as lock:  # tests run in parallel
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / "bin" / name).exists():
            if not shutil.which("micromamba"):
                sys.exit(f"FAILED: this test needs `{name}` on PATH, or `micromamba`, with which "
                         f"the test installs it into {prefix}")
            shutil.rmtree(prefix, ignore_errors=True)
            done = subprocess.run(["micromamba", "create", "-q", "-y", "-p", prefix, "-c",
                                   "conda-forge", package], check=False)
            if done.returncode != 0:
                sys.exit(f"FAILED: micromamba could not install {package}; put `{name}` on PATH")
    return prefix / "bin" / name


def need_program(name, package):
    """Puts a program on PATH, installing it if necessary, or exits."""
    if not shutil.which(name):
        os.environ["PATH"] += os.pathsep + str(install_program(name, package).parent)


def need_helm():
    need_program("helm", "kubernetes-helm")


def helm(*words, values=None):
    """Runs Helm on the chart, without access to any Kubernetes cluster."""
    return subprocess.run(["helm", *words, CHART, "--values", "-"], input=json.dumps(values or {}),
                          env={**os.environ, "KUBECONFIG": os.devnull, "HELM_NAMESPACE": "default"},
                          capture_output=True, text=True, check=False)


def render_text(values=None, release="weft"):
    done = helm("template", release, values=values)
    check(done.returncode == 0, f"helm template with {values}: {done.stderr}")
    return done.stdout


def parse(text):
    """Returns {(kind, name): object}."""
    return {(item["kind"], item["metadata"]["name"]): item
            for item in yaml.safe_load_all(text) if item}


def render(values=None, release="weft"):
    return parse(render_text(values, release))
