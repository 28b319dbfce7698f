"""`cordoned.log.dirs` (KIP-1066), with Kafka's tools, Java's Admin client and franz-go's kadm."""

import storage
from scenes import two_directories
from suite import CACHE, command
from waiting import eventually, same

CORDON = "cordoned.log.dirs"


def directories_of(admin, topic, broker):
    return eventually(lambda: {row["directory"] for row in admin.stored(topic) if row["broker"] == broker} or False, f"the replicas of {topic}")


def dynamic(scene):
    """a cordon of Kafka's tool or of kadm keeps new replicas off a directory or a broker, and Java's Admin client and kadm see it"""
    admin = scene.cluster(3, prepare=two_directories)
    node = admin.cluster[1]
    first, second = map(str, node.dirs)
    storage.tool(node, "kafka.admin.ConfigCommand", "--alter", "--entity-type", "brokers", "--entity-name", 1, "--add-config", f"{CORDON}={second}")
    admin.create("orders", 6)
    same(directories_of(admin, "orders", 1), {first})
    same({path: found.is_cordoned for path, found in storage.describe(node)[0].items()}, {first: False, second: True})
    same(storage.admin(node, "move", "orders", "0", second), ["refused InvalidReplicaAssignmentException"])
    code, message = admin.error(f"config set --broker 1 {CORDON}=/no/such/directory")
    assert code == "INVALID_REQUEST" and "/no/such/directory" in message, (code, message)

    same(command([CACHE / "go/cordon", node.bootstrap, 1, "*"])[1].splitlines(), [first, second])
    same(admin.error("topic create by-hand --replica-assignment 1:2")[0], "INVALID_REPLICA_ASSIGNMENT")
    admin.create("crowded", ["2"] * 12)
    plan = admin.json("reassign --sample 0 --topic crowded")["moves"]
    assert plan and not any(1 in move["to"] for move in plan), plan
    mixed = admin.plan({("crowded", 0): [3], ("crowded", 1): [1]})
    assert "crowded-1 cannot move to broker 1" in admin.refused("reassign --execute --from", mixed)
    same(admin.replicas_on(3, "crowded"), [])
    node.restart()
    admin.create("elsewhere", 6, factor=2)
    same([admin.replicas_on(1, "elsewhere"), len(admin.replicas_on(1, "orders")), admin.cordoned()], [[], 6, {first, second}])

    admin.text(f"config unset --broker 1 {CORDON}")
    eventually(lambda: same(admin.cordoned(), set()), "the end of the cordon")
    admin.create("again", 6)
    assert second in directories_of(admin, "again", 1)


def static(scene):
    """a cordon in a broker's file keeps new replicas off it, also those of a decommission, and a path outside log.dirs is a logged error"""
    admin = scene.cluster(4, prepare=lambda node: node.id == 1 and node.settings.update({CORDON: "*"}))
    admin.create("orders", 12, factor=2)
    same([admin.replicas_on(1), admin.cordoned()], [[], {str(admin.cluster[1].data_dir)}])
    admin.decommission(4)
    admin.await_in_sync(without=[1, 4])

    node = admin.cluster[4]
    same(node.stop(), 0)
    node.settings[CORDON] = "/no/such/directory"
    node.start()
    assert any(" ERROR " in line and "/no/such/directory" in line for line in node.output().splitlines()), node.tail()


CASES = [dynamic]
LONG_CASES = [static]
