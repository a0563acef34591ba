/* property_index.c - indexes open sessions by the values of their properties. Sessions are chained
 * by the salted hash of their value, in doubly linked rings. Moving one is therefore O(1), however
 * many others share its value. Each entry keeps its hash, so an update needs only the new
 * properties.
 *
 * (X1) an index holds only open sessions, each under the hash of its current value
 * (X2) it holds all that have its key, among the slots that building has passed */
#include "mesh/sessions/property_index.h"

#include "mesh/filter/client_ip.h"
#include "mesh/filter/filter.h"
#include "mesh/node/fixed_limits.h"
#include "mesh/sessions/session_table.h"

/* A key is in use for this long after a filter has needed it. */
#define IN_USE_NS (60000 * MS_NS)

/* Building costs about two scans, so an index outlasts the pauses of a periodic job. */
#define UNUSED_NS (600000 * MS_NS)

/* Building has its own pace instead of waiting for the budget, which is spent exactly when an index
 * is needed most. A slice is about a thousand sessions. */
#define SLICE_PAUSE_NS MS_NS
enum { SLICE_WORK = 60 };

#define BUILT UINT32_MAX

struct index_entry {
    uint32_t hash; /* 0: the session is not in the index */
    uint32_t next, previous;
};

struct index_bucket {
    uint32_t first, count;
};

struct property_index {
    uint64_t salt, used_ns;
    uint32_t next_slot; /* to be added by building, or BUILT */
    uint32_t mask;      /* number of buckets - 1 */
    enum key fixed_key;
    uint32_t key_hash;
    struct span key;
    uint8_t key_text[PROPERTY_KEY_BYTES_MAX];
    struct index_bucket *buckets; /* in the same block, after the entries */
    struct index_entry entries[]; /* by slot */
};

/* ---- one index ---- */

static uint32_t hash_value(const struct property_index *index, struct span value)
{
    if (index->fixed_key == KEY_CLIENT_IP) /* an address matches with any port */
        value = client_ip_host(value);
    uint32_t hash = (uint32_t)hashmap_digest(index->salt, value).low;
    return hash == 0 ? 1 : hash;
}

/* Returns 0 if the session lacks the key. */
static uint32_t hash_session(const struct property_index *index, const struct session *session)
{
    const struct subject *subject = session->properties.subject;
    const struct subject_entry *entry = index->fixed_key != KEY_USER
                                            ? subject_fixed(subject, index->fixed_key)
                                            : subject_find(subject, index->key, index->key_hash);
    return entry == NULL ? 0 : hash_value(index, subject_value(subject, entry));
}

static void unlink_entry(struct property_index *index, uint32_t slot)
{
    struct index_entry *entry = &index->entries[slot];
    struct index_bucket *bucket = &index->buckets[entry->hash & index->mask];
    index->entries[entry->previous].next = entry->next;
    index->entries[entry->next].previous = entry->previous;
    if (bucket->first == slot)
        bucket->first = entry->next;
    bucket->count--;
    entry->hash = 0;
}

static void link_entry(struct property_index *index, uint32_t slot, uint32_t hash)
{
    struct index_bucket *bucket = &index->buckets[hash & index->mask];
    if (bucket->count++ == 0)
        bucket->first = index->entries[slot].previous = slot;
    uint32_t last = index->entries[bucket->first].previous;
    index->entries[slot] =
        (struct index_entry){.hash = hash, .next = bucket->first, .previous = last};
    index->entries[last].next = index->entries[bucket->first].previous = slot;
}

static void set_hash(struct property_index *index, uint32_t slot, uint32_t hash)
{
    if (index->entries[slot].hash == hash)
        return;
    if (index->entries[slot].hash != 0)
        unlink_entry(index, slot);
    if (hash != 0)
        link_entry(index, slot, hash);
}

void property_index_update(struct sessions *sessions, const struct session *session)
{
    for (uint32_t i = 0; i < sessions->indexes.count; i++) {
        struct property_index *index = sessions->indexes.all[i];
        set_hash(index, session->slot, hash_session(index, session));
    }
}

void property_index_remove(struct sessions *sessions, const struct session *session)
{
    for (uint32_t i = 0; i < sessions->indexes.count; i++)
        set_hash(sessions->indexes.all[i], session->slot, 0);
}

uint32_t property_index_count(const struct property_index *index, struct span value)
{
    return index->buckets[hash_value(index, value) & index->mask].count;
}

uint32_t property_index_lookup(const struct property_index *index, struct span value,
                               uint64_t *slots)
{
    uint32_t hash = hash_value(index, value), found = 0;
    const struct index_bucket *bucket = &index->buckets[hash & index->mask];
    for (uint32_t i = 0, slot = bucket->first; i < bucket->count; i++) {
        if (index->entries[slot].hash == hash)
            slots[found++] = slot;
        slot = index->entries[slot].next;
    }
    return found;
}

/* ---- the set of indexes ---- */

/* Returns a power of two, so that a full table has at most two values per bucket on average. */
static uint32_t count_buckets(const struct sessions *sessions)
{
    uint32_t buckets = 1;
    while (2 * buckets < sessions->capacity)
        buckets *= 2;
    return buckets;
}

static size_t index_bytes(const struct sessions *sessions)
{
    return sizeof(struct property_index) + sessions->capacity * sizeof(struct index_entry) +
           count_buckets(sessions) * sizeof(struct index_bucket);
}

static struct property_index *find_key(const struct property_indexes *indexes, struct span key)
{
    for (uint32_t i = 0; i < indexes->count; i++) {
        if (span_equal(indexes->all[i]->key, key))
            return indexes->all[i];
    }
    return NULL;
}

const struct property_index *property_index_find(const struct sessions *sessions, struct span key)
{
    const struct property_index *index = find_key(&sessions->indexes, key);
    return index != NULL && index->next_slot == BUILT ? index : NULL;
}

static void update_gauges(const struct sessions *sessions)
{
    uint64_t *counters = sessions->context->counters;
    counters[COUNTER_filter_indexes] = sessions->indexes.count;
    counters[COUNTER_filter_index_bytes] = sessions->indexes.count * index_bytes(sessions);
}

static void drop_index(struct sessions *sessions, uint32_t at)
{
    struct property_indexes *indexes = &sessions->indexes;
    memory_free(&sessions->context->memory, MEMORY_TABLES, indexes->all[at], index_bytes(sessions));
    for (indexes->count--; at < indexes->count; at++)
        indexes->all[at] = indexes->all[at + 1];
    update_gauges(sessions);
}

/* Drops the least recently used index if no filter has used it for that long. */
static bool drop_unused(struct sessions *sessions, uint64_t unused_ns)
{
    const struct property_indexes *indexes = &sessions->indexes;
    uint32_t oldest = 0;
    for (uint32_t i = 1; i < indexes->count; i++) {
        if (indexes->all[i]->used_ns < indexes->all[oldest]->used_ns)
            oldest = i;
    }
    if (indexes->count == 0 ||
        sessions->context->now_ns - indexes->all[oldest]->used_ns < unused_ns)
        return false;
    drop_index(sessions, oldest);
    return true;
}

static void build_slice(struct sessions *sessions, struct property_index *index)
{
    struct context *context = sessions->context;
    uint32_t left = sessions->used - index->next_slot, slice = context_slice(context, SLICE_WORK);
    uint32_t slots = left < slice ? left : slice;
    for (uint32_t end = index->next_slot + slots; index->next_slot < end; index->next_slot++) {
        const struct session *session = &sessions->slots[index->next_slot];
        if (session->phase == SESSION_PHASE_OPEN)
            set_hash(index, session->slot, hash_session(index, session));
    }
    filter_pacer_charge(filter_engine_pacer(sessions->indexes.filters),
                        (uint64_t)slots * FILTER_PACER_VISIT_NS);
    if (slots == left) {
        index->next_slot = BUILT;
        count(context, COUNTER_filter_indexes_built);
    }
}

static void maintain_indexes(struct deadline *due)
{
    struct sessions *sessions = due->owner;
    struct context *context = sessions->context;
    const struct property_indexes *indexes = &sessions->indexes;
    for (uint32_t i = 0; i < indexes->count; i++) {
        if (indexes->all[i]->next_slot != BUILT) {
            build_slice(sessions, indexes->all[i]);
            context_set_timer(context, due, SLICE_PAUSE_NS);
            return;
        }
    }
    if (drop_unused(sessions, UNUSED_NS))
        context_set_timer(context, due, SLICE_PAUSE_NS);
    else if (indexes->count > 0)
        timer_wheel_set_flexible(context->deadlines, due, context->now_ns + IN_USE_NS);
}

/* Starts to build an index. Returns false if there is no room for it. */
static bool add_index(struct sessions *sessions, struct span key)
{
    struct property_indexes *indexes = &sessions->indexes;
    size_t bytes = index_bytes(sessions);
    bool is_full = indexes->count == PROPERTY_INDEXES_MAX ||
                   (indexes->count + 1) * bytes > PROPERTY_INDEXES_BYTES_MAX;
    if (is_full && !drop_unused(sessions, IN_USE_NS))
        return false;
    struct property_index *index = memory_new(&sessions->context->memory, MEMORY_TABLES, bytes);
    if (index == NULL)
        return false;
    index->salt = sessions->by_id.salt;
    index->used_ns = sessions->context->now_ns;
    index->mask = count_buckets(sessions) - 1;
    index->fixed_key = subject_key_of(key);
    index->key_hash = subject_hash(key);
    index->key = span_of(memcpy(index->key_text, key.data, key.bytes), key.bytes);
    index->buckets = (void *)&index->entries[sessions->capacity];
    indexes->all[indexes->count++] = index;
    update_gauges(sessions);
    context_set_timer(sessions->context, &indexes->timer, 0);
    return true;
}

/* Remembers that the key is wanted, and returns whether it already was. */
static bool note_wanted(struct sessions *sessions, struct span key)
{
    struct wanted_key *wanted = sessions->indexes.wanted, *oldest = wanted;
    const struct hashmap_key digest = hashmap_digest(sessions->by_id.salt, key);
    uint64_t now_ns = sessions->context->now_ns;
    for (struct wanted_key *at = wanted; at < wanted + PROPERTY_INDEXES_WANTED_MAX; at++) {
        if (at->until_ns > now_ns && at->digest.high == digest.high &&
            at->digest.low == digest.low) {
            at->until_ns = now_ns + IN_USE_NS;
            return true;
        }
        if (at->until_ns < oldest->until_ns)
            oldest = at;
    }
    *oldest = (struct wanted_key){.digest = digest, .until_ns = now_ns + IN_USE_NS};
    return false;
}

void property_index_note_use(struct sessions *sessions, struct span key,
                             struct filter_engine *filters)
{
    struct property_index *index = find_key(&sessions->indexes, key);
    require(key.bytes > 0 && key.bytes <= PROPERTY_KEY_BYTES_MAX);
    sessions->indexes.filters = filters;
    if (index != NULL)
        index->used_ns = sessions->context->now_ns;
    else if (note_wanted(sessions, key) && !add_index(sessions, key))
        fixed_limits_report(sessions->context, FIXED_LIMIT_FILTER_INDEXES, key);
}

void property_index_init(struct sessions *sessions)
{
    sessions->indexes.timer = deadline_make(maintain_indexes, sessions);
}

void property_index_clear(struct sessions *sessions)
{
    timer_wheel_cancel(sessions->context->deadlines, &sessions->indexes.timer);
    while (sessions->indexes.count > 0)
        drop_index(sessions, 0);
}

static void check_index(const struct sessions *sessions, const struct property_index *index)
{
    for (uint32_t slot = 0; slot < sessions->used; slot++) {
        const struct session *session = &sessions->slots[slot];
        const struct index_entry *entry = &index->entries[slot];
        uint32_t hash = session->phase == SESSION_PHASE_OPEN ? hash_session(index, session) : 0;
        require(entry->hash == hash || (entry->hash == 0 && slot >= index->next_slot));
        if (entry->hash == 0)
            continue;
        const struct index_entry *next = &index->entries[entry->next];
        require(next->previous == slot && ((next->hash ^ hash) & index->mask) == 0);
        require(index->buckets[hash & index->mask].count > 0);
    }
}

void property_index_check(const struct sessions *sessions)
{
    for (uint32_t i = 0; i < sessions->indexes.count; i++)
        check_index(sessions, sessions->indexes.all[i]);
}
