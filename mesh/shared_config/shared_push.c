/* shared_push.c - builds the document of a push, and collects the result.
 *
 *     invalid text, or another push came first   ERROR or RESULT at once; nothing changes
 *     applied here                               waits up to 1 s until it is persisted and all
 *                                                members have it; RESULT has a row per node */
#include "mesh/shared_config/shared_push.h"

#include "mesh/shared_config/shared_config.h"
#include "mesh/shared_config/shared_history.h"
#include "mesh/shared_config/shared_text.h"
#include "mesh/shared_config/shared_versions.h"
#include "proto/kind.h"

/* -- formatting -- */

static void add_two_digits(struct strbuf *message, const char *before, uint64_t number)
{
    strbuf_add(message, before);
    strbuf_add(message, number < 10 ? "0" : "");
    strbuf_add_number(message, number);
}

/* Adds a time in UTC. Counts years from March, so that a leap day is the last of its year. */
static void add_time(struct strbuf *message, uint64_t at_ms)
{
    uint64_t seconds = at_ms / 1000, days = seconds / 86400 + 719468; /* since 0000-03-01 */
    uint64_t era = days / 146097, day_of_era = days % 146097;         /* of 400 years */
    uint64_t year =
        (day_of_era - day_of_era / 1460 + day_of_era / 36524 - day_of_era / 146096) / 365;
    uint64_t day = day_of_era - (365 * year + year / 4 - year / 100);
    uint64_t month = (5 * day + 2) / 153; /* from March */
    strbuf_add(message, " on ");
    strbuf_add_number(message, era * 400 + year + (month >= 10));
    add_two_digits(message, "-", month < 10 ? month + 3 : month - 9);
    add_two_digits(message, "-", day - (153 * month + 2) / 5 + 1);
    add_two_digits(message, " at ", seconds / 3600 % 24);
    add_two_digits(message, ":", seconds / 60 % 60);
    add_two_digits(message, ":", seconds % 60);
}

/* Appends "eva pushed it at us-a on 2026-12-20 at 03:12:09". */
static void append_author(struct strbuf *message, const struct shared_document *document)
{
    struct shared_change change = shared_documents_change(document);
    strbuf_add_span(message, change.principal.bytes > 0 ? change.principal : span_text("somebody"));
    strbuf_add(message, " pushed it at ");
    strbuf_add_span(message, change.node);
    add_time(message, change.at_ms);
}

#define WAIT_NS (1000 * MS_NS)

enum {
    PUSHES_MAX = 64,                /* one bit each in shared_member.confirmed */
    ANSWERS_BYTES_MAX = 900 * 1024, /* leaves space for header and fields */
};

bool shared_push_init(struct shared_config *config)
{
    config->pushes = records_new(&config->context->memory, sizeof(struct shared_push), PUSHES_MAX);
    return config->pushes != NULL;
}

static uint64_t push_bit(const struct shared_push *push)
{
    return UINT64_C(1) << push->record.slot;
}

static void push_release(struct shared_config *config, struct shared_push *push)
{
    struct shared_member *member = NULL;
    while (config->members != NULL && (member = records_next(config->members, member)) != NULL)
        member->confirmed &= ~push_bit(push);
    timer_wheel_cancel(config->context->deadlines, &push->deadline);
    records_release(config->pushes, push);
}

void shared_push_clear(struct shared_config *config)
{
    struct shared_push *push = NULL;
    while (config->pushes != NULL && (push = records_next(config->pushes, push)) != NULL)
        push_release(config, push);
    records_destroy(&config->pushes);
}

/* -- replies -- */

static void reply(struct shared_config *config, struct session *session, uint64_t correlation,
                  struct result *result, struct span body)
{
    struct outgoing message = {
        .kind = KIND_RESULT,
        .correlation = correlation,
        .schema = &result_schema,
        .fields = result,
        .body = body,
    };
    result->node = span_text(config->context->config->name);
    sessions_send(config->sessions, session, &message);
}

static void refuse(struct shared_config *config, struct session *session, uint64_t correlation,
                   enum error code, struct span errmsg)
{
    uint8_t versions[SHARED_VERSIONS_BYTES_MAX];
    struct result result = {
        .code = (uint16_t)code,
        .text = errmsg,
        .versions = shared_documents_versions(&config->documents, versions),
    };
    reply(config, session, correlation, &result, (struct span){0});
}

/* Reports an error in the text, with its line. */
static void refuse_text(struct shared_config *config, struct session *session, uint64_t correlation,
                        struct span errmsg, uint32_t line)
{
    const struct client_error error = {
        .code = ERROR_INVALID_ARGUMENT, .text = errmsg, .line = line};
    sessions_send_error_at(config->sessions, session, correlation, &error);
}

static void handle_get(struct shared_config *config, struct session *session, uint64_t correlation,
                       const struct command *command)
{
    struct context *context = config->context;
    uint8_t versions[SHARED_VERSIONS_BYTES_MAX];
    struct result result = {.versions = shared_documents_versions(&config->documents, versions)};
    if (config->documents.count == 0 && command->versions.bytes == 0) {
        reply(config, session, correlation, &result, (struct span){0});
        return;
    }
    const struct shared_held *held =
        command->versions.bytes == 0 ? config->documents.held[0] : NULL;
    if (command->versions.bytes == SHARED_VERSION_BYTES)
        held = shared_documents_find(&config->documents, shared_versions_at(command->versions, 0));
    if (held == NULL) {
        refuse(config, session, correlation, ERROR_INVALID_ARGUMENT,
               span_text("no document of that version is current on this node"));
        return;
    }
    struct shared_document document = held->document;
    uint8_t *text = arena_new(&context->scratch, document.text.bytes);
    struct writer writer;
    uint8_t *group = arena_new_writer(&context->scratch, held->group_bytes, &writer);
    if (text == NULL || group == NULL) {
        refuse(config, session, correlation, ERROR_LIMIT_REACHED,
               span_text("no memory for the response (memory.queues)"));
        return;
    }
    document.text = shared_text_hashes_hide(document.text, text);
    schema_group_encode(&shared_document_schema, &document, &writer);
    reply(config, session, correlation, &result, span_of(group, held->group_bytes - writer.left));
}

/* -- starting a push -- */

/* Finds the documents that a push replaces. If one is not current, reports the push that won. */
static bool replaced_find(struct shared_config *config, struct session *session,
                          uint64_t correlation, struct span versions, struct shared_draft *draft)
{
    const struct shared_documents *documents = &config->documents;
    const struct shared_held *first = documents->count == 0 ? NULL : documents->held[0];
    char printed[SHARED_VERSION_PRINTED_BYTES];
    uint64_t lacking = 0;
    for (size_t i = 0; i < shared_versions_count(versions); i++) {
        uint64_t version = shared_versions_at(versions, i);
        const struct shared_held *held = shared_documents_find(documents, version);
        if (held == NULL)
            lacking = version;
        else
            draft->replaced[draft->replaced_count++] = held;
    }
    if (lacking == 0 && (versions.bytes > 0 || first == NULL))
        return true;
    for (uint32_t i = 0; i < documents->count; i++) {
        if (lacking != 0 && shared_documents_replaces(&documents->held[i]->document, lacking))
            first = documents->held[i];
    }
    struct strbuf errmsg;
    if (first == NULL) {
        refuse(config, session, correlation, ERROR_UNSATISFIED_CONSTRAINT,
               span_text("this node has no document yet; push one that replaces none"));
        return false;
    }
    strbuf_start(&errmsg, shared_versions_print(first->document.version, printed));
    strbuf_add(&errmsg, " came first: ");
    append_author(&errmsg, &first->document);
    refuse(config, session, correlation, ERROR_UNSATISFIED_CONSTRAINT, strbuf_span(&errmsg));
    return false;
}

static deadline_fn expire_push;

/* Waits for the other nodes and the disk. */
static struct shared_push *push_wait(struct shared_config *config, const struct session *session,
                                     uint64_t correlation, uint64_t version)
{
    struct shared_push *push = records_take(config->pushes);
    if (push == NULL)
        return NULL;
    *push = (struct shared_push){
        .record = push->record,
        .deadline = deadline_make(expire_push, config),
        .requester = session->slot,
        .correlation = correlation,
        .version = version,
        .number = config->number,
    };
    context_set_timer(config->context, &push->deadline, WAIT_NS);
    return push;
}

/* Submits the document to the daemon. */
static void push_begin(struct shared_config *config, struct session *session, uint64_t correlation,
                       const struct shared_draft *draft, struct shared_change change)
{
    struct memory *memory = &config->context->memory;
    char lines[SHARED_LINES_BYTES_MAX];
    const struct shared_held *before = draft->replaced_count == 1 ? draft->replaced[0] : NULL;
    struct shared_push *push = push_wait(config, session, correlation, 0);
    if (push == NULL) {
        refuse(config, session, correlation, ERROR_LIMIT_REACHED,
               span_text("64 pushes are waiting for other nodes; try again in a second"));
        return;
    }
    if (before != NULL && span_equal(before->document.text, draft->text)) {
        push->version = before->document.version; /* unchanged: only report who has it */
        shared_push_complete_ready(config);
        return;
    }
    struct span old = {0};
    if (draft->replaced_count > 0)
        old = draft->replaced[0]->document.text;
    change.lines = shared_text_diff(memory, old, draft->text, lines);
    struct shared_held *held = shared_history_extend(memory, draft, change);
    push->version = held == NULL ? 0 : held->document.version;
    push->number = config->number + 1;
    if (held == NULL ||
        !shared_config_submit(config, held, change.principal, session->connection)) {
        push_release(config, push);
        refuse(config, session, correlation, ERROR_LIMIT_REACHED,
               span_text("no memory for the document (memory.queues)"));
    }
}

static void handle_push(struct shared_config *config, struct session *session, uint64_t correlation,
                        const struct command *command, struct span text)
{
    struct context *context = config->context;
    struct shared_draft draft = {0};
    struct shared_change change = {0};
    struct shared_error text_error;
    struct span replaced[SHARED_CURRENT_MAX] = {{0}}, filled;
    const struct shared_held *former = config->documents.before_deletion;
    if (config->is_validating || shared_config_awaits_merge(config)) {
        refuse(config, session, correlation, ERROR_UNSATISFIED_CONSTRAINT,
               span_text("another push came first and is being validated; pull, merge, push"));
        return;
    }
    if (!shared_versions_descend(command->versions)) {
        refuse(
            config, session, correlation, ERROR_INVALID_ARGUMENT,
            span_text("`versions` must be complete versions, without duplicates, highest first"));
        return;
    }
    if (!replaced_find(config, session, correlation, command->versions, &draft))
        return;
    for (size_t i = 0; i < draft.replaced_count; i++)
        replaced[i] = draft.replaced[i]->document.text;
    if (!shared_text_validate(&context->memory, text, &text_error) ||
        !shared_text_hashes_fill(&context->memory, text, replaced, draft.replaced_count,
                                 former == NULL ? span_text("") : former->document.text, &filled,
                                 &text_error)) {
        refuse_text(config, session, correlation, strbuf_span(&text_error.message),
                    text_error.line);
        return;
    }
    draft.text = filled;
    change.at_ms = context->wall_ms;
    change.node = span_text(context->config->name);
    change.comment = command->text;
    (void)properties_find(&session->properties, subject_key_text(KEY_PRINCIPAL), &change.principal);
    if (filled.bytes > SHARED_TEXT_BYTES_MAX)
        refuse_text(
            config, session, correlation,
            span_text(
                "the document exceeds 256 KiB including its hashes; keep users in auth.users_file"),
            0);
    else
        push_begin(config, session, correlation, &draft, change);
    memory_free(&context->memory, MEMORY_QUEUES, (void *)(uintptr_t)filled.data, filled.bytes + 1);
}

void shared_push_from_session(struct shared_config *config, struct session *session,
                              uint64_t correlation, const struct command *command, struct span text)
{
    if (!shared_config_is_on(config))
        refuse(
            config, session, correlation, ERROR_VERSION_MISMATCH,
            span_text("this node does not use the shared configuration: shared.file is not set"));
    else if (command->verb == COMMAND_GET_SHARED)
        handle_get(config, session, correlation, command);
    else
        handle_push(config, session, correlation, command, text);
}

/* -- completing a push -- */

/* Returns whether a member has advertised the version, or a document that replaces it. */
static bool has_reached(const struct shared_config *config, const struct shared_member *member,
                        uint64_t version)
{
    struct span versions = span_of(member->versions, member->versions_bytes);
    for (size_t i = 0; i < shared_versions_count(versions); i++) {
        uint64_t named = shared_versions_at(versions, i);
        const struct shared_held *held = shared_documents_find(&config->documents, named);
        if (named == version ||
            (held != NULL && shared_documents_replaces(&held->document, version)))
            return true;
    }
    return false;
}

static bool is_persisted(const struct shared_config *config, const struct shared_push *push)
{
    return config->persisted >= push->number;
}

/* Records which members have applied the push, and returns whether all have. While pushes keep
 * coming, a member's latest versions are often not current here, and then prove nothing. */
static bool confirm_members(struct shared_config *config, const struct shared_push *push)
{
    struct shared_member *member = NULL;
    bool has_all = true;
    while ((member = records_next(config->members, member)) != NULL) {
        if (has_reached(config, member, push->version))
            member->confirmed |= push_bit(push);
        has_all = has_all && (member->is_unsupported || (member->confirmed & push_bit(push)) != 0);
    }
    return has_all;
}

/* Returns a member's row of the result. */
static struct node_answer answer_of(const struct shared_config *config,
                                    const struct shared_push *push, const struct member *row)
{
    struct node_answer answer = {.node = span_text(row->name), .instance = row->instance};
    const struct shared_member *member =
        row->is_self ? NULL : shared_config_members_find(config, row->instance);
    const char *errmsg = "";
    if (row->is_self) {
        answer.code = is_persisted(config, push) ? ERROR_OK : ERROR_INTERNAL;
        errmsg = is_persisted(config, push) ? "" : "applied, but not written to disk; see its log";
    } else if (member == NULL) {
        answer.code = ERROR_CLUSTER_ROUTING;
        errmsg = "dead";
    } else if (member->is_unsupported) {
        answer.code = ERROR_VERSION_MISMATCH;
        errmsg = "no shared.file";
    } else if ((member->confirmed & push_bit(push)) == 0) {
        answer.code = ERROR_CLUSTER_ROUTING;
        errmsg = "silent";
    } else if (member->is_refused) {
        answer.code = ERROR_INVALID_ARGUMENT;
        errmsg = "rejected there, because it conflicts with its local files; see its log";
    }
    answer.text = span_text(errmsg);
    return answer;
}

/* Writes the answers of all members that have neither left nor been removed. Without a writer,
 * only measures. */
static size_t answers_write(const struct shared_config *config, const struct shared_push *push,
                            struct writer *writer, struct result *result)
{
    const struct member *row = NULL;
    size_t bytes = 0;
    result->nodes_asked = result->nodes_answered = 0;
    while ((row = membership_next(config->membership, row)) != NULL) {
        struct node_answer answer = answer_of(config, push, row);
        size_t more = 4 + schema_measure(&node_answer_schema, &answer);
        if (row->state == MEMBER_LEFT || config->is_removed(config->owner, row->instance))
            continue;
        result->nodes_asked++;
        result->nodes_answered += answer.code == ERROR_OK;
        if (bytes + more > ANSWERS_BYTES_MAX)
            continue;
        bytes += more;
        if (writer != NULL)
            schema_group_encode(&node_answer_schema, &answer, writer);
    }
    return bytes;
}

/* Sends the answer, with the pushed version first, and then those that conflict with it. */
static void push_answer(struct shared_config *config, struct shared_push *push)
{
    struct session *session = sessions_at(config->sessions, push->requester);
    uint8_t versions[SHARED_VERSIONS_BYTES_MAX];
    struct result result = {0};
    struct writer writer;
    writer_init(&writer, versions, sizeof versions);
    writer_u64(&writer, push->version);
    for (uint32_t i = 0; i < config->documents.count && writer.left > 0; i++) {
        const struct shared_document *other = &config->documents.held[i]->document;
        if (other->version != push->version && !shared_documents_replaces(other, push->version))
            writer_u64(&writer, other->version);
    }
    result.versions = span_of(versions, sizeof versions - writer.left);
    size_t bytes = answers_write(config, push, NULL, &result);
    void *answers = arena_new_writer(&config->context->scratch, bytes, &writer);
    if (answers != NULL) {
        (void)answers_write(config, push, &writer, &result);
    } else {
        result.text = span_text("applied; no memory for the per-node results (memory.queues)");
        bytes = 0;
    }
    result.is_complete = result.nodes_asked == result.nodes_answered;
    reply(config, session, push->correlation, &result, span_of(answers, bytes));
    push_release(config, push);
}

static bool is_validated(const struct shared_config *config, const struct shared_push *push)
{
    return !config->is_validating || config->number != push->number;
}

void shared_push_complete_ready(struct shared_config *config)
{
    struct shared_push *push = NULL;
    while ((push = records_next(config->pushes, push)) != NULL) {
        if (confirm_members(config, push) && is_validated(config, push) &&
            (is_persisted(config, push) || config->has_persist_failed) &&
            !shared_config_awaits_merge(config))
            push_answer(config, push);
    }
}

void shared_push_on_validated(struct shared_config *config, struct span errmsg, uint32_t line)
{
    struct shared_push *push = NULL;
    while ((push = records_next(config->pushes, push)) != NULL) {
        if (errmsg.bytes == 0 || push->number != config->number)
            continue;
        refuse_text(config, sessions_at(config->sessions, push->requester), push->correlation,
                    errmsg, line);
        push_release(config, push);
    }
    shared_push_complete_ready(config);
}

static void expire_push(struct deadline *due)
{
    struct shared_config *config = due->owner;
    struct shared_push *push = CONTAINER_OF(due, struct shared_push, deadline);
    if (is_validated(config, push))
        push_answer(config, push);
    else
        context_set_timer(config->context, &push->deadline, WAIT_NS);
}

void shared_push_session_ended(struct shared_config *config, const struct session *session)
{
    struct shared_push *push = NULL;
    while (config->pushes != NULL && (push = records_next(config->pushes, push)) != NULL) {
        if (push->requester == session->slot)
            push_release(config, push);
    }
}

uint32_t shared_push_wait_ms(const struct shared_config *config, const struct session *session)
{
    const struct shared_push *push = NULL;
    while (config->pushes != NULL && (push = records_next(config->pushes, push)) != NULL) {
        if (push->requester == session->slot)
            return (uint32_t)(2 * WAIT_NS / MS_NS); /* the wait, and time to send the result */
    }
    return 0;
}
