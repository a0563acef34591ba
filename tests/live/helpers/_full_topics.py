"""_full_topics.py - clients that set new topics on several nodes until there is no room, and what
must hold then."""

from _mesh import check
from _topics import OK, Party, turn_until

LIMIT_REACHED = 48
MEMORY = ("--set", "memory.topics=1MiB")
VALUE = "v" * 1000
FULL = (1 << 20) // (142 + len(VALUE) + 10)  # so many topics at least
UNDER_WAY = 16  # of each client


class Publisher(Party):
    """Sets one new topic after the other, with some under way."""

    def __init__(self, node):
        super().__init__(node)
        self.prefix, self.made = node.node_name, 0
        self.open, self.codes = {}, {}

    def go_on(self, may_begin=True):
        for number in [number for number in self.open if number in self.answers]:
            self.codes[self.open.pop(number)] = self.code(number)
        while may_begin and len(self.open) < UNDER_WAY:
            path = f"{self.prefix}/{self.made}"
            self.made += 1
            self.open[self.set_later(path, VALUE)] = path

    def with_code(self, *codes):
        return {path for path, code in self.codes.items() if code in codes}


def fill(publishers, refused):
    """Lets all set topics until each was refused so many, and has all its answers."""
    def is_full():
        for publisher in publishers:
            publisher.go_on()
        return all(len(p.with_code(LIMIT_REACHED)) >= refused for p in publishers)

    def is_answered():
        for publisher in publishers:
            publisher.go_on(may_begin=False)
        return not any(publisher.open for publisher in publishers)
    turn_until(is_full, "there is no room any more", *publishers)
    turn_until(is_answered, "each SET is answered", *publishers)


def codes_of(publishers):
    """All answers that there were."""
    return {code for publisher in publishers for code in publisher.codes.values()}


def topics_of(node):
    return {row[0]: row[1:] for row in Party(node).fetch("**")}


def judge_equal(mesh, nodes, publishers, may_be_there=()):
    """All nodes have the same topics: those that were accepted, and perhaps some others."""
    mesh.wait_agreed(*nodes)
    accepted = set().union(*(publisher.with_code(OK) for publisher in publishers))
    first, *others = [topics_of(node) for node in nodes]
    check(all(other == first for other in others), "topics and values are equal everywhere")
    check(accepted <= set(first), f"{len(accepted - set(first))} that were accepted are missing")
    check(set(first) <= accepted | set(may_be_there), "nothing that was refused is there")
    return first
