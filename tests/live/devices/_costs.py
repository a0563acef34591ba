"""_costs.py - loads whose cost must be linear in their size. Each checks what it receives, and
returns the CPU time that the nodes used."""

import collections
import contextlib
import time

from _growth import cpu_s
from _mesh import check, outlast_cold_start
from _mqtt import cluster, connect, remaining_messages, resume


@contextlib.contextmanager
def measure(nodes, used):
    before = sum(map(cpu_s, nodes))
    yield
    used.append(sum(map(cpu_s, nodes)) - before)


def subscribe_all(client, filters, options=1, **properties):
    codes = client.try_subscribe([(text, options) for text in filters], **properties)
    check(set(codes) == {options & 3}, f"all filters are granted: {set(codes)}")


def expect_topics(reader, writer, topics):
    got = collections.Counter(reader.message().topic for _ in topics)
    check(got == collections.Counter(topics), "each subscription gets its messages once")
    check(not remaining_messages(reader, writer), "nothing else arrives")


def filters_with_identifiers(nodes, size, measured):
    reader, writer = connect(nodes[0]), connect(nodes[0])
    subscribe_all(reader, [f"site/{i}/+" for i in range(size)], 1 | 8, subscription_id=5)
    topics = [f"site/{i}/t" for i in range(size)]
    with measured:
        writer.publish_many([(topic, b"x") for topic in topics])
        expect_topics(reader, writer, topics)


def filters_of_a_clean_session(nodes, size, measured):
    reader, writer = connect(nodes[0]), connect(nodes[0])
    with measured:
        subscribe_all(reader, [f"site/{i}/+" for i in range(size)])
        writer.publish("site/0/t")
        expect_topics(reader, writer, ["site/0/t"])


def one_subscription_at_a_time(nodes, size, measured):
    reader, writer = connect(nodes[0], "reader", persistent=True), connect(nodes[1])
    topics = [f"site/{i}/t" for i in range(size)]
    with measured:
        for topic in topics:
            reader.subscribe(topic)
    reader.unsubscribe(topics[size // 2])
    reader.subscribe("site/last")
    nodes[0].kill()
    reader = resume(nodes[1], "reader")
    writer.publish_many([(topic, b"x") for topic in [*topics, "site/last"]])
    topics[size // 2] = "site/last"
    expect_topics(reader, writer, topics)


def replay(nodes, size, measured, *patterns):
    reader, writer = connect(nodes[0], "reader", persistent=True), connect(nodes[0])
    topics = [f"site{i}/{i}/t" for i in range(size // len(patterns))]
    writer.publish_many([(topic, b"x") for topic in topics], retain=True)
    with measured:
        subscribe_all(reader, [text.format(i) for i in range(len(topics)) for text in patterns])
        expect_topics(reader, writer, topics * len(patterns))


def filters_over_retained_messages(nodes, size, measured):
    replay(nodes, size, measured, "site{0}/{0}/t", "site{0}/+/t")


def leading_wildcards_over_retained_messages(nodes, size, measured):
    replay(nodes, size, measured, "+/{}/t", "+/{}/#")


def leading_wildcards_one_at_a_time(nodes, size, measured):
    reader, writer = connect(nodes[0], "reader", persistent=True), connect(nodes[0])
    topics = [f"site{i}/{i}/t" for i in range(size)]
    writer.publish_many([(topic, b"x") for topic in topics], retain=True)
    with measured:
        for i in range(size):
            reader.subscribe(f"+/{i}/t")
        expect_topics(reader, writer, topics)


def leading_wildcards_of_many_sessions(nodes, size, measured):
    writer = connect(nodes[0])
    topics = [f"site{i}/{i}/t" for i in range(size)]
    writer.publish_many([(topic, b"x") for topic in topics], retain=True)
    with measured:
        for i, topic in enumerate(topics):
            reader = connect(nodes[0])
            reader.subscribe(f"+/{i}/t")
            check(reader.message().topic == topic, "each session gets its retained message")
            reader.disconnect()


def groups_on_one_topic(nodes, size, measured):
    reader, writer = connect(nodes[0], "reader", persistent=True), connect(nodes[1])
    subscribe_all(reader, [f"$share/g{i}/jobs" for i in range(size)])
    with measured:
        for _ in range(3):
            writer.publish("jobs")
            expect_topics(reader, writer, ["jobs"] * size)


def offline_members(nodes, size, measured):
    for i in range(size):
        member = connect(nodes[i % 2], f"member{i}", persistent=True)
        member.subscribe("$share/g/jobs")
        member.disconnect()
    writer = connect(nodes[0])
    with measured:
        writer.publish_many([("jobs", b"x")] * size)
        time.sleep(2)  # in which each member looks for a connected one twice
        expect_topics(resume(nodes[0], "member0"), writer, ["jobs"] * size)


LOADS = [filters_with_identifiers, one_subscription_at_a_time, filters_over_retained_messages,
         leading_wildcards_over_retained_messages, leading_wildcards_one_at_a_time,
         leading_wildcards_of_many_sessions, filters_of_a_clean_session, groups_on_one_topic,
         offline_members]


def run(mesh, load, size, *words):
    nodes, used = cluster(mesh, 2, *words), []
    outlast_cold_start()
    load(nodes, size, measure(nodes, used))
    for node in nodes:
        node.kill()
    return used[0]
