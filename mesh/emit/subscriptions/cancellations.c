/* cancellations.c - a short array in the order of stamps. */
#include "mesh/emit/subscriptions/cancellations.h"

#include <string.h>

#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/client_events.h"
#include "proto/durable.h"

static size_t block_bytes(uint32_t capacity)
{
    return sizeof(struct cancellations) + capacity * sizeof(struct cancellation);
}

static void resize(struct emitter *emitter, struct recipient *recipient, uint32_t capacity)
{
    struct memory *memory = &emitter->env.context->memory;
    struct cancellations *old = recipient->cancellations, *list = NULL;
    if (capacity > 0) {
        list = memory_new(memory, MEMORY_INBOXES, block_bytes(capacity));
        require_memory(list);
        if (old != NULL)
            memcpy(list, old, block_bytes(old->count));
        list->capacity = capacity;
    }
    if (old != NULL)
        memory_free(memory, MEMORY_INBOXES, old, block_bytes(old->capacity));
    recipient->cancellations = list;
}

static void remove_rows(struct cancellations *list, uint32_t at, uint32_t count)
{
    list->count -= count;
    memmove(&list->all[at], &list->all[at + count], (list->count - at) * sizeof *list->all);
}

static uint32_t find_row(const struct recipient *recipient, uint64_t id)
{
    uint32_t at = 0, count = cancellations_count(recipient);
    while (at < count && recipient->cancellations->all[at].id != id)
        at++;
    return at;
}

uint64_t cancellations_find(const struct recipient *recipient, uint64_t id)
{
    uint32_t at = find_row(recipient, id);
    return at < cancellations_count(recipient) ? recipient->cancellations->all[at].stamp : 0;
}

void cancellations_remove(struct recipient *recipient, uint64_t id)
{
    uint32_t at = find_row(recipient, id);
    if (at < cancellations_count(recipient))
        remove_rows(recipient->cancellations, at, 1);
}

/* Dropping a cancellation is harmless unless an absent node may have a copy that lacks it. */
static void report_limit(struct emitter *emitter, const struct session *session)
{
    static const char why[] = "the session remembers no more unsubscriptions; a node that is "
                              "absent now could bring its oldest one back as a subscription";
    if (lost_nodes_first_expected(&emitter->env) == 0)
        return;
    count(emitter->env.context, COUNTER_unsubscriptions_forgotten);
    client_events_log(emitter->env.sessions, session, NOTICE_COMMAND_FORGOTTEN,
                      (uint64_t[4]){session->id.instance, session->id.serial},
                      (struct span[3]){span_text(why)});
}

void cancellations_add(struct emitter *emitter, struct recipient *recipient,
                       struct cancellation added)
{
    recipient->may_be_outdated = false; /* a message without a subscription may be for this one */
    cancellations_remove(recipient, added.id);
    uint32_t at = cancellations_count(recipient);
    if (at == CANCELLATIONS_MAX) {
        report_limit(emitter, recipient->session);
        remove_rows(recipient->cancellations, 0, 1);
        at--;
    } else if (recipient->cancellations == NULL || at == recipient->cancellations->capacity) {
        resize(emitter, recipient, at < CANCELLATIONS_MAX / 2 ? 2 * at + 1 : CANCELLATIONS_MAX);
    }
    struct cancellations *list = recipient->cancellations;
    require(list != NULL);
    for (list->count++; at > 0 && list->all[at - 1].stamp > added.stamp; at--)
        list->all[at] = list->all[at - 1];
    list->all[at] = added;
    emit_note_stamp(recipient, added.stamp);
}

void cancellations_drop(struct emitter *emitter, struct recipient *recipient, uint32_t count)
{
    if (recipient->cancellations == NULL)
        return;
    remove_rows(recipient->cancellations, 0, count);
    resize(emitter, recipient, recipient->cancellations->count);
}

void cancellations_encode(const struct recipient *recipient, struct writer *writer)
{
    for (uint32_t at = 0; at < cancellations_count(recipient); at++) {
        writer_u64(writer, recipient->cancellations->all[at].id);
        writer_u64(writer, recipient->cancellations->all[at].stamp);
    }
}

bool cancellations_next(struct span *rows, struct cancellation *row)
{
    struct reader reader;
    reader_init(&reader, *rows);
    row->id = reader_u64(&reader);
    row->stamp = reader_u64(&reader);
    if (reader.is_bad || row->stamp > DURABLE_STAMP_MAX)
        return false;
    *rows = reader_span(&reader, reader.left);
    return true;
}
