/* pending_logins.c - login records and the queues of the daemon's checks.
 *
 * (L1) between two inputs, each OPENING session has a login; a session with one is OPENING or OPEN
 * (L2) a released record holds no credentials */
#include "mesh/auth/pending_logins.h"

#include "mesh/queue/outbox.h"
#include "mesh/sessions/session_capacity.h"
#include "proto/hash.h"

static_assert((int)LOGINS_MAX < (int)SPARE_LOGIN_SLOTS, "pending logins must leave slots free");

enum {
    FLOWS = 2039, /* a prime */
    TRANSPORTS = UINT8_MAX + 1,
};

/* The logins of one address and transport, by their hash. The transport separates an operator from
 * the devices behind the same proxy or NAT. */
struct flow {
    uint32_t pending;
    uint32_t turn; /* its last one */
};

struct login_queue {
    struct list waiting;
    uint32_t running; /* those that the daemon checks */
};

struct pending_logins {
    struct context *context;
    struct sessions *sessions;
    struct records *records; /* of struct login */
    struct login_queue queues[LOGIN_CHECKS];
    uint32_t threads;
    uint32_t turn; /* counts turns, modulo 2^32 */
    uint32_t transport_turns[TRANSPORTS];
    struct flow flows[FLOWS];
};

struct pending_logins *pending_logins_new(struct context *context, struct sessions *sessions)
{
    struct memory *memory = &context->memory;
    struct pending_logins *logins = memory_new(memory, MEMORY_TABLES, sizeof *logins);
    if (logins == NULL)
        return NULL;
    *logins = (struct pending_logins){
        .context = context,
        .sessions = sessions,
        .threads = context->config->auth_threads,
        .records = records_new(memory, sizeof(struct login), LOGINS_MAX),
    };
    if (logins->records == NULL)
        pending_logins_destroy(&logins);
    return logins;
}

void pending_logins_destroy(struct pending_logins **logins)
{
    struct pending_logins *self = *logins;
    struct login *login = NULL;
    if (self == NULL)
        return;
    while (self->records != NULL && (login = records_next(self->records, login)) != NULL) {
        timer_wheel_cancel(self->context->deadlines, &login->deadline);
        outbox_wipe_bytes(login->credentials, login->credentials_bytes);
    }
    records_destroy(&self->records);
    memory_free(&self->context->memory, MEMORY_TABLES, self, sizeof *self);
    *logins = NULL;
}

/* Returns the host of `[v6]:port`, `v4:port`, or of an address without a port. */
static struct span address_host(struct span address)
{
    size_t colons = 0, last = address.bytes;
    for (size_t i = 0; i < address.bytes; i++) {
        if (address.data[0] == '[' && address.data[i] == ']')
            return span_of(address.data + 1, i - 1);
        if (address.data[i] == ':') {
            colons++;
            last = i;
        }
    }
    return colons == 1 ? span_of(address.data, last) : address;
}

/* Returns the first four groups of an IPv6 address. A run of zeros may be written as two colons. */
static uint64_t network_of(struct span host)
{
    uint16_t network[4] = {0};
    unsigned groups = 0, index = 0;
    for (size_t i = 0; i < host.bytes; i++)
        groups += host.data[i] != ':' && (i == 0 || host.data[i - 1] == ':');
    for (size_t i = 0; i < host.bytes && index < 4; i++) {
        uint8_t byte = host.data[i];
        if (byte != ':')
            network[index] = (uint16_t)(network[index] << 4 |
                                        (byte <= '9' ? byte - '0' : (byte | 0x20) - 'a' + 10));
        else if (i > 0)
            index += host.data[i - 1] == ':' ? 8 - groups : 1;
    }
    uint64_t number;
    memcpy(&number, network, sizeof number);
    return number;
}

uint64_t pending_logins_address_key(struct span address)
{
    struct span host = address_host(address);
    uint64_t hash = HASH_FNV1A_SEED;
    if (host.bytes == 0)
        return hash;
    bool is_v6 = memchr(host.data, ':', host.bytes) != NULL &&
                 memchr(host.data, '.', host.bytes) == NULL; /* not ::ffff:192.0.2.1 */
    if (is_v6)
        return network_of(host);
    return hash_fnv1a(hash, host);
}

static bool has_share(const struct pending_logins *logins, uint64_t address)
{
    const struct login *login = NULL;
    uint32_t waiting = 0;
    while ((login = records_next(logins->records, login)) != NULL)
        waiting += login->address == address;
    return waiting < LOGINS_OF_ADDRESS_MAX;
}

static uint64_t address_of_claim(const struct claim *claim)
{
    return pending_logins_address_key(properties_fixed(&claim->session->properties, KEY_CLIENT_IP));
}

static uint32_t flow_of_claim(const struct claim *claim)
{
    return (uint32_t)((address_of_claim(claim) + claim->session->transport) % FLOWS);
}

static bool is_overdue(const struct pending_logins *logins, const struct login *login)
{
    return login->state == LOGIN_QUEUED &&
           logins->context->now_ns - login->began_ns >= LOGIN_SLOW_MS * MS_NS;
}

bool pending_logins_may_shed(const struct pending_logins *logins, const struct login *login)
{
    return login != NULL && login->state == LOGIN_WAITING && !login->owes_hash &&
           !logins->context->config->auth_timeout_abstains;
}

struct login *pending_logins_victim(struct pending_logins *logins, const struct claim *claim)
{
    if (records_count(logins->records) < LOGINS_OF_ADDRESS_MAX)
        return NULL;
    uint64_t address = address_of_claim(claim);
    bool is_within_share = has_share(logins, address);
    if (is_within_share && records_count(logins->records) < LOGINS_MAX)
        return NULL;
    struct login *victim = NULL, *login = NULL;
    uint32_t most = 0;
    while ((login = records_next(logins->records, login)) != NULL) {
        uint32_t pending = logins->flows[login->flow].pending;
        if (login->state == LOGIN_AT_CHECK || (!is_within_share && login->address != address))
            continue;
        bool is_better = victim == NULL || pending > most ||
                         (pending == most && login->began_ns < victim->began_ns);
        if (pending_logins_may_shed(logins, login) != pending_logins_may_shed(logins, victim))
            is_better = pending_logins_may_shed(logins, login);
        if (is_better) {
            victim = login;
            most = pending;
        }
    }
    /* Among equals, only an overdue login gives way, because the new one may be in the cache. */
    bool has_fewer = logins->flows[flow_of_claim(claim)].pending + 1 < most;
    bool has_no_more = logins->flows[flow_of_claim(claim)].pending <= most;
    return victim != NULL && (has_fewer || is_overdue(logins, victim) ||
                              (has_no_more && pending_logins_may_shed(logins, victim)))
               ? victim
               : NULL;
}

static uint16_t copy_span(uint8_t *to, struct span from)
{
    if (from.bytes > 0)
        memcpy(to, from.data, from.bytes);
    return (uint16_t)from.bytes;
}

struct login *pending_logins_add(struct pending_logins *logins, const struct claim *claim,
                                 uint64_t ends_ns, const char **reason)
{
    uint64_t address = address_of_claim(claim);
    *reason = NULL;
    if (claim->offered.bytes > LOGIN_OFFERED_BYTES_MAX)
        *reason = "the client offers more than 4 KiB of properties, the limit when auth.chain "
                  "needs a decision";
    else if (records_count(logins->records) == LOGINS_MAX)
        *reason = "too many pending logins on this node; try again, or try another node";
    else if (!has_share(logins, address))
        *reason = LOGINS_OF_ADDRESS_TEXT;
    if (*reason != NULL)
        return NULL;
    struct login *login = records_take(logins->records);
    require(login != NULL && login->credentials_bytes == 0); /* L2 */
    /* Records are reused. Clearing the buffers too would touch all of their pages. */
    memset((uint8_t *)login + offsetof(struct login, state), 0,
           offsetof(struct login, principal) - offsetof(struct login, state));
    login->state = LOGIN_BETWEEN_RULES;
    login->session = claim->session->slot;
    login->is_opening = claim->is_opening;
    login->correlation = claim->correlation;
    login->renewal = claim->renewal;
    login->ends_ns = ends_ns;
    login->address = address;
    login->began_ns = logins->context->now_ns;
    login->flow = flow_of_claim(claim);
    login->transport = claim->session->transport;
    logins->flows[login->flow].pending++;
    logins->context->counters[COUNTER_logins_pending]++;
    login->principal_bytes = copy_span(login->principal, claim->principal);
    login->credentials_bytes = copy_span(login->credentials, claim->credentials);
    login->offered_bytes = copy_span(login->offered, claim->offered);
    claim->session->login = login->record.slot + 1;
    return login;
}

void pending_logins_release(struct pending_logins *logins, struct login *login)
{
    require(login->state == LOGIN_BETWEEN_RULES);
    timer_wheel_cancel(logins->context->deadlines, &login->deadline);
    outbox_wipe_bytes(login->credentials, login->credentials_bytes);
    login->credentials_bytes = login->principal_bytes = login->offered_bytes = 0;
    sessions_at(logins->sessions, login->session)->login = 0;
    logins->flows[login->flow].pending--;
    logins->context->counters[COUNTER_logins_pending]--;
    records_release(logins->records, login);
}

struct login *pending_logins_of_session(struct pending_logins *logins,
                                        const struct session *session)
{
    return session->login == 0 ? NULL : records_at(logins->records, session->login - 1);
}

struct login *pending_logins_of_number(struct pending_logins *logins, uint64_t number)
{
    return records_find(logins->records, number);
}

struct login *pending_logins_next(struct pending_logins *logins, const struct login *after)
{
    return records_next(logins->records, after);
}

struct claim pending_logins_claim(struct pending_logins *logins, const struct login *login)
{
    return (struct claim){
        .session = sessions_at(logins->sessions, login->session),
        .is_opening = login->is_opening,
        .is_known = login->is_known,
        .correlation = login->correlation,
        .renewal = login->renewal,
        .principal = span_of(login->principal, login->principal_bytes),
        .credentials = span_of(login->credentials, login->credentials_bytes),
        .offered = span_of(login->offered, login->offered_bytes),
    };
}

void pending_logins_enqueue(struct pending_logins *logins, struct login *login,
                            enum login_check check)
{
    struct login_queue *queue = &logins->queues[check];
    require(login->state == LOGIN_BETWEEN_RULES);
    login->state = LOGIN_QUEUED;
    login->check = check;
    list_append(&queue->waiting, &login->link);
}

void pending_logins_dequeue(struct pending_logins *logins, struct login *login)
{
    struct login_queue *queue = &logins->queues[login->check];
    require(login->state == LOGIN_QUEUED);
    login->state = LOGIN_BETWEEN_RULES;
    list_remove(&queue->waiting, &login->link);
}

uint64_t pending_logins_rank(const struct pending_logins *logins, const struct login *login)
{
    uint32_t of_transport = logins->turn - logins->transport_turns[login->transport];
    uint32_t of_flow = logins->turn - logins->flows[login->flow].turn;
    return (uint64_t)of_transport << 32 | of_flow;
}

void pending_logins_take_turn(struct pending_logins *logins, const struct login *login)
{
    logins->flows[login->flow].turn = logins->transport_turns[login->transport] = ++logins->turn;
}

/* Chooses the next password. Transports take turns, and within each the addresses. Ties follow
 * adaptive LIFO: under overload the oldest login is the one whose client is about to give up. */
static struct login *schedule_password(struct pending_logins *logins, struct login *first)
{
    struct login *best = first;
    bool takes_newest = is_overdue(logins, first);
    for (struct list_node *at = first->link.next; at != NULL; at = at->next) {
        struct login *login = CONTAINER_OF(at, struct login, link);
        uint64_t rank = pending_logins_rank(logins, login),
                 highest = pending_logins_rank(logins, best);
        if (rank > highest || (rank == highest && takes_newest))
            best = login;
    }
    pending_logins_take_turn(logins, best);
    return best;
}

struct login *pending_logins_next_to_check(struct pending_logins *logins, enum login_check check)
{
    const uint32_t at_once[LOGIN_CHECKS] = {
        [LOGIN_CACHE] = UINT32_MAX,
        [LOGIN_PASSWORD] = MESH_PASSWORDS_AT_ONCE * logins->threads,
        [LOGIN_TOKEN] = MESH_TOKENS_AT_ONCE,
    };
    struct login_queue *queue = &logins->queues[check];
    if (queue->waiting.count == 0 || queue->running == at_once[check])
        return NULL;
    struct login *login = CONTAINER_OF(queue->waiting.first, struct login, link);
    if (check == LOGIN_PASSWORD)
        login = schedule_password(logins, login);
    pending_logins_dequeue(logins, login);
    login->state = LOGIN_AT_CHECK;
    queue->running++;
    return login;
}

void pending_logins_checked(struct pending_logins *logins, enum login_check check)
{
    require(logins->queues[check].running > 0);
    logins->queues[check].running--;
}

uint32_t pending_logins_count(const struct pending_logins *logins)
{
    return records_count(logins->records);
}

void pending_logins_check(const struct pending_logins *logins)
{
    const struct login *login = NULL;
    uint32_t opening = 0;
    records_check(logins->records);
    while ((login = records_next(logins->records, login)) != NULL) {
        require(login->state != LOGIN_BETWEEN_RULES && timer_wheel_is_set(&login->deadline));
        opening += login->is_opening;
    }
    require(opening <= sessions_opening(logins->sessions)); /* L1; others wait for their name */
}
