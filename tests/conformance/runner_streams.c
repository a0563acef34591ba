/* runner_streams.c - the streaming handlers and callers of the conformance steps. */
#include "tests/conformance/runner_streams.h"

#include <stdlib.h>
#include <string.h>

enum { HEADERS_MAX = 4 };

struct weft_serve_options runner_streams_serve_options(const cJSON *step)
{
    struct weft_serve_options options = {.is_direct = has(step, "is_direct"),
                                         .concurrency = number_of(step, "concurrency")};
    if (has(step, "share"))
        weft_set_share(&options, cJSON_GetObjectItemCaseSensitive(step, "share")->valuedouble);
    if (has(step, "version"))
        weft_set_version(&options, text_of(step, "version"));
    return options;
}

/* ---- handlers ---- */

struct production {
    struct production *next;
    struct weft_client *weft;
    uint64_t responder;
    const cJSON *answer, *piece; /* the next one; NULL: none is left */
};

static struct production *productions;

static void end_production(struct production *production, enum weft_error outcome)
{
    struct weft_response_options options = {
        .outcome = outcome, .message = outcome == WEFT_REJECTED ? "out of stock" : "no paper"};
    struct production **link = &productions;
    if (outcome != WEFT_OK)
        weft_set_app_code(&options, text_of(production->answer, "app_code"));
    (void)weft_stream_end(production->weft, production->responder, &options);
    while (*link != production)
        link = &(*link)->next;
    *link = production->next;
    free(production);
}

static const cJSON *first_piece(const cJSON *answer)
{
    return cJSON_GetObjectItemCaseSensitive(answer, "pieces")->child;
}

static void produce(struct weft_client *weft, uint64_t responder, enum weft_error error, void *user)
{
    struct production *production = user;
    const char *end = text_of(production->answer, "end");
    while (error == WEFT_OK && production->piece != nullptr) {
        const struct weft_value value = typed_value(production->piece);
        error = weft_stream_write(weft, responder, &value, produce, production);
        if (error == WEFT_OK)
            production->piece = production->piece->next;
        if (production->piece == nullptr && strcmp(end, "repeat") == 0)
            production->piece = first_piece(production->answer);
    }
    if (error == WEFT_OVERLOADED || (error == WEFT_OK && strcmp(end, "never") == 0))
        return;
    end_production(production, strcmp(end, "fail") == 0     ? WEFT_HANDLER_ERROR
                               : strcmp(end, "reject") == 0 ? WEFT_REJECTED
                                                            : WEFT_OK);
}

static void on_cancelled(struct weft_client *weft, uint64_t responder, void *)
{
    struct production *production = productions;
    while (production != nullptr &&
           (production->weft != weft || production->responder != responder))
        production = production->next;
    if (production != nullptr)
        end_production(production, WEFT_OK);
}

void runner_streams_answer(struct weft_client *weft, uint64_t responder, const cJSON *answer)
{
    struct weft_header headers[HEADERS_MAX];
    size_t count = 0;
    const cJSON *pairs = cJSON_GetObjectItemCaseSensitive(answer, "headers");
    struct production *production = malloc(sizeof *production);
    if (production == nullptr)
        abort();
    *production = (struct production){productions, weft, responder, answer, first_piece(answer)};
    productions = production;
    weft_watch_cancelled(weft, on_cancelled, nullptr);
    for (const cJSON *pair = pairs == nullptr ? nullptr : pairs->child;
         pair != nullptr && count < HEADERS_MAX; pair = pair->next)
        headers[count++] = weft_header_of(pair->child->valuestring, pair->child->next->valuestring);
    produce(weft, responder, weft_stream_set_headers(weft, responder, headers, count), production);
}

int runner_streams_count(const struct weft_client *weft)
{
    int count = 0;
    for (const struct production *each = productions; each != nullptr; each = each->next)
        count += each->weft == weft;
    return count;
}

void runner_streams_forget(const struct weft_client *weft)
{
    for (struct production **link = &productions; *link != nullptr;) {
        struct production *production = *link;
        if (weft != nullptr && production->weft != weft) {
            link = &production->next;
            continue;
        }
        *link = production->next;
        free(production);
    }
}

/* ---- callers ---- */

struct reception {
    cJSON *result;
    uint64_t take; /* 0: all */
    void (*done)(cJSON *result, void *user);
    void *user;
};

static void on_piece(struct weft_client *weft, const struct weft_piece *piece, void *user)
{
    const struct reception *reception = user;
    add_value(reception->result, &piece->value);
    cJSON_AddItemToArray(cJSON_GetObjectItem(reception->result, "pieces"),
                         cJSON_DetachItemFromObject(reception->result, "value"));
    if (piece->index + 1 == reception->take)
        (void)weft_cancel(weft, piece->stream);
}

static void on_end(struct weft_client *weft, const struct weft_stream_result *end, void *user)
{
    struct reception *reception = user;
    struct weft_rows rows = weft_received_headers(weft);
    struct weft_header header;
    cJSON *headers = cJSON_AddArrayToObject(reception->result, "headers");
    while (weft_next_header(&rows, &header)) {
        cJSON *pair = cJSON_CreateArray();
        append_text(pair, header.name);
        append_text(pair, header.value);
        cJSON_AddItemToArray(headers, pair);
    }
    bool has_left = reception->take > 0 && end->pieces == reception->take;
    if (!has_left && failed(reception->result, end->outcome, end->message))
        cJSON_AddBoolToObject(reception->result, "incomplete", end->is_incomplete);
    add_app_code(reception->result, weft);
    reception->done(reception->result, reception->user);
    free(reception);
}

void runner_streams_call(struct weft_client *weft, const cJSON *step,
                         void (*done)(cJSON *result, void *user), void *user)
{
    const struct weft_value value = value_of(step, "value");
    const struct weft_stream_options options = {
        .call = {.timeout_ms = number_of(step, "timeout_ms"),
                 .is_idempotent = has(step, "idempotent"),
                 .to = id_of(step, "to")},
        .total_timeout_ms = number_of(step, "total_timeout_ms"),
        .window_bytes = number_of(step, "window"),
    };
    struct reception *reception = malloc(sizeof *reception);
    if (reception == nullptr)
        abort();
    *reception = (struct reception){cJSON_CreateObject(), number_of(step, "take"), done, user};
    cJSON_AddArrayToObject(reception->result, "pieces");
    const struct weft_stream_result refusal = {.outcome = weft_stream(weft, text_of(step, "path"),
                                                                      &value, &options, on_piece,
                                                                      on_end, reception, nullptr)};
    if (refusal.outcome != WEFT_OK)
        on_end(weft, &refusal, reception);
}
