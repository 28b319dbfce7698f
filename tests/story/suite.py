"""The features together: a secured cluster of the last release is upgraded, grown, damaged, mirrored, restored and failed over."""

import sys
from pathlib import Path

# after the harness, which also has a suite.py
sys.path.extend(str(Path(__file__).resolve().parents[1] / folder)
                for folder in ["story", "released", "balance", "tiered", "storage/damage", "liveness", "mirror"])

from chapters import CHAPTERS, Story
from suite import TARGET, Skip


def run(t):
    if TARGET == "kafka":
        with t.case("the story"):
            raise Skip("only for ringlog")
        return
    with Story(t) as story:
        for chapter in CHAPTERS:
            with t.case(chapter.__doc__):
                chapter(story)
            if t.failures:  # each chapter needs the state that the one before has left
                story.explain()
                return
