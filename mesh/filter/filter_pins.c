/* filter_pins.c - analyzes the exits of a filter's program. */
#include "mesh/filter/filter_pins.h"

#include "mesh/filter/program.h"

/* A test that no exit jumps over is part of every evaluation. If its own false exit is UNMET, every
 * session that matches must pass it. */
bool filter_pins(const struct filter *filter, enum key key, struct filter_pins *pins)
{
    uint32_t furthest = 0; /* the furthest target of all exits so far, without UNMET */
    for (uint32_t i = 0; i < filter->steps_count; i++) {
        const struct program_step *step = &filter->steps[i];
        bool names_values = step->test == PROGRAM_IS || step->test == PROGRAM_IN;
        bool is_passed_by = furthest > i;
        if (!is_passed_by && names_values && step->key == key && step->if_false == PROGRAM_UNMET) {
            *pins = (struct filter_pins){filter, step->first, step->count};
            return true;
        }
        if (step->if_true != PROGRAM_UNMET && step->if_true > furthest)
            furthest = step->if_true;
        if (step->if_false != PROGRAM_UNMET && step->if_false > furthest)
            furthest = step->if_false;
    }
    return false;
}

struct span filter_pin(const struct filter_pins *pins, uint32_t i)
{
    const struct program_value *value = &pins->filter->values[pins->first + i];
    return span_of(pins->filter->strings + value->at, value->bytes);
}
