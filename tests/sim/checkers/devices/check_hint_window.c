#include "tests/sim/checkers/devices/check_hint_window.h"

/* The manual promises two things. Hints that are dropped at the end of the window are counted, in
 * `hints-dropped` under their client's name and in the metric `hints_dropped`. Later messages are
 * not counted, but their publisher's node logs the name of each client that it gives up. A copy
 * that expires without a census is reported in the same way, by its host for all publishers.
 *
 * A period begins with a healthy cluster, so no window that opens in it can end before the period
 * is that old. An earlier line excuses nothing, because its hints were dropped too early. */

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"

enum { FAST_CLOCK_PERMILLE = 50 }; /* the most that F17 adds */

struct hint_window {
    uint64_t logged; /* the sum of all lines, for any reason */
    uint64_t period_ns;
    /* Of that period: */
    uint64_t counted[DEVICES_MAX];  /* messages in the device's lines that have excused no loss */
    uint64_t on_trial[DEVICES_MAX]; /* the same within a trial, which must not use them up */
    uint32_t loggers[DEVICES_MAX];  /* nodes that have named the device */
};

/* Returns the earliest time at which a window that has opened in this period can end. */
static uint64_t earliest_end_ns(const struct fleet *fleet)
{
    uint64_t window_ms = fleet->world->nodes[0].config.hint_window_ms;
    return fleet->incidents.period_ns + window_ms * MS_NS * 1000 / (1000 + FAST_CLOCK_PERMILLE);
}

static struct hint_window *of_this_period(const struct fleet *fleet)
{
    struct hint_window *window = fleet->hint_window;
    if (window->period_ns != fleet->incidents.period_ns)
        *window =
            (struct hint_window){.logged = window->logged, .period_ns = fleet->incidents.period_ns};
    return window;
}

static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    const struct fleet *fleet = state;
    if (notice->code != NOTICE_HINTS_DROPPED)
        return;
    struct hint_window *window = of_this_period(fleet);
    uint64_t messages = notice->values[2];
    window->logged += messages;
    static const char expired[] = "the session has expired while";
    bool has_expired = notice->texts[0].bytes >= sizeof expired &&
                       memcmp(notice->texts[0].data, expired, sizeof expired - 1) == 0;
    if ((!has_expired &&
         !span_equal(notice->texts[0], span_text("sessions.hint_window has passed"))) ||
        world->now_ns < earliest_end_ns(fleet))
        return;
    for (uint32_t i = 0; i < fleet->count; i++) {
        if (!span_equal(notice->client[0], span_text(fleet->devices[i].principal)) ||
            !span_equal(notice->client[1], span_text(fleet->devices[i].name)))
            continue;
        world_note(world, "n%u reports %" PRIu64 " expired hints of d%u", node, messages, i);
        window->counted[i] += messages;
        window->loggers[i] |= has_expired ? UINT32_MAX : NODE_BIT(node);
    }
}

void check_hint_window_init(struct fleet *fleet)
{
    fleet->hint_window = calloc(1, sizeof *fleet->hint_window);
    require(fleet->hint_window != NULL);
    world_watch(fleet->world, (struct world_watcher){.state = fleet, .on_notice = on_notice});
}

void check_hint_window_clear(struct fleet *fleet)
{
    free(fleet->hint_window);
}

void check_hint_window_settle(struct fleet *fleet)
{
    struct hint_window *window = of_this_period(fleet);
    uint64_t metric = world_counter(fleet->world, COUNTER_hints_dropped);
    for (uint32_t i = 0; i < DEVICES_MAX; i++)
        window->on_trial[i] = window->counted[i];
    if (window->logged > 0)
        fleet_verify(fleet, PROMISE_COUNTED, metric >= window->logged, WAIVER_NONE,
                     "hints-dropped has reported %" PRIu64 " messages, but the metric %" PRIu64,
                     window->logged, metric);
}

enum waiver check_hint_window_excuse(struct fleet *fleet, uint32_t devices,
                                     const struct entry *entry)
{
    struct hint_window *window = of_this_period(fleet);
    uint64_t *counted = fleet->is_trial ? window->on_trial : window->counted;
    /* A message whose first attempt was not acknowledged may have been accepted only later. */
    bool may_be_late =
        (entry->sends > 1 ? entry->acked_ns : entry->sent_ns) >= earliest_end_ns(fleet);
    for (uint32_t i = 0; i < fleet->count; i++) {
        if ((devices >> i & 1) == 0)
            continue;
        if (may_be_late && (window->loggers[i] & fleet_origins(fleet, entry)) != 0)
            return WAIVER_HINT_WINDOW;
        if (counted[i] > 0) {
            counted[i]--;
            return WAIVER_HINT_WINDOW;
        }
    }
    return WAIVER_NONE;
}
