/* context.c - creates a node's shared state and sets its memory limits. */
#include "mesh/node/context.h"

#define MEBIBYTE (UINT64_C(1) << 20)

/* Links beyond those to members: seeds are dialed by address before their nodes are known. */
enum { LINKS_SPARE = MESH_SEEDS_MAX * MESH_ADDRESSES_PER_SEED_MAX };

/* Sets the memory limits. Tables and the directory have their own limits; these are a backstop at
 * ten times what 100,000 local sessions, and 1,000,000 sessions and selectors in the mesh, need. */
static void limits_set(struct memory *memory, const struct mesh_config *config)
{
    memory->limit[MEMORY_TABLES] = 4096 * MEBIBYTE;
    memory->limit[MEMORY_QUEUES] = config->queue_memory_max;
    memory->limit[MEMORY_PROPERTIES] = config->property_memory_max / 2 * 3; /* session_capacity.h */
    memory->limit[MEMORY_DIRECTORY] = 16384 * MEBIBYTE;
    memory->limit[MEMORY_TOPICS] = UINT64_MAX; /* topic_quota.h enforces the limit */
    memory->limit[MEMORY_REPLICAS] = config->copies_memory_max;
    memory->limit[MEMORY_INBOXES] = UINT64_MAX;       /* mesh/emit enforces the limits */
    memory->limit[MEMORY_SUBSCRIPTIONS] = UINT64_MAX; /* see subscription_limits.h */
    memory->limit[MEMORY_MEMBERS] = 512 * MEBIBYTE;
}

/* Draws this node's instance. 0 means "not known" in frames and tables. */
static uint64_t instance_draw(const uint8_t seed[MESH_SEED_BYTES])
{
    struct random random;
    random_init(&random, seed, CONTEXT_STREAM_INSTANCE);
    uint64_t instance;
    do {
        instance = random_u64(&random);
    } while (instance == 0);
    return instance;
}

bool context_init(struct context *context, const struct mesh_config *config)
{
    context->config = config;
    context->instance = instance_draw(config->random_seed);
    context->mesh_hash = envelope_mesh_name_hash(span_text(config->cluster));
    limits_set(&context->memory, config);
    features_init(&context->features, &context->memory, context->instance);
    arena_init(&context->scratch, &context->memory);
    random_init(&context->random, config->random_seed, CONTEXT_STREAM_CORE);
    context->deadlines = memory_new(&context->memory, MEMORY_TABLES, timer_wheel_bytes());
    context->outbox = outbox_new(&context->memory, config->sessions_max + SPARE_SLOTS);
    if (context->deadlines != NULL)
        timer_wheel_init(context->deadlines, 0);
    if (context->outbox != NULL)
        context->links = links_new(context, config->gossip.members_max + LINKS_SPARE);
    if (context->deadlines != NULL && context->links != NULL)
        return true;
    context_clear(context);
    return false;
}

void context_clear(struct context *context)
{
    disk_sync_clear(context);
    features_clear(&context->features);
    arena_clear(&context->scratch);
    if (context->links != NULL)
        links_destroy(&context->links);
    outbox_destroy(&context->outbox);
    memory_free(&context->memory, MEMORY_TABLES, context->deadlines, timer_wheel_bytes());
    context->deadlines = NULL;
    for (enum memory_kind kind = 0; kind < MEMORY_KINDS; kind++)
        require(context->memory.used[kind] == 0);
}
