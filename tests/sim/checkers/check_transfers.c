/* check_transfers.c - checks that a node catches up in time, and with the right contents. */
#include "tests/sim/checkers/check_transfers.h"

#include <inttypes.h>
#include <stdio.h>

#include "mesh/base/require.h"
#include "mesh/base/timer_wheel.h"

enum {
    POLL_MS = 500,
    MEMBERSHIP_MS = 10000, /* to find the members, reconnect, and agree on a view */
    PATH_BYTES = 32,
    PAGE_ROWS = 1000,
};

void check_transfers_init(struct check_transfers *check, struct world *world,
                          const struct steady_writer *writer, uint32_t reference)
{
    check->writer = writer;
    check->reference = reference;
    caller_init(&check->caller, world);
}

/* Returns the time in which the link's spare rate carries the data one and a half times. Frames
 * arrive whole, so one more value from each node may be in the way. */
static uint64_t bound_ms(const struct check_transfers *check, uint32_t node)
{
    const struct world *world = check->caller.world;
    const struct steady_writer *writer = check->writer;
    uint64_t rate = world->nodes[node].downlink_bytes_per_s;
    uint64_t bytes = (uint64_t)(writer->topics + world->nodes_count) *
                     (writer->value_bytes + STEADY_WRITER_ENTRY_BYTES);
    require(rate > writer->bytes_per_s);
    return MEMBERSHIP_MS + 1500 * bytes / (rate - writer->bytes_per_s);
}

static void mix_bytes(uint64_t *hash, struct span bytes)
{
    for (size_t i = 0; i < bytes.bytes; i++)
        /* NOLINTNEXTLINE(clang-analyzer-core.Undefined*): a version has no padding */
        *hash = (*hash ^ bytes.data[i]) * UINT64_C(0x100000001b3);
}

static void fetch_topics(struct caller *caller, uint32_t node, struct topic_fetch fetch,
                         struct fetched_topics *topics)
{
    char after[PATH_BYTES];
    uint32_t before;
    struct topic_row row;
    enum error error;
    topics->hash = topics->count = 0;
    fetch.limit = PAGE_ROWS;
    caller_open(caller, node, "");
    caller_grant_all(caller);
    do {
        struct span rows =
            caller_call(caller, KIND_FETCH, &topic_fetch_schema, &fetch, (struct span){0})->body;
        before = topics->count;
        while (schema_group_next(&topic_row_schema, &rows, &row, &error)) {
            const struct topic_version version = {row.term, row.instance, row.n};
            require(topics->count < STEADY_WRITER_TOPICS_MAX);
            topics->versions[topics->count++] = version;
            mix_bytes(&topics->hash, row.path);
            mix_bytes(&topics->hash, span_of(&version, sizeof version));
            mix_bytes(&topics->hash, row.value);
            snprintf(after, sizeof after, "%.*s", (int)row.path.bytes, (const char *)row.path.data);
            fetch.after = span_text(after);
        }
    } while (topics->count > before && !fetch.history);
    caller_close(caller);
}

static void fetch_versions(struct caller *caller, uint32_t node, struct fetched_topics *topics)
{
    const struct topic_fetch fetch = {.selector = span_text(STEADY_WRITER_LASTING "/**"),
                                      .without_values = true};
    fetch_topics(caller, node, fetch, topics);
}

/* Returns how many of the wanted topics the node lacks, or else has in an older version. */
static uint32_t count_outdated(struct check_transfers *check, uint32_t node)
{
    uint32_t outdated = 0;
    fetch_versions(&check->caller, node, &check->found);
    if (check->found.count < check->wanted.count)
        return check->wanted.count - check->found.count;
    for (uint32_t i = 0; i < check->wanted.count; i++)
        outdated +=
            topic_version_compare(&check->found.versions[i], &check->wanted.versions[i]) < 0;
    return outdated;
}

void check_transfers_await(struct check_transfers *check, uint32_t node)
{
    struct world *world = check->caller.world;
    const struct world_node *n = &world->nodes[node];
    uint64_t began_ns = world->now_ns, limit_ms = bound_ms(check, node);
    uint64_t end_ns = began_ns + limit_ms * MS_NS;
    fetch_versions(&check->caller, check->reference, &check->wanted);
    while (!n->is_ready && !world_has_failed(world)) {
        if (world->now_ns > end_ns)
            world_fail(world, "transfers", "%s is not ready after %" PRIu64 " ms", n->name,
                       limit_ms);
        world_run_ms(world, 1);
    }
    while (!world_has_failed(world)) {
        uint32_t outdated = count_outdated(check, node);
        if (outdated == 0)
            break;
        if (check->found.count < check->wanted.count)
            world_fail(world, "transferred", "%s is ready, but lacks %u of %u topics", n->name,
                       outdated, check->wanted.count);
        else if (world->now_ns > end_ns)
            world_fail(world, "transfers", "%s has %u outdated topics after %" PRIu64 " ms",
                       n->name, outdated, limit_ms);
        world_run_ms(world, POLL_MS);
    }
    world_note(world, "transfer: %s took %" PRIu64 " of %" PRIu64 " ms", n->name,
               (world->now_ns - began_ns) / MS_NS, limit_ms);
}

/* Returns the name of a node whose rows differ from the reference's, or NULL. */
static const char *find_differing(struct check_transfers *check, struct topic_fetch fetch)
{
    struct world *world = check->caller.world;
    fetch_topics(&check->caller, check->reference, fetch, &check->wanted);
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (node == check->reference || !world_is_running(world, node))
            continue;
        fetch_topics(&check->caller, node, fetch, &check->found);
        if (check->found.hash != check->wanted.hash)
            return world->nodes[node].name;
    }
    return NULL;
}

void check_transfers_compare(struct check_transfers *check, uint32_t node)
{
    struct world *world = check->caller.world;
    const struct topic_fetch fetches[] = {
        {.selector = span_text("v/**"), .without_values = true}, /* cheaper to wait for */
        {.selector = span_text("v/**")},
        {.selector = span_text(STEADY_WRITER_HISTORY), .history = true},
    };
    static const char *const subjects[] = {"versions", "values", "messages"};
    uint64_t end_ns = world->now_ns + bound_ms(check, node) * MS_NS;
    while (check->writer->answered < check->writer->sent && !world_has_failed(world)) {
        if (world->now_ns > end_ns)
            world_fail(world, "transfers", "a write is not answered");
        world_run_ms(world, POLL_MS);
    }
    for (size_t i = 0; i < sizeof fetches / sizeof fetches[0]; i++) {
        const char *name;
        while (!world_has_failed(world) && (name = find_differing(check, fetches[i])) != NULL) {
            if (world->now_ns > end_ns)
                world_fail(world, "transferred", "%s has other %s than %s", name, subjects[i],
                           world->nodes[check->reference].name);
            world_run_ms(world, POLL_MS);
        }
    }
}
