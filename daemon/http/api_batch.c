/* Writes are sent in waves: runs of consecutive writes that the core cannot reorder harmfully. The
 * next wave begins when all of them have a result.
 *
 * (B1) writes to one path take effect in the batch's order, and a removal between its neighbors
 * (B2) from its start to its completion, a batch has a write in flight; so if the session ends, the
 *      batch completes through that write, with the results so far */
#include "daemon/http/api_batch.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "daemon/http/json_slice.h"
#include "daemon/http/json_write.h"
#include "proto/path.h"

enum {
    WAVE_MAX = 128, /* enough to amortize a round trip between nodes */
    /* Beyond this many calls in a session, waves have one write, so single calls still fit. */
    SESSION_SHARE = API_SESSIONS_CALLS_MAX / 2,
};

struct batch_write {
    struct api_request request; /* must be first */
    struct api_batch *batch;
    struct span path; /* canonical; empty for a removal or an invalid path */
};

struct api_batch {
    struct api_request *call;
    const struct api_request *fatal; /* a failed write after which no wave is sent */
    unsigned count, sent, in_flight;
    struct batch_write writes[];
};

/* Counts the elements of a list, up to one more than the limit. Anything else has none. */
static unsigned count_writes(struct span list)
{
    struct span element;
    unsigned count = 0;
    if (json_slice_first_char(list) != '[')
        return 0;
    while (count <= API_BATCH_WRITES_MAX && json_slice_next_element(&list, &element))
        count++;
    return count;
}

size_t api_batch_new(struct api_request *call)
{
    unsigned count = count_writes(call->params.writes);
    size_t bytes = sizeof(struct api_batch) + count * sizeof(struct batch_write);
    call->batch = calloc(1, bytes);
    if (call->batch == NULL)
        return 0;
    call->batch->call = call;
    call->batch->count = count;
    return bytes;
}

void api_batch_destroy(struct api_batch **batch)
{
    for (unsigned i = 0; *batch != NULL && i < (*batch)->count; i++) {
        struct api_request *request = &(*batch)->writes[i].request;
        api_routes_clear(&request->message);
        api_params_clear(&request->params);
        bytebuf_clear(&request->response);
    }
    free(*batch);
    *batch = NULL;
}

/* ---- parsing ---- */

/* Returns the route that a write's `op` names, or NULL. */
static const struct api_route *find_route(struct span json)
{
    static const char *const ops[] = {"set", "append", "publish", "emit", "remove"};
    struct span name, value;
    if (*json.data != '{')
        return NULL;
    while (json_slice_next_member(&json, &name, &value)) {
        if (!span_equal(name, span_text("op")) || *value.data != '"')
            continue;
        for (size_t i = 0; i < sizeof ops / sizeof ops[0]; i++) {
            if (span_equal(span_of(value.data + 1, value.bytes - 2), span_text(ops[i])))
                return api_routes_find(ops[i]);
        }
    }
    return NULL;
}

static const char *parse_write(struct batch_write *write, struct span json,
                               char errmsg[PARAMS_ERRMSG_BYTES])
{
    struct api_request *request = &write->request;
    struct api_params *params = &request->params;
    const struct api_route *route = request->route = find_route(json);
    if (route == NULL)
        return "a write must be an object whose `op` is set, append, publish, emit or remove";
    if (!api_params_read_object(params, json, route->allowed | PARAM_BIT(OP), errmsg))
        return errmsg;
    if ((params->names & route->needed) != route->needed)
        return api_params_missing(params, route->needed, errmsg);
    if (!api_params_have(params, PARAM_PATH) || path_parse(params->path, &write->path) != ERROR_OK)
        write->path = (struct span){0};
    const char *problem = route->encode(params, &request->message);
    return problem != NULL
               ? problem
               : api_sessions_validate(&request->message, CLIENT_MESSAGE_BYTES_MAX, errmsg);
}

/* Gives each SET a key of its own. The cluster does not deduplicate removals and retained messages:
 * a retry at another node would repeat them but not the SETs after them, and so undo those. A batch
 * that has any therefore gets no cluster keys. */
static void derive_cluster_keys(struct api_batch *batch)
{
    const char *key = batch->call->cluster_key;
    for (unsigned i = 0; i < batch->count; i++) {
        const struct api_request *request = &batch->writes[i].request;
        if (request->message.kind == KIND_REMOVE || request->params.retain)
            return;
    }
    for (unsigned i = 0; i < batch->count; i++) {
        struct api_request *request = &batch->writes[i].request;
        const uint8_t index[] = {(uint8_t)i, (uint8_t)(i >> 8)};
        uint8_t hash[API_CLUSTER_KEY_BYTES / 2];
        if (request->message.kind != KIND_SET)
            continue;
        crypto_generichash(hash, sizeof hash, index, sizeof index, (const uint8_t *)key,
                           API_CLUSTER_KEY_BYTES);
        sodium_bin2hex(request->cluster_key, API_CLUSTER_KEY_BYTES + 1, hash, sizeof hash);
        memcpy(request->cluster_key + API_CLUSTER_KEY_BYTES, key + API_CLUSTER_KEY_BYTES,
               API_CLUSTER_KEY_BYTES + 1); /* a guest's address */
    }
}

const char *api_batch_parse(struct api_request *call, char errmsg[PARAMS_ERRMSG_BYTES])
{
    struct api_batch *batch = call->batch;
    struct span rest = call->params.writes, json;
    char detail[PARAMS_ERRMSG_BYTES];
    if (batch->count == 0 || batch->count > API_BATCH_WRITES_MAX)
        return "writes must be a list of 1 to 1,000 objects, such as "
               "{\"op\": \"set\", \"path\": \"prices/tea\", \"value\": 4.2}";
    for (unsigned i = 0; i < batch->count && json_slice_next_element(&rest, &json); i++) {
        batch->writes[i].request.params.trace = call->params.trace;
        const char *problem = parse_write(&batch->writes[i], json, detail);
        if (problem != NULL) {
            (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES, "writes[%u]: %.480s", i, problem);
            return errmsg;
        }
    }
    if (call->cluster_key[0] != '\0')
        derive_cluster_keys(batch);
    return NULL;
}

/* ---- execution ---- */

/* Returns whether the later write must wait for the earlier one's result. The core keeps the order
 * of a session's SETs to a path and of its EMITs, but not between the two, nor with a removal. A
 * write with a cluster key may be retried, and level 0 may overtake other levels. */
static bool must_follow(const struct batch_write *later, const struct batch_write *earlier)
{
    const struct api_message *a = &earlier->request.message, *b = &later->request.message;
    if (a->kind == KIND_REMOVE || b->kind == KIND_REMOVE)
        return true;
    if (a->kind == KIND_EMIT && b->kind == KIND_EMIT)
        return b->of.emit.delivery == EMIT_AT_MOST_ONCE && a->of.emit.delivery != EMIT_AT_MOST_ONCE;
    return (a->kind != b->kind || earlier->request.cluster_key[0] != '\0') &&
           span_equal(earlier->path, later->path);
}

/* Returns the index after the next wave, which has at least one write. */
static unsigned find_wave_end(const struct api_batch *batch)
{
    unsigned calls = api_sessions_count_calls(batch->call), end = batch->sent + 1;
    for (; end < batch->count; end++) {
        unsigned size = end - batch->sent;
        if (size == WAVE_MAX || calls + size >= SESSION_SHARE)
            break;
        for (unsigned i = batch->sent; i < end; i++) {
            if (must_follow(&batch->writes[end], &batch->writes[i]))
                return end;
        }
    }
    return end;
}

/* Adds the result of a write that was not sent. */
static void add_skipped(struct bytebuf *out, const struct api_request *fatal)
{
    struct api_error error =
        api_routes_error(fatal->retry_after_ms > 0 ? ERROR_LIMIT_REACHED : ERROR_NOT_READY,
                         span_text("not executed, because an earlier write hit the rate limit or "
                                   "found the cluster unavailable"));
    error.retry_after_ms = fatal->retry_after_ms;
    api_routes_add_error(out, &error);
}

static void complete_batch(struct api_batch *batch)
{
    struct api_request *call = batch->call;
    struct bytebuf *out = &call->response;
    unsigned failed = batch->count - batch->sent;
    call->status = 200;
    call->has_not_run = true;
    bytebuf_reset(out);
    json_write_open(out, NULL, '{');
    json_write_open(out, "results", '[');
    for (unsigned i = 0; i < batch->count; i++) {
        struct api_request *write = &batch->writes[i].request;
        if (i >= batch->sent) {
            add_skipped(out, batch->fatal);
            continue;
        }
        json_write_name(out, NULL);
        failed += write->status != 200;
        call->has_not_run = call->has_not_run && write->status != 200 && write->has_not_run;
        if (write->response.has_failed)
            out->has_failed = true;
        else
            bytebuf_append(out, write->response.data, write->response.bytes - 1); /* no newline */
        bytebuf_clear(&write->response);
    }
    json_write_close(out, "]");
    json_write_number(out, "failed", failed);
    json_write_close(out, "}\n");
    api_sessions_withdraw(call);
    call->completed(call);
}

static void send_waves(struct api_batch *batch);

/* After a rate limit or a cluster failure, further writes would mostly fail too, slowly, and those
 * that succeeded would overtake the client's retry. */
static void on_write_completed(struct api_request *request)
{
    struct api_batch *batch = ((struct batch_write *)request)->batch;
    if (batch->fatal == NULL && (request->retry_after_ms > 0 || request->status >= 502))
        batch->fatal = request;
    if (--batch->in_flight == 0)
        send_waves(batch);
}

/* Sends the next wave, or completes the batch. A write can fail before it has been sent. */
static void send_waves(struct api_batch *batch)
{
    while (batch->fatal == NULL && batch->sent < batch->count) {
        unsigned end = find_wave_end(batch);
        batch->in_flight = 1; /* so that no completion reenters this function */
        while (batch->fatal == NULL && batch->sent < end) {
            struct batch_write *write = &batch->writes[batch->sent++];
            write->batch = batch;
            write->request.completed = on_write_completed;
            batch->in_flight++;
            api_sessions_send_with(&write->request, batch->call);
        }
        if (--batch->in_flight > 0)
            return;
    }
    complete_batch(batch);
}

void api_batch_start(struct api_batch *batch)
{
    send_waves(batch);
}

bool api_batch_has_started(const struct api_batch *batch)
{
    return batch != NULL && batch->sent > 0;
}
