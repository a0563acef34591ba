/* command_subscribers.c - the verdict is the first obstacle that a message would meet. */
#include "mesh/commands/command_subscribers.h"

#include "mesh/commands/session_details.h"
#include "mesh/emit/delivery/inbox_limits.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/topics/topics.h"
#include "proto/selector.h"

/* A busy subscriber always has messages in flight, but none for this long. */
enum { UNACKNOWLEDGED_MS = 5000 };

static const char *conclude(struct strbuf *detail, const char *verdict, const char *text)
{
    strbuf_add(detail, text);
    return verdict;
}

/* Returns the verdict if the inbox is an obstacle, and otherwise NULL. */
static const char *check_inbox(const struct commands *commands, const struct recipient *recipient,
                               struct strbuf *detail)
{
    const struct session *session = recipient->session;
    const struct inbox *inbox = &recipient->inbox;
    const char *limit = inbox_limits_reached(commands->emitter, recipient);
    uint32_t window = recipient_window(recipient);
    bool is_stuck = sessions_is_attached(session) && inbox->in_flight > 0 &&
                    (inbox->in_flight >= window ||
                     session_details_oldest_ms(commands, session) >= UNACKNOWLEDGED_MS);
    if (limit == NULL && !is_stuck && sessions_is_attached(session))
        return NULL;
    strbuf_add_number(detail, inbox->count);
    strbuf_add(detail, " in the inbox");
    if (is_stuck) {
        strbuf_add(detail, "; the client has not acknowledged ");
        strbuf_add_number(detail, inbox->in_flight);
        strbuf_add(detail, ", and its window is ");
        strbuf_add_number(detail, window);
    } else if (!sessions_is_attached(session)) {
        strbuf_add(detail, " until the client reconnects");
    }
    if (limit == NULL)
        return is_stuck ? "unacknowledged" : "offline";
    strbuf_add(detail, "; messages are dropped at ");
    return conclude(detail, "inbox_full", limit);
}

/* Returns the permission that a session needs for emitted messages on the path. */
static enum permission find_permission(const struct session *session, struct span path)
{
    if (emit_is_system(path))
        return PERMISSION_VIEW_SESSION;
    if (session->transport != MESH_TRANSPORT_MQTT || !emit_is_reserved(path))
        return PERMISSION_READ_TOPIC;
    return permissions_allow_somewhere(&session->permissions, PERMISSION_VIEW_MESH)
               ? PERMISSION_VIEW_MESH
               : PERMISSION_VIEW_STATS;
}

/* subscription: NULL for one to topic values. */
static const char *find_verdict(const struct subscriber_search *search,
                                const struct session *session,
                                const struct emit_subscription *subscription, struct strbuf *detail)
{
    struct sessions *sessions = search->commands->env.sessions;
    const char *verdict = NULL;
    strbuf_start(detail, "");
    enum permission needed =
        subscription == NULL ? PERMISSION_READ_TOPIC : find_permission(session, search->path);
    struct span scope = needed == PERMISSION_READ_TOPIC ? search->path : span_of(NULL, 0);
    if (!sessions_is_permitted(sessions, session, needed, scope)) {
        sessions_format_denied(sessions, session, needed, scope, detail);
        return "not_permitted";
    }
    if (subscription != NULL && subscription->is_suspended)
        return conclude(detail, "not_permitted",
                        "a member of a group needs read_topic for its whole selector");
    if (subscription != NULL && subscription->level > 0)
        verdict = check_inbox(search->commands, subscription->recipient, detail);
    if (verdict != NULL)
        return verdict;
    if (!sessions_is_attached(session))
        return conclude(detail, "offline",
                        session->terms != NULL ? "nothing is queued for a subscription with QoS 0"
                                               : "messages are queued while the client may resume");
    if (send_queue_share_left(&session->outbound, QUEUE_FOR_DEFERRABLE) == 0)
        return conclude(detail, "slow", "the client reads too slowly, and its queue is filling");
    if (subscription == NULL)
        return conclude(detail, "receives", "values and stored messages, but not emitted ones");
    if (subscription->group_bytes > 0)
        return conclude(detail, "shared", "each message goes to only one member of the group");
    return "receives";
}

/* Adds a row if the selector matches, and returns whether it does. */
static bool examine(const struct subscriber_search *search, const struct session *session,
                    const struct emit_subscription *subscription, struct trace_row row,
                    struct strbuf *others)
{
    struct strbuf detail MEMORY_UNINITIALIZED;
    if (search->includes_others) {
        strbuf_add(others, others->bytes == 0 ? "it subscribes only to " : ", ");
        strbuf_add_span(others, row.path);
    }
    if (!selector_matches(row.path, search->path))
        return false;
    if (subscription != NULL && search->path.data[0] == '$' && row.path.data[0] != '$')
        return false; /* as in MQTT, a leading wildcard skips these paths */
    if (subscription != NULL) {
        row.delivery = subscription->level;
        row.group = span_of(subscription->group, subscription->group_bytes);
    }
    row.reason = span_text(find_verdict(search, session, subscription, &detail));
    row.detail = strbuf_span(&detail);
    search->add(search->sink, &row);
    return true;
}

void command_subscribers_of_session(const struct subscriber_search *search,
                                    const struct session *session, const struct trace_row *client)
{
    const struct recipient *recipient = recipient_find(search->commands->emitter, session);
    const struct subscription_entry *entry = NULL;
    struct trace_row row = *client;
    struct strbuf others MEMORY_UNINITIALIZED;
    bool has_match = false;
    strbuf_start(&others, "");
    while (topics_next_selector(search->commands->env.topics, session, &entry, &row.path))
        has_match |= examine(search, session, NULL, row, &others);
    for (struct list_node *at = recipient == NULL ? NULL : recipient->subscriptions.first;
         at != NULL; at = at->next) {
        const struct emit_subscription *subscription =
            CONTAINER_OF(at, struct emit_subscription, of_recipient);
        row.path = emit_selector_text(subscription->selector);
        has_match |= examine(search, session, subscription, row, &others);
    }
    if (has_match || !search->includes_others)
        return;
    row.path.bytes = 0;
    row.reason = span_text("no_match");
    row.detail = others.bytes > 0 ? strbuf_span(&others) : span_text("it has no subscriptions");
    search->add(search->sink, &row);
}
