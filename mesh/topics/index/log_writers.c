/* log_writers.c - log writers are stored in the replica set, through their embedded replica. */
#include "mesh/topics/index/log_writers.h"

#include "mesh/replication/replica_set.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/views.h"
#include "mesh/write_timeouts.h"

struct log_writer *log_writers_find(struct topics *topics, uint64_t instance)
{
    if (instance == topics->own.instance)
        return &topics->own;
    const struct replica *replica = replica_set_find(&topics->replicas, instance);
    return replica == NULL ? NULL : log_writers_of(replica);
}

struct log_writer *log_writers_get(struct topics *topics, uint64_t instance)
{
    struct memory *memory = &topics->context->memory;
    struct log_writer *log_writer = log_writers_find(topics, instance);
    if (log_writer != NULL)
        return log_writer;
    log_writer = memory_new(memory, MEMORY_DIRECTORY, sizeof *log_writer);
    if (log_writer == NULL)
        return NULL;
    if (!replica_set_add(&topics->replicas, &log_writer->replica, instance)) {
        memory_free(memory, MEMORY_DIRECTORY, log_writer, sizeof *log_writer);
        return NULL;
    }
    log_writer->instance = instance;
    log_writer->died_ns = topics->context->now_ns; /* changes if it joins now */
    return log_writer;
}

bool log_writers_is_needless(const struct topics *topics, const struct log_head *head)
{
    return head->writer == 0 || head->have == 0 ||
           log_writers_is_outdated(head, topics->persist.forgotten);
}

struct log_writer *log_writers_learn(struct topics *topics, const struct log_head *head)
{
    bool is_new = log_writers_find(topics, head->writer) == NULL;
    struct log_writer *log_writer = log_writers_get(topics, head->writer);
    if (log_writer == NULL)
        return NULL;
    if (is_new) /* retained for a while even without entries, since peers may pull it */
        log_writer->lost_ns = topics->context->now_ns;
    if (is_new && !topics->persist.is_confirmed)
        log_writer->file_term = head->file_term;
    log_writer->is_file |= head->is_file;
    if (head->begun > log_writer->view.begun && head->begun < eras_of_term(TOPICS_TERM_MAX)) {
        log_writer->view.begun = head->begun;
        if (!log_writer->is_live && log_writer->lost_era != 0 && head->begun > log_writer->lost_era)
            log_writer->lost_era = head->begun; /* as if the announcement had arrived in time */
    }
    return log_writer;
}

/* Pushed entries are new, but the members do not all learn of a return at once. A later push
 * follows on all that was missed. */
bool log_writers_is_catching_up(const struct topics *topics, const struct log_writer *log_writer,
                                bool is_pulled)
{
    enum { PULLED_MS = RETAINED_CATCH_UP_MS, PUSHED_MS = 2000 };
    uint64_t own_ns = topics->own.returned_ns;
    uint64_t returned_ns = log_writer->returned_ns > own_ns ? log_writer->returned_ns : own_ns;
    return returned_ns != 0 && returned_ns >= log_writer->pushed_ns &&
           topics->context->now_ns - returned_ns < (is_pulled ? PULLED_MS : PUSHED_MS) * MS_NS;
}

bool log_writers_is_abandoned(const struct topics *topics, const struct log_writer *dead)
{
    uint64_t since_ns = dead->adopted_ns > dead->died_ns ? dead->adopted_ns : dead->died_ns;
    return topics->context->now_ns - since_ns >= SET_ORPHANS_MS * MS_NS;
}

struct log_writer *log_writers_next(const struct topics *topics, uint32_t *number)
{
    struct replica *replica = replica_set_next(&topics->replicas, number);
    return replica == NULL ? NULL : log_writers_of(replica);
}

static void log_writer_destroy(struct topics *topics, struct log_writer *log_writer)
{
    replica_set_remove(&topics->replicas, &log_writer->replica);
    memory_free(&topics->context->memory, MEMORY_DIRECTORY, log_writer, sizeof *log_writer);
}

/* A lost node that returns within this time is still known, so its log is not transferred again. */
#define LOST_WRITER_TTL_NS (UINT64_C(600) * 1000 * 1000 * 1000)

static bool is_expired(const struct topics *topics, const struct log_writer *log_writer)
{
    if (log_writer->is_retired && /* its last results may be in transit */
        topics->context->now_ns - log_writer->died_ns < SET_LEFT_REPLY_MS * MS_NS)
        return false;
    return !log_writer->is_live &&
           (log_writer->lost_ns == 0 ||
            topics->context->now_ns - log_writer->lost_ns >= LOST_WRITER_TTL_NS);
}

/* An empty log can be forgotten, because what replaced its entries is in other logs. But a cut
 * consists of heads, and would miss a replacement that an unfinished snapshot has brought. */
static bool must_keep_empty_logs(const struct topics *topics)
{
    const struct log_writer *log_writer;
    uint32_t number = 0;
    while (topics->views.is_enabled && (log_writer = log_writers_next(topics, &number)) != NULL) {
        if (log_writer->newest != NULL && log_writer->newest->position > log_writer->replica.have)
            return true;
    }
    return false;
}

void log_writers_prune(struct topics *topics)
{
    struct log_writer *log_writer;
    uint32_t number = 0;
    if (views_is_changing(topics) || topics->snapshot.correlation != 0 ||
        topics->collector.is_polling || must_keep_empty_logs(topics))
        return;
    while ((log_writer = log_writers_next(topics, &number)) != NULL) {
        if (is_expired(topics, log_writer) && log_writer->count == 0 &&
            log_writer->receipts.count == 0 && log_writer->waiting.count == 0 &&
            log_writer->replica.state == REPLICA_UNFOLLOWED)
            log_writer_destroy(topics, log_writer);
    }
}

bool log_writers_confirm_files(struct topics *topics)
{
    struct log_writer *log_writer;
    bool has_files = false;
    if (topics->persist.is_confirmed)
        return false;
    topics->persist.is_confirmed = true;
    for (uint32_t number = 0; (log_writer = log_writers_next(topics, &number)) != NULL;) {
        if (log_writer->file_term == 0)
            continue;
        log_writer->file_term = 0;
        log_writer->died_ns = topics->context->now_ns; /* the sequencers adopt its topics first */
        has_files = true;
    }
    return has_files;
}

void log_writers_forget_removal(struct topics *topics, uint64_t term)
{
    if (term > topics->persist.forgotten)
        topics->persist.forgotten = term;
    if (topics->sequencers.is_open)
        (void)log_writers_confirm_files(topics); /* the periodic sweep adopts them */
}

/* Each joiner keeps the logs that it is told of for ten minutes. If it passed on the empty ones
 * too, then under steady replacement the list would name every node that has ever failed. */
static bool is_worth_reporting(const struct log_writer *log_writer)
{
    bool was_member = log_writer->is_live || log_writer->lost_era != 0;
    return was_member || log_writer->count > 0 || log_writer->receipts.count > 0;
}

static uint32_t collect_heads(struct topics *topics, bool with_requested, struct log_head **heads)
{
    uint32_t count = replica_set_heads(&topics->replicas, true, heads), kept = 0;
    bool keeps_all = must_keep_empty_logs(topics);
    for (uint32_t i = 0; i < count; i++) {
        struct log_head head = (*heads)[i];
        const struct log_writer *log_writer = log_writers_find(topics, head.writer);
        if (log_writer == NULL || !(keeps_all || is_worth_reporting(log_writer) ||
                                    (with_requested && log_writer->snapshot.is_requested)))
            continue;
        head.file_term = log_writer->file_term;
        head.begun = log_writer->view.begun;
        head.is_file = log_writers_is_file(topics, log_writer);
        (*heads)[kept++] = head;
    }
    return kept;
}

uint32_t log_writers_heads(struct topics *topics, struct log_head **heads)
{
    return collect_heads(topics, false, heads);
}

uint32_t log_writers_lasting_heads(struct topics *topics, struct log_head **heads)
{
    uint32_t count = log_writers_heads(topics, heads), kept = 0;
    bool keeps_all = must_keep_empty_logs(topics);
    for (uint32_t i = 0; i < count; i++) {
        const struct log_writer *log_writer = log_writers_find(topics, (*heads)[i].writer);
        require(log_writer != NULL);
        bool is_empty = log_writer->count == 0 && log_writer->receipts.count == 0;
        (*heads)[i].is_member = log_writer->is_live;
        if (log_writer->is_live || log_writer->lost_ns != 0 || !is_empty || keeps_all)
            (*heads)[kept++] = (*heads)[i];
    }
    return kept;
}

uint32_t log_writers_snapshot_heads(struct topics *topics, struct log_head **heads)
{
    return collect_heads(topics, true, heads);
}

void log_writers_clear(struct topics *topics)
{
    struct log_writer *log_writer;
    uint32_t number = 0;
    while ((log_writer = log_writers_next(topics, &number)) != NULL)
        log_writer_destroy(topics, log_writer);
}
