"""The topic _schemas as a mirror, with a schema registry on both sides."""

import sys

from broker import Broker
from suite import ROOT
from waiting import SECONDS, same

sys.path.append(str(ROOT / "tests/registry"))

from registries import record, request, switch_on

ORDER, OTHER = record("Order", id="long"), record("Other", name="string")


def run(t, lab):
    lab.cases(promoted_schemas, failed_over_schemas)


def mirrored(scene):
    """Returns a link that has copied a schema and a record of it, and the registries of the source and of the mirror."""
    source, target = (scene.start(switch_on(Broker(scene.lab.settings, name=scene.name))) for _ in range(2))
    there, here, topic = source.nodes[0].registry, target.nodes[0].registry, source.create(scene.name)
    schema_id = there.register(f"{topic}-value", ORDER)
    source.run("produce", topic, "--encode", input=b'{"id": 7}\n')
    link = scene.link(source, target).create("--topic", "_schemas")
    link.await_equal(topic, "_schemas")
    link.wait(lambda: same(here.get(f"/subjects/{topic}-value/versions/1")["id"], schema_id), "the schema")
    assert_decodes(link)
    return link, there, here


def assert_decodes(link):
    same("".join(link.target.run("consume", link.name, "--decode", "--to-end", timeout=SECONDS)[1].split()), '{"id":7}')


def promoted_schemas(scene):
    """mirrored records decode by mirrored schemas, and a registration is refused before the promotion and gets an unused id after it"""
    link, there, here = mirrored(scene)
    refusal = here.call("POST", "/subjects/other/versions", request(OTHER))
    assert refusal.status == 422 and f"link {link.name}" in refusal.text, refusal
    last_id = there.register("last", record("Last", id="int"))
    link.promote()
    assert link.wait(lambda: here.register("other", OTHER), "a registration") > last_id
    same(here.get(f"/schemas/ids/{last_id}"), there.get(f"/schemas/ids/{last_id}"))
    assert_decodes(link)


def failed_over_schemas(scene):
    """after a failover a new schema gets no id that the source has issued meanwhile"""
    link, there, here = mirrored(scene)
    link.pause()
    lost_ids = [there.register(f"lost-{number}", record(f"Lost{number}", id="int")) for number in range(3)]
    link.source.nodes[0].kill()
    link.run("failover", "--yes")
    assert link.wait(lambda: here.register("other", OTHER), "a registration") > max(lost_ids)
    same(here.refused("GET", f"/schemas/ids/{lost_ids[0]}"), 40403)
    assert_decodes(link)
