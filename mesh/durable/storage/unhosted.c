/* unhosted.c - members may apply any prefix of this node's log, so the session's entry is added
 * before its subscriptions, and removed after them. */
#include "mesh/durable/storage/unhosted.h"

#include "mesh/emit/api/lost_sessions.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/filter/subject.h"

static struct durable_record record_of(const struct named *named)
{
    struct durable_record record = {0};
    struct span group = named->replica.record;
    enum error error;
    require(schema_group_next(&durable_record_schema, &group, &record, &error));
    return record;
}

static struct directory_entry entry_of(const struct durable_record *record,
                                       uint8_t path[SESSION_NAMES_STUB_BYTES])
{
    return (struct directory_entry){.session = record->session,
                                    .handler_kind = OWNERSHIP_KIND_NAME,
                                    .path =
                                        session_names_stub_path(STUB_UNHOSTED, record->key, path)};
}

bool unhosted_list(struct durable *durable, struct named *named)
{
    const struct durable_record record = record_of(named);
    const struct durable_name name = {.number = record.number, .is_durable = true};
    uint8_t path[SESSION_NAMES_STUB_BYTES], value[OWNERSHIP_VALUE_BYTES_MAX];
    struct directory_entry entry = entry_of(&record, path);
    entry.value = session_names_encode(name, subject_find_encoded(record.properties, KEY_PRINCIPAL),
                                       subject_find_encoded(record.properties, KEY_NAME), value);
    named->replica.listed_ns = durable_now_ns(durable);
    return directory_put(durable->env.directory, &entry) == ERROR_OK &&
           emit_subscriptions_list_unhosted(durable->emitter, named->id, record.subscriptions,
                                            true);
}

void unhosted_withdraw(struct durable *durable, struct named *named)
{
    if (named->replica.listed_ns == 0)
        return;
    uint8_t path[SESSION_NAMES_STUB_BYTES];
    const struct durable_record record = record_of(named);
    const struct directory_entry entry = entry_of(&record, path);
    (void)emit_subscriptions_list_unhosted(durable->emitter, named->id, record.subscriptions,
                                           false);
    directory_delete(durable->env.directory, &entry);
    named->replica.listed_ns = 0;
}
