#include "tests/sim/simulator/core.h"

/* Membership alone gets the same calls as from mesh.c and the receive files, in the same order:
 * admission, membership, then its events, which no other module needs here. */

#include <stdlib.h>

#include "mesh/membership/descriptors.h"
#include "mesh/membership/membership.h"
#include "mesh/node/admission.h"
#include "mesh/queue/scheduler.h"
#include "proto/kind.h"

/* A mesh too large for links from all to all has few at a time; tables for 10,000 would be most of
 * what a node takes. Joins at once through one seed are measured with fewer nodes than this. */
enum { LINKED_MAX = 3000, LINKED_FEW = 1000 };

struct core_store {
    struct memory memory;
    struct descriptors descriptors;
};

/* The only module of such a node, and what it needs. */
struct alone {
    struct context context;
    struct admission *admission;
    struct membership *membership;
    bool has_started, is_over;
};

struct core {
    struct mesh *mesh; /* NULL: membership alone */
    struct alone alone;
};

struct core_store *core_store_new(uint64_t salt)
{
    struct core_store *store = calloc(1, sizeof *store);
    require(store != NULL);
    store->memory.limit[MEMORY_MEMBERS] = UINT64_MAX;
    descriptors_init(&store->descriptors, &store->memory, salt);
    return store;
}

void core_store_destroy(struct core_store **store)
{
    if (*store != NULL)
        descriptors_clear(&(*store)->descriptors);
    free(*store);
    *store = NULL;
}

struct core *core_new(const struct mesh_config *config, struct core_store *store)
{
    struct core *core = calloc(1, sizeof *core);
    require(core != NULL);
    if (store == NULL) {
        core->mesh = mesh_new(config);
        require(core->mesh != NULL);
        return core;
    }
    struct alone *alone = &core->alone;
    struct mesh_config tables = *config;
    if (config->gossip.members_max > LINKED_MAX)
        tables.gossip.members_max = LINKED_FEW;
    require(context_init(&alone->context, &tables));
    alone->admission = admission_new(&alone->context);
    alone->context.config = config;
    alone->membership = membership_new_sharing(&alone->context, &store->descriptors);
    require(alone->admission != NULL && alone->membership != NULL);
    return core;
}

void core_destroy(struct core **core)
{
    struct core *self = *core;
    *core = NULL;
    if (self == NULL)
        return;
    if (self->mesh == NULL) {
        membership_destroy(&self->alone.membership);
        admission_destroy(&self->alone.admission);
        context_clear(&self->alone.context);
    }
    mesh_destroy(&self->mesh);
    free(self);
}

void core_acquaint(struct core *core, const struct core *other)
{
    require(core->mesh == NULL && other->mesh == NULL && !core->alone.has_started);
    membership_preload(core->alone.membership, other->alone.membership);
}

struct mesh *core_mesh(const struct core *core)
{
    return core->mesh;
}

uint64_t core_instance(const struct core *core)
{
    return core->mesh != NULL ? mesh_instance(core->mesh) : core->alone.context.instance;
}

uint64_t core_counter(const struct core *core, enum counter counter)
{
    return core->mesh != NULL ? mesh_counter(core->mesh, counter)
                              : core->alone.context.counters[counter];
}

void core_check(const struct core *core)
{
    if (core->mesh != NULL)
        mesh_check(core->mesh);
    else
        membership_check(core->alone.membership);
}

/* ---- membership alone ------------------------------------------------------------------------*/

/* Takes the events, which no other module needs. A node that has left or was refused ends here. */
static void pump(struct alone *alone)
{
    struct member_event event;
    struct mesh_output order = {.type = MESH_STOPPED, .notice.code = NOTICE_LEFT};
    while (membership_next_event(alone->membership, &event))
        continue;
    membership_publish(alone->membership, 0, 0, 0);
    if (alone->is_over ||
        (!membership_has_left(alone->membership) &&
         !membership_is_refused(alone->membership, &order.notice.code, order.notice.texts)))
        return;
    alone->is_over = true;
    outbox_action(alone->context.outbox, &order);
}

static void messages(struct alone *alone, const struct mesh_input *input,
                     const struct envelope *envelope, struct reader frame)
{
    struct message message;
    enum error error;
    while (message_next(&frame, &message, &error)) {
        bool is_addressed = envelope->receiver != 0 || message.kind == KIND_JOIN;
        if (!is_addressed || membership_receive(alone->membership, envelope, input->connection,
                                                input->address, &message) != ERROR_OK)
            admission_record_violation(alone->admission, CHANNEL_GOSSIP, input->connection);
        pump(alone);
    }
}

static void frame_arrived(struct alone *alone, const struct mesh_input *input)
{
    struct reader frame;
    struct envelope envelope;
    if (input->channel != CHANNEL_GOSSIP)
        return;
    reader_init(&frame, input->bytes);
    enum admission_verdict verdict = admission_check(
        alone->admission, CHANNEL_GOSSIP, input->connection, input->address, &frame, &envelope);
    struct reader first = frame;
    struct message message;
    enum error error;
    bool is_for_anybody = verdict == ADMISSION_OTHER_VERSION || verdict == ADMISSION_WRONG_MESH ||
                          verdict == ADMISSION_NOT_OURS;
    if (verdict == ADMISSION_ACCEPTED)
        messages(alone, input, &envelope, frame);
    else if (is_for_anybody && message_next(&first, &message, &error) && message.kind == KIND_JOIN)
        (void)membership_receive(alone->membership, &envelope, input->connection, input->address,
                                 &message);
    else if (verdict == ADMISSION_NOT_OURS)
        membership_misaddressed(alone->membership, &envelope, input->connection);
}

static void answer_arrived(struct alone *alone, const struct mesh_input *input)
{
    struct reader frame;
    struct envelope envelope;
    struct message message;
    enum error error;
    reader_init(&frame, input->bytes);
    if (envelope_decode(&frame, CHANNEL_GOSSIP, &envelope) != ERROR_OK ||
        envelope.mesh != alone->context.mesh_hash || envelope.receiver != alone->context.instance)
        return;
    while (message_next(&frame, &message, &error)) {
        (void)membership_receive_answer(alone->membership, &envelope, input->link, &message);
        pump(alone);
    }
}

static void fact_take(struct alone *alone, const struct mesh_input *input)
{
    struct links *links = alone->context.links;
    switch (input->type) {
    case MESH_FRAME:
        frame_arrived(alone, input);
        break;
    case MESH_LINK_FRAME:
        answer_arrived(alone, input);
        break;
    case MESH_CONNECTION_LOST:
        admission_connection_lost(alone->admission, input->channel, input->connection);
        break;
    case MESH_LINK_UP:
        if (links_up(links, input->link, input->channel))
            membership_link_up(alone->membership, input->link, input->channel);
        break;
    case MESH_LINK_LOST:
        if (links_lost(links, input->link, input->channel))
            membership_link_lost(alone->membership, input->link, input->channel);
        break;
    case MESH_LINK_FULL:
        links_full(links, input->link, input->channel);
        break;
    case MESH_LINK_WRITABLE:
        links_writable(links, input->link, input->channel);
        break;
    case MESH_LINK_REFUSED:
        membership_link_refused(alone->membership, input->link);
        break;
    case MESH_LINK_REJECTED:
        membership_link_rejected(alone->membership, input->link);
        break;
    case MESH_SEED_RESOLVED:
        membership_seed_resolved(alone->membership, input->seed, input->bytes);
        break;
    case MESH_DRAIN: /* it has no clients */
    case MESH_STOP:
        membership_stop(alone->membership);
        break;
    case MESH_TICK:
    case MESH_CONNECTION_REVOKED:
    case MESH_CONNECTION_FULL:
    case MESH_CONNECTION_WRITABLE:
    case MESH_COUNTED:
    case MESH_LAGGED:
    case MESH_CLIENT_EVENT:
    case MESH_PASSWORD_CHECKED:
    case MESH_TOKEN_CHECKED:
    case MESH_RECONFIGURED:
    case MESH_SHARED_VALIDATED:
    case MESH_SHARED_PERSISTED:
    case MESH_FILE_SYNCED:
        break;
    }
}

static void alone_receive(struct alone *alone, const struct mesh_input *input)
{
    struct context *context = &alone->context;
    require(input->now_ns >= context->now_ns);
    context->now_ns = input->now_ns;
    context->wall_ms = input->wall_ms;
    if (alone->is_over)
        return;
    if (!alone->has_started) {
        alone->has_started = true;
        membership_start(alone->membership);
        pump(alone);
    }
    struct deadline *due;
    while ((due = timer_wheel_next_due(context->deadlines, context->now_ns)) != NULL) {
        membership_before_timer(alone->membership, due);
        due->expire(due);
        pump(alone);
    }
    fact_take(alone, input);
    pump(alone);
}

/* ---- either ----------------------------------------------------------------------------------*/

void core_receive(struct core *core, const struct mesh_input *input)
{
    if (core->mesh != NULL)
        mesh_receive(core->mesh, input);
    else
        alone_receive(&core->alone, input);
}

bool core_next_output(struct core *core, struct mesh_output *output)
{
    if (core->mesh != NULL)
        return mesh_next_output(core->mesh, output);
    if (scheduler_next(core->alone.context.outbox, output))
        return true;
    arena_clear(&core->alone.context.scratch);
    return false;
}

void core_write_output(struct core *core, void *frame)
{
    if (core->mesh != NULL)
        mesh_write_output(core->mesh, frame);
    else
        scheduler_write(core->alone.context.outbox, frame);
}

uint64_t core_deadline_ns(const struct core *core)
{
    const struct alone *alone = &core->alone;
    if (core->mesh != NULL)
        return mesh_deadline_ns(core->mesh);
    if (!alone->has_started || outbox_has_more(alone->context.outbox))
        return alone->context.now_ns;
    return alone->is_over ? UINT64_MAX : timer_wheel_earliest_ns(alone->context.deadlines);
}
