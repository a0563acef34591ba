/* tombstones.c - an entry has the kind of names. Its path is a letter and the session id, and its
 * value the proof and the controller's text. */
#include "mesh/service_base/tombstones.h"

#include "mesh/node/fixed_limits.h"
#include "mesh/service_base/lost_nodes.h"
#include "proto/entry_letters.h"

enum {
    PATH_BYTES = 17,
    REASON_BYTES_MAX = 128,  /* every node stores the text once for each session */
    TOMBSTONES_MAX = 131072, /* of one node: twice the default of sessions.max */
    SWEPT_AT_ONCE = 512,     /* about half a millisecond of work */
    SWEEP_MS = 10000,
    KEPT_MS_MIN = 60000,      /* transfers have ended by then, and a returning node has caught up */
    ABSENCE_MS = 3600 * 1000, /* a lost node keeps tombstones alive for at least so long */
};

struct written {
    struct session_id id;
    uint64_t at_ns;
    uint8_t letter;
};

/* The pseudo-session differs from the closed one, whose end would remove the entry. */
static struct directory_entry entry_of(const struct service_env *env, struct session_id id,
                                       uint8_t letter, uint8_t path[PATH_BYTES])
{
    struct writer writer;
    writer_init(&writer, path, PATH_BYTES);
    writer_u8(&writer, letter);
    writer_u64(&writer, id.instance);
    writer_u64(&writer, id.serial);
    return (struct directory_entry){
        .session = {.instance = env->context->instance, .serial = ~id.serial},
        .handler_kind = OWNERSHIP_KIND_NAME,
        .path = span_of(path, PATH_BYTES)};
}

bool tombstones_parse(struct span path, struct session_id *id)
{
    struct reader reader;
    reader_init(&reader, path);
    if (path.bytes != PATH_BYTES || reader_u8(&reader) != LETTER_CLOSED)
        return false;
    id->instance = reader_u64(&reader);
    id->serial = reader_u64(&reader);
    return true;
}

static void remove_oldest(const struct service_env *env)
{
    struct tombstones *tombstones = env->tombstones;
    const struct written *oldest = chain_front(&tombstones->written);
    uint8_t path[PATH_BYTES];
    const struct directory_entry entry = entry_of(env, oldest->id, oldest->letter, path);
    directory_delete(env->directory, &entry);
    chain_pop(&tombstones->pool, &tombstones->written);
    tombstones->count--;
}

static uint64_t ago_ns(const struct service_env *env, uint64_t ms)
{
    return env->context->now_ns > ms * MS_NS ? env->context->now_ns - ms * MS_NS : 0;
}

/* Removes the tombstones that neither a returning client nor a returning node can need. */
static void sweep_tombstones(struct deadline *due)
{
    const struct service_env *env = due->owner;
    uint64_t window_ms = env->context->config->hint_window_ms;
    uint64_t absence_ms = window_ms > ABSENCE_MS ? window_ms : ABSENCE_MS;
    bool awaits_node = lost_nodes_any_since(env, ago_ns(env, absence_ms), ago_ns(env, KEPT_MS_MIN));
    uint64_t kept_ms = awaits_node ? absence_ms : KEPT_MS_MIN;
    uint64_t before_ns = ago_ns(env, kept_ms + env->context->config->session_reconnect_ms);
    const struct written *oldest;
    uint32_t left = SWEPT_AT_ONCE;
    while ((oldest = chain_front(&env->tombstones->written)) != NULL && oldest->at_ns < before_ns &&
           --left > 0)
        remove_oldest(env);
    chain_pool_trim(&env->tombstones->pool);
    if (oldest != NULL)
        context_set_timer(env->context, due, left == 0 ? 0 : SWEEP_MS * MS_NS);
}

static bool has_session_ended(const void *env, struct session_id id)
{
    return tombstones_has_ended(env, id);
}

void tombstones_init(struct service_env *env)
{
    directory_entries(env->directory)->has_ended = has_session_ended;
    directory_entries(env->directory)->owner = env;
    chain_pool_init(&env->tombstones->pool, &env->context->memory, MEMORY_DIRECTORY);
    env->tombstones->sweep = deadline_make(sweep_tombstones, env);
}

void tombstones_clear(const struct service_env *env)
{
    directory_entries(env->directory)->has_ended = NULL;
    timer_wheel_cancel(env->context->deadlines, &env->tombstones->sweep);
    chain_clear(&env->tombstones->pool, &env->tombstones->written);
    chain_pool_trim(&env->tombstones->pool);
}

static void log_eviction(struct context *context, struct session_id id, const char *why)
{
    count(context, COUNTER_session_tombstones_evicted);
    outbox_notice(context->outbox, NOTICE_COMMAND_FORGOTTEN, (uint64_t[4]){id.instance, id.serial},
                  (struct span[3]){span_text(why)});
}

/* Adds the entry to the directory until a sweep removes it. Returns false without memory. */
static bool write_entry(const struct service_env *env, struct session_id id,
                        const struct directory_entry *entry)
{
    struct tombstones *tombstones = env->tombstones;
    struct context *context = env->context;
    struct written *written = chain_push(&tombstones->pool, &tombstones->written, sizeof *written);
    if (written == NULL)
        return false;
    *written = (struct written){id, context->now_ns, entry->path.data[0]};
    tombstones->count++;
    if (!timer_wheel_is_set(&tombstones->sweep))
        context_set_timer(context, &tombstones->sweep, KEPT_MS_MIN * MS_NS);
    return directory_put(env->directory, entry) == ERROR_OK;
}

void tombstones_add(const struct service_env *env, struct session_id id, const uint8_t *proof,
                    struct span text)
{
    struct tombstones *tombstones = env->tombstones;
    struct context *context = env->context;
    uint8_t path[PATH_BYTES], value[TOMBSTONE_PROOF_BYTES + REASON_BYTES_MAX];
    struct directory_entry entry = entry_of(env, id, LETTER_CLOSED, path);
    struct writer writer;
    text.bytes = text.bytes < REASON_BYTES_MAX ? text.bytes : REASON_BYTES_MAX;
    while (text.bytes > 0 && !span_is_text(text))
        text.bytes--;
    writer_init(&writer, value, sizeof value);
    writer_span(&writer, span_of(proof, TOMBSTONE_PROOF_BYTES));
    writer_span(&writer, text);
    entry.value = span_of(value, sizeof value - writer.left);
    if (tombstones->count == TOMBSTONES_MAX) {
        const struct written *oldest = chain_front(&tombstones->written);
        log_eviction(context, oldest->id,
                     "this node remembers at most 131,072 closes; a node that is lost now could "
                     "bring this session back");
        remove_oldest(env);
    }
    if (!write_entry(env, id, &entry))
        log_eviction(context, id,
                     "the directory has no memory for the close; a node that is lost now could "
                     "bring this session back");
}

void tombstones_note_end(const struct service_env *env, struct session_id id)
{
    uint8_t path[PATH_BYTES];
    const struct directory_entry entry = entry_of(env, id, LETTER_ENDED, path);
    /* Without the entry, an answer is only late, so it must not displace a controller's close. */
    if (env->tombstones->count >= TOMBSTONES_MAX / 2 || !write_entry(env, id, &entry))
        fixed_limits_report(env->context, FIXED_LIMIT_SESSION_ENDS, (struct span){0});
}

bool tombstones_has_ended(const struct service_env *env, struct session_id id)
{
    uint8_t path[PATH_BYTES];
    return tombstones_has(env, id) ||
           directory_first_name(env->directory, entry_of(env, id, LETTER_ENDED, path).path) != NULL;
}

/* Returns the proof and sets *text, or returns NULL. A close is final, so it does not matter
 * whether the tombstone's writer is still alive. */
static const uint8_t *find_tombstone(const struct service_env *env, struct session_id id,
                                     struct span *text)
{
    uint8_t bytes[PATH_BYTES];
    const struct handler *at =
        directory_first_name(env->directory, entry_of(env, id, LETTER_CLOSED, bytes).path);
    if (at == NULL)
        return NULL;
    struct span value = handler_index_value(at);
    if (value.bytes < TOMBSTONE_PROOF_BYTES)
        return NULL;
    *text = span_of(value.data + TOMBSTONE_PROOF_BYTES, value.bytes - TOMBSTONE_PROOF_BYTES);
    return span_is_text(*text) ? value.data : NULL;
}

/* Returns whether another node hosts the session, and no member lists its tombstone. */
static bool is_ignored(const struct service_env *env, const struct handler *tombstone,
                       struct session_id id)
{
    const struct session_location location = directory_locate(env->directory, id);
    const struct handler *at = directory_first_name(env->directory, handler_index_path(tombstone));
    while (at != NULL && at->shard->visibility != SHARD_LIVE)
        at = handler_index_next_name(at);
    return at == NULL && location.instance != 0 && !location.is_host_down;
}

void tombstones_inherit(const struct service_env *env, const struct directory_shard *shard,
                        bool takes_all)
{
    const uint8_t letter = LETTER_CLOSED;
    const struct directory_entry cursor = {.handler_kind = OWNERSHIP_KIND_NAME,
                                           .path = span_of(&letter, 1)};
    const struct handler *handler;
    struct session_id id;
    struct span text;
    for (struct sorted_position at = handler_index_after(shard, &cursor);
         (handler = sorted_set_get(&shard->registered, at)) != NULL &&
         tombstones_parse(handler_index_path(handler), &id);
         at = sorted_set_next(&shard->registered, at)) {
        const uint8_t *proof = find_tombstone(env, id, &text);
        if (proof != NULL && (takes_all || is_ignored(env, handler, id)))
            tombstones_add(env, id, proof, text);
    }
}

void tombstones_restore(const struct service_env *env, struct session_id id, struct span value)
{
    if (value.bytes >= TOMBSTONE_PROOF_BYTES && !tombstones_has(env, id))
        tombstones_add(
            env, id, value.data,
            span_of(value.data + TOMBSTONE_PROOF_BYTES, value.bytes - TOMBSTONE_PROOF_BYTES));
}

bool tombstones_has(const struct service_env *env, struct session_id id)
{
    struct span text;
    return find_tombstone(env, id, &text) != NULL;
}

bool tombstones_enforce(const struct service_env *env, struct session *session)
{
    struct span text;
    if (find_tombstone(env, session->id, &text) == NULL)
        return false;
    sessions_close(env->sessions, session, CLOSE_REASON_CLOSED_BY_CONTROLLER, text);
    return true;
}

bool tombstones_refusal(const struct service_env *env, struct session_id id, const uint8_t *proof,
                        struct client_refused *refused)
{
    *refused = (struct client_refused){.code = ERROR_NO_SUCH_SESSION,
                                       .reason = CLOSE_REASON_CLOSED_BY_CONTROLLER};
    const uint8_t *expected = find_tombstone(env, id, &refused->text);
    return expected != NULL && memcmp(expected, proof, TOMBSTONE_PROOF_BYTES) == 0;
}
