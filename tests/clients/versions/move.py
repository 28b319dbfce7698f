"""Each client's group moves from the plain broker to the cluster, through a mirror that is then promoted."""

from day import COUNT, await_commits, name_of, read
from waiting import same

# The partitions get different offsets, so that a client cannot confuse them unnoticed.
CONSUMED = COUNT + 2


def topic_of(driver):
    return name_of(driver, "moved")


def before(driver, source):
    """it commits offsets on the mirror's source"""
    topic = topic_of(driver)
    source.create_topic(topic)
    source.append(topic, range(CONSUMED))
    driver.connect(source)
    member = driver.join(topic, "join")
    await_commits(driver, source, topic)
    driver.leave(member)
    source.append(topic, range(CONSUMED, 2 * COUNT))
    driver.disconnect()


def after(driver, cluster):
    """it continues at its offsets on the promoted mirror, and produces there"""
    topic = topic_of(driver)
    driver.connect(cluster)
    same(cluster.group_offsets(topic), [11, 11, 10])
    if driver.client.library == "streams":
        cluster.create_topic(f"{topic}-counted")
    driver.ask("producer", "gzip")
    driver.ask("send", topic, 2 * COUNT, COUNT)
    read(driver, topic, range(CONSUMED, 3 * COUNT))
