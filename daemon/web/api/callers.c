/* callers.c - see callers.h. */
#include "daemon/web/api/callers.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/clock.h"
#include "daemon/web/api/commands.h"
#include "daemon/web/frames.h"
#include "proto/client.h"
#include "proto/kinds.h"

#define CALLERS_IDLE_NS (UINT64_C(300) * CLOCK_S_NS)

enum {
    CREDIT_MESSAGES = 8 * CALLERS_CALLS_MAX, /* answers are read at once */
    CREDIT_BYTES = 256 * 1024 * 1024,
    HELLO_NUMBER = 1,
    SLOTS_FIRST = 16,
    SLOT_BITS = 10, /* of a correlation; the rest counts up */
};

enum caller_state { CALLER_OPENING, CALLER_OPEN, CALLER_ENDED };

struct caller_slot {
    struct call *call;       /* NULL: free */
    struct web_frame *frame; /* its message, which waits for WELCOME */
    uint64_t correlation;
};

struct caller {
    struct web_peer peer; /* must be first: the loop's messages name it */
    struct callers *callers;
    struct caller *next; /* of the same bucket */
    enum caller_state state;
    uint8_t key[CALLERS_KEY_BYTES];
    struct caller_slot *slots;
    uint32_t room, used; /* of the slots */
    uint64_t calls;      /* made so far */
    uint64_t received, granted;
    uint64_t used_ns;
    bool is_stale;                      /* its last call ends it */
    const struct caller_events *events; /* of a session of its own; else NULL */
    void *user;
    struct mail *held, **held_last; /* frames that wait for caller_go_on */
};

/* ---- answers ---- */

static void refuse(struct call *call, const struct call_failure *failure)
{
    call->status = failure->status;
    call->has_not_run = !failure->may_have_run;
    call->retry_after_ms = failure->retry_after_ms;
    page_start(&call->answer);
    calls_add_error(&call->answer, failure);
    page_add(&call->answer, "\n");
}

void call_refuse(struct call *call, enum error code, const char *why)
{
    const struct call_failure failure = calls_failure(code, span_text(why));
    refuse(call, &failure);
}

static void fail_with(struct call *call, const struct call_failure *failure)
{
    call->caller = NULL;
    refuse(call, failure);
    call->answered(call);
}

/* Ends a call with an error. */
static void fail(struct call *call, enum error code, const char *why)
{
    const struct call_failure failure = calls_failure(code, span_text(why));
    fail_with(call, &failure);
}

static void succeed(struct call *call, const struct message *message)
{
    call->caller = NULL;
    call->status = 200;
    page_start(&call->answer);
    page_add(&call->answer, "{");
    call->kind->tell(&call->answer, message, &call->given);
    if (message->kind == KIND_RESPONSE && arguments_have(&call->given, ARGUMENT_FILTER))
        calls_add_parts(&call->answer, &call->parts);
    page_add(&call->answer, "}\n");
    call->answered(call);
}

/* ---- to the loop ---- */

static void tell(struct caller *caller, struct web_signal *signal, enum message_kind kind)
{
    signal->message.kind = kind;
    signal->peer = &caller->peer;
    mail_add(caller->callers->told, &signal->message.mail);
}

/* Makes a frame of one message. NULL: no memory. */
static struct web_frame *frame_new(const struct schema *schema, const void *fields, uint8_t kind,
                                   uint64_t correlation, struct span body)
{
    struct writer writer;
    const struct envelope envelope = {.version = WIRE_VERSION_MIN, .channel = CHANNEL_CLIENT};
    size_t bytes = ENVELOPE_CLIENT_BYTES + message_measure(schema, fields) + body.bytes;
    struct web_frame *frame = frames_new(bytes);
    if (frame == NULL)
        return NULL;
    writer_init(&writer, frame->data, bytes);
    envelope_encode(&envelope, &writer);
    message_encode(schema, fields, kind, MESSAGE_WANTS_ANSWER, correlation, body.bytes, &writer);
    writer_span(&writer, body);
    return frame;
}

static bool say(struct caller *caller, const struct schema *schema, const void *fields,
                enum kind kind, uint64_t correlation, struct span body)
{
    struct web_frame *frame = frame_new(schema, fields, (uint8_t)kind, correlation, body);
    if (frame != NULL)
        tell(caller, &frame->signal, MESSAGE_FRAME);
    return frame != NULL;
}

static void grant(struct caller *caller)
{
    const struct client_grant credit = {.received_seq = caller->received,
                                        .messages_limit = CREDIT_MESSAGES,
                                        .bytes_limit = CREDIT_BYTES};
    if (say(caller, &client_grant_schema, &credit, KIND_GRANT, 0, (struct span){0}))
        caller->granted = caller->received;
}

/* ---- callers ---- */

static struct caller **bucket_of(struct callers *callers, const uint8_t key[CALLERS_KEY_BYTES])
{
    return &callers->buckets[(key[0] | key[1] << 8) % CALLERS_BUCKETS];
}

/* Logs in with a token: weft_NAME_SECRET is a user's. Any other one is credentials without a
 * name. */
static bool login(struct caller *caller, struct span token, bool takes_pieces)
{
    const char *environment = caller->events == NULL ? ENVIRONMENT_OF_CALLS : "HTTP events";
    static const char mark[] = "weft_";
    struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                 .version_max = WIRE_VERSION_MAX,
                                 .client_type = span_text("other"),
                                 .environment = span_text(environment),
                                 .credentials = token,
                                 .takes_pieces = takes_pieces};
    size_t end = token.bytes;
    if (token.bytes > sizeof mark - 1 && memcmp(token.data, mark, sizeof mark - 1) == 0) {
        while (end > sizeof mark && token.data[end - 1] != '_')
            end--;
        struct span name = span_of(token.data + sizeof mark - 1, end - sizeof mark);
        if (name.bytes <= PRINCIPAL_BYTES_MAX && span_is_text(name)) /* else nobody has it */
            hello.principal = name;
    }
    return say(caller, &client_hello_schema, &hello, KIND_HELLO, HELLO_NUMBER, (struct span){0});
}

/* Takes the caller out of its bucket: the next call with its token opens another one. */
static void unlink_it(struct caller *caller)
{
    struct caller **place = bucket_of(caller->callers, caller->key);
    while (*place != NULL && *place != caller)
        place = &(*place)->next;
    if (*place == NULL)
        return;
    *place = caller->next;
    atomic_fetch_sub(&caller->callers->common->count, 1);
}

static void pause_begin(struct callers *callers, struct call *call)
{
    call->next_paused = callers->paused;
    call->before_paused = &callers->paused;
    if (callers->paused != NULL)
        callers->paused->before_paused = &call->next_paused;
    callers->paused = call;
}

static void pause_end(struct call *call)
{
    *call->before_paused = call->next_paused;
    if (call->next_paused != NULL)
        call->next_paused->before_paused = call->before_paused;
    call->before_paused = NULL;
}

/* Returns whether the node has the message of the slot's call. */
static bool slot_is_sent(const struct caller_slot *slot)
{
    return slot->frame == NULL && slot->call->before_paused == NULL;
}

static void slot_clear(struct caller_slot *slot)
{
    if (slot->call != NULL && slot->call->before_paused != NULL)
        pause_end(slot->call);
    if (slot->frame != NULL)
        frames_free(slot->frame);
    *slot = (struct caller_slot){0};
}

/* Ends all calls of a caller, and the caller. */
static void end(struct caller *caller, enum error code, struct span why)
{
    if (caller->state == CALLER_ENDED)
        return;
    struct call_failure failure = calls_failure(code, why);
    if (caller->state == CALLER_OPENING && code == ERROR_ACCESS_DENIED)
        failure.status = 401;
    caller->state = CALLER_ENDED;
    unlink_it(caller);
    for (uint32_t i = 0; i < caller->room; i++) {
        struct call *call = caller->slots[i].call;
        bool is_sent = call != NULL && slot_is_sent(&caller->slots[i]);
        slot_clear(&caller->slots[i]);
        if (call != NULL && !is_sent && failure.may_have_run)
            fail(call, ERROR_NOT_READY, "the token's session has ended, and nothing was done");
        else if (call != NULL)
            fail_with(call, &failure);
    }
    free(caller->slots);
    caller->slots = NULL;
    caller->room = 0;
    while (caller->held != NULL) {
        struct mail *frame = caller->held;
        caller->held = frame->next;
        frames_free((struct web_frame *)frame);
    }
    tell(caller, &caller->peer.lost, MESSAGE_LOST);
    if (caller->events != NULL)
        caller->events->ended(caller->user, &failure);
}

/* Ends the caller that has been idle for longest, if there are too many. */
static void make_room(struct callers *callers)
{
    struct caller *idlest = NULL;
    bool is_full = atomic_load(&callers->common->count) >= CALLERS_MAX;
    for (uint32_t i = 0; is_full && i < CALLERS_BUCKETS; i++) {
        for (struct caller *caller = callers->buckets[i]; caller != NULL; caller = caller->next) {
            if (caller->events == NULL && caller->used == 0 &&
                (idlest == NULL || caller->used_ns < idlest->used_ns))
                idlest = caller;
        }
    }
    if (idlest != NULL)
        end(idlest, ERROR_SESSION_CLOSED, (struct span){0});
}

/* Opens a session. NULL: there are too many, or no memory. */
static struct caller *caller_new(struct callers *callers, const uint8_t key[CALLERS_KEY_BYTES],
                                 struct span token, const union socket_address *address,
                                 bool takes_pieces, const struct caller_events *events)
{
    make_room(callers);
    struct caller *caller = calloc(1, sizeof *caller);
    if (caller == NULL)
        return NULL;
    if (atomic_fetch_add(&callers->common->count, 1) >= CALLERS_MAX) {
        atomic_fetch_sub(&callers->common->count, 1);
        free(caller);
        return NULL;
    }
    memcpy(caller->key, key, CALLERS_KEY_BYTES);
    caller->callers = callers;
    caller->used_ns = clock_now_ns();
    caller->peer.address = *address;
    caller->peer.is_caller = true;
    caller->peer.thread = callers->thread;
    caller->held_last = &caller->held;
    struct caller **bucket = bucket_of(callers, key);
    caller->next = *bucket;
    *bucket = caller;
    tell(caller, &caller->peer.opened, MESSAGE_OPENED);
    caller->events = events;
    if (login(caller, token, takes_pieces))
        return caller;
    caller_close(caller);
    return NULL;
}

struct caller *callers_get(struct callers *callers, struct span token,
                           const union socket_address *address)
{
    uint8_t key[CALLERS_KEY_BYTES];
    struct address from;
    struct span name = token;
    if (token.bytes == 0) { /* a login handler may let in one address only */
        address_of_socket(address, &from);
        name = span_of((const uint8_t *)from.host, strlen(from.host) + 1); /* no token has a 0 */
    }
    crypto_generichash(key, sizeof key, name.data, name.bytes, callers->common->secret,
                       CALLERS_KEY_BYTES);
    struct caller *caller = *bucket_of(callers, key);
    while (caller != NULL && sodium_memcmp(caller->key, key, sizeof key) != 0)
        caller = caller->next;
    return caller != NULL ? caller : caller_new(callers, key, token, address, false, NULL);
}

struct caller *callers_open(struct callers *callers, struct span token,
                            const union socket_address *address, bool takes_pieces,
                            const struct caller_events *events, void *user)
{
    uint8_t key[CALLERS_KEY_BYTES]; /* that no token has */
    randombytes_buf(key, sizeof key);
    struct caller *caller = caller_new(callers, key, token, address, takes_pieces, events);
    if (caller != NULL)
        caller->user = user;
    return caller;
}

void caller_say(struct caller *caller, const struct schema *schema, const void *fields,
                enum kind kind, struct span body)
{
    (void)say(caller, schema, fields, kind, ++caller->calls, body);
}

void caller_close(struct caller *caller)
{
    caller->events = NULL;
    end(caller, ERROR_SESSION_CLOSED, (struct span){0});
}

/* Finds a free slot. NULL: there are too many, or no memory. */
static struct caller_slot *slot_take(struct caller *caller)
{
    if (caller->used == caller->room && caller->room < CALLERS_CALLS_MAX) {
        uint32_t room = caller->room == 0 ? SLOTS_FIRST : 2 * caller->room;
        struct caller_slot *slots = realloc(caller->slots, room * sizeof *slots);
        if (slots == NULL)
            return NULL;
        memset(slots + caller->room, 0, (room - caller->room) * sizeof *slots);
        caller->slots = slots;
        caller->room = room;
    }
    if (caller->used == caller->room)
        return NULL;
    for (uint64_t i = caller->calls;; i++) {
        struct caller_slot *slot = &caller->slots[i & (caller->room - 1)];
        if (slot->call == NULL)
            return slot;
    }
}

/* Returns what the core would not take: three such messages would end the session, which other
 * calls use, too. NULL: nothing. */
static const char *wire_fault(const struct call_message *message, char why[ARGUMENTS_WHY_BYTES])
{
    size_t bytes = message_measure(message->schema, &message->of) + message->body.bytes;
    for (size_t i = 0; i < message->schema->fields_count; i++) {
        const struct field *field = &message->schema->fields[i];
        struct span text;
        if (field->type != FIELD_TEXT && field->type != FIELD_GROUPS)
            continue;
        memcpy(&text, (const char *)&message->of + field->offset, sizeof text);
        if (text.bytes > field->max) {
            (void)snprintf(why, ARGUMENTS_WHY_BYTES, "%s has at most %llu bytes", field->name,
                           (unsigned long long)field->max);
            return why;
        }
    }
    return bytes > CLIENT_MESSAGE_BYTES_MAX ? "the call has more than 1 MiB" : NULL;
}

static void end_stale(struct caller *caller)
{
    if (caller->is_stale && caller->used == 0)
        end(caller, ERROR_SESSION_CLOSED, (struct span){0});
}

/* Lets the caller finish its calls. The next call with its token logs in again. */
static void retire(struct caller *caller)
{
    unlink_it(caller);
    caller->is_stale = true;
    end_stale(caller);
}

static void slot_give_back(struct caller *caller, struct caller_slot *slot)
{
    slot_clear(slot);
    caller->used--;
}

/* Sends the message of the slot's call, or keeps it until the session is open. */
static void slot_send(struct caller *caller, struct caller_slot *slot)
{
    struct call *call = slot->call;
    const struct call_message *message = &call->message;
    slot->correlation = ++caller->calls << SLOT_BITS | call->slot;
    caller->used_ns = clock_now_ns();
    struct web_frame *frame =
        frame_new(message->schema, &message->of, message->kind, slot->correlation, message->body);
    if (frame == NULL) {
        slot_give_back(caller, slot);
        fail(call, ERROR_OVERLOADED, "the node has no memory for the call");
        end_stale(caller);
    } else if (caller->state == CALLER_OPEN) {
        tell(caller, &frame->signal, MESSAGE_FRAME);
    } else {
        slot->frame = frame;
    }
}

void call_send(struct call *call, struct caller *caller)
{
    char why[ARGUMENTS_WHY_BYTES];
    const char *fault = wire_fault(&call->message, why);
    if (fault != NULL) {
        fail(call, ERROR_INVALID_ARGUMENT, fault);
        return;
    }
    struct caller_slot *slot = slot_take(caller);
    if (slot == NULL) {
        fail(call, ERROR_LIMIT_REACHED,
             "1,024 calls with this token are under way; wait for some of them");
        return;
    }
    slot->call = call;
    caller->used++;
    call->caller = caller;
    call->slot = (uint32_t)(slot - caller->slots);
    if (call->given.wait_ms > 0)
        call->wait_end_ns = clock_now_ns() + call->given.wait_ms * CLOCK_MS_NS;
    slot_send(caller, slot);
}

void callers_try_again(struct callers *callers)
{
    while (callers->paused != NULL) {
        struct call *call = callers->paused;
        pause_end(call);
        slot_send(call->caller, &call->caller->slots[call->slot]);
    }
}

void call_forget(struct call *call)
{
    struct caller *caller = call->caller;
    if (caller == NULL)
        return;
    struct caller_slot *slot = &caller->slots[call->slot];
    if (call->message.kind == KIND_REQUEST && slot_is_sent(slot))
        (void)say(caller, NULL, NULL, KIND_CANCEL, slot->correlation, (struct span){0});
    slot_give_back(caller, slot);
    call->caller = NULL;
    end_stale(caller);
}

/* ---- from the loop ---- */

static void welcomed(struct caller *caller)
{
    caller->state = CALLER_OPEN;
    grant(caller);
    for (uint32_t i = 0; i < caller->room; i++) {
        if (caller->slots[i].frame != NULL)
            tell(caller, &caller->slots[i].frame->signal, MESSAGE_FRAME);
        caller->slots[i].frame = NULL;
    }
    if (caller->events != NULL)
        caller->events->opened(caller->user);
}

static void refused(struct caller *caller, const struct message *message)
{
    struct client_refused said = {.code = ERROR_INTERNAL};
    if (schema_decode(&client_refused_schema, message->fields, &said) != ERROR_OK)
        said = (struct client_refused){.code = ERROR_INTERNAL};
    end(caller, (enum error)said.code, said.text);
}

/* Finds the call that a message is for. NULL: nobody waits for it. */
static struct caller_slot *slot_of(struct caller *caller, const struct message *message)
{
    uint32_t number = message->correlation & (CALLERS_CALLS_MAX - 1);
    struct caller_slot *slot = number < caller->room ? &caller->slots[number] : NULL;
    bool is_for_it = slot != NULL && slot->call != NULL &&
                     slot->correlation == message->correlation && slot_is_sent(slot);
    return is_for_it ? slot : NULL;
}

/* Gives an answer to its call. */
static void answered(struct caller *caller, const struct message *message)
{
    struct caller_slot *slot = slot_of(caller, message);
    if (slot == NULL)
        return;
    struct call *call = slot->call;
    char why[ARGUMENTS_WHY_BYTES];
    struct call_failure failure = calls_judge(message);
    commands_judge(call->kind, &call->given, message, &failure, why);
    bool is_unserved = failure.code == ERROR_NO_HANDLER || failure.code == ERROR_UNHANDLED;
    if (is_unserved && clock_now_ns() < call->wait_end_ns) {
        pause_begin(caller->callers, call);
        return;
    }
    slot_give_back(caller, slot);
    if (failure.code == ERROR_OK)
        succeed(call, message);
    else
        fail_with(call, &failure);
    end_stale(caller);
}

static void take(struct caller *caller, const struct message *message)
{
    struct caller_slot *slot;
    if (caller->events != NULL && message->kind > KIND_GOODBYE) {
        caller->events->take(caller->user, message);
        return;
    }
    switch (message->kind) {
    case KIND_WELCOME:
        welcomed(caller);
        break;
    case KIND_REFUSED:
        refused(caller, message);
        break;
    case KIND_GOODBYE:
        end(caller, ERROR_SESSION_CLOSED, (struct span){0});
        break;
    case KIND_MOVE: /* the node drains: it refuses the next login, so new calls get 503 */
        retire(caller);
        break;
    case KIND_PING:
        (void)say(caller, NULL, NULL, KIND_PONG, message->correlation, (struct span){0});
        break;
    case KIND_DONE:
    case KIND_ERROR:
    case KIND_TOPIC:
    case KIND_TOPICS:
    case KIND_RESPONSE:
    case KIND_RESULT:
        answered(caller, message);
        break;
    case KIND_PART:
        slot = slot_of(caller, message);
        if (slot != NULL)
            calls_take_part(&slot->call->parts, message);
        break;
    default:
        break;
    }
}

/* Reads a frame, and frees it. */
static void read_frame(struct caller *caller, struct web_frame *frame)
{
    struct span bytes = frame->common == NULL ? span_of(frame->data, frame->bytes)
                                              : span_of(frame->common->data, frame->bytes);
    struct reader reader;
    struct envelope envelope;
    struct message message;
    enum error error;
    reader_init(&reader, bytes);
    bool is_readable = envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK;
    while (caller->state != CALLER_ENDED && is_readable &&
           message_next(&reader, &message, &error)) {
        caller->received += kind_is_numbered(message.kind);
        take(caller, &message);
    }
    frames_wrote(&caller->peer, frame);
    if (caller->state == CALLER_ENDED)
        return;
    if (atomic_exchange(&caller->peer.wants_writable, false))
        tell(caller, &caller->peer.writable, MESSAGE_WRITABLE);
    if (caller->received - caller->granted >= CREDIT_MESSAGES / 2)
        grant(caller);
}

/* Returns whether frames must wait. */
static bool is_choked(const struct caller *caller)
{
    return caller->events != NULL && caller->events->is_choked(caller->user);
}

void callers_take_frame(struct web_frame *frame)
{
    struct caller *caller = (struct caller *)frame->signal.peer;
    if (caller->state == CALLER_ENDED) {
        frames_free(frame);
    } else if (caller->held == NULL && !is_choked(caller)) {
        read_frame(caller, frame);
    } else { /* the core sees that nothing was taken, and merges what waits there */
        frame->signal.message.mail.next = NULL;
        *caller->held_last = &frame->signal.message.mail;
        caller->held_last = &frame->signal.message.mail.next;
    }
}

void caller_go_on(struct caller *caller)
{
    while (caller->state != CALLER_ENDED && caller->held != NULL && !is_choked(caller)) {
        struct mail *frame = caller->held;
        caller->held = frame->next;
        if (caller->held == NULL)
            caller->held_last = &caller->held;
        read_frame(caller, (struct web_frame *)frame);
    }
}

void callers_take_cut(struct web_peer *peer)
{
    end((struct caller *)peer, ERROR_SESSION_CLOSED, (struct span){0});
}

void callers_take_forgotten(struct web_peer *peer)
{
    free((struct caller *)peer);
}

void callers_renew(struct callers *callers)
{
    for (uint32_t i = 0; i < CALLERS_BUCKETS; i++) {
        struct caller *next;
        for (struct caller *caller = callers->buckets[i]; caller != NULL; caller = next) {
            next = caller->next;
            if (caller->events == NULL)
                retire(caller);
        }
    }
}

void callers_sweep(struct callers *callers, uint64_t now_ns)
{
    make_room(callers); /* for streams of other threads */
    for (uint32_t i = 0; i < CALLERS_BUCKETS; i++) {
        struct caller *next;
        for (struct caller *caller = callers->buckets[i]; caller != NULL; caller = next) {
            next = caller->next;
            if (caller->events == NULL && caller->used == 0 &&
                now_ns - caller->used_ns >= CALLERS_IDLE_NS)
                end(caller, ERROR_SESSION_CLOSED, (struct span){0});
        }
    }
}

void callers_end(struct callers *callers)
{
    while (callers->paused != NULL) /* also of retired callers */
        end(callers->paused->caller, ERROR_SESSION_CLOSED, (struct span){0});
    for (uint32_t i = 0; i < CALLERS_BUCKETS; i++) {
        while (callers->buckets[i] != NULL)
            end(callers->buckets[i], ERROR_SESSION_CLOSED, (struct span){0});
    }
}
