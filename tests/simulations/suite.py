"""Simulated clusters beyond the short pass of `cargo test`, which runs seed 0 of each scenario."""

import os

from suite import TARGET, Skip, command

# The last seed of each scenario whose next seeds are other stories, stores or faults, and no repetitions.
LAST_SEEDS = {"balance": 7, "mirror": 8, "isolation": 6, "tiered": 7, "damage": 7, "restore": 3, "full-disk": 7, "faults": 24,
              "ordinary-day": 8, "many-shards": 1, "store-mistakes": 5}
SECONDS = 1200


def run(t):
    if TARGET == "kafka":
        with t.case("simulations"):
            raise Skip("they run ringlog's code")
        return
    # Suites with short sessions run beside this one, and must not wait for a core.
    program = ["nice", "-n", "19", os.environ["RINGLOG_TEST_CLUSTER_SIMULATION"]]
    with t.case("each schedule finds its planted bugs"):
        assert "found by seed 0" in command([*program, "schedules"], timeout=SECONDS)[1]
    for scenario, last in LAST_SEEDS.items():
        with t.case(f"{scenario}: seeds 1 to {last}"):
            t.note(command(["env", "FIRST_SEED=1", f"SEEDS={last}", *program, scenario], timeout=SECONDS)[1].splitlines()[-1])
