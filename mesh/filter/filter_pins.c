/* filter_pins.c - finds the terms of a filter whose matches an index can look up. A cover is a cut
 * of the filter's program: every path to MET takes the true exit of one of its terms. A test that
 * no exit jumps over begins an operand of the outermost `and`, and covering one operand is enough.
 * Exits lead only forward, so a backward pass finds the cost of covering the paths from each test
 * to the end of its operand.
 *
 * Within an operand, that pass counts a term once for each path to it, so a deeply nested filter
 * does not always get its cheapest cover. */
#include "mesh/filter/filter_pins.h"

#include "mesh/filter/program.h"

/* Sums saturate here, so that they stay apart from FILTER_PINS_UNUSABLE. */
#define COST_MAX (UINT64_C(1) << 62)

struct test_costs {
    uint64_t own;   /* of looking up this test's values */
    uint64_t paths; /* of covering all paths from this test to the end of its operand */
    bool begins_operand, is_reached;
};

static struct filter_pins pins_of(const struct filter *filter, uint32_t term)
{
    const struct program_step *step = &filter->steps[term];
    return (struct filter_pins){
        .filter = filter,
        .key = (enum key)step->key,
        .key_text = span_of(filter->strings + step->key_at, step->key_bytes),
        .first = step->first,
        .count = step->count,
    };
}

static void mark_operands(const struct filter *filter, struct test_costs *costs)
{
    uint32_t furthest = 0; /* the furthest target of all exits so far, without UNMET */
    for (uint32_t i = 0; i < filter->steps_count; i++) {
        const struct program_step *step = &filter->steps[i];
        costs[i] = (struct test_costs){.begins_operand = furthest <= i};
        if (step->if_true != PROGRAM_UNMET && step->if_true > furthest)
            furthest = step->if_true;
        if (step->if_false != PROGRAM_UNMET && step->if_false > furthest)
            furthest = step->if_false;
    }
}

static bool leaves_operand(const struct test_costs *costs, uint16_t target)
{
    return target >= PROGRAM_MET || costs[target].begins_operand;
}

static uint64_t exit_cost(const struct test_costs *costs, uint16_t target)
{
    if (target == PROGRAM_UNMET)
        return 0;
    return leaves_operand(costs, target) ? FILTER_PINS_UNUSABLE : costs[target].paths;
}

static uint64_t add_costs(uint64_t a, uint64_t b)
{
    if (a == FILTER_PINS_UNUSABLE || b == FILTER_PINS_UNUSABLE)
        return FILTER_PINS_UNUSABLE;
    return a + b < COST_MAX ? a + b : COST_MAX;
}

static void reach(struct test_costs *costs, uint16_t target)
{
    if (!leaves_operand(costs, target))
        costs[target].is_reached = true;
}

static void collect_terms(struct test_costs *costs, uint32_t first, struct filter_cover *cover)
{
    costs[first].is_reached = true;
    for (uint32_t i = first; i < cover->filter->steps_count; i++) {
        const struct program_step *step = &cover->filter->steps[i];
        if (!costs[i].is_reached)
            continue;
        reach(costs, step->if_false);
        if (costs[i].own < exit_cost(costs, step->if_true)) {
            cover->terms[cover->count++] = (uint16_t)i;
            cover->cost += costs[i].own;
        } else {
            reach(costs, step->if_true);
        }
    }
}

bool filter_pins_cover(const struct filter *filter, filter_pins_cost_fn *cost_of, const void *self,
                       struct filter_cover *cover)
{
    struct test_costs costs[FILTER_TERMS_MAX] MEMORY_UNINITIALIZED;
    uint64_t lowest = FILTER_PINS_UNUSABLE;
    uint32_t cheapest = 0;
    mark_operands(filter, costs);
    cover->filter = filter;
    cover->cost = cover->count = 0;
    for (uint32_t i = filter->steps_count; i-- > 0;) {
        const struct program_step *step = &filter->steps[i];
        uint64_t if_true = exit_cost(costs, step->if_true), own = FILTER_PINS_UNUSABLE;
        uint64_t if_false = exit_cost(costs, step->if_false);
        if ((step->test == PROGRAM_IS || step->test == PROGRAM_IN) && if_true > 0 &&
            if_false != FILTER_PINS_UNUSABLE) {
            const struct filter_pins pins = pins_of(filter, i);
            own = cost_of(self, &pins);
        }
        costs[i].own = own;
        costs[i].paths = add_costs(own < if_true ? own : if_true, if_false);
        if (costs[i].begins_operand && costs[i].paths <= lowest) {
            lowest = costs[i].paths;
            cheapest = i;
        }
    }
    if (lowest == FILTER_PINS_UNUSABLE)
        return false;
    collect_terms(costs, cheapest, cover);
    return true;
}

struct filter_pins filter_pins_at(const struct filter_cover *cover, uint32_t i)
{
    return pins_of(cover->filter, cover->terms[i]);
}

struct span filter_pins_value(const struct filter_pins *pins, uint32_t i)
{
    const struct program_value *value = &pins->filter->values[pins->first + i];
    return span_of(pins->filter->strings + value->at, value->bytes);
}
