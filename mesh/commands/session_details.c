/* session_details.c - statistics are local: they restart when a session moves to another node. */
#include "mesh/commands/session_details.h"

#include "mesh/emit/delivery/inbox_limits.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/sessions/rate_limits.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/will_state.h"
#include "proto/selector.h"

enum { GRANTS_BYTES_MAX = 16 * 1024 }; /* GRANTS lists a larger record completely */

enum sort_key {
    BY_LAG,
    BY_CALLS,
    BY_INBOX,
    BY_RECEIVED,
    BY_SENT,
    BY_DROPPED,
    BY_IN_FLIGHT,
    BY_ACTIVITY,
    BY_REASON,
    SORT_KEYS
};

int session_details_sort_key(struct span key)
{
    static const char *const names[SORT_KEYS] = {"$Lag",      "$Calls",        "$Inbox",
                                                 "$Received", "$Sent",         "$Dropped",
                                                 "$InFlight", "$LastActivity", "$DisconnectReason"};
    int found = SORT_KEYS - 1;
    while (found >= 0 && !span_equal(key, span_text(names[found])))
        found--;
    return found;
}

/* Returns a number that orders names as strcmp does, from their first 12 letters. */
static uint64_t rank_name(const char *name)
{
    uint64_t rank = 0;
    for (int i = 0; i < 12; i++)
        rank = rank << 5 | (*name == '\0' ? 0 : (uint64_t)(*name++ - '_' + 1));
    return rank;
}

uint64_t session_details_metric(const struct commands *commands, const struct session *session,
                                int key)
{
    const struct recipient *recipient = recipient_find(commands->emitter, session);
    switch (key) {
    case BY_LAG: /* the delay of a disconnected session does not reflect its client's speed */
        return sessions_is_attached(session) ? send_queue_lag_ms(&session->outbound) : 0;
    case BY_CALLS:
        return rate_limits_peak(&session->rate).calls;
    case BY_INBOX:
        return recipient == NULL ? 0 : recipient->inbox.count;
    case BY_RECEIVED:
        return session->stats.received;
    case BY_SENT:
        return session->outbound.deliveries;
    case BY_DROPPED:
        return session->stats.dropped;
    case BY_IN_FLIGHT:
        return recipient == NULL ? 0 : recipient->inbox.in_flight;
    case BY_ACTIVITY:
        return session->stats.active_ms;
    default:
        return rank_name(trace_reason_name(session->stats.disconnect_reason));
    }
}

uint64_t session_details_oldest_ms(const struct commands *commands, const struct session *session)
{
    const struct recipient *recipient = recipient_find(commands->emitter, session);
    const struct inbox_entry *first =
        recipient == NULL ? NULL : inbox_at(&recipient->inbox, recipient->inbox.first);
    uint64_t lag_ms = send_queue_lag_ms(&session->outbound);
    if (first == NULL || first->message == NULL)
        return lag_ms;
    /* A message without a time came with its session, from a file or from another node. */
    uint32_t since_s =
        first->message->queued_s != 0 ? first->message->queued_s : session->stats.since_s;
    uint64_t age_ms = (uint64_t)(context_now_s(commands->env.context) - since_s) * 1000;
    return age_ms > lag_ms ? age_ms : lag_ms;
}

void session_details_add_stats(const struct commands *commands, const struct session *session,
                               struct session_row *row)
{
    const struct mesh_rate peak = rate_limits_peak(&session->rate);
    if (session->admission_threshold == 0 || peak.bytes > 0) {
        row->peak_calls = peak.calls;
        row->peak_bytes = peak.bytes;
    }
    const struct recipient *recipient = recipient_find(commands->emitter, session);
    if (recipient != NULL) {
        row->inbox_messages = recipient->inbox.count;
        row->inbox_bytes = recipient->inbox.bytes;
        row->inbox_messages_max = inbox_limits_of(commands->emitter, session).messages;
        row->inbox_bytes_max = inbox_limits_of(commands->emitter, session).bytes;
        row->is_dormant = inbox_limits_is_dormant(commands->emitter, session);
    }
    row->has_stats = true;
    row->calls = peak.calls;
    row->received = session->stats.received;
    row->sent = session->outbound.deliveries;
    row->dropped = session->stats.dropped;
    row->in_flight = (uint32_t)session_details_metric(commands, session, BY_IN_FLIGHT);
    row->active_ms = session->stats.active_ms;
    row->disconnect_reason = span_text(trace_reason_name(session->stats.disconnect_reason));
    row->oldest_ms = session_details_oldest_ms(commands, session);
}

struct grant_list {
    struct writer writer;
    uint32_t total;
};

static void add_grant(void *self, struct span name, struct span value)
{
    struct grant_list *list = self;
    const struct property grant = {.key = name, .value = value};
    list->total++;
    if (4 + schema_measure(&property_schema, &grant) <= list->writer.left)
        schema_group_encode(&property_schema, &grant, &list->writer);
}

static void add_will(const struct session_terms *terms, struct session_row *row)
{
    struct span groups = terms->will;
    struct emit will;
    enum error error;
    if (!schema_group_next(&emit_schema, &groups, &will, &error))
        return;
    row->will_path = will.path;
    row->will_delivery = will.delivery;
    row->will_retain = will.retain;
    row->will_delay_s = terms->will_delay_s;
    row->will_type = will.type;
    row->will_value = terms->will_value;
}

void session_details_add_terms(struct commands *commands, const struct session *session,
                               struct session_row *row)
{
    const struct grant_source *source = &commands->env.sessions->grant_source;
    struct span principal = session_table_principal(session);
    row->keepalive_s = session->stats.keepalive_s;
    if (will_state_of(session) != WILL_NONE)
        add_will(session->terms, row);
    uint8_t *memory = arena_new(&commands->env.context->scratch, GRANTS_BYTES_MAX);
    struct grant_list list = {.total = 0};
    if (memory == NULL || source->read == NULL || principal.bytes == 0)
        return;
    writer_init(&list.writer, memory, GRANTS_BYTES_MAX);
    (void)source->read(source->self, principal, add_grant, &list);
    row->grants = span_of(memory, GRANTS_BYTES_MAX - list.writer.left);
    row->grants_total = list.total;
}

bool session_details_may_read(const struct commands *commands, const struct session *requester,
                              struct span path)
{
    return selector_parse(path, &path) == ERROR_OK && selector_is_path(path) &&
           (emit_is_system(path) ? recipient_may_read_events(commands->emitter, requester)
                                 : sessions_is_permitted(commands->env.sessions, requester,
                                                         PERMISSION_READ_TOPIC, path));
}

void session_details_redact(struct commands *commands, const struct session *requester,
                            struct command_result *reply)
{
    struct span rows = reply->rows;
    struct session_row row;
    struct writer writer;
    enum error error;
    if (!schema_group_next(&session_row_schema, &rows, &row, &error) || row.will_type == 0 ||
        session_details_may_read(commands, requester, row.will_path))
        return;
    row.will_type = 0;
    row.will_value.bytes = 0;
    if (command_result_start_rows(commands->env.context,
                                  4 + schema_measure(&session_row_schema, &row), &writer, reply))
        schema_group_encode(&session_row_schema, &row, &writer);
}
