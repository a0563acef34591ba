/* shared_config.c - the daemon validates one set of documents at a time; what arrives meanwhile is
 * submitted next. Nodes advertise only validated versions, so a push waits until it is applied, not
 * merely received.
 *
 * (SC1) a pushed document that cannot be applied here is dropped; one from another node is stored
 *       and forwarded, and the old ACL stays
 * (SC2) `versions` are those of the last MESH_SHARED that was validated and not dropped
 * (SC3) a current document goes only when another replaces it, never to make room */
#include "mesh/shared_config/shared_config.h"

#include "mesh/node/retry.h"
#include "mesh/shared_config/shared_merge.h"
#include "mesh/shared_config/shared_versions.h"
#include "proto/kind.h"

#define HOUR_NS (UINT64_C(3600000) * MS_NS)

static void documents_load(struct shared_config *config, struct span groups)
{
    struct shared_document document;
    enum error error;
    while (schema_group_next(&shared_document_schema, &groups, &document, &error)) {
        struct shared_held *held = shared_documents_copy(&config->context->memory, &document);
        if (held != NULL)
            shared_documents_take(&config->documents, held);
    }
    config->versions_bytes = shared_documents_versions(&config->documents, config->versions).bytes;
}

struct shared_config *shared_config_new(struct context *context, struct sessions *sessions,
                                        struct membership *membership)
{
    struct shared_config *config = memory_new(&context->memory, MEMORY_TABLES, sizeof *config);
    if (config == NULL)
        return NULL;
    config->context = context;
    config->sessions = sessions;
    config->membership = membership;
    config->documents.memory = &context->memory;
    if (!shared_config_is_on(config))
        return config;
    if (!shared_config_members_init(config) || !shared_push_init(config))
        shared_config_destroy(&config);
    else
        documents_load(config, context->config->shared_documents);
    return config;
}

static void free_submission(struct shared_config *config)
{
    memory_free(&config->context->memory, MEMORY_TABLES, config->submission,
                config->submission_bytes);
    config->submission = NULL;
    config->submission_bytes = 0;
}

void shared_config_destroy(struct shared_config **config)
{
    struct shared_config *self = *config;
    *config = NULL;
    if (self == NULL)
        return;
    free_submission(self);
    shared_documents_free(&self->context->memory, &self->pushed);
    shared_documents_clear(&self->documents);
    shared_config_members_clear(self);
    shared_push_clear(self);
    memory_free(&self->context->memory, MEMORY_TABLES, self, sizeof *self);
}

bool shared_config_is_on(const struct shared_config *config)
{
    return config->context->config->is_shared;
}

struct span shared_config_versions(const struct shared_config *config, bool *is_refused)
{
    *is_refused = config->is_refused;
    return span_of(config->versions, config->versions_bytes);
}

/* -- submitting documents to the daemon -- */

/* Writes the documents as groups. Returns false without memory. */
static bool encode_submission(struct shared_config *config,
                              struct shared_held *const after[SHARED_CURRENT_MAX])
{
    struct writer writer, versions;
    size_t bytes = 0;
    for (uint32_t i = 0; i < SHARED_CURRENT_MAX && after[i] != NULL; i++)
        bytes += after[i]->group_bytes;
    free_submission(config);
    config->submission = memory_new(&config->context->memory, MEMORY_TABLES, bytes);
    if (config->submission == NULL)
        return false;
    config->submission_bytes = bytes;
    writer_init(&writer, config->submission, bytes);
    writer_init(&versions, config->submitted, sizeof config->submitted);
    for (uint32_t i = 0; i < SHARED_CURRENT_MAX && after[i] != NULL; i++) {
        writer_span(&writer, span_of(after[i]->group, after[i]->group_bytes));
        writer_u64(&versions, after[i]->document.version);
    }
    config->submitted_bytes = sizeof config->submitted - versions.left;
    return true;
}

static void submit_to_daemon(struct shared_config *config, struct span pusher, uint32_t connection)
{
    if (pusher.bytes > 0)
        memcpy(config->pusher, pusher.data, pusher.bytes);
    struct mesh_output order = {
        .type = MESH_SHARED,
        .number = ++config->number,
        .documents = span_of(config->submission, config->submission_bytes),
        .is_push = config->pushed != NULL,
        .principal = span_of(config->pusher, pusher.bytes),
        .connection = connection,
    };
    config->is_validating = true;
    outbox_action(config->context->outbox, &order);
}

static bool is_validated(const struct shared_config *config)
{
    uint8_t versions[SHARED_VERSIONS_BYTES_MAX];
    return span_equal(shared_documents_versions(&config->documents, versions),
                      span_of(config->versions, config->versions_bytes));
}

bool shared_config_submit(struct shared_config *config, struct shared_held *pushed,
                          struct span pusher, uint32_t connection)
{
    struct shared_held *after[SHARED_CURRENT_MAX] = {NULL};
    if (pushed == NULL &&
        (config->is_validating || is_validated(config) || shared_config_awaits_merge(config)))
        return true;
    require(!config->is_validating && pusher.bytes <= sizeof config->pusher);
    if (pushed != NULL)
        shared_documents_with(&config->documents, pushed, after);
    else
        memcpy(after, config->documents.held, config->documents.count * sizeof(after[0]));
    if (!encode_submission(config, after)) {
        shared_documents_free(&config->context->memory, &pushed);
        return false;
    }
    config->pushed = pushed;
    submit_to_daemon(config, pusher, connection);
    return true;
}

/* -- merging concurrent documents --
 *
 * If every node merged what it has received so far, the merges would be concurrent documents again,
 * without end. So members take turns in the order of their instances, and normally only the first
 * one merges. The others keep their previous ACL meanwhile, because the intersection of the
 * documents would revoke permissions that the merge grants. */

#define MERGE_TURN_NS (250 * MS_NS) /* longer than a repeated fetch takes */

enum { MERGE_TURNS_MAX = 8 }; /* bounds the delay of a ban if many members are unreachable */

static uint32_t count_turns_before(const struct shared_config *config)
{
    const struct shared_member *member = NULL;
    uint32_t turns = 0;
    while (turns < MERGE_TURNS_MAX && (member = records_next(config->members, member)) != NULL)
        turns += member->instance < config->context->instance && !member->is_unsupported;
    return turns;
}

/* Merges the current documents as far as possible, now or after that many turns of others. */
static void merge_documents(struct shared_config *config, uint32_t turns)
{
    struct context *context = config->context;
    struct shared_held *merged;
    bool is_forced;
    while ((merged = shared_merge_next(context, &config->documents, &is_forced)) != NULL) {
        if (turns > 0) {
            shared_documents_free(&context->memory, &merged);
            if (!shared_config_awaits_merge(config))
                context_set_timer(context, &config->merge, turns * MERGE_TURN_NS);
            return;
        }
        count(context, is_forced ? COUNTER_shared_merges_forced : COUNTER_shared_merges);
        if (is_forced)
            outbox_notice(context->outbox, NOTICE_SHARED_FORCED, NULL,
                          (struct span[3]){shared_documents_change(&merged->document).comment});
        shared_documents_take(&config->documents, merged);
    }
    timer_wheel_cancel(context->deadlines, &config->merge);
}

static void take_turn(struct deadline *due)
{
    merge_documents(due->owner, 0);
    (void)shared_config_submit(due->owner, NULL, (struct span){0}, 0);
}

/* -- the daemon's results -- */

/* Logs the newly applied documents. */
static void log_applied(const struct shared_config *config, struct span before)
{
    struct span now = span_of(config->versions, config->versions_bytes);
    for (uint32_t i = 0; i < config->documents.count; i++) {
        const struct shared_document *document = &config->documents.held[i]->document;
        struct shared_change change = shared_documents_change(document);
        if (shared_versions_have(before, document->version) ||
            !shared_versions_have(now, document->version))
            continue;
        outbox_notice(config->context->outbox, NOTICE_SHARED, (uint64_t[4]){document->version},
                      (struct span[3]){change.principal, change.node, change.lines});
    }
}

/* Warns of a conflict, now and each hour. */
static void check_conflict(struct shared_config *config)
{
    struct strbuf versions;
    char printed[SHARED_VERSION_PRINTED_BYTES];
    struct span current = span_of(config->versions, config->versions_bytes);
    config->context->counters[COUNTER_shared_versions] = shared_versions_count(current);
    if (shared_versions_count(current) < 2) {
        config->conflict_next_ns = 0;
        return;
    }
    if (config->context->now_ns < config->conflict_next_ns)
        return;
    if (config->conflict_next_ns == 0)
        count(config->context, COUNTER_shared_conflicts);
    config->conflict_next_ns = config->context->now_ns + HOUR_NS;
    strbuf_start(&versions, "");
    for (size_t i = 0; i < shared_versions_count(current); i++) {
        strbuf_add(&versions, i == 0 ? "" : " ");
        strbuf_add(&versions, shared_versions_print(shared_versions_at(current, i), printed));
    }
    outbox_notice(config->context->outbox, NOTICE_SHARED_CONFLICT, NULL,
                  (struct span[3]){strbuf_span(&versions)});
}

/* Handles the daemon's result for all current documents. */
static void record_result(struct shared_config *config, struct span errmsg)
{
    const struct span none = {0};
    uint8_t before[SHARED_VERSIONS_BYTES_MAX];
    size_t before_bytes = config->versions_bytes;
    bool was_refused = config->is_refused;
    memcpy(before, config->versions, before_bytes);
    memcpy(config->versions, config->submitted, config->submitted_bytes);
    config->versions_bytes = config->submitted_bytes;
    config->is_refused = errmsg.bytes > 0;
    if (config->is_refused) {
        count(config->context, COUNTER_shared_refused);
        outbox_notice(config->context->outbox, NOTICE_SHARED_REFUSED,
                      (uint64_t[4]){config->documents.held[0]->document.version},
                      (struct span[3]){errmsg});
    } else {
        log_applied(config, was_refused ? none : span_of(before, before_bytes));
    }
    check_conflict(config);
    shared_config_advertise(config);
}

void shared_config_on_validated(struct shared_config *config, uint64_t number, struct span errmsg,
                                uint32_t line)
{
    bool is_recovery = !config->is_validating && config->is_refused && errmsg.bytes == 0;
    if (number == 0 || number != config->number || (!config->is_validating && !is_recovery))
        return;
    struct shared_held *pushed = config->pushed;
    config->pushed = NULL;
    config->is_validating = false;
    free_submission(config);
    if (pushed != NULL && errmsg.bytes > 0) {
        shared_documents_free(&config->context->memory, &pushed);
    } else {
        if (pushed != NULL) {
            count(config->context, COUNTER_shared_pushes);
            shared_documents_take(&config->documents, pushed);
        }
        record_result(config, errmsg); /* first, so that the log has the push itself */
        if (pushed != NULL)
            merge_documents(config, count_turns_before(config));
    }
    shared_push_on_validated(config, errmsg, line);
    (void)shared_config_submit(config, NULL, (struct span){0}, 0);
    shared_config_update_synced(config);
}

void shared_config_on_persisted(struct shared_config *config, uint64_t number, struct span errmsg)
{
    bool is_persisted = errmsg.bytes == 0;
    if (number > config->number)
        return;
    if (is_persisted && number > config->persisted)
        config->persisted = number;
    if (!is_persisted && !config->has_persist_failed) {
        struct span versions = span_of(config->versions, config->versions_bytes);
        uint64_t version = versions.bytes == 0 ? 0 : shared_versions_at(versions, 0);
        count(config->context, COUNTER_shared_not_kept);
        outbox_notice(config->context->outbox, NOTICE_SHARED_NOT_KEPT, (uint64_t[4]){version},
                      (struct span[3]){errmsg});
    }
    config->has_persist_failed = !is_persisted;
    shared_push_complete_ready(config);
}

void shared_config_check(const struct shared_config *config)
{
    uint64_t above = UINT64_MAX;
    for (uint32_t i = 0; i < config->documents.count; i++) {
        const struct shared_document *document = &config->documents.held[i]->document;
        require(document->version < above || i == 0);
        above = document->version;
        for (uint32_t j = 0; j < i; j++)
            require(!shared_documents_replaces(&config->documents.held[j]->document, above));
    }
    require(config->pushed == NULL || config->is_validating);
}

/* Replication between members:
 *
 *     a link comes up, or an anti-entropy round   SHARED_HEADS, answered by SHARED_HEADS
 *     documents were validated here               SHARED_HEADS to all
 *     a member advertises a missing document      SHARED_PULL -> SHARED_DOCUMENT; after 200 ms,
 *                                                 or longer for a large one, from the next member
 *                                                 that advertised it */

#define FETCH_NS (200 * MS_NS)         /* a document takes a few milliseconds */
#define POLL_NS (500 * MS_NS)          /* for members that have not replied */
#define SYNC_TIMEOUT_NS (3000 * MS_NS) /* a client waits longer for its session */
#define ANSWERS_NS (100 * MS_NS)

enum {
    /* Documents served per ANSWERS_NS: 10 MB. Other nodes fetch from members that have them by
     * then. */
    ANSWERS_MAX = 32,
    SMALL_BYTES = 16 * 1024, /* such a document crosses a slow link within FETCH_NS */
    LARGEST_BYTES = SHARED_TEXT_BYTES_MAX + SHARED_CHANGES_BYTES_MAX,
    SLOW_BYTES_PER_MS = 125, /* 1 Mbit/s; a slower link needs the doublings */
    DOUBLINGS_MAX = 4,
    /* Correlations of requests. Other modules' numbers are higher (mesh/base/records.h). */
    CORRELATION_HEADS = 1,
    CORRELATION_DOCUMENT = 2,
};

static deadline_fn start_round, repeat_poll, repeat_fetches;

bool shared_config_members_init(struct shared_config *config)
{
    struct context *context = config->context;
    uint32_t most = context->config->gossip.members_max + 1;
    config->members = records_new(&context->memory, sizeof(struct shared_member), most);
    hashmap_init_trusted(&config->by_instance, &context->memory, MEMORY_TABLES, context->instance);
    random_init(&config->random, context->config->random_seed, CONTEXT_STREAM_SHARED);
    config->round = deadline_make(start_round, config);
    config->poll = deadline_make(repeat_poll, config);
    config->fetch = deadline_make(repeat_fetches, config);
    config->merge = deadline_make(take_turn, config);
    return config->members != NULL;
}

void shared_config_members_clear(struct shared_config *config)
{
    timer_wheel_cancel(config->context->deadlines, &config->round);
    timer_wheel_cancel(config->context->deadlines, &config->poll);
    timer_wheel_cancel(config->context->deadlines, &config->fetch);
    timer_wheel_cancel(config->context->deadlines, &config->merge);
    hashmap_clear(&config->by_instance);
    records_destroy(&config->members);
}

struct shared_member *shared_config_members_find(const struct shared_config *config,
                                                 uint64_t instance)
{
    uint32_t slot = hashmap_get(&config->by_instance, hashmap_key_of_number(instance));
    return slot == HASHMAP_NONE ? NULL : records_at(config->members, slot);
}

static struct span member_versions(const struct shared_member *member)
{
    return span_of(member->versions, member->versions_bytes);
}

/* -- sending -- */

/* Sends the current versions to a member. */
static void send_heads(struct shared_config *config, const struct shared_member *member,
                       bool wants_reply, uint64_t correlation)
{
    struct shared_heads heads = {
        .versions = span_of(config->versions, config->versions_bytes),
        .is_refused = config->is_refused,
    };
    for (uint32_t i = 0; i < config->documents.count; i++) {
        if (config->documents.held[i]->group_bytes > heads.largest_bytes)
            heads.largest_bytes = (uint32_t)config->documents.held[i]->group_bytes;
    }
    struct outgoing message = {
        .kind = KIND_SHARED_HEADS,
        .flags = wants_reply ? MESSAGE_WANTS_ANSWER : 0,
        .correlation = correlation,
        .schema = &shared_heads_schema,
        .fields = &heads,
    };
    /* If the link is down, both nodes compare when it is up. */
    (void)links_send(config->context->links, member->instance, &message);
}

static void request_heads(struct shared_config *config, const struct shared_member *member)
{
    if (!member->is_unsupported)
        send_heads(config, member, true, CORRELATION_HEADS);
}

void shared_config_advertise(struct shared_config *config)
{
    const struct shared_member *member = NULL;
    while ((member = records_next(config->members, member)) != NULL) {
        if (!member->is_unsupported)
            send_heads(config, member, false, 0);
    }
}

static void request_document(struct shared_config *config, struct shared_wanted *wanted,
                             const struct shared_member *member)
{
    struct shared_pull pull = {.version = wanted->version};
    struct outgoing message = {
        .kind = KIND_SHARED_PULL,
        .flags = MESSAGE_WANTS_ANSWER,
        .correlation = CORRELATION_DOCUMENT,
        .schema = &shared_pull_schema,
        .fields = &pull,
    };
    uint32_t bytes = member->largest_bytes < LARGEST_BYTES ? member->largest_bytes : LARGEST_BYTES;
    uint64_t wait_ms = (uint64_t)(bytes / SLOW_BYTES_PER_MS + 1) << wanted->timeouts;
    bool is_sent = links_send(config->context->links, member->instance, &message);
    wanted->source = member->instance;
    wanted->due_ns =
        is_sent && bytes >= SMALL_BYTES ? config->context->now_ns + wait_ms * MS_NS : 0;
}

/* -- wanted documents -- */

static bool is_wanted(const struct shared_config *config, uint64_t version)
{
    for (uint32_t i = 0; i < SHARED_CURRENT_MAX; i++) {
        if (config->wanted[i].version == version)
            return true;
    }
    return false;
}

/* Requests a document that the member advertised, unless a fetch is already pending. */
static void fetch_document(struct shared_config *config, uint64_t version,
                           const struct shared_member *member)
{
    struct timer_wheel *deadlines = config->context->deadlines;
    bool is_pushed = config->pushed != NULL && config->pushed->document.version == version;
    if (is_pushed || is_wanted(config, version) ||
        !shared_documents_lack(&config->documents, version))
        return;
    for (uint32_t i = 0; i < SHARED_CURRENT_MAX; i++) {
        if (config->wanted[i].version != 0)
            continue;
        config->wanted[i] = (struct shared_wanted){.version = version};
        request_document(config, &config->wanted[i], member);
        if (!timer_wheel_is_set(&config->fetch))
            timer_wheel_set(deadlines, &config->fetch, config->context->now_ns + FETCH_NS);
        return;
    }
}

/* Returns whether one more document can be current, besides a push that is being validated. */
static bool has_room(const struct shared_config *config)
{
    return config->documents.count + (config->pushed != NULL) < SHARED_CURRENT_MAX;
}

static void fetch_advertised(struct shared_config *config, const struct shared_member *member)
{
    for (size_t i = 0; i < shared_versions_count(member_versions(member)); i++)
        fetch_document(config, shared_versions_at(member_versions(member), i), member);
}

/* Fetches what was advertised while too many documents were wanted or current. */
static void fetch_postponed(struct shared_config *config)
{
    const struct shared_member *member = NULL;
    while (has_room(config) && (member = records_next(config->members, member)) != NULL)
        fetch_advertised(config, member);
}

/* Returns the next member, in round-robin order, that advertised the document, or NULL. */
static const struct shared_member *member_with(const struct shared_config *config,
                                               const struct shared_wanted *wanted)
{
    const struct shared_member *member = shared_config_members_find(config, wanted->source);
    for (uint32_t left = records_count(config->members) + 1; left > 0; left--) {
        member = records_next(config->members, member);
        if (member == NULL)
            member = records_next(config->members, NULL);
        if (member != NULL && shared_versions_have(member_versions(member), wanted->version))
            return member;
    }
    return NULL;
}

/* Requests the document from that member, unless the last source's answer may still be under
 * way. */
static void repeat_request(struct shared_config *config, struct shared_wanted *wanted,
                           const struct shared_member *member)
{
    const struct link *link = links_of_instance(config->context->links, wanted->source);
    if (wanted->due_ns != 0 && link != NULL && link->forward_up &&
        shared_config_members_find(config, wanted->source) != NULL) {
        if (config->context->now_ns < wanted->due_ns)
            return;
        wanted->timeouts += wanted->timeouts < DOUBLINGS_MAX;
    }
    request_document(config, wanted, member);
}

static void retry_fetches(struct shared_config *config)
{
    bool is_any = false;
    for (uint32_t i = 0; i < SHARED_CURRENT_MAX; i++) {
        struct shared_wanted *wanted = &config->wanted[i];
        const struct shared_member *member = NULL;
        if (wanted->version != 0 && shared_documents_lack(&config->documents, wanted->version))
            member = member_with(config, wanted);
        if (member == NULL)
            wanted->version = 0;
        else
            repeat_request(config, wanted, member);
        is_any = is_any || member != NULL;
    }
    if (is_any)
        context_set_timer(config->context, &config->fetch, FETCH_NS);
}

static void wanted_forget(struct shared_config *config, uint64_t version)
{
    for (uint32_t i = 0; i < SHARED_CURRENT_MAX; i++) {
        if (config->wanted[i].version == version)
            config->wanted[i].version = 0;
    }
}

/* -- messages -- */

static enum error heads_receive(struct shared_config *config, struct shared_member *member,
                                const struct message *message)
{
    struct shared_heads heads;
    enum error error = schema_decode(&shared_heads_schema, message->fields, &heads);
    if (error != ERROR_OK)
        return error;
    if (!shared_versions_descend(heads.versions))
        return ERROR_INVALID_MESSAGE;
    if (heads.versions.bytes > 0)
        memcpy(member->versions, heads.versions.data, heads.versions.bytes);
    member->versions_bytes = (uint8_t)heads.versions.bytes;
    member->is_refused = heads.is_refused;
    member->largest_bytes = heads.largest_bytes;
    for (uint32_t i = 0; i < SHARED_CURRENT_MAX; i++) {
        if (message->correlation == CORRELATION_DOCUMENT &&
            config->wanted[i].source == member->instance)
            config->wanted[i].due_ns = 0; /* it has declined a pull */
    }
    member->has_answered = true;
    member->is_unsupported = false;
    fetch_advertised(config, member);
    if ((message->flags & MESSAGE_WANTS_ANSWER) != 0)
        send_heads(config, member, false, message->correlation);
    shared_push_complete_ready(config);
    return ERROR_OK;
}

/* Returns whether the rate limit allows serving one more document. */
static bool may_answer(struct shared_config *config)
{
    uint64_t now_ns = config->context->now_ns;
    if (now_ns - config->answers_since_ns >= ANSWERS_NS) {
        config->answers_since_ns = now_ns;
        config->answers = 0;
    }
    return config->answers++ < ANSWERS_MAX;
}

/* Returns whether to send the document, and records that. A member may repeat its pull before a
 * large one has crossed a slow link, and each further answer would only queue behind the first. */
static bool admit_answer(struct shared_config *config, struct shared_member *member,
                         const struct shared_held *held)
{
    const struct context *context = config->context;
    const struct link *link = links_of_instance(context->links, member->instance);
    const uint64_t version = held->document.version;
    struct shared_answer *answer = &member->answers[0];
    if (held->group_bytes < SMALL_BYTES || link == NULL)
        return may_answer(config);
    for (uint32_t i = 1; i < SHARED_CURRENT_MAX && answer->version != version; i++) {
        if (member->answers[i].version == version || member->answers[i].sent_ns < answer->sent_ns)
            answer = &member->answers[i];
    }
    bool is_repeat = answer->version == version && answer->sent_ns >= link->forward_up_ns;
    uint32_t wait_ms = (uint32_t)(held->group_bytes / SLOW_BYTES_PER_MS) << answer->repeats;
    if ((is_repeat && context->now_ns - answer->sent_ns < retry_pause_ns(context, wait_ms, 0)) ||
        !may_answer(config))
        return false;
    answer->repeats = is_repeat ? answer->repeats + (answer->repeats < DOUBLINGS_MAX) : 0;
    answer->version = version;
    answer->sent_ns = context->now_ns;
    return true;
}

static enum error pull_receive(struct shared_config *config, struct shared_member *member,
                               const struct message *message)
{
    struct shared_pull pull;
    enum error error = schema_decode(&shared_pull_schema, message->fields, &pull);
    if (error != ERROR_OK)
        return error;
    const struct shared_held *held = shared_documents_find(&config->documents, pull.version);
    if (held == NULL || !admit_answer(config, member, held)) {
        send_heads(config, member, false, message->correlation);
        return ERROR_OK;
    }
    struct outgoing answer = {
        .kind = KIND_SHARED_DOCUMENT,
        .correlation = message->correlation,
        /* A copy, as the document may be replaced before the pull ends. */
        .body = arena_copy(&config->context->scratch, span_of(held->group, held->group_bytes)),
    };
    if (answer.body.data != NULL)
        (void)links_send(config->context->links, member->instance, &answer);
    return ERROR_OK;
}

/* Validates the structure but not the text, whose syntax a newer node may have extended. */
static bool is_valid_document(const struct shared_document *document)
{
    struct span changes = document->changes;
    struct shared_change change;
    enum error error = ERROR_OK;
    while (schema_group_next(&shared_change_schema, &changes, &change, &error))
        continue;
    return error == ERROR_OK && shared_versions_ascend(document->ancestors) &&
           document->version == shared_versions_make(document->ancestors, document->text);
}

static bool replaces_any(const struct shared_config *config, const struct shared_document *document)
{
    for (uint32_t i = 0; i < config->documents.count; i++) {
        if (shared_documents_replaces(document, config->documents.held[i]->document.version))
            return true;
    }
    return false;
}

static enum error document_receive(struct shared_config *config, struct span group)
{
    struct shared_document document;
    enum error error = ERROR_OK;
    if (!schema_group_next(&shared_document_schema, &group, &document, &error) || group.bytes > 0 ||
        !is_valid_document(&document))
        return ERROR_INVALID_MESSAGE;
    /* Without room, the document stays with its sender until a merge has made some (SC3). */
    if (!shared_documents_lack(&config->documents, document.version) ||
        (!has_room(config) && !replaces_any(config, &document))) {
        wanted_forget(config, document.version);
        return ERROR_OK;
    }
    struct shared_held *held = shared_documents_copy(&config->context->memory, &document);
    if (held == NULL)
        return ERROR_OK; /* it will be requested again */
    count(config->context, COUNTER_shared_pulls);
    wanted_forget(config, document.version);
    shared_documents_take(&config->documents, held);
    merge_documents(config, count_turns_before(config));
    (void)shared_config_submit(config, NULL, (struct span){0}, 0);
    shared_push_complete_ready(config);
    fetch_postponed(config);
    return ERROR_OK;
}

enum error shared_config_members_from_node(struct shared_config *config, uint64_t sender,
                                           const struct message *message)
{
    struct shared_member *member = shared_config_members_find(config, sender);
    enum error error;
    if (member == NULL) { /* not a member, or considered dead */
        count(config->context, COUNTER_frames_not_ours);
        return ERROR_OK;
    }
    if (message->kind == KIND_SHARED_HEADS)
        error = heads_receive(config, member, message);
    else if (message->kind == KIND_SHARED_PULL)
        error = pull_receive(config, member, message);
    else
        error = document_receive(config, message->body);
    shared_config_update_synced(config);
    return error;
}

bool shared_config_members_error_from_node(struct shared_config *config, uint64_t sender,
                                           const struct message *message)
{
    if (message->correlation != CORRELATION_HEADS && message->correlation != CORRELATION_DOCUMENT)
        return false;
    struct shared_member *member =
        shared_config_is_on(config) ? shared_config_members_find(config, sender) : NULL;
    if (member == NULL || message->correlation != CORRELATION_HEADS)
        return true;
    member->has_answered = member->is_unsupported = true;
    member->versions_bytes = 0;
    shared_push_complete_ready(config);
    shared_config_update_synced(config);
    return true;
}

/* -- members -- */

/* A request or its reply is lost while either link is down. */
static void schedule_poll(struct shared_config *config)
{
    if (!timer_wheel_is_set(&config->poll))
        context_set_timer(config->context, &config->poll, POLL_NS);
}

void shared_config_members_joined(struct shared_config *config, uint64_t instance)
{
    if (!shared_config_is_on(config) || shared_config_members_find(config, instance) != NULL ||
        instance == config->context->instance)
        return;
    struct shared_member *member = records_take(config->members);
    if (member == NULL)
        return; /* the table is as large as that of membership */
    *member = (struct shared_member){.record = member->record, .instance = instance};
    if (!hashmap_put(&config->by_instance, hashmap_key_of_number(instance), member->record.slot)) {
        records_release(config->members, member);
        return;
    }
    if (config->sync_deadline_ns != 0) { /* a node that is not ready yet waits for this one too */
        config->sync_deadline_ns = config->context->now_ns + SYNC_TIMEOUT_NS;
        config->is_synced = false;
    }
    request_heads(config, member); /* its link may have been up before */
    schedule_poll(config);
}

void shared_config_members_gone(struct shared_config *config, uint64_t instance)
{
    struct shared_member *member =
        shared_config_is_on(config) ? shared_config_members_find(config, instance) : NULL;
    if (member == NULL)
        return;
    hashmap_remove(&config->by_instance, hashmap_key_of_number(instance));
    records_release(config->members, member);
    shared_push_complete_ready(config);
    shared_config_update_synced(config);
}

void shared_config_members_link_up(struct shared_config *config, uint64_t instance)
{
    const struct shared_member *member =
        shared_config_is_on(config) ? shared_config_members_find(config, instance) : NULL;
    if (member != NULL)
        request_heads(config, member);
}

/* Anti-entropy: compares with a random member, to repair lost messages. */
static void round_next(struct shared_config *config)
{
    struct context *context = config->context;
    const struct shared_member *member = NULL;
    uint32_t count = records_count(config->members);
    for (uint64_t i = count == 0 ? 0 : random_below(&config->random, count) + 1; i > 0; i--)
        member = records_next(config->members, member);
    if (member != NULL)
        request_heads(config, member);
    timer_wheel_set_flexible(context->deadlines, &config->round,
                             context->now_ns + context->config->gossip.sync_ms * MS_NS);
}

/* -- readiness -- */

void shared_config_members_start(struct shared_config *config)
{
    if (!shared_config_is_on(config) || config->sync_deadline_ns != 0)
        return;
    config->sync_deadline_ns = config->context->now_ns + SYNC_TIMEOUT_NS;
    schedule_poll(config);
    round_next(config);
    shared_config_update_synced(config);
}

bool shared_config_members_are_synced(const struct shared_config *config)
{
    return config->is_synced || !shared_config_is_on(config);
}

/* Returns whether every member has advertised its documents, and all are validated here. */
static bool knows_all(const struct shared_config *config)
{
    uint8_t versions[SHARED_VERSIONS_BYTES_MAX];
    const struct shared_member *member = NULL;
    while ((member = records_next(config->members, member)) != NULL) {
        if (!member->has_answered)
            return false;
        for (uint32_t i = 0; i < shared_versions_count(member_versions(member)); i++) {
            if (shared_documents_lack(&config->documents,
                                      shared_versions_at(member_versions(member), i)))
                return false;
        }
    }
    return !config->is_validating &&
           span_equal(shared_documents_versions(&config->documents, versions),
                      span_of(config->versions, config->versions_bytes));
}

void shared_config_update_synced(struct shared_config *config)
{
    if (config->is_synced || config->sync_deadline_ns == 0)
        return;
    config->is_synced = config->context->now_ns >= config->sync_deadline_ns || knows_all(config);
}

/* Polls the members that have not replied. */
static void poll_members(struct shared_config *config)
{
    const struct shared_member *member = NULL;
    shared_config_update_synced(config);
    bool is_needed = !config->is_synced;
    while ((member = records_next(config->members, member)) != NULL) {
        if (member->has_answered)
            continue;
        request_heads(config, member);
        is_needed = true;
    }
    if (is_needed)
        schedule_poll(config);
}

static void start_round(struct deadline *due)
{
    struct shared_config *config = due->owner;
    check_conflict(config);
    if (!has_room(config)) /* the file of an earlier release may have that many documents */
        merge_documents(config, count_turns_before(config));
    (void)shared_config_submit(config, NULL, (struct span){0}, 0); /* retry after lack of memory */
    round_next(config);
}

static void repeat_poll(struct deadline *due)
{
    poll_members(due->owner);
}

static void repeat_fetches(struct deadline *due)
{
    retry_fetches(due->owner);
    fetch_postponed(due->owner);
}
