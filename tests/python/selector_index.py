"""selector_index.py - the index of subscriptions, against a matcher that tries every selector."""

import itertools
import random
import unittest

from _client import ClientTest

from weft import selector_index
from weft.numbers import Kind, Type
from weft.paths import has_wildcard, is_match
from weft.selector_index import SelectorIndex

NAMES = "a", "b", "$c"
# No selector names z, so these paths include one in each intersection of two selectors.
PATHS = ["/".join(segments) for length in range(1, 5)
         for segments in itertools.product((*NAMES, "z"), repeat=length)]


def random_selector(dice):
    segments = dice.choices((*NAMES, "+", "+"), k=dice.randrange(4))
    return "/".join(segments + ["**"] * (not segments or dice.random() < 0.3))


class Index(unittest.TestCase):
    def test_random_changes(self):
        selectors = {random_selector(random.Random(seed)) for seed in range(2000)}
        matched = {selector: {path for path in PATHS if is_match(selector, path)}
                   for selector in selectors}
        for seed in range(60):
            dice, index, items = random.Random(seed), SelectorIndex(), {}
            paths = dice.sample(PATHS[:84], 12) + dice.sample(PATHS, 4)
            for serial in range(60):
                if dice.randrange(20) < len(items):
                    item = dice.choice(list(items))
                    index.remove(items.pop(item), item)
                else:
                    items[serial] = dice.choice(sorted(selectors))
                    index.add(items[serial], serial)
                for path in paths:
                    self.assertEqual(list(index.matching(path)), sorted(
                        (item for item in items if path in matched[items[item]]),
                        key=lambda item: has_wildcard(items[item])), (seed, path, items))
                for selector in (*items.values(), *dice.sample(sorted(selectors), 5)):
                    self.assertEqual(index.get(selector),
                                     [item for item in items if items[item] == selector])
                    self.assertEqual(index.overlaps_another(selector), any(
                        other != selector and matched[other] & matched[selector]
                        for other in items.values()), (seed, selector, items))
            for item, selector in items.items():
                index.remove(selector, item)
            self.assertEqual(index._root.children, {})

    def test_the_deepest_selector(self):
        index = SelectorIndex()
        index.add("/".join("+" * 512), 1)
        self.assertEqual(index.matching("/".join("a" * 512)), (1,))
        self.assertTrue(index.overlaps_another("**"))

    def test_changing_paths_do_not_accumulate(self):
        index = SelectorIndex()
        index.add("orders/+", 1)
        for number in range(selector_index.ROUTES_MAX + 10):
            self.assertEqual(index.matching(f"orders/{number}"), (1,))
        self.assertLessEqual(len(index._routes), selector_index.ROUTES_MAX)


class Subscriptions(ClientTest):
    async def test_each_callback_receives_what_its_selector_matches(self):
        dice, node = random.Random(1), self.nodes[0]
        for is_emitted in False, True:
            selectors = [random_selector(dice) for _ in range(30)]
            stops = [await self.client.subscribe(
                selector, lambda update, at=at: self.seen.append(at), emitted=is_emitted)
                for at, selector in enumerate(selectors)]
            for stop in stops[20:]:
                await stop()
            for path in PATHS[:84]:
                self.seen.clear()
                if is_emitted:
                    node.say(Kind.DELIVER, "emit_delivery", b"x", path=path, type=Type.STRING)
                else:
                    node.update(path, 1, "x")
                self.assertCountEqual(self.seen, [
                    at for at, selector in enumerate(selectors[:20]) if is_match(selector, path) and
                    not (is_emitted and path[0] == "$" and selector[0] != "$")], path)
            for stop in stops[:20]:
                await stop()


if __name__ == "__main__":
    unittest.main()
