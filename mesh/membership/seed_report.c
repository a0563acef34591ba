/* seed_report.c - reports the seeds that fail while a node starts. */
#include "mesh/membership/seed_report.h"

#include "mesh/membership/internal.h"

enum { ATTEMPTS_FIRST = 4 };

static_assert(MESH_SEEDS_MAX <= 64, "seed_report.unresolved has a bit for each seed");

static const char *const reasons[] = {
    [SEED_DIALED] = "no connection: the machine is down or unreachable, or no node runs there",
    [SEED_PORT_CLOSED] = "connection refused: nothing listens there, or a firewall rejects it",
    [SEED_CONNECTED] = "it accepts connections but does not answer; is this a gossip port?",
    [SEED_CHALLENGED] = "it has answered, but has not admitted this node",
    [SEED_KEY_REJECTED] = "the keys do not match; see the line with link-failed",
    [SEED_REFUSED] = "it has refused this node; see the line with refused",
};

void seed_report_clear(struct membership *membership)
{
    struct seed_report *report = &membership->seed_report;
    memory_free(&membership->context->memory, MEMORY_MEMBERS, report->list,
                report->capacity * sizeof report->list[0]);
    *report = (struct seed_report){0};
}

static struct seed_attempt *find_attempt(const struct seed_report *report, struct span address)
{
    for (uint32_t i = 0; i < report->count; i++) {
        if (span_equal(address, span_text(report->list[i].address)))
            return &report->list[i];
    }
    return NULL;
}

void seed_report_dialed(struct membership *membership, uint32_t seed, struct span address)
{
    struct seed_report *report = &membership->seed_report;
    if (membership->seed_wait.is_ready || address.bytes >= SEED_REPORT_ADDRESS_BYTES ||
        report->count == SEED_REPORT_ADDRESSES_MAX || find_attempt(report, address) != NULL ||
        !MEMORY_GROW(&membership->context->memory, MEMORY_MEMBERS, report->list, report->count,
                     &report->capacity, ATTEMPTS_FIRST))
        return;
    struct seed_attempt *attempt = &report->list[report->count++];
    *attempt = (struct seed_attempt){.seed = seed, .outcome = SEED_DIALED};
    memcpy(attempt->address, address.data, address.bytes);
}

static struct seed_attempt *attempt_of_link(const struct membership *membership, uint32_t number)
{
    const struct link *link = links_find(membership->context->links, number);
    return link == NULL ? NULL
                        : find_attempt(&membership->seed_report, span_text(link->gossip_address));
}

void seed_report_note(struct membership *membership, uint32_t link, enum seed_outcome outcome)
{
    struct seed_attempt *attempt = attempt_of_link(membership, link);
    if (attempt == NULL || attempt->outcome >= outcome)
        return;
    attempt->outcome = outcome;
    attempt->is_logged = false;
}

void seed_report_probe(struct membership *membership)
{
    for (uint32_t i = 0; i < membership->join_out.count; i++) {
        uint32_t link = membership->join_out.list[i].link;
        struct seed_attempt *attempt = attempt_of_link(membership, link);
        if (attempt == NULL || attempt->outcome != SEED_DIALED || attempt->is_probed)
            continue;
        attempt->is_probed = true;
        const struct mesh_output order = {
            .type = MESH_PROBE_REFUSED,
            .channel = CHANNEL_GOSSIP,
            .link = link,
            .address = span_text(attempt->address),
        };
        outbox_action(membership->context->outbox, &order);
    }
}

static bool has_failed(const struct membership *membership, const struct seed_attempt *attempt)
{
    struct span address = span_text(attempt->address);
    return !seed_wait_has_found(membership, &membership->seeds.list[attempt->seed], address) &&
           !seed_wait_has_member_at(membership, address);
}

/* A failed seed is routine while nodes start together, and alarming if it leaves a node alone. */
static void log_failure(struct membership *membership, uint32_t seed, const char *address,
                        const char *why)
{
    const uint64_t values[4] = {seed};
    const struct span texts[3] = {{0}, span_text(address), span_text(why)};
    bool is_alone = members_live(&membership->members) == 1;
    outbox_notice(membership->context->outbox, is_alone ? NOTICE_SEED_FAILED : NOTICE_SEED_MISSING,
                  values, texts);
}

static void log_addresses(struct membership *membership, uint32_t seed)
{
    const struct seed_report *report = &membership->seed_report;
    uint32_t failed = 0;
    for (uint32_t i = 0; i < report->count && failed < SEED_REPORT_LINES_MAX; i++) {
        struct seed_attempt *attempt = &report->list[i];
        if (attempt->seed != seed || !has_failed(membership, attempt))
            continue;
        failed++;
        if (!attempt->is_logged)
            log_failure(membership, seed, attempt->address, reasons[attempt->outcome]);
        attempt->is_logged = true;
    }
}

void seed_report_log(struct membership *membership)
{
    struct seed_report *report = &membership->seed_report;
    if (membership->seed_wait.is_ready)
        return;
    for (uint32_t number = 0;
         number < membership->context->config->seeds && number < MESH_SEEDS_MAX; number++) {
        const struct seed *seed = &membership->seeds.list[number];
        uint64_t bit = UINT64_C(1) << number;
        log_addresses(membership, number);
        if (seed->has_tried_all || seed->others > 0 || (report->unresolved & bit) != 0)
            continue;
        report->unresolved |= bit;
        log_failure(membership, number, "",
                    seed->is_resolved ? "its name does not resolve"
                                      : "the lookup of its name has not finished");
    }
}

const char *seed_report_first_failed(const struct membership *membership)
{
    const struct seed_report *report = &membership->seed_report;
    for (uint32_t i = 0; i < report->count; i++) {
        if (has_failed(membership, &report->list[i]))
            return report->list[i].address;
    }
    return NULL;
}

bool seed_report_are_all_members(const struct membership *membership)
{
    for (uint32_t i = 0; i < membership->context->config->seeds && i < MESH_SEEDS_MAX; i++) {
        if (!membership->seeds.list[i].has_tried_all)
            return false;
    }
    return seed_report_first_failed(membership) == NULL;
}
