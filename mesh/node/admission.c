/* admission.c - the checks, in order:
 *
 *   frame --> banned? --> envelope well-formed? --> our mesh? --> for us? --> bound or bindable?
 *
 * Violations count per connection and not per sender. Without keys anyone can claim to be any
 * member, and 16 bad frames must not silence that member. A sender that reconnects starts from
 * zero, which only gets its next 16 frames read. With keys, the daemon lets a connection name only
 * the owner of its key.
 *
 * (A1) a binding is found by its connection in `by_connection`, or it is in the free list */
#include "mesh/node/admission.h"

#include "mesh/base/hashmap.h"

enum {
    /* gossip and forward, twice each until a broken connection is noticed */
    BINDINGS_PER_PEER = 4,
    PEERS_SPARE = 64,
    SOURCES = 1024, /* addresses for which the time of the last notice is kept */
};

#define BINDING_NONE HASHMAP_NONE

/* A superseded connection is banned for ever, so that other frames need no further check. */
#define SUPERSEDED_NS UINT64_MAX

/* Until when further notices are suppressed. */
struct source {
    uint64_t bad_until_ns;        /* for bad frames */
    uint64_t ban_notice_until_ns; /* for banned connections */
};

/* A connection and the instance that sends on it. */
struct binding {
    uint64_t instance; /* 0: the binding is free */
    enum channel channel;
    uint32_t connection;
    struct source *source;
    uint64_t violation_ns[ADMISSION_VIOLATIONS_MAX]; /* ring of the latest */
    uint64_t violations;                             /* since the last ban */
    uint64_t banned_until_ns;
    uint32_t next_free;
};

struct admission {
    struct context *context;
    struct hashmap by_connection; /* (channel, connection) -> binding */
    struct source sources[SOURCES];
    uint32_t capacity, touched; /* bindings; those below `touched` were used at least once */
    uint32_t first_free;
    struct binding bindings[];
};

static size_t table_bytes(uint32_t capacity)
{
    return sizeof(struct admission) + capacity * sizeof(struct binding);
}

struct admission *admission_new(struct context *context)
{
    struct memory *memory = &context->memory;
    uint32_t peers = 2 * context->config->gossip.members_max + PEERS_SPARE;
    uint32_t capacity = BINDINGS_PER_PEER * peers;
    struct admission *admission = memory_new(memory, MEMORY_TABLES, table_bytes(capacity));
    if (admission == NULL)
        return NULL;
    admission->context = context;
    admission->capacity = capacity;
    admission->first_free = BINDING_NONE;
    hashmap_init_trusted(&admission->by_connection, memory, MEMORY_TABLES,
                         random_u64(&context->random));
    return admission;
}

void admission_destroy(struct admission **admission)
{
    struct admission *gone = *admission;
    if (gone == NULL)
        return;
    hashmap_clear(&gone->by_connection);
    memory_free(&gone->context->memory, MEMORY_TABLES, gone, table_bytes(gone->capacity));
    *admission = NULL;
}

static struct hashmap_key connection_key(enum channel channel, uint32_t connection)
{
    return (struct hashmap_key){.high = channel, .low = connection};
}

static struct binding *binding_of(struct admission *admission, enum channel channel,
                                  uint32_t connection)
{
    uint32_t number = hashmap_get(&admission->by_connection, connection_key(channel, connection));
    return number == BINDING_NONE ? NULL : &admission->bindings[number];
}

static bool is_banned(const struct admission *admission, const struct binding *binding)
{
    return admission->context->now_ns < binding->banned_until_ns;
}

static void count_bad_frame(struct context *context, enum channel channel)
{
    switch (channel) {
    case CHANNEL_CLIENT:
        count(context, COUNTER_client_frames_bad);
        return;
    case CHANNEL_GOSSIP:
        count(context, COUNTER_gossip_frames_bad);
        return;
    case CHANNEL_FORWARD:
        count(context, COUNTER_forward_frames_bad);
        return;
    }
}

/* Returns the host of host:port. A source is a machine, whatever its port. */
static struct span host_of(struct span address)
{
    size_t bytes = address.bytes;
    while (bytes > 0 && address.data[bytes - 1] != ':')
        bytes--;
    return bytes == 0 ? address : span_of(address.data, bytes - 1);
}

/* Returns the entry of a source. Sources that share an entry share its suppression, so a flood from
 * many addresses causes at most SOURCES notices per minute. */
static struct source *source_of(struct admission *admission, struct span address)
{
    struct hashmap_key key = hashmap_key_of_bytes(&admission->by_connection, host_of(address));
    return &admission->sources[key.high % SOURCES];
}

/* Returns whether a notice may be logged now, and starts the suppression interval. */
static bool may_log(const struct admission *admission, uint64_t *quiet_until_ns)
{
    uint64_t now_ns = admission->context->now_ns;
    if (now_ns < *quiet_until_ns)
        return false;
    *quiet_until_ns = now_ns + ADMISSION_NOTICE_MS * MS_NS;
    return true;
}

static void report_bad_frame(struct admission *admission, enum channel channel, struct span address)
{
    count_bad_frame(admission->context, channel);
    if (may_log(admission, &source_of(admission, address)->bad_until_ns)) {
        outbox_notice(admission->context->outbox, NOTICE_BAD_FRAME, (uint64_t[4]){channel},
                      (struct span[3]){address});
    }
}

static void record_violation(struct admission *admission, struct binding *binding)
{
    uint64_t now_ns = admission->context->now_ns;
    binding->violation_ns[binding->violations++ % ADMISSION_VIOLATIONS_MAX] = now_ns;
    if (binding->violations < ADMISSION_VIOLATIONS_MAX || is_banned(admission, binding))
        return;
    uint64_t oldest_ns = binding->violation_ns[binding->violations % ADMISSION_VIOLATIONS_MAX];
    if (now_ns - oldest_ns > ADMISSION_VIOLATION_WINDOW_MS * MS_NS)
        return;
    binding->violations = 0;
    binding->banned_until_ns = now_ns + ADMISSION_BAN_MS * MS_NS;
    if (may_log(admission, &binding->source->ban_notice_until_ns))
        outbox_notice(admission->context->outbox, NOTICE_PEER_STRUCK,
                      (uint64_t[4]){binding->instance}, NULL);
}

void admission_record_violation(struct admission *admission, enum channel channel,
                                uint32_t connection)
{
    count(admission->context, COUNTER_peer_strikes);
    struct binding *binding = binding_of(admission, channel, connection);
    if (binding != NULL)
        record_violation(admission, binding);
}

void admission_bad_frame(struct admission *admission, enum channel channel, uint32_t connection,
                         struct span address)
{
    report_bad_frame(admission, channel, address);
    if (binding_of(admission, channel, connection) != NULL)
        admission_record_violation(admission, channel, connection);
}

/* Binds the connection to the sender. Returns false if the table is full. */
static bool bind_sender(struct admission *admission, enum channel channel, uint32_t connection,
                        struct span address, uint64_t sender)
{
    bool is_untouched = admission->first_free == BINDING_NONE;
    uint32_t number = is_untouched ? admission->touched : admission->first_free;
    if (number == admission->capacity ||
        !hashmap_put(&admission->by_connection, connection_key(channel, connection), number))
        return false;
    struct binding *binding = &admission->bindings[number];
    if (is_untouched)
        admission->touched++;
    else
        admission->first_free = binding->next_free;
    *binding = (struct binding){.instance = sender,
                                .channel = channel,
                                .connection = connection,
                                .source = source_of(admission, address)};
    return true;
}

/* Checks the sender of a well-formed frame for this mesh and this node. */
static enum admission_verdict check_sender(struct admission *admission, enum channel channel,
                                           uint32_t connection, struct span address,
                                           uint64_t sender, const struct binding *binding)
{
    if (binding == NULL) {
        bool has_other =
            channel == CHANNEL_FORWARD && admission_has_forward_connection(admission, sender);
        if (!bind_sender(admission, channel, connection, address, sender))
            return ADMISSION_FULL;
        return has_other ? ADMISSION_RECONNECTED : ADMISSION_ACCEPTED;
    }
    if (binding->instance == sender)
        return ADMISSION_ACCEPTED;
    admission_record_violation(admission, channel, connection);
    return ADMISSION_IMPOSTOR;
}

enum admission_verdict admission_check(struct admission *admission, enum channel channel,
                                       uint32_t connection, struct span address,
                                       struct reader *frame, struct envelope *envelope)
{
    struct context *context = admission->context;
    const struct binding *binding = binding_of(admission, channel, connection);
    if (binding != NULL && is_banned(admission, binding)) {
        bool is_superseded = binding->banned_until_ns == SUPERSEDED_NS;
        count(context, is_superseded ? COUNTER_frames_superseded : COUNTER_peer_frames_struck);
        return is_superseded ? ADMISSION_SUPERSEDED : ADMISSION_BANNED;
    }
    enum error error = envelope_decode(frame, channel, envelope);
    if (error == ERROR_VERSION_MISMATCH)
        return ADMISSION_OTHER_VERSION;
    if (error != ERROR_OK || envelope->sender == 0) {
        admission_bad_frame(admission, channel, connection, address);
        return ADMISSION_BAD;
    }
    if (envelope->mesh != context->mesh_hash) {
        count(context, COUNTER_frames_wrong_mesh);
        return ADMISSION_WRONG_MESH;
    }
    bool may_be_join = envelope->receiver == 0 && channel == CHANNEL_GOSSIP;
    if (envelope->receiver != context->instance && !may_be_join) {
        count(context, COUNTER_frames_not_ours);
        return ADMISSION_NOT_OURS;
    }
    return check_sender(admission, channel, connection, address, envelope->sender, binding);
}

/* Connections are ordered by number, since the first frame of an old one may also come late. */
void admission_supersede(struct admission *admission, uint64_t instance)
{
    struct binding *latest = NULL;
    for (uint32_t i = 0; i < admission->touched; i++) {
        struct binding *binding = &admission->bindings[i], *earlier = binding;
        if (binding->instance != instance || binding->channel != CHANNEL_FORWARD)
            continue;
        if (latest == NULL || binding->connection - latest->connection <= INT32_MAX) {
            earlier = latest;
            latest = binding;
        }
        if (earlier != NULL)
            earlier->banned_until_ns = SUPERSEDED_NS;
    }
}

bool admission_drop_if_superseded(struct admission *admission, uint32_t connection)
{
    const struct binding *binding = binding_of(admission, CHANNEL_FORWARD, connection);
    if (binding == NULL || binding->banned_until_ns != SUPERSEDED_NS)
        return false;
    count(admission->context, COUNTER_frames_superseded);
    return true;
}

bool admission_has_forward_connection(const struct admission *admission, uint64_t instance)
{
    for (uint32_t i = 0; i < admission->touched; i++) {
        const struct binding *binding = &admission->bindings[i];
        if (binding->instance == instance && binding->channel == CHANNEL_FORWARD)
            return true;
    }
    return false;
}

void admission_connection_lost(struct admission *admission, enum channel channel,
                               uint32_t connection)
{
    struct binding *binding = binding_of(admission, channel, connection);
    if (binding == NULL)
        return;
    hashmap_remove(&admission->by_connection, connection_key(channel, connection));
    binding->instance = 0;
    binding->next_free = admission->first_free;
    admission->first_free = (uint32_t)(binding - admission->bindings);
}
