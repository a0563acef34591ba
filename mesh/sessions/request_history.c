/* request_history.c - fixed-size records, each in the list of its outcome and of its group.
 *
 * (H1) a group exists exactly while it has records, so there are never more groups than records */
#include "mesh/sessions/request_history.h"

#include "common/list.h"
#include "proto/hash.h"

enum {
    FIELDS_BYTES = 448, /* a typical row has 300 */
    /* Each outcome of a request has its own, and the errors, from 32, share the others. */
    OUTCOMES = 32,
    ERRORS_FIRST = 12,
    IDS = 2 * REQUEST_HISTORY_RECORDS,
};

struct group {
    struct request_category category;
    struct group *next; /* in its bucket, or free */
    struct list records;
    uint64_t tat_ns;         /* failures: the rate limit's theoretical arrival time (GCRA) */
    uint64_t period, bar_us; /* successes: in this period, only slower ones are still kept */
};

struct kept {
    struct list_node of_outcome, of_group; /* oldest first */
    struct group *group;
    uint64_t request, took_us;
    uint64_t entry[(sizeof(struct trace_entry) + FIELDS_BYTES) / 8];
};

struct outcome {
    struct list records;
    struct group *largest; /* an estimate; may be nullptr */
};

struct request_history {
    struct context *context;
    uint32_t records_used, groups_used;
    uint32_t cursor; /* the record that corrects the next estimate of a largest group */
    struct group *free_groups;
    struct outcome outcomes[OUTCOMES];
    struct group *buckets[REQUEST_HISTORY_RECORDS];
    uint16_t by_request[IDS]; /* the index of the newest record with such an ID */
    struct group groups[REQUEST_HISTORY_RECORDS];
    struct kept records[REQUEST_HISTORY_RECORDS];
};

struct request_history *request_history_new(struct context *context)
{
    struct request_history *history = memory_new(&context->memory, MEMORY_TABLES, sizeof *history);
    if (history != nullptr)
        history->context = context;
    return history;
}

void request_history_destroy(struct request_history **history)
{
    if (*history != nullptr)
        memory_free(&(*history)->context->memory, MEMORY_TABLES, *history, sizeof **history);
    *history = nullptr;
}

static struct outcome *outcome_of(struct request_history *history, enum error outcome)
{
    unsigned number = outcome;
    return &history->outcomes[number < ERRORS_FIRST
                                  ? number
                                  : ERRORS_FIRST + number % (OUTCOMES - ERRORS_FIRST)];
}

static struct trace_entry *entry_of(struct kept *record)
{
    return (void *)record->entry;
}

/* Returns the link to the group, or the null link at the end of its bucket. Clients choose the
 * keys, so the hash is salted. */
static struct group **find_link(struct request_history *history, struct request_category category)
{
    uint64_t hash = hash_mix(history->context->instance + category.key) + category.outcome;
    struct group **link = &history->buckets[hash % REQUEST_HISTORY_RECORDS];
    while (*link != nullptr &&
           ((*link)->category.key != category.key || (*link)->category.outcome != category.outcome))
        link = &(*link)->next;
    return link;
}

bool request_history_admit(struct request_history *history, struct request_category category,
                           uint64_t took_us, uint32_t count)
{
    const struct context *context = history->context;
    struct group *group = *find_link(history, category);
    if (group == nullptr)
        return true;
    if (category.outcome == ERROR_OK)
        return took_us > group->bar_us ||
               group->period != context->wall_ms / REQUEST_HISTORY_PERIOD_MS;
    if (group->tat_ns <
        context->now_ns + REQUEST_HISTORY_BURST * REQUEST_HISTORY_INTERVAL_MS * MS_NS)
        return true;
    entry_of(CONTAINER_OF(group->records.last, struct kept, of_group))->count += count;
    return false;
}

static void note_size(struct request_history *history, struct group *group)
{
    struct outcome *outcome = outcome_of(history, group->category.outcome);
    if (outcome->largest == nullptr || group->records.count > outcome->largest->records.count)
        outcome->largest = group;
}

static void unlink_record(struct request_history *history, struct kept *record)
{
    struct group *group = record->group;
    struct outcome *outcome = outcome_of(history, group->category.outcome);
    list_remove(&outcome->records, &record->of_outcome);
    list_remove(&group->records, &record->of_group);
    if (group->records.count > 0)
        return;
    if (outcome->largest == group)
        outcome->largest = nullptr;
    *find_link(history, group->category) = group->next;
    group->next = history->free_groups;
    history->free_groups = group;
}

/* Returns an unused record, and evicts one if necessary. Among groups of one size, the oldest
 * record goes. */
static struct kept *take_record(struct request_history *history)
{
    if (history->records_used < REQUEST_HISTORY_RECORDS)
        return &history->records[history->records_used++];
    note_size(history, history->records[history->cursor++ % REQUEST_HISTORY_RECORDS].group);
    const struct outcome *fullest = history->outcomes;
    for (const struct outcome *at = fullest; at < history->outcomes + OUTCOMES; at++)
        fullest = at->records.count > fullest->records.count ? at : fullest;
    struct kept *record = CONTAINER_OF(fullest->records.first, struct kept, of_outcome);
    const struct group *largest = fullest->largest;
    if (largest != nullptr && largest->records.count > record->group->records.count)
        record = CONTAINER_OF(largest->records.first, struct kept, of_group);
    unlink_record(history, record);
    return record;
}

static struct group *get_group(struct request_history *history, struct request_category category)
{
    struct group **link = find_link(history, category), *group = history->free_groups;
    if (*link != nullptr)
        return *link;
    if (group != nullptr)
        history->free_groups = group->next;
    else
        group = &history->groups[history->groups_used++];
    *group = (struct group){.category = category};
    return *link = group;
}

/* Returns the fastest of the group's records of this period, or nullptr if it may add more. */
static struct kept *find_fastest(const struct group *group, uint64_t period)
{
    struct kept *fastest = nullptr;
    struct list_node *at = group == nullptr ? nullptr : group->records.last;
    for (int i = 0; i < REQUEST_HISTORY_SLOWEST; i++, at = at->previous) {
        struct kept *record = LIST_ITEM(at, struct kept, of_group);
        if (record == nullptr || entry_of(record)->at_ms / REQUEST_HISTORY_PERIOD_MS != period)
            return nullptr;
        fastest = fastest == nullptr || record->took_us < fastest->took_us ? record : fastest;
    }
    return fastest;
}

/* Encodes a row, whose texts may be in the record itself. The longest texts are shortened until it
 * fits, but the path last, because commands select by it. */
static void write_fields(struct kept *record, struct trace_row row)
{
    struct span *const texts[] = {&row.detail,      &row.principal,        &row.name,
                                  &row.address,     &row.worker_principal, &row.worker_name,
                                  &row.worker_node, &row.transport};
    uint8_t fields[FIELDS_BYTES];
    size_t bytes;
    for (size_t limit = FIELDS_BYTES / 2;
         (bytes = schema_measure(&trace_row_schema, &row)) > sizeof fields; limit = limit * 3 / 4) {
        require(limit > 0);
        for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
            *texts[i] = span_truncated(*texts[i], limit);
        row.path = span_truncated(row.path, 3 * limit);
    }
    struct writer writer;
    writer_init(&writer, fields, bytes);
    schema_encode(&trace_row_schema, &row, &writer);
    memcpy(entry_of(record)->fields, fields, bytes);
    entry_of(record)->bytes = (uint32_t)bytes;
}

void request_history_add(struct request_history *history, struct request_category category,
                         const struct trace_row *row)
{
    uint64_t now_ns = history->context->now_ns, period = row->at_ms / REQUEST_HISTORY_PERIOD_MS;
    struct kept *record = category.outcome == ERROR_OK
                              ? find_fastest(*find_link(history, category), period)
                              : nullptr;
    if (record != nullptr)
        unlink_record(history, record);
    else
        record = take_record(history);
    struct group *group = record->group = get_group(history, category);
    list_append(&outcome_of(history, category.outcome)->records, &record->of_outcome);
    list_append(&group->records, &record->of_group);
    note_size(history, group);
    record->request = row->request;
    record->took_us = row->took_us;
    history->by_request[row->request % IDS] = (uint16_t)(record - history->records);
    *entry_of(record) = (struct trace_entry){.at_ms = row->at_ms, .count = 1};
    write_fields(record, *row);
    const struct kept *fastest =
        category.outcome == ERROR_OK ? find_fastest(group, period) : nullptr;
    group->period = period;
    group->bar_us = fastest == nullptr ? 0 : fastest->took_us;
    group->tat_ns =
        (group->tat_ns > now_ns ? group->tat_ns : now_ns) + REQUEST_HISTORY_INTERVAL_MS * MS_NS;
}

bool request_history_find(const struct request_history *history, uint64_t request,
                          struct trace_row *row)
{
    uint32_t index = history->by_request[request % IDS];
    return index < history->records_used && history->records[index].request == request &&
           trace_buffer_decode(request_history_at(history, index), row);
}

void request_history_amend(struct request_history *history, const struct trace_row *row)
{
    struct kept *record = &history->records[history->by_request[row->request % IDS]];
    require(record->request == row->request);
    write_fields(record, *row);
}

const struct trace_entry *request_history_at(const struct request_history *history, uint32_t index)
{
    return index < history->records_used ? (const void *)history->records[index].entry : nullptr;
}
