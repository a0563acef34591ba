/* rate_limits.c - the generic cell rate algorithm (GCRA).
 *
 * Each call advances the theoretical arrival time, tat_ns, by its share of a second. A call
 * conforms if that time is then at most one burst ahead of now.
 *
 * (L1) a session makes at most twice its limit of calls in any second, and its limit on average,
 *      apart from those that restore what it held (restoration.h)
 * (L2) a rejected call is neither charged nor executed */
#include "mesh/sessions/rate_limits.h"

#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/transport_traits.h"
#include "proto/kind.h"
#include "proto/pack.h"

#define SECOND_NS (1000 * MS_NS)

/* A client that lost its session resubscribes and re-registers all at once. Its application would
 * lose whatever is rejected then, so the burst covers the largest typical client. */
enum { SETUPS_BURST = 1000, SETUPS_BURST_S = 10 };

/* A client at four fifths of its limit regains in this time the burst that an import has taken. */
enum { REFILL_S = 5 };

/* What a message is charged for. */
struct demand {
    enum rate_count count; /* CALLS or SETUPS */
    uint32_t calls;        /* 0: exempt */
    uint64_t bytes;
};

const bool rate_limits_is_call[256] = {
    [KIND_REQUEST] = true, [KIND_COMMAND] = true,   [KIND_SET] = true,  [KIND_EMIT] = true,
    [KIND_REMOVE] = true,  [KIND_FETCH] = true,     [KIND_KEEP] = true, [KIND_REGISTER] = true,
    [KIND_LISTEN] = true,  [KIND_SUBSCRIBE] = true,
};

/* An update of `occupied` has no answer, so a client could not repeat one that was refused, and its
 * worker would count as busy for good. */
static bool is_update(const struct message *message)
{
    struct registration registration;
    return schema_decode(&registration_schema, message->fields, &registration) == ERROR_OK &&
           registration.is_update && registration.kind == HANDLER_REQUEST;
}

static struct demand demand_of(const struct message *message)
{
    unsigned kind = message->kind;
    bool is_setup = kind == KIND_REGISTER || kind == KIND_LISTEN || kind == KIND_SUBSCRIBE;
    if (kind == KIND_REGISTER && is_update(message))
        return (struct demand){.count = RATE_SETUPS};
    return (struct demand){
        .count = is_setup ? RATE_SETUPS : RATE_CALLS,
        .calls = kind == KIND_REQUESTS ? pack_count(message) : rate_limits_is_call[kind],
        .bytes = MESSAGE_HEADER_BYTES + message->fields.bytes + message->body.bytes,
    };
}

void rate_limits_on_import(const struct sessions *sessions, struct session *session)
{
    uint64_t next_ns = sessions->context->now_ns + SECOND_NS;
    session->rate.tat_ns[RATE_CALLS] = session->rate.tat_ns[RATE_BYTES] = next_ns;
    session->rate.refilling_to_s = context_now_s(sessions->context) + REFILL_S;
}

/* Returns the time that this amount takes at that limit. */
static uint64_t cost_ns(uint64_t amount, uint32_t limit)
{
    return limit == 0 ? 0 : amount * SECOND_NS / limit;
}

/* Returns the burst tolerance: how far tat_ns may be ahead of now. */
static uint64_t burst_ns(const struct session_rate *rate, enum rate_count count)
{
    uint64_t setups_ns = cost_ns(SETUPS_BURST, rate->limit.calls);
    if (count != RATE_SETUPS)
        return SECOND_NS;
    return setups_ns > SETUPS_BURST_S * SECOND_NS ? setups_ns : SETUPS_BURST_S * SECOND_NS;
}

/* Returns when the calls conform; UINT64_MAX if they exceed a whole burst. */
static uint64_t calls_ready_ns(const struct session_rate *rate, const struct demand *demand)
{
    uint64_t calls_ns = cost_ns(demand->calls, rate->limit.calls);
    uint64_t tolerance_ns = burst_ns(rate, demand->count);
    uint64_t end_ns = rate->tat_ns[demand->count] + calls_ns;
    if (calls_ns > tolerance_ns)
        return UINT64_MAX;
    return end_ns > tolerance_ns ? end_ns - tolerance_ns : 0;
}

/* Returns when any byte allowance is available. Setups keep the burst that an import takes from
 * calls, because a record may count too few of them if it lags. */
static uint64_t bytes_ready_ns(const struct session_rate *rate, const struct demand *demand)
{
    uint64_t tat_ns = rate->limit.bytes == 0 ? 0 : rate->tat_ns[RATE_BYTES];
    uint64_t tolerance_ns = demand->count == RATE_SETUPS ? 2 * SECOND_NS : SECOND_NS;
    return tat_ns >= tolerance_ns ? tat_ns - tolerance_ns + 1 : 0;
}

static void charge_rate(struct session_rate *rate, enum rate_count count, uint64_t amount,
                        uint32_t limit, uint64_t now_ns)
{
    uint64_t *tat_ns = &rate->tat_ns[count];
    *tat_ns = (*tat_ns > now_ns ? *tat_ns : now_ns) + cost_ns(amount, limit);
}

/* Returns the limiter that delays these calls longer: the session's own, or its tenant's. */
static const struct session_rate *find_stricter(const struct session *session,
                                                const struct demand *demand)
{
    const struct session_rate *own = &session->rate, *shared = &session->quota.account->rate;
    if (shared->limit.calls == 0)
        return own;
    uint64_t shared_ns = calls_ready_ns(shared, demand);
    return shared_ns > calls_ready_ns(own, demand) && shared_ns > bytes_ready_ns(own, demand)
               ? shared
               : own;
}

/* Formats "more than 100 calls a second". */
static void format_limit(struct strbuf *text, const struct session_rate *rate, bool is_of_bytes)
{
    strbuf_start(text, "more than ");
    strbuf_add_number(text, is_of_bytes ? rate->limit.bytes : rate->limit.calls);
    strbuf_add(text, is_of_bytes ? " bytes a second" : " calls a second");
}

/* Logs that the session exceeds its limit, once per limit. */
static void log_over_limit(const struct sessions *sessions, struct session *session,
                           const struct session_rate *rate, bool is_of_bytes)
{
    struct context *context = sessions->context;
    struct strbuf why;
    if (session->is_over_rate)
        return;
    session->is_over_rate = true;
    count(context, COUNTER_sessions_over_limit);
    struct span address = properties_fixed(&session->properties, KEY_CLIENT_IP);
    format_limit(&why, rate, is_of_bytes);
    if (rate != &session->rate)
        strbuf_add(&why, " by all sessions of its tenant (quotas)");
    client_events_log(
        sessions, session, NOTICE_OVER_LIMIT,
        (uint64_t[4]){session->id.instance, session->id.serial},
        (struct span[3]){session_table_principal(session), address, strbuf_span(&why)});
}

bool rate_limits_is_paced(const struct session *session, const struct message *message)
{
    return (message->flags & MESSAGE_WANTS_ANSWER) != 0 &&
           transport_traits_of(session->transport)->closes_after_refusal;
}

enum rate_verdict rate_limits_check(struct sessions *sessions, struct session *session,
                                    const struct message *message, uint64_t until_ns)
{
    struct context *context = sessions->context;
    struct session_rate *rate = &session->rate;
    const struct demand demand = demand_of(message);
    uint64_t now_ns = context->now_ns;
    if (demand.calls == 0)
        return RATE_ACCEPT;
    if (demand.count == RATE_SETUPS && sessions_extras(session)->restoration.exempt_calls > 0) {
        session->extras->restoration.exempt_calls--;
        return RATE_ACCEPT;
    }
    struct session_rate *shared = &session->quota.account->rate;
    const struct session_rate *stricter = find_stricter(session, &demand);
    uint64_t calls_ns = calls_ready_ns(stricter, &demand),
             bytes_ns = bytes_ready_ns(stricter, &demand);
    uint64_t ready_ns = calls_ns > bytes_ns ? calls_ns : bytes_ns;
    bool is_over = ready_ns > now_ns, is_limited = !context->config->only_counts_rates;
    if (is_over)
        log_over_limit(sessions, session, stricter, bytes_ns > calls_ns);
    /* A session with handlers is not delayed, because other clients wait for its responses. After
     * an import, however, even a client far below its limit would have its first calls rejected. */
    if (is_over && is_limited && ready_ns <= until_ns &&
        (!session->has_served || context_now_s(context) < rate->refilling_to_s))
        return RATE_WAIT;
    if (is_over && demand.calls > 1)
        return RATE_SPLIT;
    uint64_t bytes = rate->now.bytes + demand.bytes;
    rate->now.bytes = bytes < UINT32_MAX ? (uint32_t)bytes : UINT32_MAX;
    if (!is_over) {
        charge_rate(rate, demand.count, demand.calls, rate->limit.calls, now_ns);
        charge_rate(rate, RATE_BYTES, demand.bytes, rate->limit.bytes, now_ns);
        charge_rate(shared, demand.count, demand.calls, shared->limit.calls, now_ns);
        return RATE_ACCEPT;
    }
    count(context, COUNTER_calls_over_limit);
    context->counters[COUNTER_quota_refusals] += is_limited && stricter == shared;
    return is_limited ? RATE_REJECT : RATE_ACCEPT;
}

enum error rate_limits_error(const struct session *session, const struct message *message)
{
    return rate_limits_is_paced(session, message) ? ERROR_NOT_READY : ERROR_LIMIT_REACHED;
}

void rate_limits_reject(struct sessions *sessions, struct session *session,
                        const struct message *message)
{
    const struct demand demand = demand_of(message);
    const struct session_rate *rate = find_stricter(session, &demand);
    enum rate_count count = demand.count;
    uint64_t now_ns = sessions->context->now_ns;
    uint64_t bytes_ns = rate->tat_ns[RATE_BYTES];
    /* By then the whole burst is available. An earlier retry would mostly be rejected again. */
    uint64_t retry_ns = rate->tat_ns[count] + SECOND_NS - burst_ns(rate, count);
    bool is_of_bytes = bytes_ns > retry_ns;
    if (is_of_bytes)
        retry_ns = bytes_ns;
    uint64_t left_ms = retry_ns > now_ns ? (retry_ns - now_ns + MS_NS - 1) / MS_NS : 1;
    struct strbuf text;
    format_limit(&text, rate, is_of_bytes);
    strbuf_add(&text, rate == &session->rate ? ", the limit of this session"
                                             : ", the quota of this session's tenant");
    strbuf_add(&text, "; try again in ");
    strbuf_add_number(&text, left_ms);
    strbuf_add(&text, " ms");
    const struct client_error error = {
        .code = (uint16_t)rate_limits_error(session, message),
        .text = strbuf_span(&text),
        .retry_after_ms = left_ms < UINT32_MAX ? (uint32_t)left_ms : UINT32_MAX,
    };
    sessions_send_error_at(sessions, session, message->correlation, &error);
}
