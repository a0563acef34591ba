#include "tests/sim/checkers/devices/inspect.h"

#include "mesh/base/blake2b.h"
#include "mesh/durable/host/host_state.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/emit/recovery/hints.h"
#include "mesh/emit/recovery/lost_hosts.h"
#include "mesh/emit/routing/interest_index.h"
#include "mesh/emit/subscriptions/emit_subscriptions.h"
#include "mesh/loop/core.h"
#include "mesh/service_base/tombstones.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/index/views.h"
#include "mesh/topics/store/grant_store.h"

enum { SUBSCRIPTIONS_BYTES = 2048 }; /* a device has at most ten short ones */

void inspect_name_key(const char *principal, const char *name, uint8_t key[DURABLE_KEY_BYTES])
{
    struct blake2b hash;
    struct writer writer;
    uint64_t words[2];
    blake2b_init(&hash);
    blake2b_update(&hash, span_of(principal, strlen(principal) + 1));
    blake2b_update(&hash, span_text(name));
    blake2b_final(&hash, words);
    writer_init(&writer, key, DURABLE_KEY_BYTES);
    writer_u8(&writer, DURABLE_LETTER_NAME);
    writer_u64(&writer, words[0]);
    writer_u64(&writer, words[1]);
}

uint64_t inspect_group(struct span group, struct span selector)
{
    return interest_index_id(group, selector);
}

const struct durable *inspect_durable(const struct mesh *mesh)
{
    return mesh->services->durable;
}

static struct inspect_session describe_session(const struct durable *durable, struct named *named)
{
    struct inspect_session session = {.id = named->id,
                                      .key = name_key_span(&named->key),
                                      .is_hosted = named->session != NULL,
                                      .named = named};
    session.is_released = session.is_hosted ? host_state_is_released(durable, named)
                                            : named->replica.state == REPLICA_SUPERSEDED;
    session.is_from_file = !session.is_hosted && named->replica.source == NULL;
    return session;
}

bool inspect_next_session(const struct mesh *mesh, uint32_t *cursor,
                          struct inspect_session *session)
{
    struct named *named;
    while ((named = slots_next(&mesh->services->durable->table.named, cursor)) != NULL) {
        if (name_index_is_queue(&named->key))
            continue;
        *session = describe_session(mesh->services->durable, named);
        return true;
    }
    return false;
}

bool inspect_next_copy(const struct mesh *mesh, uint32_t *cursor, struct inspect_copy *copy)
{
    const struct durable *durable = mesh->services->durable;
    struct named *named = slots_next(&durable->table.named, cursor);
    if (named == NULL)
        return false;
    const struct inbox *inbox = named_inbox(durable, named);
    *copy = (struct inspect_copy){.session = describe_session(durable, named),
                                  .slot = named->slot,
                                  .handle = named->handle,
                                  .revision = named->record_count,
                                  .first = inbox->first,
                                  .next = inbox->next,
                                  .entries = inbox->count - inbox->stubs,
                                  .is_queue = name_index_is_queue(&named->key)};
    if (named->session != NULL) { /* a faulty removal may not count as a change of the record */
        copy->revision += (uint64_t)named_recipient(durable, named)->subscriptions.count << 32;
        copy->expires_ns = named->host.expires_ns;
    } else if (named->replica.source != NULL) {
        copy->source = named->replica.source->instance;
        copy->source_handle = named->replica.source_handle;
    }
    return true;
}

/* In a hint queue, each message follows its address; see hint_queues.c. */
bool inspect_position(const struct mesh *mesh, const struct inspect_copy *copy, uint64_t position,
                      struct inspect_entry *entry)
{
    const struct inbox *inbox = named_inbox(mesh->services->durable, copy->session.named);
    const struct inbox_entry *at = inbox_at(inbox, position);
    if (at == NULL || at->message == NULL)
        return false;
    if (entry == NULL)
        return true;
    *entry = (struct inspect_entry){.message = {.key = copy->session.key, .group = at->group},
                                    .addressee = copy->session.id};
    if (copy->is_queue) {
        const struct inbox_entry *address = inbox_at(inbox, position - 1);
        if (position % 2 == 1 || address == NULL)
            return true;
        const struct listed_name addressee = hints_decode_address(address->message);
        *entry = (struct inspect_entry){.message = {.key = addressee.key, .group = at->tag},
                                        .addressee = addressee.session};
    }
    if (!at->is_replay)
        entry->message.payload = emit_message_value(at->message);
    return true;
}

struct span inspect_will(const struct mesh *mesh, const struct inspect_session *session)
{
    if (!session->is_hosted)
        return state_codec_record(mesh->services->durable, session->named).will_value;
    const struct session_terms *terms = session->named->session->terms;
    return terms->will_state != WILL_NONE ? terms->will_value : span_text("");
}

struct span inspect_overrides(const struct mesh *mesh, const struct inspect_session *session)
{
    if (!session->is_hosted)
        return state_codec_record(mesh->services->durable, session->named).overrides;
    return sessions_extras(session->named->session)->overrides;
}

uint64_t inspect_absent_copy(const struct inspect_session *session)
{
    return session->is_hosted ? session->named->host.absent_copy : 0;
}

bool inspect_is_substitute(const struct mesh *mesh, const struct inspect_session *session)
{
    if (!session->is_hosted)
        return state_codec_record(mesh->services->durable, session->named).is_substitute;
    return session->named->host.is_substitute;
}

bool inspect_has_tombstone(const struct mesh *mesh, struct session_id id)
{
    return tombstones_has(&mesh->services->env, id);
}

bool inspect_is_clean(const struct mesh *mesh, const struct inspect_session *session)
{
    const struct named *named = session->named;
    return session->is_hosted
               ? !named->session->is_durable
               : !name_index_is_queue(&named->key) &&
                     state_codec_record(mesh->services->durable, named).expiry_s == 0;
}

bool inspect_is_subscribed(const struct mesh *mesh, const struct inspect_session *session,
                           struct span group, struct span selector, uint64_t *stamp)
{
    uint8_t bytes[SUBSCRIPTIONS_BYTES];
    struct subscription subscription;
    struct span encoded;
    if (session->is_hosted) {
        struct writer writer;
        writer_init(&writer, bytes, sizeof bytes);
        emit_subscriptions_encode_from(mesh->services->emitter, session->named->session, 0,
                                       &writer);
        require(!writer.is_bad);
        encoded = span_of(bytes, sizeof bytes - writer.left);
    } else {
        encoded = state_codec_record(mesh->services->durable, session->named).subscriptions;
    }
    while (durable_subscription_next(&encoded, &subscription, stamp))
        if (span_equal(subscription.group, group) && span_equal(subscription.selector, selector))
            return true;
    return false;
}

bool inspect_knows_session(const struct mesh *mesh, struct span key, struct session_id id)
{
    for (const struct handler *host = directory_first_name(mesh->directory, key); host != NULL;
         host = handler_index_next_name(host))
        if (session_id_equal(host->session, id))
            return true;
    return false;
}

static bool is_interest_of(const struct mesh *mesh, const struct interest *interest,
                           struct session_id id, bool is_latest)
{
    return interest != NULL && interest->level > 0 && session_id_equal(interest->session, id) &&
           interest->shard->visibility != SHARD_STAGED &&
           (!is_latest || (directory_shard_session(interest->shard, id).claim >=
                               directory_locate(mesh->directory, id).epoch &&
                           (interest->shard->visibility == SHARD_LIVE ||
                            lost_hosts_is_awaited(mesh->services->emitter, interest))));
}

bool inspect_routes_to(const struct mesh *mesh, struct span selector, struct session_id id,
                       bool is_latest)
{
    const struct selector_node *node =
        selector_trie_find(&mesh->services->emitter->index.trie, selector);
    if (node == NULL)
        return false;
    struct list_node *at = node->audience == NULL ? NULL : node->audience->interests.first;
    while (at != NULL && !is_interest_of(mesh, interest_of(at), id, is_latest))
        at = at->next;
    return at != NULL || is_interest_of(mesh, node->sole, id, is_latest);
}

/* In a hint queue, each message follows its address; see hint_queues.c. */
static void visit_inbox(const struct durable *durable, struct named *named,
                        inspect_message_fn *visit, void *state)
{
    const struct inbox *inbox = named_inbox(durable, named);
    bool is_queue = name_index_is_queue(&named->key);
    struct span key = name_key_span(&named->key);
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry == NULL || entry->message == NULL)
            continue;
        const struct inspect_message message = {.key = key,
                                                .payload = emit_message_value(entry->message),
                                                .group = is_queue ? entry->tag : entry->group};
        if (is_queue && at % 2 == 1)
            key = hints_decode_address(entry->message).key;
        else
            visit(state, &message);
    }
}

void inspect_messages(const struct mesh *mesh, inspect_message_fn *visit, void *state)
{
    const struct durable *durable = mesh->services->durable;
    struct named *named;
    for (uint32_t cursor = 0; (named = slots_next(&durable->table.named, &cursor)) != NULL;)
        if (named->session == NULL || !host_state_is_released(durable, named))
            visit_inbox(durable, named, visit, state);
}

void inspect_left_behind(const struct mesh *mesh, inspect_message_fn *visit, void *state)
{
    struct list_node *at = mesh->services->emitter->window.entries.first;
    for (; at != NULL; at = at->next) {
        const struct window_entry *entry = CONTAINER_OF(at, struct window_entry, of_window);
        if (!entry->is_left_behind)
            continue;
        const struct inspect_message message = {.payload = emit_message_value(entry->message),
                                                .group = entry->group};
        visit(state, &message);
    }
}

void inspect_reassigned(const struct mesh *mesh, inspect_message_fn *visit, void *state)
{
    struct list_node *at = mesh->services->emitter->window.entries.first;
    for (; at != NULL; at = at->next) {
        const struct window_entry *entry = CONTAINER_OF(at, struct window_entry, of_window);
        if (entry->group != 0 && entry->message != NULL)
            visit(state, &(struct inspect_message){.payload = emit_message_value(entry->message),
                                                   .group = entry->group});
    }
}

bool inspect_orders_writes(const struct mesh *mesh)
{
    return topics_are_synced(mesh->topics) &&
           (!views_is_changing(mesh->topics) || !topics_has_min_members(mesh->topics));
}

uint64_t inspect_sequencer(const struct mesh *mesh, struct span path)
{
    return sequencer_map_find(mesh->topics, topic_path_hash(path));
}

struct topic_version inspect_version(const struct mesh *mesh, struct span path)
{
    static const struct topic_version none;
    const struct topic *topic = topic_tree_find(&mesh->topics->tree, TOPIC_ENTRY_SET, path);
    return topic != NULL ? topic->version : none;
}

void inspect_merges(const struct mesh *mesh, inspect_merge_fn *on_merge, void *state)
{
    mesh->topics->on_merge = on_merge;
    mesh->topics->on_merge_state = state;
}

uint64_t inspect_grant(const struct mesh *mesh, const char *principal)
{
    struct stored_grants record;
    return grant_store_find(mesh->topics, span_text(principal), &record) ? record.revision : 0;
}

bool inspect_suspends_grants(const struct mesh *mesh)
{
    return grant_store_is_suspended(mesh->topics);
}
