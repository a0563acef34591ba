/* scatter_table.c - stores this node's requests to filters, and enforces their limits. A request
 * lasts as long as its slowest recipient, so one silent client keeps all of a caller's requests
 * open until their deadlines. Such a request holds little more than its waiting parts, and the
 * limits therefore follow requests.in_flight.
 *
 * (P1) for each node: sent = answered + failed + returned + those without an outcome */
#include "mesh/requests/scatter_table.h"

#include "mesh/sessions/quotas.h"
#include "mesh/sessions/session_table.h"

enum {
    PER_NODE_MIN = 256,
    PER_SESSION_MIN = 16,
    PER_SESSION_MAX = 4096, /* each of its calls searches them */
};

static uint32_t smaller(uint64_t a, uint64_t b)
{
    return (uint32_t)(a < b ? a : b);
}

uint32_t scatter_table_capacity(const struct mesh_config *config)
{
    uint32_t capacity = config->requests_in_flight_max / 16;
    return capacity > PER_NODE_MIN ? capacity : PER_NODE_MIN;
}

/* The rest of the table is for responsive sessions. All timeouts must fit into the queue. */
uint32_t scatter_table_overdue_max(const struct mesh_config *config)
{
    return smaller(config->requests_in_flight_max - config->requests_in_flight_max / 4,
                   config->session_queue_bytes / 2 / SCATTER_PART_BYTES);
}

static size_t heads_bytes(const struct requests *requests)
{
    return sessions_capacity(requests->env.sessions) * sizeof *requests->first_scatter;
}

bool scatter_table_init(struct requests *requests)
{
    struct context *context = requests->env.context;
    requests->scatters = records_new(&context->memory, sizeof(struct scatter),
                                     scatter_table_capacity(context->config));
    requests->first_scatter = memory_new(&context->memory, MEMORY_TABLES, heads_bytes(requests));
    return requests->scatters != NULL && requests->first_scatter != NULL;
}

static size_t bitmap_bytes(uint32_t sessions)
{
    return (sessions + 7) / 8;
}

static struct scatter *scatter_at(const struct requests *requests, uint32_t link)
{
    return records_at(requests->scatters, link - 1);
}

void scatter_table_release(struct requests *requests, struct scatter *scatter)
{
    struct memory *memory = &requests->env.context->memory;
    const struct scatter_node *part = NULL;
    uint32_t *link = &requests->first_scatter[scatter->requester];
    while (scatter_at(requests, *link) != scatter)
        link = &scatter_at(requests, *link)->next_of_caller;
    *link = scatter->next_of_caller;
    timer_wheel_cancel(requests->env.context->deadlines, &scatter->deadline);
    while ((part = reply_tracker_next(&scatter->replies, part)) != NULL) {
        memory_free(memory, MEMORY_QUEUES, part->received, bitmap_bytes(part->sent));
        memory_free(memory, MEMORY_QUEUES, part->refusal, SCATTER_REFUSAL_BYTES);
    }
    requests->scatter_bytes -= scatter->content_bytes;
    memory_free(memory, MEMORY_QUEUES, scatter->content, scatter->content_bytes);
    session_match_clear(&requests->env, &scatter->movers);
    hashmap_clear(&scatter->mover_flags);
    scatter_unreached_destroy(requests, &scatter->unreached);
    reply_tracker_clear(&scatter->replies, memory);
    records_release(requests->scatters, scatter);
    part_names_release(&requests->recent.names);
}

void scatter_table_clear(struct requests *requests)
{
    struct scatter *scatter = NULL;
    while (requests->scatters != NULL &&
           (scatter = records_next(requests->scatters, scatter)) != NULL)
        scatter_table_release(requests, scatter);
    records_destroy(&requests->scatters);
    memory_free(&requests->env.context->memory, MEMORY_TABLES, requests->first_scatter,
                heads_bytes(requests));
}

struct scatter *scatter_table_next_of(const struct requests *requests, uint32_t requester,
                                      const struct scatter *after)
{
    uint32_t link = after == NULL ? requests->first_scatter[requester] : after->next_of_caller;
    return link == 0 ? NULL : scatter_at(requests, link);
}

uint32_t scatter_table_count_of(const struct requests *requests, uint32_t requester)
{
    const struct scatter *scatter = NULL;
    uint32_t held = 0;
    while ((scatter = scatter_table_next_of(requests, requester, scatter)) != NULL)
        held++;
    return held;
}

struct scatter *scatter_table_find(const struct requests *requests, uint32_t requester,
                                   uint64_t correlation, uint32_t count)
{
    struct scatter *scatter = NULL;
    while ((scatter = scatter_table_next_of(requests, requester, scatter)) != NULL) {
        if (scatter->correlation - correlation < count)
            return scatter;
    }
    return NULL;
}

/* Returns the limit that keeps the session from another request, or NULL. A request that has not
 * reached all its sessions yet also holds their IDs and its value, on every node. */
static const char *find_session_limit(const struct requests *requests, uint32_t requester)
{
    const struct context *context = requests->env.context;
    const struct mesh_config *config = context->config;
    const struct scatter *scatter = NULL;
    uint64_t held = 0, waiting = 0, unsent = 0, unsent_bytes = 0;
    while ((scatter = scatter_table_next_of(requests, requester, scatter)) != NULL) {
        held++;
        waiting += scatter->overdue + scatter->followed.open;
        if (scatter->phase == SCATTER_SENDING && scatter->allowed == scatter->sent)
            continue;
        unsent++;
        unsent_bytes += scatter->value_bytes + scatter->sent * sizeof(struct session_id);
    }
    if (held < PER_SESSION_MIN)
        return NULL;
    if (held >= smaller(config->requests_in_flight_max / 64, PER_SESSION_MAX) ||
        held >= config->session_queue_messages / 8)
        return "too many filter requests are in flight for this session (requests.in_flight, "
               "sessions.queue_messages)";
    if (waiting >= scatter_table_overdue_max(config))
        return "this session's filter requests wait for too many responses (requests.in_flight, "
               "sessions.queue_bytes); use a shorter timeout";
    if (unsent >= PER_SESSION_MIN && unsent_bytes >= config->session_queue_bytes)
        return "too many of this session's filter requests are still being sent "
               "(sessions.queue_bytes)";
    return NULL;
}

static uint32_t count_scatters(const void *owner, const struct session *session)
{
    return scatter_table_count_of(owner, session->slot);
}

/* Copies the path, and the rest if there is space, for sessions that must be followed. */
static bool copy_content(struct requests *requests, struct scatter *scatter,
                         const struct payload *payload)
{
    struct memory *memory = &requests->env.context->memory;
    size_t bytes = payload->path.bytes + scatter->value_bytes;
    scatter->has_copy =
        requests->scatter_bytes + bytes <= memory->limit[MEMORY_QUEUES] / INFLIGHT_COPIES_SHARE;
    scatter->content_bytes = scatter->has_copy ? bytes : payload->path.bytes;
    requests->scatter_bytes += scatter->content_bytes;
    scatter->content = memory_new(memory, MEMORY_QUEUES, scatter->content_bytes);
    if (scatter->content == NULL)
        return false;
    scatter->payload = payload_copy(
        scatter->has_copy ? payload : &(struct payload){.path = payload->path}, scatter->content);
    return true;
}

struct scatter *scatter_table_alloc(struct requests *requests, const struct session *session,
                                    uint64_t correlation, const struct payload *payload,
                                    const char **errmsg)
{
    struct context *context = requests->env.context;
    const struct quota_share share = {QUOTA_TABLE_SCATTERS, records_count(requests->scatters),
                                      scatter_table_capacity(context->config), count_scatters,
                                      requests};
    if ((*errmsg = find_session_limit(requests, session->slot)) != NULL)
        return NULL;
    *errmsg = "too many filter requests are in flight on this node, or for this tenant "
              "(requests.in_flight)";
    struct scatter *scatter =
        quotas_take_share(context, session, &share, 1) ? records_take(requests->scatters) : NULL;
    if (scatter == NULL)
        return NULL;
    part_names_retain(&requests->recent.names);
    *scatter = (struct scatter){
        .record = scatter->record,
        .follows = FOLLOW_ALL,
        .requester = session->slot,
        .next_of_caller = requests->first_scatter[session->slot],
        .value_bytes = payload_bytes(payload) - payload->path.bytes,
        .correlation = correlation,
        .started_ns = context->now_ns,
        .gaps = session_match_silent_node(&requests->env) != NULL ? RESULT_GAP_STRANDED : 0,
        .largest_bytes = SCATTER_PART_BYTES,
    };
    requests->first_scatter[session->slot] = scatter->record.slot + 1;
    hashmap_init_trusted(&scatter->mover_flags, &context->memory, MEMORY_QUEUES, context->instance);
    if (!copy_content(requests, scatter, payload) ||
        !scatter_unreached_new(requests, &scatter->unreached) ||
        !reply_tracker_init(&scatter->replies, requests->env.peers, NULL,
                            sizeof(struct scatter_node))) {
        *errmsg = "no memory for the filter request (memory.queues)";
        scatter_table_release(requests, scatter);
        return NULL;
    }
    struct scatter_node *part = NULL;
    while ((part = reply_tracker_next(&scatter->replies, part)) != NULL) {
        const struct node *node = peers_find(requests->env.peers, part->tracked.instance);
        part->tracked.name_bytes = node->name_bytes;
        memcpy(part->name, node->name, node->name_bytes);
    }
    return scatter;
}

void scatter_table_report_limit(struct requests *requests, const struct session *session,
                                struct span why)
{
    count(requests->env.context, COUNTER_filter_requests_limited);
    quotas_report_refusal(&requests->env.sessions->quotas, session, why);
}

bool scatter_table_set_count(struct requests *requests, struct scatter *scatter,
                             struct scatter_node *part, uint32_t sent)
{
    struct memory *memory = &requests->env.context->memory;
    uint8_t *received = sent == 0 ? NULL : memory_new(memory, MEMORY_QUEUES, bitmap_bytes(sent));
    if (sent > 0 && received == NULL)
        return false;
    memory_free(memory, MEMORY_QUEUES, part->received, bitmap_bytes(part->sent));
    scatter->sent = scatter->sent - part->sent + sent;
    part->received = received;
    part->sent = sent;
    return true;
}

void scatter_table_check(const struct requests *requests)
{
    const uint64_t *counters = requests->env.context->counters;
    uint64_t open = 0;
    const struct scatter *scatter = NULL;
    records_check(requests->scatters);
    while ((scatter = records_next(requests->scatters, scatter)) != NULL) {
        uint32_t ended = scatter->followed.answered + scatter->followed.failed;
        uint32_t sent = ended + scatter->followed.open, outstanding = 0, overdue = 0;
        const struct scatter_node *part = NULL;
        while ((part = reply_tracker_next(&scatter->replies, part)) != NULL) {
            uint32_t part_ended = scatter_table_ended(part);
            require(part_ended <= part->sent && part->allowed <= part->sent);
            sent += part->sent - part->returned;
            ended += part_ended - part->returned;
            outstanding += part->allowed > part_ended ? part->allowed - part_ended : 0;
            overdue += part->overdue;
        }
        require(sent == scatter->sent && ended == scatter->ended &&
                outstanding == scatter->outstanding);
        require(overdue == scatter->overdue && overdue <= outstanding);
        require(timer_wheel_is_set(&scatter->deadline));
        open += scatter->phase == SCATTER_SENDING ? sent - ended : 0;
    }
    require(counters[COUNTER_parts_sent] ==
            counters[COUNTER_parts_answered] + counters[COUNTER_parts_failed] + open);
}
