/* tracer.c - selects events, and keeps the leases of traces. */
#include "mesh/sessions/tracer.h"

#include "proto/hash.h"
#include "proto/selector.h"

enum {
    /* A filter's budget is that of one listing, so even TRACES_MAX of the worst regular expressions
     * leave the node most of its time. */
    REFILL_MS = 2000,
    SUBJECT_BYTES = 2048,
};

bool tracer_init(struct tracer *tracer, struct context *context)
{
    tracer->context = context;
    tracer->rings =
        memory_new(&context->memory, MEMORY_TABLES, TRACER_RINGS * sizeof *tracer->rings);
    tracer->history = request_history_new(context);
    return tracer->rings != NULL && tracer->history != nullptr;
}

void tracer_clear(struct tracer *tracer)
{
    require(!tracer_is_active(tracer));
    request_history_destroy(&tracer->history);
    memory_free(&tracer->context->memory, MEMORY_TABLES, tracer->rings,
                TRACER_RINGS * sizeof *tracer->rings);
}

void tracer_stop(struct tracer *tracer, struct trace *trace)
{
    timer_wheel_cancel(tracer->context->deadlines, &trace->lease);
    list_remove(&tracer->traces, &trace->link);
    filter_destroy(&trace->selection.filter);
    memory_free(&tracer->context->memory, MEMORY_TABLES, trace, sizeof *trace);
    count(tracer->context, COUNTER_traces_ended);
}

void tracer_stop_all(struct tracer *tracer)
{
    while (tracer->traces.first != NULL)
        tracer_stop(tracer, CONTAINER_OF(tracer->traces.first, struct trace, link));
}

static void expire_lease(struct deadline *due)
{
    tracer_stop(due->owner, CONTAINER_OF(due, struct trace, lease));
}

static void copy_text(struct writer *writer, struct span *text)
{
    const uint8_t *copy = writer->next;
    writer_span(writer, *text);
    text->data = copy;
}

struct trace *tracer_start(struct tracer *tracer, const struct trace_selection *selection)
{
    if (tracer->traces.count == TRACES_MAX)
        return NULL;
    struct trace *trace = memory_new(&tracer->context->memory, MEMORY_TABLES, sizeof *trace);
    if (trace == NULL)
        return NULL;
    struct writer writer;
    writer_init(&writer, trace->texts, sizeof trace->texts);
    trace->selection = *selection;
    copy_text(&writer, &trace->selection.name);
    copy_text(&writer, &trace->selection.address);
    copy_text(&writer, &trace->selection.selector);
    copy_text(&writer, &trace->selection.reason);
    copy_text(&writer, &trace->selection.trace_id);
    require(!writer.is_bad);
    trace->lease = deadline_make(expire_lease, tracer);
    list_append(&tracer->traces, &trace->link);
    count(tracer->context, COUNTER_traces_started);
    return trace;
}

void tracer_renew(struct tracer *tracer, struct trace *trace)
{
    uint64_t now_ns = tracer->context->now_ns;
    timer_wheel_set(tracer->context->deadlines, &trace->lease, now_ns + TRACE_LEASE_MS * MS_NS);
    if (now_ns < trace->refill_ns)
        return;
    filter_budget_start(&trace->selection.budget, trace->selection.budget.engine);
    trace->refill_ns = now_ns + REFILL_MS * MS_NS;
}

static bool matches_row(const struct tracer *tracer, struct trace_selection *selection,
                        const struct trace_row *row)
{
    uint64_t block[SUBJECT_BYTES / 8] = {0};
    struct strbuf id;
    strbuf_start(&id, "");
    strbuf_add_id(&id, row->session);
    const struct property properties[] = {
        {.key = span_text("$ClientIP"), .value = row->address},
        {.key = span_text("$Principal"), .value = row->principal},
        {.key = span_text("$ServerName"), .value = span_text(tracer->context->config->name)},
        {.key = span_text("$SessionId"), .value = strbuf_span(&id)},
        {.key = span_text("$Transport"), .value = row->transport},
        {.key = span_text("$Name"), .value = row->name},
    };
    size_t used = sizeof properties / sizeof properties[0] - (row->name.bytes == 0);
    size_t bytes = subject_measure(properties, used);
    if (bytes == 0 || bytes > sizeof block)
        return false;
    struct subject *subject = (void *)block;
    subject_write(subject, properties, used);
    return filter_matches(selection->filter, subject, &selection->budget);
}

bool tracer_selects_client(const struct tracer *tracer, struct trace_selection *selection,
                           const struct trace_row *row, const struct subject *subject)
{
    /* A failed handshake has only the name in the certificate, and so has the principal. */
    if (selection->name.bytes > 0 && !span_equal(selection->name, row->name) &&
        !span_equal(selection->name, row->principal) &&
        !span_equal(selection->name, row->worker_name) &&
        !span_equal(selection->name, row->worker_principal))
        return false;
    if (selection->address.bytes > 0 && !span_equal(selection->address, row->address) &&
        !span_equal(selection->address, trace_host(row->address)))
        return false;
    if (selection->filter == NULL)
        return true;
    return subject == NULL ? matches_row(tracer, selection, row)
                           : filter_matches(selection->filter, subject, &selection->budget);
}

/* A loss whose path is not known may be the one that the caller is looking for. */
static bool selects_path(struct span selector, const struct trace_row *row)
{
    struct span path;
    if (row->path.bytes == 0)
        return span_equal(row->event, span_text(TRACE_DROPPED)) ||
               span_equal(row->event, span_text(TRACE_PUBLISH_REFUSED)) ||
               span_equal(row->event, span_text(TRACE_SUBSCRIBE_REFUSED));
    return selector_parse(row->path, &path) == ERROR_OK && selector_meets(selector, path);
}

static bool selects_request(const struct trace_selection *selection, const struct trace_row *row)
{
    if (selection->request != 0 && selection->request != row->request)
        return false;
    if (selection->trace_id.bytes > 0 &&
        (row->traceparent.bytes != TRACE_PARENT_BYTES ||
         !trace_is_same_word(selection->trace_id,
                             span_of(row->traceparent.data + TRACE_ID_OFFSET, TRACE_ID_BYTES))))
        return false;
    if (!tracer_selects_only_ends(selection))
        return true;
    return row->request != 0 && row->took_us >= selection->took_us &&
           (span_equal(row->event, span_text(TRACE_CALL_FAILED)) ||
            (!selection->only_failed && span_equal(row->event, span_text(TRACE_RESPONSE))));
}

bool tracer_selects(const struct tracer *tracer, struct trace_selection *selection,
                    const struct trace_row *row, const struct subject *subject)
{
    if (!selects_request(selection, row) ||
        (selection->reason.bytes > 0 && !trace_is_same_word(selection->reason, row->reason)))
        return false;
    if (selection->selector.bytes > 0 && !selects_path(selection->selector, row))
        return false;
    return tracer_selects_client(tracer, selection, row, subject);
}

static void count_publish(const struct tracer *tracer, struct trace *trace,
                          const struct trace_row *row)
{
    const struct trace_row topic = {.event = span_text("topic"), .path = row->path};
    const struct trace_row publisher = {.event = span_text("publisher"),
                                        .session = row->session,
                                        .principal = row->principal,
                                        .name = row->name,
                                        .address = row->address};
    heavy_hitters_add(&trace->top[TOP_TOPICS], hash_fnv1a(tracer->context->instance, row->path),
                      &topic, row->bytes);
    heavy_hitters_add(&trace->top[TOP_PUBLISHERS], row->session.instance ^ row->session.serial,
                      &publisher, row->bytes);
}

static void append_event(struct tracer *tracer, struct trace *trace, struct trace_row row)
{
    if (!trace->wants_payloads) {
        row.type = 0;
        row.payload.bytes = 0;
    }
    if (trace_buffer_append(&trace->events, &row) == NULL)
        count(tracer->context, COUNTER_trace_events_lost);
}

void tracer_offer(struct tracer *tracer, const struct trace_row *row, const struct subject *subject)
{
    struct trace *trace = NULL;
    while ((trace = tracer_next(tracer, trace)) != NULL) {
        if (trace->is_top && !span_equal(row->event, span_text("publish")))
            continue;
        if (!tracer_selects(tracer, &trace->selection, row, subject)) {
            trace->skipped += trace->selection.budget.is_spent;
            continue;
        }
        trace->matched++;
        if (trace->is_top)
            count_publish(tracer, trace, row);
        else
            append_event(tracer, trace, *row);
    }
}
