/* command_hints.c - one list of hints in the order of their commands, and a position in it for each
 * node that has missed some. Nothing is sent, and no timer runs, until such a node returns. */
#include "mesh/commands/command_hints.h"

#include "mesh/commands/command_coverage.h"
#include "mesh/commands/command_dedup.h"
#include "mesh/commands/command_jobs.h"
#include "mesh/durable/named_control.h"
#include "mesh/emit/subscriptions/barrier_requests.h"
#include "mesh/node/fixed_limits.h"
#include "mesh/node/peer_clock.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/session_match.h"
#include "mesh/sessions/session_overrides.h"

enum {
    RETRY_MS = 200,     /* copies merge within a few round trips */
    ATTEMPTS_MAX = 300, /* a minute, after which a session that keeps moving delays no later hint */
    TURN_MS = 1000,     /* (H4) a member that has sent nothing for several retries has finished */
};

/* The low half of a hint's correlation. That of a pending command is a slot, and far lower. */
constexpr uint32_t HINT_SLOT = UINT32_MAX;

struct hint {
    struct list_node link;
    uint64_t kept_ns, issued_ms;
    uint64_t jumped_ms; /* of the shared clock, when issued_ms was read */
    size_t fields_bytes, body_bytes;
    uint8_t bytes[]; /* the command's fields, then its body */
};

enum handoff_stage : uint8_t {
    HANDOFF_WAITING, /* the node is lost */
    HANDOFF_REMOTE,  /* it has to confirm the next hint */
    HANDOFF_LOCAL,   /* it has done so, but sessions may have come here before they were changed */
};

/* A node that has missed commands. */
struct handoff {
    struct list_node link;
    struct deadline retry;
    uint64_t instance;
    struct hint *next;       /* the first one that it lacks; never NULL */
    struct hint *revocation; /* the last of those among them; NULL: none */
    uint64_t correlation;    /* of the current attempt */
    uint64_t arrivals; /* this node's count of them when that node first returned; 0: not yet */
    uint32_t attempts; /* that have failed in this stage */
    enum handoff_stage stage;
};

/* (H5) A node that has announced a revocation to this one. */
struct pause {
    struct list_node link;
    struct deadline expiry;
    uint64_t instance;
};

static struct hint *hint_of(struct list_node *link)
{
    return LIST_ITEM(link, struct hint, link);
}

static struct handoff *handoff_of(struct list_node *link)
{
    return LIST_ITEM(link, struct handoff, link);
}

static struct handoff *first_handoff(const struct commands *commands)
{
    return handoff_of(commands->hints.handoffs.first);
}

static struct handoff *find_handoff(const struct commands *commands, uint64_t instance)
{
    struct handoff *handoff = first_handoff(commands);
    while (handoff != NULL && handoff->instance != instance)
        handoff = handoff_of(handoff->link.next);
    return handoff;
}

static struct pause *pause_of(struct list_node *link)
{
    return LIST_ITEM(link, struct pause, link);
}

static void free_pause(struct commands *commands, struct pause *pause)
{
    timer_wheel_cancel(commands->env.context->deadlines, &pause->expiry);
    list_remove(&commands->hints.pauses, &pause->link);
    memory_free(&commands->env.context->memory, MEMORY_TABLES, pause, sizeof *pause);
}

static size_t hint_bytes(const struct hint *hint)
{
    return sizeof *hint + hint->fields_bytes + hint->body_bytes;
}

static void free_handoff(struct commands *commands, struct handoff *handoff)
{
    timer_wheel_cancel(commands->env.context->deadlines, &handoff->retry);
    commands->hints.due -= handoff->stage != HANDOFF_WAITING;
    list_remove(&commands->hints.handoffs, &handoff->link);
    memory_free(&commands->env.context->memory, MEMORY_TABLES, handoff, sizeof *handoff);
}

/* Returns the first handoff from `at` on whose next hint is this one, or NULL. */
static struct handoff *find_waiting(struct handoff *at, const struct hint *hint)
{
    while (at != NULL && at->next != hint)
        at = handoff_of(at->link.next);
    return at;
}

/* Frees the oldest hints while no node lacks them. */
static void trim_hints(struct commands *commands)
{
    struct hint *hint;
    while ((hint = hint_of(commands->hints.kept.first)) != NULL &&
           find_waiting(first_handoff(commands), hint) == NULL) {
        commands->hints.bytes -= hint_bytes(hint);
        list_remove(&commands->hints.kept, &hint->link);
        memory_free(&commands->env.context->memory, MEMORY_TABLES, hint, hint_bytes(hint));
    }
}

void command_hints_clear(struct commands *commands)
{
    while (first_handoff(commands) != NULL)
        free_handoff(commands, first_handoff(commands));
    trim_hints(commands);
    while (command_hints_is_paused(commands))
        free_pause(commands, pause_of(commands->hints.pauses.first));
}

/* (H5) Reports whether the node has all revocations. The notice is urgent, so that it overtakes the
 * data that has been queued while the link was down. */
static void send_notice(struct commands *commands, const struct handoff *handoff)
{
    struct links *links = commands->env.context->links;
    const struct link *link = links_of_instance(links, handoff->instance);
    const struct result fields = {.is_complete = handoff->revocation == NULL};
    const struct outgoing notice = {
        .kind = KIND_RESULT, .schema = &result_schema, .fields = &fields, .is_urgent = true};
    if (link == NULL || !link->forward_up)
        return;
    (void)links_send(links, handoff->instance, &notice);
    if (!fields.is_complete) /* the pause may outlast this handoff, if another one is slower */
        barrier_expect_pause(commands->emitter, COMMAND_HINTS_PAUSE_MS);
}

void command_hints_announce(struct commands *commands, uint64_t instance)
{
    const struct handoff *handoff = find_handoff(commands, instance);
    if (handoff != NULL && handoff->revocation != NULL)
        send_notice(commands, handoff);
}

/* Moves on to the next hint. After the last one, frees the handoff and returns false. */
static bool advance_handoff(struct commands *commands, struct handoff *handoff)
{
    if (handoff->revocation == handoff->next) {
        handoff->revocation = NULL;
        send_notice(commands, handoff);
    }
    bool has_more = (handoff->next = hint_of(handoff->next->link.next)) != NULL;
    if (!has_more)
        free_handoff(commands, handoff);
    trim_hints(commands);
    return has_more;
}

static void log_forgotten(struct commands *commands, const struct handoff *handoff, struct span why)
{
    const uint64_t instance = handoff->instance;
    const struct span fields = span_of(handoff->next->bytes, handoff->next->fields_bytes);
    struct command command;
    require(schema_decode(&command_schema, fields, &command) == ERROR_OK);
    const struct lost_node *lost = lost_nodes_find(&commands->env, instance);
    const struct node *node =
        lost != NULL ? &lost->node : peers_find(commands->env.peers, instance);
    struct strbuf text;
    strbuf_start(&text, "node ");
    strbuf_add_span(&text, node != NULL ? peers_name(node) : span_text("?"));
    strbuf_add(&text, " has not run a command of this controller's session: ");
    strbuf_add_span(&text, why);
    outbox_notice(commands->env.context->outbox, NOTICE_COMMAND_FORGOTTEN,
                  (uint64_t[4]){command.asker.instance, command.asker.serial},
                  (struct span[3]){strbuf_span(&text)});
}

/* ---- keeping ---- */

static bool is_presumed_gone(const struct service_env *env, const struct lost_node *lost)
{
    return lost->state == LOST_EXPECTED && !lost_nodes_is_silent(env, lost);
}

static bool has_node_presumed_gone(const struct service_env *env)
{
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        if (is_presumed_gone(env, &env->lost_nodes->all[i]))
            return true;
    }
    return false;
}

static bool is_revocation(const struct command *command)
{
    return command->verb == COMMAND_CLOSE ||
           (command->verb == COMMAND_CHANGE_ROLES && command->remove_roles.bytes > 0);
}

/* Makes space at the expense of nodes that have been lost for longer than sessions.hint_window, so
 * that a node which never returns cannot make commands fail for longer than that. */
static bool make_space(struct commands *commands, size_t bytes)
{
    while (commands->hints.bytes + bytes > COMMAND_HINTS_BYTES_MAX) {
        struct handoff *handoff =
            find_waiting(first_handoff(commands), hint_of(commands->hints.kept.first));
        if (handoff == NULL || handoff->stage != HANDOFF_WAITING ||
            lost_nodes_may_return(&commands->env, handoff->instance))
            return false;
        count(commands->env.context, COUNTER_session_overrides_dropped);
        log_forgotten(commands, handoff,
                      span_text("it has been lost for longer than sessions.hint_window"));
        (void)advance_handoff(commands, handoff);
    }
    return true;
}

static struct hint *append_hint(struct commands *commands, const struct command *command,
                                struct span body)
{
    struct context *context = commands->env.context;
    struct command_hints *hints = &commands->hints;
    struct command kept = *command;
    kept.heads = (struct span){0}; /* a hint waits for no log */
    size_t fields_bytes = schema_measure(&command_schema, &kept);
    size_t bytes = sizeof(struct hint) + fields_bytes + body.bytes;
    struct hint *hint =
        make_space(commands, bytes) ? memory_new(&context->memory, MEMORY_TABLES, bytes) : NULL;
    if (hint == NULL)
        return NULL;
    /* Two commands within a millisecond must keep their order. */
    uint64_t now_ms = shared_clock_ms(context);
    hints->issued_ms = now_ms > hints->issued_ms ? now_ms : hints->issued_ms + 1;
    *hint = (struct hint){.kept_ns = context->now_ns,
                          .issued_ms = hints->issued_ms,
                          .jumped_ms = context->clock.jumped_ms,
                          .fields_bytes = fields_bytes,
                          .body_bytes = body.bytes};
    struct writer writer;
    writer_init(&writer, hint->bytes, fields_bytes + body.bytes);
    schema_encode(&command_schema, &kept, &writer);
    writer_span(&writer, body);
    require(!writer.is_bad && writer.left == 0);
    list_append(&hints->kept, &hint->link);
    hints->bytes += bytes;
    return hint;
}

static deadline_fn retry_handoff;

/* Records that a node lacks this hint and all later ones. Returns false without memory. */
static bool open_handoff(struct commands *commands, uint64_t instance, struct hint *hint,
                         bool revokes)
{
    struct handoff *handoff = find_handoff(commands, instance);
    if (handoff == NULL) {
        handoff = memory_new(&commands->env.context->memory, MEMORY_TABLES, sizeof *handoff);
        if (handoff == NULL)
            return false;
        *handoff = (struct handoff){
            .retry = deadline_make(retry_handoff, commands), .instance = instance, .next = hint};
        list_append(&commands->hints.handoffs, &handoff->link);
    }
    if (revokes) {
        handoff->revocation = hint;
        send_notice(commands, handoff); /* the link to a lost node may still carry topic logs */
    }
    return true;
}

bool command_hints_keep(struct commands *commands, const struct command *command, struct span body)
{
    const struct service_env *env = &commands->env;
    /* A late DISCONNECT would end connections that are newer than the command. */
    if (command->verb == COMMAND_DISCONNECT || !has_node_presumed_gone(env))
        return true;
    /* (H5) A dry run serves only to pause the node until it has heard from the coordinator too. */
    if (command->dry_run && !is_revocation(command))
        return true;
    struct hint *hint = append_hint(commands, command, body);
    bool is_kept = hint != NULL;
    for (uint32_t i = 0; i < env->lost_nodes->count && is_kept; i++) {
        if (is_presumed_gone(env, &env->lost_nodes->all[i]))
            is_kept = open_handoff(commands, env->lost_nodes->all[i].node.instance, hint,
                                   is_revocation(command));
    }
    trim_hints(commands);
    return is_kept;
}

bool command_hints_keep_by_id(struct commands *commands, const struct command *command,
                              struct span body)
{
    struct command by_filter = *command;
    struct strbuf filter;
    strbuf_start(&filter, "$SessionId is '");
    strbuf_add_id(&filter, command->session);
    strbuf_add(&filter, "'");
    by_filter.session = (struct session_id){0};
    by_filter.filter = strbuf_span(&filter);
    return command_hints_keep(commands, &by_filter, body);
}

/* ---- handing off ---- */

/* Builds the current attempt. Members derive the same id, so that the node runs it only once. */
static struct command read_hint(const struct commands *commands, const struct handoff *handoff,
                                uint8_t id[COMMAND_ID_BYTES], struct message *message)
{
    const struct context *context = commands->env.context;
    const struct hint *hint = handoff->next;
    struct command command;
    *message =
        (struct message){.correlation = handoff->correlation,
                         .fields = span_of(hint->bytes, hint->fields_bytes),
                         .body = span_of(hint->bytes + hint->fields_bytes, hint->body_bytes)};
    require(schema_decode(&command_schema, message->fields, &command) == ERROR_OK);
    memcpy(id, command.id.data, COMMAND_ID_BYTES);
    id[0] ^= (uint8_t)handoff->attempts;
    id[1] ^= (uint8_t)(handoff->attempts >> 8);
    command.id = span_of(id, COMMAND_ID_BYTES);
    command.phase = COMMAND_AT_ONCE;
    command.timeout_ms = COMMANDS_TIMEOUT_DEFAULT_MS;
    command.members = command_coverage_members(commands);
    command.issued_ms = hint->issued_ms + (context->clock.jumped_ms - hint->jumped_ms);
    command.age_ms = (context->now_ns - hint->kept_ns) / MS_NS;
    return command;
}

/* (H3) Returns whether this node has the directory entries that the members have announced. */
static bool is_directory_current(const struct service_env *env)
{
    return directory_is_synced(env->directory) && directory_lag(env->directory) == 0 &&
           !directory_has_lost(env->directory);
}

/* Makes the current attempt. One that is sent is repeated until it has a result. */
static void attempt_hint(struct commands *commands, struct handoff *handoff)
{
    const struct service_env *env = &commands->env;
    struct message message;
    uint8_t id[COMMAND_ID_BYTES];
    struct command command = read_hint(commands, handoff, id, &message);
    if (handoff->stage == HANDOFF_LOCAL) {
        command.arrived_after = handoff->arrivals;
        command_jobs_run_hint(commands, &command, &message);
        return;
    }
    const struct link *link = links_of_instance(env->context->links, handoff->instance);
    context_set_timer(env->context, &handoff->retry, RETRY_MS * MS_NS);
    if (link == NULL || !link->forward_up || !is_directory_current(env) ||
        command_coverage_has_outdated_copies(commands))
        return;
    command.until_ms =
        peer_clock_until_ms(env->context, link, env->context->now_ns + command.timeout_ms * MS_NS);
    const struct outgoing outgoing = {.kind = KIND_COMMAND,
                                      .flags = MESSAGE_WANTS_ANSWER,
                                      .correlation = handoff->correlation,
                                      .schema = &command_schema,
                                      .fields = &command,
                                      .body = arena_copy(&env->context->scratch, message.body)};
    if (outgoing.body.bytes == message.body.bytes)
        (void)links_send(env->context->links, handoff->instance, &outgoing);
}

static void retry_handoff(struct deadline *due)
{
    attempt_hint(due->owner, CONTAINER_OF(due, struct handoff, retry));
}

/* Begins an attempt after that delay. Results of earlier ones no longer count. */
static void schedule_attempt(struct commands *commands, struct handoff *handoff, uint32_t delay_ms)
{
    handoff->correlation = (uint64_t)++commands->hints.attempts << 32 | HINT_SLOT;
    context_set_timer(commands->env.context, &handoff->retry, delay_ms * MS_NS);
}

static void set_stage(struct commands *commands, struct handoff *handoff, enum handoff_stage stage)
{
    commands->hints.due -= handoff->stage != HANDOFF_WAITING;
    commands->hints.due += stage != HANDOFF_WAITING;
    handoff->stage = stage;
    handoff->attempts = 0;
    handoff->correlation = 0;
    timer_wheel_cancel(commands->env.context->deadlines, &handoff->retry);
    if (stage != HANDOFF_WAITING)
        schedule_attempt(commands, handoff, 0);
}

void command_hints_update(struct commands *commands)
{
    const struct service_env *env = &commands->env;
    if (commands->hints.changes == env->lost_nodes->changes)
        return;
    commands->hints.changes = env->lost_nodes->changes;
    for (struct handoff *next, *at = first_handoff(commands); at != NULL; at = next) {
        const struct lost_node *lost = lost_nodes_find(env, at->instance);
        bool is_member = peers_find(env->peers, at->instance) != NULL;
        next = handoff_of(at->link.next);
        if (is_member && at->arrivals == 0)
            at->arrivals = sessions_moves(env->sessions)->arrivals;
        if (!is_member && (lost == NULL || lost->state != LOST_EXPECTED))
            free_handoff(commands, at);
        else if (is_member == (at->stage == HANDOFF_WAITING))
            set_stage(commands, at, is_member ? HANDOFF_REMOTE : HANDOFF_WAITING);
    }
    trim_hints(commands);
}

static void handle_result(struct commands *commands, struct handoff *handoff,
                          const struct result *result)
{
    /* Sessions that have failed without a text have ended. */
    bool has_failed = result->code != ERROR_OK || (result->failed > 0 && result->text.bytes > 0);
    bool may_pass =
        result->code != ERROR_VERSION_MISMATCH && result->code != ERROR_UNSATISFIED_CONSTRAINT;
    if (has_failed && may_pass && ++handoff->attempts < ATTEMPTS_MAX) {
        schedule_attempt(commands, handoff, RETRY_MS);
        return;
    }
    if (has_failed)
        log_forgotten(commands, handoff, result->text);
    if (handoff->stage == HANDOFF_REMOTE &&
        sessions_moves(commands->env.sessions)->arrivals > handoff->arrivals)
        set_stage(commands, handoff, HANDOFF_LOCAL);
    else if (advance_handoff(commands, handoff))
        set_stage(commands, handoff, HANDOFF_REMOTE);
}

bool command_hints_reply(struct commands *commands, uint64_t correlation,
                         const struct result *result)
{
    if ((uint32_t)correlation != HINT_SLOT)
        return false;
    struct handoff *at = first_handoff(commands);
    while (at != NULL && at->correlation != correlation)
        at = handoff_of(at->link.next);
    if (at != NULL)
        handle_result(commands, at, result);
    return true;
}

/* ---- receiving ---- */

static void expire_pause(struct deadline *due)
{
    struct commands *commands = due->owner;
    fixed_limits_report(commands->env.context, FIXED_LIMIT_COMMAND_PAUSE, (struct span){});
    free_pause(commands, CONTAINER_OF(due, struct pause, expiry));
}

enum error command_hints_notice_from_node(struct commands *commands, uint64_t sender,
                                          const struct message *message)
{
    struct context *context = commands->env.context;
    struct pause *pause = pause_of(commands->hints.pauses.first);
    struct result notice;
    enum error error = schema_decode(&result_schema, message->fields, &notice);
    if (error != ERROR_OK)
        return error;
    while (pause != NULL && pause->instance != sender)
        pause = pause_of(pause->link.next);
    if (pause == NULL && !notice.is_complete && commands->hints.pauses.count < LOST_NODES_MAX &&
        (pause = memory_new(&context->memory, MEMORY_TABLES, sizeof *pause)) != NULL) {
        *pause =
            (struct pause){.expiry = deadline_make(expire_pause, commands), .instance = sender};
        list_append(&commands->hints.pauses, &pause->link);
    }
    if (pause != NULL && notice.is_complete) {
        free_pause(commands, pause);
    } else if (pause != NULL) {
        context_set_timer(context, &pause->expiry, COMMAND_HINTS_PAUSE_MS * MS_NS);
        barrier_expect_pause(commands->emitter, COMMAND_HINTS_PAUSE_MS);
    }
    return ERROR_OK;
}

bool command_hints_admit(struct commands *commands, const struct node *node,
                         const struct command *hint)
{
    struct command_hints *hints = &commands->hints;
    uint64_t now_ns = commands->env.context->now_ns;
    if (command_dedup_has(commands->dedup, hint->id))
        return true;
    if (hint->members != command_coverage_members(commands) ||
        !is_directory_current(&commands->env) ||
        (named_control_gaps(commands->durable) & RESULT_GAP_SETTLING) != 0)
        return false;
    if (hint->dry_run)
        return true;
    if (hints->sender != node->instance && now_ns < hints->turn_ends_ns)
        return false;
    hints->sender = node->instance;
    hints->turn_ends_ns = now_ns + TURN_MS * MS_NS;
    return true;
}

/* Compares durations instead of dates, so that the clocks of two nodes need not agree. A start in
 * the future shows that the wall clock was set back, and proves nothing. */
static bool has_started_since(const struct context *context, const struct session *session,
                              uint64_t age_ms)
{
    const struct span digits = properties_fixed(&session->properties, KEY_START_TIME);
    uint64_t start_ms = 0;
    for (size_t i = 0; i < digits.bytes; i++)
        start_ms = 10 * start_ms + (uint8_t)(digits.data[i] - '0');
    return start_ms <= context->wall_ms && context->wall_ms - start_ms < age_ms;
}

void command_hints_spare(const struct commands *commands, const struct command *hint,
                         const struct filter *filter, struct matching *matching)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < matching->count; i++) {
        const struct session *session = sessions_find(commands->env.sessions, matching->ids[i]);
        if (!has_started_since(commands->env.context, session, hint->age_ms) &&
            !session_overrides_affect_filter(session, filter, hint->issued_ms))
            matching->ids[kept++] = matching->ids[i];
    }
    matching->count = kept;
}
