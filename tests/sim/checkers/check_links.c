#include "tests/sim/checkers/check_links.h"

#include <stdlib.h>

#include "mesh/base/require.h"

static const uint64_t MS = 1000000;

enum {
    SAID_MS = 12000, /* a probe of the member, whose turn comes, and three looks at the link */
    SAID_NODES = 6,  /* that is enough for so many nodes, including the spare one */
    AGAIN_MS = 15000 /* a connection that was cut breaks by then, and the next one stands */
};

static struct said_link *link_at(const struct check_links *check, const struct world *world,
                                 uint32_t by, uint32_t of)
{
    return &check->links[(size_t)by * world->nodes_count + of];
}

static bool is_said_failed(const struct check_links *check, const struct world *world, uint32_t by,
                           uint32_t of)
{
    const struct said_link *link = link_at(check, world, by, of);
    return link->by == world->nodes[by].instance && link->of == world->nodes[of].instance;
}

/* An operator must find a failed link both in the log and in the metrics. */
static bool is_reported(const struct check_links *check, const struct world *world, uint32_t by,
                        uint32_t of)
{
    return is_said_failed(check, world, by, of) &&
           core_counter(world->nodes[by].core, COUNTER_links_failed) > 0;
}

/* Returns the process that a node means by the name of `named`. A newcomer can have taken it. */
static uint32_t process_meant(const struct world *world, uint32_t by, uint32_t named)
{
    bool is_newcomer =
        world_has_namesake(world, named) &&
        views_at(world->views, by, named)->instance == world->nodes[world->spare].instance;
    return is_newcomer ? world->spare : named;
}

static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    struct check_links *check = state;
    bool has_failed = notice->code == NOTICE_LINK_FAILED;
    /* A member that died, joined or came back is met anew, and so is the link to it. */
    bool is_over =
        notice->code == NOTICE_LINK_RESTORED ||
        (notice->code == NOTICE_MEMBER &&
         span_equal(notice->texts[2], span_text("new instance"))) ||
        (notice->code == NOTICE_MEMBER && views_state(notice->texts[1]) != VIEW_SUSPECT &&
         !span_equal(notice->texts[2], span_text("refuted")));
    if (!has_failed && !is_over)
        return;
    uint32_t of = world_node_named(world, notice->texts[0]);
    if (of == UINT32_MAX || faults_can_forge(check->faults))
        return;
    uint32_t process = process_meant(world, node, of);
    struct said_link *link = link_at(check, world, node, process);
    if (notice->code == NOTICE_MEMBER)
        link->cut_since_ns = 0;
    link->by = has_failed ? world->nodes[node].instance : 0;
    link->of = has_failed ? world->nodes[process].instance : 0;
    check->failed += has_failed;
    if (has_failed && faults_are_moderate(check->faults, world) &&
        !faults_may_silence(check->faults, world) &&
        !faults_excuse(check->faults, world, node, of) &&
        !faults_excuse(check->faults, world, of, node))
        world_fail(world, "links",
                   "%s says that its link to %s failed, and nothing hinders them: %.*s",
                   world->nodes[node].name, world->nodes[of].name, (int)notice->texts[2].bytes,
                   (const char *)notice->texts[2].data);
}

static bool is_cut(const struct world *world, uint32_t a, uint32_t b)
{
    return world_is_cut(world, a, b) || world_is_cut(world, b, a);
}

/* Only a link that stays cut must be reported. One that flaps delivers its frames in between, and
 * can still be cut at every look. */
static void on_mended(void *state, struct world *world, uint32_t from, uint32_t to)
{
    if (is_cut(world, from, to))
        return;
    link_at(state, world, from, to)->cut_since_ns = 0;
    link_at(state, world, to, from)->cut_since_ns = 0;
}

void check_links_init(struct check_links *check, struct world *world, const struct faults *faults)
{
    size_t pairs = (size_t)world->nodes_count * world->nodes_count;
    *check = (struct check_links){.faults = faults, .links = calloc(pairs, sizeof *check->links)};
    require(check->links != NULL);
    world_watch(world, (struct world_watcher){
                           .state = check, .on_notice = on_notice, .on_mended = on_mended});
}

void check_links_clear(struct check_links *check)
{
    free(check->links);
}

/* Both live, know each other alive, and have not stopped; so the link is all that is wrong. */
static bool is_link_alone(const struct world *world, uint32_t by, uint32_t of)
{
    return world_is_running(world, by) && world_is_running(world, of) &&
           !world_is_paused(world, by) && !world_is_paused(world, of) &&
           !world->nodes[by].is_apart && !world->nodes[of].is_apart &&
           views_is_right(world, by, of) && views_is_right(world, of, by);
}

/* Returns the time within which a cut must be reported. A node finds it when it probes that member,
 * whose turn comes once in a round of all members. */
static uint64_t report_limit_ns(const struct world *world)
{
    uint32_t nodes = world->nodes_count > SAID_NODES ? world->nodes_count : SAID_NODES;
    return SAID_MS * MS * nodes / SAID_NODES;
}

void check_links_look(struct check_links *check, struct world *world)
{
    for (uint32_t by = 0; by < world->nodes_count; by++) {
        for (uint32_t of = 0; of < world->nodes_count; of++) {
            struct said_link *link = link_at(check, world, by, of);
            if (by == of || !is_cut(world, by, of) || !is_link_alone(world, by, of))
                link->cut_since_ns = 0;
            else if (link->cut_since_ns == 0)
                link->cut_since_ns = world->now_ns;
            else if (!is_reported(check, world, by, of) &&
                     world->now_ns > link->cut_since_ns + report_limit_ns(world) &&
                     !faults_can_forge(check->faults)) {
                world_fail(world, "links", "%s does not say that it can't reach %s, for %u ms",
                           world->nodes[by].name, world->nodes[of].name,
                           (unsigned)((world->now_ns - link->cut_since_ns) / MS));
                return;
            }
        }
    }
}

/* A live member to which some node still says that its link has failed. */
static bool find_failed(const struct check_links *check, const struct world *world, uint32_t *by,
                        uint32_t *of)
{
    for (*by = 0; *by < world->nodes_count; ++*by)
        for (*of = 0; *of < world->nodes_count; ++*of)
            if (is_said_failed(check, world, *by, *of) && is_link_alone(world, *by, *of))
                return true;
    return false;
}

void check_links_converge(struct check_links *check, struct world *world)
{
    uint32_t by = 0, of = 0;
    for (uint32_t ms = 0; !faults_can_forge(check->faults) && find_failed(check, world, &by, &of);
         ms += 100) {
        if (ms >= AGAIN_MS) {
            world_fail(world, "links", "%s still says that it can't reach %s, %u ms after the heal",
                       world->nodes[by].name, world->nodes[of].name, ms);
            return;
        }
        world_run_ms(world, 100);
    }
}
