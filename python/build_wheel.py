"""build_wheel.py - builds the package for pip, without any other package (PEP 517). So it can be
installed from a checkout, from a git address or as a wheel where no package registry is reached:

    python3 build_wheel.py FOLDER      # writes weft-VERSION-py3-none-any.whl there"""

import base64
import hashlib
import io
import pathlib
import re
import sys
import tarfile
import tomllib
import zipfile

HERE = pathlib.Path(__file__).resolve().parent
STAMP = (1980, 1, 1, 0, 0, 0)  # the same sources give the same wheel


def _project():
    with open(HERE / "pyproject.toml", "rb") as file:
        return tomllib.load(file)["project"]


def _version():
    text = (HERE / "weft" / "numbers.py").read_text(encoding="utf-8")
    return re.search(r'^VERSION = "(.+)"$', text, re.MULTILINE)[1]


def _metadata():
    project = _project()
    lines = ["Metadata-Version: 2.1", f"Name: {project['name']}", f"Version: {_version()}",
             f"Summary: {project['description']}", f"License: {project['license']['text']}",
             f"Requires-Python: {project['requires-python']}",
             *(f"Requires-Dist: {each}" for each in project["dependencies"]),
             "Description-Content-Type: text/markdown", "",
             (HERE / project["readme"]).read_text(encoding="utf-8")]
    return "\n".join(lines).encode()


def _entry_points():
    return "".join(f"[{group}]\n" + "".join(f"{name} = {path}\n" for name, path in points.items())
                   for group, points in _project()["entry-points"].items()).encode()


def _write_wheel(folder, files):
    """Writes a wheel with these files, {name: bytes}, and its own."""
    name = f"weft-{_version()}"
    info = f"{name}.dist-info"
    files = {**files, f"{info}/METADATA": _metadata(), f"{info}/entry_points.txt": _entry_points(),
             f"{info}/WHEEL": b"Wheel-Version: 1.0\nGenerator: weft\nRoot-Is-Purelib: true\n"
                              b"Tag: py3-none-any\n"}
    if (HERE / "LICENSE").exists():  # packaging/release.sh copies it here
        files[f"{info}/LICENSE"] = (HERE / "LICENSE").read_bytes()
    record = ""
    for path, data in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
        record += f"{path},sha256={digest},{len(data)}\n"
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    wheel = f"{name}-py3-none-any.whl"
    with zipfile.ZipFile(pathlib.Path(folder) / wheel, "w", zipfile.ZIP_DEFLATED) as archive:
        for path, data in files.items():
            entry = zipfile.ZipInfo(path, STAMP)
            entry.external_attr = 0o644 << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return wheel


def _sources():
    return {f"weft/{path.name}": path.read_bytes()
            for path in sorted((HERE / "weft").iterdir()) if path.suffix in (".py", ".typed")}


def build_wheel(wheel_directory, config_settings=None, metadata_directory=None):
    """What pip calls to install the package."""
    return _write_wheel(wheel_directory, _sources())


def build_editable(wheel_directory, config_settings=None, metadata_directory=None):
    """What `pip install -e` calls: the package is used where it lies."""
    return _write_wheel(wheel_directory, {"weft.pth": f"{HERE}\n".encode()})


def build_sdist(sdist_directory, config_settings=None):
    """What packagers call for an archive of the sources."""
    name = f"weft-{_version()}"
    files = {path: (HERE / path).read_bytes()
             for path in ("pyproject.toml", "build_wheel.py", "README.md")}
    files.update(_sources())
    files["PKG-INFO"] = _metadata()
    with tarfile.open(pathlib.Path(sdist_directory) / f"{name}.tar.gz", "w:gz") as archive:
        for path, data in files.items():
            entry = tarfile.TarInfo(f"{name}/{path}")
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    return f"{name}.tar.gz"


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(f"usage: {sys.argv[0]} FOLDER")
    print(build_wheel(sys.argv[1]))
