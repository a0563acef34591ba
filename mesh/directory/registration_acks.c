/* registration_acks.c - the pull follows the entries in the same queue, so the peer has read them
 * when it replies. If their push was dropped, it reports a lower head and the request is
 * retried. */
#include "mesh/directory/registration_acks.h"

#include "mesh/replication/replica_set.h"
#include "proto/kind.h"

static deadline_fn retry_request;

bool registration_acks_init(struct registration_acks *acks, struct replica_set *replicas)
{
    *acks = (struct registration_acks){
        .all = memory_new(&replicas->log->context->memory, MEMORY_TABLES,
                          REGISTRATION_ACKS_MAX * sizeof *acks->all),
        .retry = deadline_make(retry_request, replicas),
    };
    return acks->all != NULL;
}

void registration_acks_clear(struct registration_acks *acks, struct log *log)
{
    timer_wheel_cancel(log->context->deadlines, &acks->retry);
    memory_free(&log->context->memory, MEMORY_TABLES, acks->all,
                REGISTRATION_ACKS_MAX * sizeof *acks->all);
    acks->all = NULL;
}

/* Returns the next live node that can be reached and is not known to have this node's log up to
 * `version`, or NULL at the end. *number is 0 at first. */
static struct host *next_lacking(const struct replica_set *replicas, uint64_t version,
                                 uint32_t *number)
{
    struct links *links = replicas->log->context->links;
    struct replica *replica;
    while ((replica = replica_set_next(replicas, number)) != NULL) {
        struct host *host = directory_host_of(replica);
        if (replica->state == REPLICA_UNFOLLOWED || host->acknowledged >= version)
            continue;
        const struct link *link = links_of_instance(links, replica->writer);
        if (link != NULL && link->forward_up)
            return host;
    }
    return NULL;
}

/* Returns whether all responsive nodes have that version. */
static bool is_known(const struct replica_set *replicas, uint64_t version)
{
    uint32_t number = 0;
    const struct host *host;
    while ((host = next_lacking(replicas, version, &number)) != NULL) {
        if (!host->is_silent)
            return false;
    }
    return true;
}

void registration_acks_request(struct registration_acks *acks, const struct replica_set *replicas)
{
    struct log *log = replicas->log;
    struct log_pull pull = {
        .writer = log->context->instance, .stream = (uint8_t)log->stream, .have = log_head(log)};
    struct outgoing message = {.kind = KIND_LOG_PULL,
                               .correlation = pull.have,
                               .schema = &log_pull_schema,
                               .fields = &pull};
    uint32_t number = 0;
    const struct host *host;
    if (acks->count == 0 || log->pushed < pull.have || acks->requested == pull.have)
        return;
    if (acks->requested != 0) /* not a repeat */
        retry_reset(&acks->repeats);
    retry_sent(&acks->repeats, log->context, REGISTRATION_ACKS_RETRY_MS);
    acks->requested = pull.have;
    while ((host = next_lacking(replicas, pull.have, &number)) != NULL)
        (void)links_send(log->context->links, host->replica.writer, &message);
}

static void schedule_retry(struct registration_acks *acks, const struct log *log)
{
    context_set_timer(log->context, &acks->retry, REGISTRATION_ACKS_RETRY_MS * MS_NS);
}

bool registration_acks_add(struct registration_acks *acks, const struct replica_set *replicas,
                           const struct registration_ack *ack)
{
    uint32_t count = acks->count;
    if (count == REGISTRATION_ACKS_MAX || (count == 0 && is_known(replicas, ack->version)))
        return false;
    acks->all[(acks->first + count) % REGISTRATION_ACKS_MAX] = *ack;
    acks->count++;
    if (!timer_wheel_is_set(&acks->retry))
        schedule_retry(acks, replicas->log);
    registration_acks_request(acks, replicas);
    return true;
}

void registration_acks_answered(struct registration_acks *acks, struct host *host, uint64_t head)
{
    if (head > host->acknowledged)
        host->acknowledged = head;
    host->is_silent = false;
    acks->is_changed = true;
}

static void retry_request(struct deadline *due)
{
    struct registration_acks *acks = CONTAINER_OF(due, struct registration_acks, retry);
    const struct replica_set *replicas = due->owner;
    if (acks->count == 0)
        return;
    acks->is_changed = true; /* a node may be lost */
    if (retry_is_due(&acks->repeats, replicas->log->context))
        acks->requested = 0;
    registration_acks_request(acks, replicas);
    schedule_retry(acks, replicas->log);
}

/* Waits no more for nodes that have not answered, until they do. */
static void stop_waiting(const struct replica_set *replicas, uint64_t version)
{
    uint32_t number = 0;
    struct host *host;
    while ((host = next_lacking(replicas, version, &number)) != NULL)
        host->is_silent = true;
}

bool registration_acks_next(struct registration_acks *acks, const struct replica_set *replicas,
                            struct registration_ack *ack)
{
    if (acks->count == 0 || !acks->is_changed)
        return false;
    *ack = acks->all[acks->first];
    uint64_t waited_ns = replicas->log->context->now_ns - ack->since_ns;
    if (waited_ns >= REGISTRATION_ACKS_WAIT_MS * MS_NS)
        stop_waiting(replicas, ack->version);
    if (!is_known(replicas, ack->version)) {
        acks->is_changed = false;
        return false;
    }
    acks->first = (acks->first + 1) % REGISTRATION_ACKS_MAX;
    acks->count--;
    return true;
}
