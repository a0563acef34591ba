#include "tests/sim/workloads/concern.h"

/* With --bursts, queues are short, and between storms slow clients on random nodes receive several
 * times what fits: updates, removals, responses or missing-topic notices. Or a handler hangs. */

#include <stdio.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/request.h"
#include "proto/topic.h"
#include "tests/sim/checkers/check_bursts.h"
#include "tests/sim/workloads/movers.h"

enum {
    QUEUE_MESSAGES = 64,
    QUEUE_BYTES = 128 * 1024,
    AWAIT_MS = 40000, /* longer than a stalled queue lasts, and than the interval of trials */
    SETTLE_MS = 2000,
    WRITES_AT_ONCE = 32,
    PATH_BYTES = 48,
};

struct bursts {
    struct check_bursts check;
    struct world *world;
    uint32_t number; /* of the burst, which has its own paths */
    uint32_t count;  /* of its items */
    uint8_t value;   /* that all its topics have; 0: they are removed */
};

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct bursts *work = calloc(1, sizeof *work);
    (void)faults;
    (void)clients;
    require(work != NULL);
    work->world = world;
    if (world->subject == SUBJECT_BURSTS) {
        world->queue_messages = QUEUE_MESSAGES;
        world->queue_bytes = QUEUE_BYTES;
        check_bursts_init(&work->check, world);
    }
    return work;
}

static void await_that(struct bursts *work, bool (*holds)(const struct bursts *), const char *claim)
{
    for (uint32_t ms = 0; !holds(work) && !world_has_failed(work->world); ms += BURST_STEP_MS) {
        if (ms >= AWAIT_MS)
            world_fail(work->world, "bursts", "after %u ms, it is not true that %s", ms, claim);
        check_bursts_run(&work->check, work->world, BURST_STEP_MS);
    }
}

static bool has_replies(const struct bursts *work)
{
    uint32_t calls = 0;
    for (uint32_t role = 0; role < BURST_ROLES; role++)
        calls += work->check.clients[role].calls;
    return calls == 0;
}

static bool has_last_values(const struct bursts *work)
{
    for (uint32_t i = 0; i < work->count; i++) {
        if (work->check.items[i].value != work->value)
            return false;
    }
    return true;
}

static bool has_outcomes(const struct bursts *work)
{
    return work->check.outcomes == work->count;
}

static bool has_notices(const struct bursts *work)
{
    return work->check.notices == work->count;
}

static bool is_user_closed(const struct bursts *work)
{
    return !work->check.clients[BURST_USER].is_open;
}

static void call_and_wait(struct bursts *work, enum burst_role role, enum kind kind,
                          const struct schema *schema, const void *fields)
{
    check_bursts_call(&work->check, work->world, role, kind, schema, fields, (struct span){0});
    await_that(work, has_replies, "every call has a reply");
}

/* Returns the path of an item, or for BURST_ITEMS_MAX the selector of all. */
static struct span path_of(const struct bursts *work, uint32_t item, char text[PATH_BYTES])
{
    if (item == BURST_ITEMS_MAX)
        snprintf(text, PATH_BYTES, "a/%u/**", work->number);
    else
        snprintf(text, PATH_BYTES, "a/%u/%u", work->number, item);
    return span_text(text);
}

static void subscribe_user(struct bursts *work, enum kind kind, uint32_t item)
{
    char text[PATH_BYTES];
    check_bursts_call(&work->check, work->world, BURST_USER, kind, &subscription_schema,
                      &(struct subscription){.selector = path_of(work, item, text)},
                      (struct span){0});
}

static void register_handler(struct bursts *work, enum burst_role role, enum handler_kind kind)
{
    call_and_wait(
        work, role, KIND_REGISTER, &registration_schema,
        &(struct registration){.kind = (uint8_t)kind, .path = span_text("a"), .is_shared = true});
}

static void set_topics(struct bursts *work)
{
    char text[PATH_BYTES];
    work->value++;
    for (uint32_t i = 0; i < work->count; i++) {
        bool is_always = work->number % 2 == 0 && i % 3 == 0; /* these bypass the batches */
        const struct topic_set set = {.path = path_of(work, i, text),
                                      .type = VALUE_BINARY,
                                      .policy =
                                          is_always ? TOPIC_POLICY_ALWAYS : TOPIC_POLICY_CONFLATE};
        check_bursts_call(&work->check, work->world, BURST_SPARE, KIND_SET, &topic_set_schema, &set,
                          span_of(&work->value, 1));
        if ((work->count - 1 - i) % WRITES_AT_ONCE == 0)
            await_that(work, has_replies, "every SET has a reply");
    }
}

/* I78 */
static void change_many_topics(struct bursts *work)
{
    struct burst_client *user = &work->check.clients[BURST_USER];
    char text[PATH_BYTES];
    subscribe_user(work, KIND_SUBSCRIBE, BURST_ITEMS_MAX);
    await_that(work, has_replies, "the subscription is confirmed");
    user->is_paused = true;
    for (uint32_t rounds = 1 + movers_draw(work->world, 4); rounds > 0; rounds--)
        set_topics(work);
    user->is_paused = false;
    await_that(work, has_last_values, "the subscriber has every last value");
    user->is_paused = user->may_close = movers_draw(work->world, 4) == 0;
    work->value = 0;
    call_and_wait(work, BURST_SPARE, KIND_REMOVE, &topic_remove_schema,
                  &(struct topic_remove){.selector = path_of(work, BURST_ITEMS_MAX, text)});
    if (user->is_paused)
        await_that(work, is_user_closed, "a subscriber that does not read is closed");
    else
        await_that(work, has_last_values, "the subscriber has every removal");
}

/* I78 */
static void request_large_responses(struct bursts *work)
{
    register_handler(work, BURST_HANDLER, HANDLER_REQUEST);
    work->check.response_bytes = BURST_RESPONSE_BYTES_MAX;
    work->check.clients[BURST_USER].is_paused = true;
    work->count = QUEUE_MESSAGES / 2 + movers_draw(work->world, QUEUE_MESSAGES / 4);
    for (uint32_t i = 0; i < work->count; i++)
        check_bursts_request(&work->check, work->world, i, 0);
    check_bursts_run(&work->check, work->world, SETTLE_MS);
    work->check.clients[BURST_USER].is_paused = false;
    await_that(work, has_outcomes, "every request has an outcome");
}

/* I79. One more subscription ends while it waits, and must not be reported. */
static void miss_many_topics(struct bursts *work)
{
    register_handler(work, BURST_HANDLER, HANDLER_MISSING_TOPIC);
    work->check.clients[BURST_HANDLER].is_paused = true;
    for (uint32_t i = 0; i <= work->count; i++)
        subscribe_user(work, KIND_SUBSCRIBE, i);
    subscribe_user(work, KIND_UNSUBSCRIBE, work->count);
    await_that(work, has_replies, "every subscription is confirmed");
    check_bursts_run(&work->check, work->world, SETTLE_MS);
    work->check.clients[BURST_HANDLER].is_paused = false;
    await_that(work, has_notices, "every missing topic is reported");
    check_bursts_run(&work->check, work->world, SETTLE_MS);
    if (work->check.items[work->count].notices > 0)
        world_fail(work->world, "bursts", "a subscription is reported long after its end");
}

static void request_once(struct bursts *work)
{
    enum { TIMEOUT_MS = 2000 };
    check_bursts_request(&work->check, work->world, work->count++, TIMEOUT_MS);
    await_that(work, has_outcomes, "every request has an outcome");
}

/* I80. The requests take less time than the first trial needs to become due. */
static void hang_handler(struct bursts *work)
{
    enum { REQUESTS = 16, PAUSE_MS = 200 };
    struct burst_client *handler = &work->check.clients[BURST_HANDLER];
    register_handler(work, BURST_HANDLER, HANDLER_REQUEST);
    register_handler(work, BURST_SPARE, HANDLER_REQUEST);
    handler->is_hung = true;
    for (work->count = 0; work->count < REQUESTS;)
        request_once(work);
    if (work->check.successes < REQUESTS - 1)
        world_fail(work->world, "bursts", "a hung handler took %u of %d requests",
                   REQUESTS - work->check.successes, REQUESTS);
    handler->is_hung = false;
    for (uint32_t ms = 0; handler->handled == 0 && ms < AWAIT_MS; ms += PAUSE_MS) {
        request_once(work);
        check_bursts_run(&work->check, work->world, PAUSE_MS);
    }
    if (handler->handled == 0)
        world_fail(work->world, "bursts", "a handler that has recovered is never tried again");
}

static void probe(void *state, struct world *world)
{
    static void (*const kinds[])(struct bursts *) = {change_many_topics, request_large_responses,
                                                     miss_many_topics, hang_handler};
    struct bursts *work = state;
    if (world_has_failed(world))
        return;
    work->number++;
    work->value = 0;
    work->count = 3 * QUEUE_MESSAGES + movers_draw(world, BURST_ITEMS_MAX - 3 * QUEUE_MESSAGES);
    check_bursts_open(&work->check, world);
    await_that(work, has_replies, "every session is open");
    kinds[movers_draw(world, sizeof kinds / sizeof kinds[0])](work);
    check_bursts_close(&work->check, world);
    world_run_ms(world, SETTLE_MS);
}

const struct concern workload_bursts = {
    .subjects = SUBJECT_BIT(SUBJECT_BURSTS),
    .create = create,
    .destroy = free,
    .probe = probe,
};
