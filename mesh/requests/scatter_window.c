/* scatter_window.c - applies flow control to requests to filters. `window` limits the outstanding
 * sessions to what the caller's queue can hold, and does not advance while the queue is half full.
 * It starts small, and doubles with responses and with time, up to a quarter of the queue's
 * messages, and of its bytes by the largest response so far. The windows of one caller's requests
 * together stay within three quarters of its queue.
 *
 * Silent sessions would fill the window, and keep the request from the others. Their parts
 * therefore become overdue and leave it, although they keep their deadline. They may all time out
 * at once, so the queue gets space for as many short messages, which no window can claim. */
#include "mesh/requests/scatter_window.h"

/* Each allowance is a message to a node. Divided evenly among many nodes, a window would cost one
 * for almost every session, so the nodes take turns to receive at least this many. */
enum { ALLOWANCE_MIN = 16 };

/* What all requests of one caller are owed. */
struct claims {
    uint64_t messages, bytes; /* inside the windows of the other requests, and their RESPONSEs */
    uint32_t outside;         /* overdue and followed parts */
};

static struct claims sum_claims(const struct requests *requests, const struct scatter *scatter)
{
    const struct scatter *other = NULL;
    struct claims claims = {0};
    while ((other = scatter_table_next_of(requests, scatter->requester, other)) != NULL) {
        uint64_t inside = other->outstanding - other->overdue;
        claims.outside += other->overdue + other->followed.open;
        if (other == scatter)
            continue;
        claims.messages += inside + 1;
        claims.bytes += inside * other->largest_bytes;
    }
    return claims;
}

void scatter_window_reserve(struct requests *requests, const struct scatter *scatter)
{
    uint32_t extra = sum_claims(requests, scatter).outside * 16 / QUEUE_FOR_REQUESTS;
    send_queue_raise_limits(&sessions_at(requests->env.sessions, scatter->requester)->outbound,
                            requests->env.context->config->session_queue_messages + extra, 0);
}

void scatter_window_age(struct requests *requests, struct scatter *scatter)
{
    struct context *context = requests->env.context;
    struct scatter_node *part = NULL;
    bool is_limited = false;
    if (context->now_ns < scatter->aged_ns + SCATTER_OVERDUE_MS * MS_NS)
        return;
    uint32_t outside = sum_claims(requests, scatter).outside;
    uint32_t limit = scatter_table_overdue_max(context->config);
    scatter->aged_ns = context->now_ns;
    while ((part = reply_tracker_next(&scatter->replies, part)) != NULL) {
        for (; part->tracked.state == REPLY_RECEIVED && part->aged < part->aging; part->aged++) {
            if ((part->received[part->aged / 8] >> part->aged % 8 & 1) != 0)
                continue;
            is_limited = outside++ >= limit;
            if (is_limited)
                break;
            part->overdue++;
            scatter->overdue++;
            count(context, COUNTER_parts_overdue);
        }
        part->aging = part->allowed;
    }
    scatter_window_reserve(requests, scatter);
    if (is_limited && scatter->allowed < scatter->sent)
        scatter_table_report_limit(
            requests, sessions_at(requests->env.sessions, scatter->requester),
            span_text("so many sessions do not answer its filter requests that the others must "
                      "wait (requests.in_flight, sessions.queue_bytes)"));
}

/* Returns how much of one of the queue's limits a request may claim: half of the share for parts,
 * and no more than is left of the share for requests. */
static uint64_t claimable(size_t limit, uint64_t claimed)
{
    uint64_t own = send_queue_share(limit, QUEUE_FOR_DEFERRABLE) / 2;
    uint64_t all = send_queue_share(limit, QUEUE_FOR_REQUESTS);
    return claimed + own <= all ? own : claimed < all ? all - claimed : 0;
}

/* Returns the largest window that the queue allows beside the caller's other requests. */
static uint32_t window_max(const struct requests *requests, const struct scatter *scatter,
                           const struct send_queue *queue)
{
    struct claims claims = sum_claims(requests, scatter);
    uint64_t bytes = queue->bytes + claims.bytes + (uint64_t)claims.outside * SCATTER_PART_BYTES;
    uint64_t by_bytes = claimable(queue->bytes_max, bytes) / scatter->largest_bytes;
    uint64_t by_messages = claimable(requests->env.context->config->session_queue_messages,
                                     queue->messages + claims.messages);
    uint64_t limit = by_bytes < by_messages ? by_bytes : by_messages;
    return limit == 0 ? 1 : (uint32_t)limit;
}

/* Sends a node its allowance of sessions. Returns false if the message could not be sent. */
static bool allow_node(struct requests *requests, const struct scatter *scatter, uint64_t instance,
                       uint32_t allowed)
{
    const struct node *node = peers_find(requests->env.peers, instance);
    struct spread spread = {.allowed = allowed};
    struct outgoing message = {
        .kind = KIND_SPREAD,
        .correlation = scatter_table_number(scatter),
        .schema = &spread_schema,
        .fields = &spread,
    };
    return peers_send(requests->env.peers, node, &message);
}

/* Divides `space` among the nodes with unsent sessions. *here receives this node's allowance. */
static void distribute_window(struct requests *requests, struct scatter *scatter, uint32_t space,
                              uint32_t *here)
{
    struct scatter_node *parts = (struct scatter_node *)scatter->replies.nodes;
    uint32_t waiting = 0, nodes = scatter->replies.count;
    for (uint32_t i = 0; i < nodes; i++)
        waiting += parts[i].tracked.state == REPLY_RECEIVED && parts[i].allowed < parts[i].sent;
    uint32_t each =
        waiting == 0 || space < waiting * ALLOWANCE_MIN ? ALLOWANCE_MIN : space / waiting;
    for (uint32_t i = 0; i < nodes && space > 0; i++) {
        struct scatter_node *part = &parts[scatter->next_node];
        scatter->next_node = (scatter->next_node + 1) % nodes;
        uint32_t more = part->tracked.state == REPLY_RECEIVED ? part->sent - part->allowed : 0;
        more = more < each ? more : each;
        more = more < space ? more : space;
        bool is_here = part->tracked.instance == requests->env.context->instance;
        if (more == 0 || (!is_here && !allow_node(requests, scatter, part->tracked.instance,
                                                  part->allowed + more)))
            continue;
        part->allowed += more;
        scatter->allowed += more;
        scatter->outstanding += more;
        space -= more;
        if (is_here)
            *here = part->allowed;
    }
}

bool scatter_window_is_open(const struct requests *requests, const struct scatter *scatter)
{
    const struct send_queue *queue =
        &sessions_at(requests->env.sessions, scatter->requester)->outbound;
    return send_queue_share_left(queue, QUEUE_FOR_DEFERRABLE) > 0 &&
           queue->messages < requests->env.context->config->session_queue_messages / 2;
}

uint32_t scatter_window_advance(struct requests *requests, struct scatter *scatter)
{
    const struct send_queue *queue =
        &sessions_at(requests->env.sessions, scatter->requester)->outbound;
    uint32_t here = 0, inside = scatter->outstanding - scatter->overdue;
    if (!scatter_window_is_open(requests, scatter))
        return 0;
    uint32_t limit = window_max(requests, scatter, queue);
    scatter->window = scatter->window > limit / 2 ? limit : 2 * scatter->window;
    if (inside < scatter->window)
        distribute_window(requests, scatter, scatter->window - inside, &here);
    return here;
}
