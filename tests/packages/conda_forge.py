"""The checkers that only conda-forge has."""

from suite import CACHE


def tool(name):
    return CACHE / "kubernetes/bin" / name
