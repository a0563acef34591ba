/* backpressure.c - a write waits
 *
 *     while                                           for
 *     its subscribers' open batch is full             a few outbox pulls at most
 *     much is unsent to them, or many of them lag     SET_SUBSCRIBERS_MS; then queues fill, and
 *                                                     the topic's policy applies
 *     many lag on updates that cannot be conflated    SETs only: until they expire, because those
 *                                                     sessions would otherwise be closed
 *
 * A SET also waits while its session is at its limit of pending writes, because a long frame of
 * SETs is processed faster than other nodes reply. For the same reason, it waits while a view
 * change has parked many. */
#include "mesh/topics/write/backpressure.h"

#include "mesh/node/peer_clock.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/index/views.h"
#include "mesh/topics/write/pending_writes.h"
#include "mesh/write_timeouts.h"
#include "proto/path.h"

static struct batches_lag lag_of(struct topics *topics, struct span path)
{
    struct batches_lag lag = {.followers = 0};
    const struct outbox *outbox = topics->context->outbox;
    const struct subscription_node *found =
        subscription_index_of_path(&topics->subscriptions, path);
    for (; found != NULL; found = found->trie.next)
        fanout_add_lag(outbox, &found->groups, found->listed != NULL, &lag);
    return lag;
}

bool backpressure_delays_set(struct topics *topics, const struct session *session,
                             const struct message *message, uint64_t waited_ns)
{
    struct topic_set set;
    bool has_many = session != NULL && session->operations >= OPERATIONS_OF_ONE_MAX;
    has_many = has_many || (views_is_changing(topics) && sequencer_map_has_min_members(topics) &&
                            pending_writes_has_many_parked(topics));
    bool is_behind = outbox_batches(topics->context->outbox)->is_behind;
    if ((!has_many && !is_behind) ||
        schema_decode(&topic_set_schema, message->fields, &set) != ERROR_OK ||
        path_parse(set.path, &set.path) != ERROR_OK ||
        peer_clock_left_ms(topics->context, SET_BEGIN_MS, set.until_ms) == 0)
        return false;
    if (has_many) /* with a peer, every write needs an operation */
        return true;
    struct batches_lag lag = lag_of(topics, set.path);
    return lag.is_full || fanout_has_laggards(&lag) ||
           (lag.is_behind && waited_ns < SET_SUBSCRIBERS_MS * MS_NS);
}

bool backpressure_delays_entries(struct topics *topics, const struct message *message,
                                 uint64_t waited_ns)
{
    struct span run = message->body;
    struct topic_entry entry;
    enum error error;
    if (!outbox_batches(topics->context->outbox)->is_behind)
        return false;
    while (topic_entry_next(&run, &entry, &error)) {
        struct batches_lag lag = lag_of(topics, entry.path);
        if (lag.is_full || ((lag.is_behind || fanout_has_laggards(&lag)) &&
                            waited_ns < SET_SUBSCRIBERS_MS * MS_NS))
            return true;
    }
    return false;
}
