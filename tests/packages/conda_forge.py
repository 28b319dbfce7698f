"""The checkers that only conda-forge has."""

import shutil

from suite import CACHE, Skip


def tool(name):
    path = CACHE / "kubernetes/bin" / name
    if not path.exists() and not shutil.which("micromamba"):
        raise Skip(f"{name} comes from conda-forge, and this machine has no micromamba")
    return path
