/* command_jobs.c - applies a command to many sessions in slices.
 *
 * (J1) the sessions are matched at one instant; one that closes before its slice counts as failed
 * (J2) a slice is limited in sessions and bytes, and other input is handled before the next one
 * (J3) the requester's own session is not closed here: its coordinator closes it after the result
 * (J4) a change for another node begins once per command id, and its first result is retained
 * (J5) a session that is changing nodes is left to a follow-up round, or else counts as failed
 * (J6) the result has a text unless all sessions that failed are known to have ended
 * (J7) edited replicas are not counted, because several members may hold the same session's */
#include "mesh/commands/command_jobs.h"

#include "mesh/commands/command_apply.h"
#include "mesh/commands/command_commit.h"
#include "mesh/commands/command_coverage.h"
#include "mesh/commands/command_hints.h"
#include "mesh/commands/command_order.h"
#include "mesh/durable/named_control.h"
#include "mesh/emit/subscriptions/barrier_requests.h"
#include "mesh/failover/failover.h"
#include "mesh/failover/session_replicas.h"
#include "mesh/service_base/session_lookup.h"
#include "mesh/service_base/session_match.h"

enum {
    /* Closing this many sessions takes less than 1 ms. Half as many double the iterations, of about
     * 1 ms each, that a large command needs. With twice as many, a ping may wait 2 ms. */
    SLICE_SESSIONS = 128,
    SLICE_BYTES = 512 * 1024, /* of rewritten properties: copying them takes about as long */
    PIN_MS = 5000,            /* command_gather.c needs less for the first round */
    REPLY_BYTES = 512,        /* enough for a result without rows, with any of our texts */
};

struct command_job {
    struct record record;
    bool is_pinned;
    struct deadline deadline; /* running: the next slice; pinned: expiry */
    struct command_origin origin;
    struct session_id requester; /* if this node coordinates */
    uint8_t id[COMMAND_ID_BYTES];
    uint8_t *bytes; /* the command's fields, then its body */
    size_t fields_bytes, body_bytes;
    struct matching matching;
    uint64_t issued_ms;       /* of a hint (command_hints.h); otherwise 0 */
    uint64_t ends_ns;         /* sessions that are not changed by then count as failed */
    uint32_t at;              /* ids before this one are done */
    struct matching replicas; /* of lost nodes; those that remain to be edited */
    uint32_t edited;
    struct result result; /* so far */
    struct commit_needs needs;
};

/* A command that is to begin. Its parts live until the call returns. */
struct job_start {
    struct command_origin origin;
    struct session_id requester;
    const struct command *command; /* with its id */
    const struct message *message; /* fields and body, as they came */
    uint32_t expect_max;           /* if this node coordinates */
    struct matching replicas;      /* to be edited; a job takes the list over */
};

bool command_jobs_init(struct commands *commands)
{
    commands->jobs =
        records_new(&commands->env.context->memory, sizeof(struct command_job), COMMAND_JOBS_MAX);
    return commands->jobs != NULL;
}

static void release_job(struct commands *commands, struct command_job *job)
{
    timer_wheel_cancel(commands->env.context->deadlines, &job->deadline);
    memory_free(&commands->env.context->memory, MEMORY_QUEUES, job->bytes,
                job->fields_bytes + job->body_bytes);
    session_match_clear(&commands->env, &job->matching);
    session_match_clear(&commands->env, &job->replicas);
    records_release(commands->jobs, job);
}

void command_jobs_clear(struct commands *commands)
{
    struct command_job *job = NULL;
    if (commands->jobs == NULL)
        return;
    while ((job = records_next(commands->jobs, job)) != NULL)
        release_job(commands, job);
    records_destroy(&commands->jobs);
}

static deadline_fn wake_job;

/* Makes a job of the sessions that matched, which it takes over. Returns NULL if there are too many
 * jobs; the list of sessions is then freed. */
static struct command_job *alloc_job(struct commands *commands, const struct job_start *start,
                                     struct matching *matching)
{
    struct command_job *job = records_take(commands->jobs);
    if (job == NULL) {
        session_match_clear(&commands->env, matching);
        return NULL;
    }
    *job = (struct command_job){
        .record = job->record,
        .origin = start->origin,
        .needs = command_commit_begin(commands, start->command->timeout_ms),
        .requester = start->requester,
        .issued_ms = start->command->issued_ms,
        .ends_ns = commands->env.context->now_ns + start->command->timeout_ms * MS_NS,
        .matching = *matching,
        .deadline = deadline_make(wake_job, commands),
    };
    *matching = (struct matching){0};
    memcpy(job->id, start->command->id.data, COMMAND_ID_BYTES);
    return job;
}

static bool copy_command(struct commands *commands, struct command_job *job,
                         const struct message *message)
{
    size_t bytes = message->fields.bytes + message->body.bytes;
    job->bytes = memory_new(&commands->env.context->memory, MEMORY_QUEUES, bytes);
    if (job->bytes == NULL)
        return false;
    job->fields_bytes = message->fields.bytes;
    job->body_bytes = message->body.bytes;
    memcpy(job->bytes, message->fields.data, message->fields.bytes);
    if (message->body.bytes > 0)
        memcpy(job->bytes + message->fields.bytes, message->body.data, message->body.bytes);
    return true;
}

static void read_command(const struct command_job *job, struct command *command,
                         struct command_effect *effect)
{
    struct strbuf errmsg;
    struct span fields = span_of(job->bytes, job->fields_bytes);
    struct span body = span_of(job->bytes + job->fields_bytes, job->body_bytes);
    require(schema_decode(&command_schema, fields, command) == ERROR_OK); /* as when it came */
    require(command_apply_read(effect, command, body, &errmsg) == ERROR_OK);
    effect->issued_ms = job->issued_ms;
}

static bool is_done(const struct command_job *job)
{
    return !job->is_pinned && job->at == job->matching.count && job->replicas.count == 0;
}

/* Leaves a session to the next round (J5), for which it counts as a new arrival if it stays here.
 * `session` is NULL if it has left or ended since it matched. */
static void skip_session(struct commands *commands, struct command_job *job, struct session_id id,
                         struct session *session)
{
    uint64_t owner = session_lookup_owner(&commands->env, id);
    bool has_next_round = job->result.arrivals != 0;
    if (session != NULL)
        sessions_note_arrival(commands->env.sessions, session);
    if (has_next_round && (session != NULL || owner != 0)) {
        job->result.gaps |= RESULT_GAP_MOVING;
        job->result.matched--;
    } else {
        job->result.failed++;
        if (session != NULL || owner != 0)
            job->result.text = span_text("the session was changing nodes; try again");
    }
}

/* Removes the matches that DISCONNECT does not apply to: its requester, and the sessions that have
 * arrived since its first round, whose connections are newer than the command. */
static void spare_connections(const struct command *command, struct matching *matching)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < matching->count && command->arrived_after == 0; i++) {
        if (!session_id_equal(matching->ids[i], command->asker))
            matching->ids[kept++] = matching->ids[i];
    }
    matching->count = kept;
}

/* Edits the next replica, and returns about how many bytes that has copied. */
static size_t edit_replica(struct commands *commands, struct command_job *job,
                           const struct command_effect *effect)
{
    size_t bytes =
        session_replicas_edit(commands->failover, job->replicas.ids[--job->replicas.count],
                              command_apply_to_draft, effect, &job->result.gaps);
    job->edited += bytes > 0;
    return bytes;
}

static bool must_skip(const struct commands *commands, const struct command_job *job,
                      const struct session *session)
{
    if (session == NULL || named_control_is_moving(commands->durable, session))
        return true;
    if (job->issued_ms == 0 || !named_control_has_rival(commands->durable, session))
        return false;
    /* A pause holds wills back until this hint has run, so the hint must not wait for one. */
    return !barrier_expects_pause(commands->emitter) ||
           !named_control_has_lasting_namesake(commands->durable, session);
}

/* Changes the next slice of sessions. */
static void run_slice(struct commands *commands, struct command_job *job)
{
    struct command command;
    struct command_effect effect;
    size_t bytes = 0;
    bool is_own = job->origin.instance == commands->env.context->instance;
    read_command(job, &command, &effect);
    for (uint32_t i = 0; i < SLICE_SESSIONS && bytes < SLICE_BYTES && !is_done(job); i++) {
        if (job->replicas.count > 0) {
            bytes += edit_replica(commands, job, &effect);
            continue;
        }
        struct session_id id = job->matching.ids[job->at++];
        struct session *session = session_lookup_local(&commands->env, id);
        if (must_skip(commands, job, session)) {
            skip_session(commands, job, id, session);
        } else if (is_own && effect.verb == COMMAND_CLOSE && session_id_equal(id, job->requester)) {
            job->origin.closes = id;
            job->result.applied++;
        } else {
            if (job->issued_ms != 0) /* a newer command that waits for hints must test it again */
                sessions_note_arrival(commands->env.sessions, session);
            bytes += command_apply_weight(&effect, session);
            command_commit_note(commands, &job->needs, &effect, session);
            enum error error = command_apply(commands, &effect, session, &job->result.removed);
            job->result.applied += error == ERROR_OK;
            job->result.failed += error != ERROR_OK;
            if (error != ERROR_OK)
                job->result.text = span_text(command_apply_errmsg(effect.verb, error));
        }
    }
    if (job->replicas.count > 0) /* one may fail over before its slice */
        job->result.gaps |= RESULT_GAP_MOVING;
    if (effect.verb == COMMAND_CLOSE)
        directory_push(commands->env.directory); /* the tombstones precede the result */
    /* Due with the next tick, so that waiting input is handled first. */
    if (!is_done(job))
        timer_wheel_set(commands->env.context->deadlines, &job->deadline,
                        commands->env.context->now_ns);
}

/* Starts to change the matched sessions. Returns NULL, with the error in `reply`, if it cannot. */
static struct command_job *start_job(struct commands *commands, struct job_start *start,
                                     struct matching *matching, struct command_result *reply)
{
    struct command_job *job = alloc_job(commands, start, matching);
    if (job == NULL || !copy_command(commands, job, start->message)) {
        if (job != NULL)
            release_job(commands, job);
        command_result_refuse(reply, ERROR_LIMIT_REACHED,
                              "too many filter commands are running on this node, or memory.queues "
                              "is full; nothing was changed");
        return NULL;
    }
    job->result = reply->result;
    job->replicas = start->replicas;
    start->replicas = (struct matching){0};
    run_slice(commands, job);
    return job;
}

/* Retains the matched sessions for the second round, or sets the error in `reply`. */
static void pin_matches(struct commands *commands, const struct job_start *start,
                        struct matching *matching, struct command_result *reply)
{
    struct command_job *job = alloc_job(commands, start, matching);
    if (job == NULL) {
        command_result_refuse(
            reply, ERROR_LIMIT_REACHED,
            "too many filter commands are queued on this node; nothing was changed");
        return;
    }
    job->is_pinned = true;
    job->result = reply->result;
    context_set_timer(commands->env.context, &job->deadline, PIN_MS * MS_NS);
}

static struct command_job *find_pinned(const struct commands *commands,
                                       const struct job_start *start)
{
    struct command_job *job = NULL;
    while ((job = records_next(commands->jobs, job)) != NULL) {
        if (job->is_pinned && job->origin.instance == start->origin.instance &&
            memcmp(job->id, start->command->id.data, COMMAND_ID_BYTES) == 0)
            return job;
    }
    return NULL;
}

/* Takes over the sessions that the first round pinned. Returns false if they have expired. */
static bool take_pinned(struct commands *commands, struct job_start *start,
                        struct matching *matching)
{
    struct command_job *job = find_pinned(commands, start);
    if (job == NULL)
        return false;
    start->origin.is_early = job->origin.is_early; /* only that round has waited */
    *matching = job->matching;
    job->matching = (struct matching){0};
    release_job(commands, job);
    return true;
}

/* Logs what the job did. A local requester is looked up, since the fields came from its client. */
static void audit_job(struct commands *commands, const struct command_job *job)
{
    struct command command;
    struct command_effect effect;
    read_command(job, &command, &effect);
    struct command_author author = command_apply_remote_author(&command);
    if (job->origin.instance == commands->env.context->instance && job->issued_ms == 0) {
        const struct session *requester = sessions_find(commands->env.sessions, job->requester);
        author = requester != NULL ? command_apply_author(requester)
                                   : (struct command_author){.session = job->requester};
    }
    command_apply_audit_matching(commands, &author, &effect, command.filter,
                                 job->result.applied + job->edited);
}

/* Frees a completed job. Returns true if *reply can go to *origin now, and false if it is held. */
static bool finish_job(struct commands *commands, struct command_job *job,
                       struct command_origin *origin, struct command_result *reply)
{
    require(is_done(job) && job->result.applied + job->result.failed == job->result.matched);
    *reply = (struct command_result){.result = job->result};
    *origin = job->origin;
    audit_job(commands, job);
    command_commit_note_ended(commands, &job->needs);
    bool is_held = command_commit_hold(commands, &job->needs, origin, reply);
    release_job(commands, job);
    return !is_held;
}

/* Finds the sessions to change: in the second round the pinned ones that still match, else all that
 * match. On failure, sets the error in `reply`. */
static bool find_matching(struct commands *commands, struct job_start *start,
                          const struct filter *filter, struct matching *matching,
                          struct command_result *reply)
{
    if (start->command->phase != COMMAND_APPLY_PINNED)
        return session_match_find(&commands->env, filter, matching, reply);
    if (take_pinned(commands, start, matching))
        return session_match_recheck(&commands->env, filter, matching, reply);
    command_result_refuse(
        reply, ERROR_TIMEOUT,
        "the matches counted in the first round have expired; nothing was changed");
    return false;
}

/* Returns whether the command revokes something that a failover must not restore. */
static bool is_revoking(const struct command *command)
{
    return command->verb == COMMAND_CLOSE ||
           (command->verb == COMMAND_CHANGE_ROLES && command->remove_roles.bytes > 0);
}

/* Closes or lists the matching sessions of lost nodes, and notes that in `result`. They are not
 * counted. One that matches therefore stops a command with expect_max in its first round, and the
 * second must not change it. */
static void reach_stranded(struct commands *commands, struct job_start *start,
                           const struct filter *filter, bool only_counts, struct result *result)
{
    const struct command *command = start->command;
    struct stranded_command stranded = {.filter = filter,
                                        .changes = !only_counts,
                                        .is_pinned = command->phase == COMMAND_APPLY_PINNED,
                                        .revokes = !only_counts && is_revoking(command),
                                        .closes = !only_counts && command->verb == COMMAND_CLOSE &&
                                                  command->phase == COMMAND_AT_ONCE,
                                        .text = command->text};
    if (command->verb == COMMAND_CHANGE_ROLES)
        stranded.roles = command->remove_roles;
    start->replicas.arrived_after = command->arrived_after;
    if (!only_counts && command->verb != COMMAND_CLOSE)
        stranded.to_edit = &start->replicas;
    failover_match_stranded(commands->failover, &stranded);
    if (command->verb == COMMAND_DISCONNECT) /* their connections have ended with their node */
        start->replicas.count = 0;
    else
        result->has_changed_replicas = stranded.has_reached;
    result->gaps = stranded.gaps;
}

/* Keeps the first round that changes sessions for the lost nodes, and returns the gaps. A command
 * with expect_max is a dry run except on its coordinator, because the others lack that number. */
static uint8_t keep_hint(struct commands *commands, const struct job_start *start)
{
    struct command hint = *start->command;
    hint.expect_max = start->expect_max;
    hint.dry_run = hint.phase == COMMAND_APPLY_PINNED && hint.expect_max == 0;
    if (hint.arrived_after != 0)
        return 0;
    if (!command_hints_keep(commands, &hint, start->message->body))
        return RESULT_GAP_STRANDED | RESULT_GAP_UNKEPT;
    /* A silent node gets no hint, so the result is incomplete even if its silence ends first. */
    bool coordinates = start->origin.instance == commands->env.context->instance;
    return coordinates && session_match_silent_node(&commands->env) != NULL ? RESULT_GAP_STRANDED
                                                                            : 0;
}

/* Leaves the matches that a hint applies to. If they exceed its expect_max, which no member could
 * count in time, sets the error in `reply` and returns false. */
static bool narrow_to_hint(struct commands *commands, const struct command *hint,
                           const struct filter *filter, struct matching *matching,
                           struct command_result *reply)
{
    command_hints_spare(commands, hint, filter, matching);
    if (hint->expect_max == 0 || matching->count <= hint->expect_max)
        return true;
    command_result_refuse(reply, ERROR_UNSATISFIED_CONSTRAINT,
                          "more sessions match than expected; nothing was changed there");
    return false;
}

/* Runs this node's part. Returns true if *reply is the result for start->origin, and false if
 * commands_deliver gets it later. */
static bool run_command(struct commands *commands, struct job_start *start,
                        struct command_result *reply)
{
    const struct command *command = start->command;
    struct matching matching = {.arrived_after = command->arrived_after};
    struct filter *filter = NULL;
    bool is_found = session_match_parse(&commands->env, command->filter, &filter, reply) &&
                    find_matching(commands, start, filter, &matching, reply);
    if (is_found && command->verb == COMMAND_DISCONNECT)
        spare_connections(command, &matching);
    if (is_found && command->issued_ms != 0)
        is_found = narrow_to_hint(commands, command, filter, &matching, reply);
    bool only_counts = command->dry_run || command->phase == COMMAND_PIN;
    if (is_found)
        *reply = (struct command_result){
            .result = {.node = span_text(commands->env.context->config->name),
                       .matched = matching.count}};
    if (is_found && command->issued_ms == 0) {
        reach_stranded(commands, start, filter, only_counts, &reply->result);
        if (!only_counts)
            reply->result.gaps |= keep_hint(commands, start);
        command_coverage_report(commands, command, &reply->result);
    }
    filter_destroy(&filter);
    if (is_found && !only_counts) {
        struct command_job *job = start_job(commands, start, &matching, reply);
        session_match_clear(&commands->env, &start->replicas);
        return job == NULL || (is_done(job) && finish_job(commands, job, &start->origin, reply));
    }
    if (is_found && !command->dry_run)
        pin_matches(commands, start, &matching, reply);
    session_match_clear(&commands->env, &matching);
    return true;
}

/* Counts the matching sessions, and pins them in a first round. A duplicate is harmless: it counts
 * again, or finds what is pinned. A repeated round has another correlation, and pins anew. */
static void count_matches(struct commands *commands, struct job_start *start,
                          struct command_result *reply)
{
    struct command_job *pinned = find_pinned(commands, start);
    if (pinned != NULL && pinned->origin.correlation >= start->origin.correlation) {
        *reply = (struct command_result){.result = pinned->result};
        return;
    }
    if (pinned != NULL)
        release_job(commands, pinned);
    require(run_command(commands, start, reply));
}

bool command_jobs_run_local(struct commands *commands, struct pending_command *pending,
                            const struct command *command, const struct message *message,
                            struct command_result *reply)
{
    struct job_start start = {
        .origin = {.instance = commands->env.context->instance,
                   .correlation = records_number(pending)},
        .requester = command->asker,
        .command = command,
        .message = message,
        .expect_max = pending->expect_max,
    };
    if (command->phase == COMMAND_PIN)
        count_matches(commands, &start, reply);
    else if (!run_command(commands, &start, reply))
        return false;
    pending->closes_requester |= !session_id_is_none(start.origin.closes);
    return true;
}

void command_jobs_run_hint(struct commands *commands, const struct command *hint,
                           const struct message *message)
{
    struct command_result reply;
    struct job_start start = {
        .origin = {.instance = commands->env.context->instance,
                   .correlation = message->correlation},
        .command = hint,
        .message = message,
    };
    if (run_command(commands, &start, &reply))
        commands_deliver(commands, &start.origin, &reply);
}

enum error command_jobs_from_node(struct commands *commands, const struct node *node,
                                  const struct command *command, const struct message *message)
{
    struct command_effect effect;
    struct strbuf errmsg;
    struct command_result reply;
    struct job_start start = {
        .origin = {.instance = node->instance,
                   .correlation = message->correlation,
                   .is_early = command_order_is_early(commands, command)},
        .command = command,
        .message = message,
    };
    if (command->id.bytes != COMMAND_ID_BYTES || command->phase > COMMAND_APPLY_PINNED ||
        !session_id_is_none(command->session) ||
        command_apply_read(&effect, command, message->body, &errmsg) != ERROR_OK)
        return ERROR_INVALID_MESSAGE; /* its coordinator has checked the same */
    if (command->issued_ms != 0 && !command_hints_admit(commands, node, command))
        return ERROR_OK; /* it is repeated until it has a result */
    if (command->dry_run || command->phase == COMMAND_PIN) {
        count_matches(commands, &start, &reply);
        commands_reply_to_node(commands, node, message->correlation, &reply);
    } else if (commands_begin_once(commands, node, message->correlation, command->id, REPLY_BYTES,
                                   &start.origin.entry) &&
               run_command(commands, &start, &reply)) {
        commands_deliver(commands, &start.origin, &reply);
    }
    return ERROR_OK;
}

/* Runs the next slice of a job, or releases what it pinned. */
static void wake_job(struct deadline *due)
{
    struct commands *commands = due->owner;
    struct command_job *job = CONTAINER_OF(due, struct command_job, deadline);
    if (job->is_pinned) {
        release_job(commands, job);
        return;
    }
    if (commands->env.context->now_ns >= job->ends_ns) { /* the requester already has its result */
        job->result.applied -= !session_id_is_none(job->origin.closes); /* J3: it is still open */
        job->origin.closes = (struct session_id){0};
        job->result.failed = job->result.matched - job->result.applied;
        job->result.text = span_text(COMMAND_GATHER_TOO_LATE);
        job->at = job->matching.count;
        if (job->replicas.count > 0)
            job->result.gaps |= RESULT_GAP_STRANDED;
        job->replicas.count = 0;
    } else {
        run_slice(commands, job);
    }
    struct command_origin origin;
    struct command_result reply;
    if (is_done(job) && finish_job(commands, job, &origin, &reply))
        commands_deliver(commands, &origin, &reply);
}

void command_jobs_check(const struct commands *commands)
{
    const struct command_job *job = NULL;
    records_check(commands->jobs);
    while ((job = records_next(commands->jobs, job)) != NULL) {
        require(timer_wheel_is_set(&job->deadline));
        require(job->at <= job->matching.count);
        require(job->result.matched - job->result.applied - job->result.failed ==
                job->matching.count - job->at);
    }
}
