"""The package's build backend (PEP 517). Run as a program, it writes the wheel to the directory in its argument.

It needs only the standard library, so that pip installs from a clone without an index, and every machine builds the
same bytes.
"""

import base64
import hashlib
import io
import re
import sys
import tarfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
WHEEL = b"Wheel-Version: 1.0\nGenerator: pushd_build\nRoot-Is-Purelib: true\nTag: py3-none-any\n"


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    return _write_wheel(wheel_directory, _read("pushd/**/*.py", "pushd/py.typed"))


def build_editable(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    return _write_wheel(wheel_directory, {"pushd.pth": bytes(ROOT) + b"\n"})


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    stem = f"pushd-{_project('version')}"
    files = _read("pushd/**/*.py", "pushd/py.typed", "backend/*.py", "pyproject.toml", "README.md")
    with tarfile.open(Path(sdist_directory, f"{stem}.tar.gz"), "w:gz") as archive:
        for path, content in (files | {"PKG-INFO": _metadata()}).items():
            entry = tarfile.TarInfo(f"{stem}/{path}")
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return f"{stem}.tar.gz"


def _write_wheel(directory: str, files: dict[str, bytes]) -> str:
    stem = f"pushd-{_project('version')}"
    files = files | {f"{stem}.dist-info/METADATA": _metadata(), f"{stem}.dist-info/WHEEL": WHEEL}
    record = "".join(f"{path},sha256={_digest(content)},{len(content)}\n" for path, content in files.items())
    files[f"{stem}.dist-info/RECORD"] = f"{record}{stem}.dist-info/RECORD,,\n".encode()
    name = f"{stem}-py3-none-any.whl"
    with zipfile.ZipFile(Path(directory, name), "w") as archive:
        for path, content in files.items():
            entry = zipfile.ZipInfo(path)  # dated 1980, and uncompressed because zlib's output varies
            entry.create_system, entry.external_attr = 3, 0o100644 << 16  # a regular Unix file
            archive.writestr(entry, content)
    return name


def _read(*patterns: str) -> dict[str, bytes]:
    paths = [path for pattern in patterns for path in sorted(ROOT.glob(pattern))]
    return {path.relative_to(ROOT).as_posix(): path.read_text("utf-8").encode() for path in paths}


def _metadata() -> bytes:
    fields = {"Name": "name", "Version": "version", "Summary": "description", "Requires-Python": "requires-python"}
    head = "".join(f"{field}: {_project(key)}\n" for field, key in fields.items())
    head += f"Provides-Extra: asyncio\nRequires-Dist: {_project('asyncio')}; extra == 'asyncio'\n"
    readme = (ROOT / _project("readme")).read_text("utf-8")
    return f"Metadata-Version: 2.1\n{head}Description-Content-Type: text/markdown\n\n{readme}".encode()


def _project(key: str) -> str:
    """Returns a string of pyproject.toml, or the only one in a list. Python 3.10 has no TOML parser."""
    match = re.search(rf'^{key} = \[?"(.*)"\]?$', (ROOT / "pyproject.toml").read_text("utf-8"), re.MULTILINE)
    if not match:
        raise LookupError(f'pyproject.toml has no line {key} = "..."')
    return match[1]


def _digest(content: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()


if __name__ == "__main__":
    print(build_wheel(sys.argv[1]))
