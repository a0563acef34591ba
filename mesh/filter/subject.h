/* subject.h - a session's properties, packed for filter evaluation.
 *
 * Fixed keys, which weft sets, are found by number, and user keys by hash. Each value is stored
 * with its hash, so most mismatches need not read it. A test costs a few loads from one block.
 *
 *    | header | table | entries: fixed keys by number, then the others | their keys and values |
 *
 * Memory: one block, allocated by the caller. */
#ifndef WEFT_MESH_FILTER_SUBJECT_H
#define WEFT_MESH_FILTER_SUBJECT_H

#include "proto/client.h"
#include "proto/span.h"

/* The fixed keys, sorted by name. X(NAME, as written) */
#define KEY_LIST(X)                                                                                \
    X(CLAIMS, "$Claims")                                                                           \
    X(CLIENT_IP, "$ClientIP")                                                                      \
    X(CLIENT_TYPE, "$ClientType")                                                                  \
    X(CONNECTOR, "$Connector")                                                                     \
    X(COUNTRY, "$Country")                                                                         \
    X(ENVIRONMENT, "$Environment")                                                                 \
    X(LANGUAGE, "$Language")                                                                       \
    X(LATITUDE, "$Latitude")                                                                       \
    X(LONGITUDE, "$Longitude")                                                                     \
    X(NAME, "$Name")                                                                               \
    X(PRINCIPAL, "$Principal")                                                                     \
    X(ROLES, "$Roles")                                                                             \
    X(SERVER_NAME, "$ServerName")                                                                  \
    X(SESSION_ID, "$SessionId")                                                                    \
    X(START_TIME, "$StartTime")                                                                    \
    X(TRANSPORT, "$Transport")

enum key {
#define KEY_ENUM(name, text) KEY_##name,
    KEY_LIST(KEY_ENUM)
#undef KEY_ENUM
        KEYS,
    KEY_USER = KEYS, /* any other key: a client's own, or an unknown one with a $ */
};

/* Returns the number of a key; KEY_USER for any other text. */
enum key subject_key_of(struct span text);

/* Returns the text of a key; key < KEYS. */
struct span subject_key_text(enum key key);

/* Returns the value of a fixed key in groups of struct property; empty if they lack it. */
struct span subject_find_encoded(struct span groups, enum key key);

enum {
    SUBJECT_ENTRIES_MAX = PROPERTIES_MAX + KEYS,
    SUBJECT_TABLE_MIN = 8, /* in bytes, so that the entries after it are aligned */
};

/* Every session has at least ten of these, so they are packed into eight bytes. */
struct subject_entry {
    uint32_t at : 23; /* of the value, from the block's start; a client's key ends there */
    bool is_granted : 1;
    uint8_t key;          /* enum key, or the length of a client's own key */
    uint16_t value_bytes; /* <= PROPERTY_VALUE_BYTES_MAX */
    uint16_t value_hash;  /* subject_value_hash */
};

enum { SUBJECT_AT_MAX = (1 << 23) - 1 };
static_assert(SUBJECT_ENTRIES_MAX * (PROPERTY_KEY_BYTES_MAX + PROPERTY_VALUE_BYTES_MAX) <
                  SUBJECT_AT_MAX / 2,
              "`at` covers the largest block");

struct subject {
    uint64_t roles;              /* a bit for each role held: subject_role_bit */
    uint32_t bytes;              /* of the whole block */
    uint16_t entries_at;         /* from the block's start */
    uint8_t count;               /* of entries */
    uint8_t fixed_count;         /* of these, with fixed keys; they come first */
    uint8_t mask;                /* the table's size - 1; the table is at most half full */
    uint8_t fixed_entries[KEYS]; /* entry number of each fixed key, from 1; 0: none */
    alignas(8) uint8_t table[];  /* the same for a client's own keys, by their hash */
};

static_assert(offsetof(struct subject, table) % 8 == 0, "entries are aligned");

/* Returns the block size for these properties, or 0 if a limit is exceeded. Keys must be unique and
 * is_absent false. Unknown $ keys are omitted. */
size_t subject_measure(const struct property *properties, size_t count);

/* Fills a block that is aligned to 8. Fixed keys come first; otherwise the order is kept. $Roles is
 * written in its canonical form, see roles.h. */
void subject_write(struct subject *subject, const struct property *properties, size_t count);

/* Iterates over the properties; *at starts at 0. Returns false at the end, or if the subject is
 * NULL. The spans point into the subject. */
bool subject_next(const struct subject *subject, unsigned *at, struct property *property);

/* Returns the i-th entry, i < count. */
static inline const struct subject_entry *subject_entry_at(const struct subject *subject,
                                                           unsigned i)
{
    const void *first = (const uint8_t *)subject + subject->entries_at;
    return (const struct subject_entry *)first + i;
}

/* Return the entry of a key; NULL if it is absent. `hash` is subject_hash of a client's own key. */
static inline const struct subject_entry *subject_fixed(const struct subject *subject, enum key key)
{
    uint8_t number = subject->fixed_entries[key];
    return number == 0 ? NULL : subject_entry_at(subject, number - 1U);
}

static inline const struct subject_entry *subject_find(const struct subject *subject,
                                                       struct span key, uint32_t hash)
{
    uint32_t at = hash & subject->mask;
    for (; subject->table[at] != 0; at = (at + 1) & subject->mask) {
        const struct subject_entry *entry = subject_entry_at(subject, subject->table[at] - 1U);
        if (entry->key == key.bytes &&
            memcmp((const uint8_t *)subject + entry->at - key.bytes, key.data, key.bytes) == 0)
            return entry;
    }
    return NULL;
}

/* Finds the value of a key. Returns false if it is absent. */
bool subject_get(const struct subject *subject, struct span key, struct span *value);

static inline struct span subject_value(const struct subject *subject,
                                        const struct subject_entry *entry)
{
    return span_of((const uint8_t *)subject + entry->at, entry->value_bytes);
}

/* Returns the value of a fixed key; empty if it is absent, or the subject is NULL. */
static inline struct span subject_fixed_value(const struct subject *subject, enum key key)
{
    const struct subject_entry *entry = subject == NULL ? NULL : subject_fixed(subject, key);
    return entry == NULL ? span_of(NULL, 0) : subject_value(subject, entry);
}

/* Returns a hash that is used only within this process. Clients can make values collide; that makes
 * tests of their own session slightly slower. */
uint32_t subject_hash(struct span bytes);

/* Returns the part of a value's hash that its entry stores. */
static inline uint16_t subject_value_hash(struct span value)
{
    return (uint16_t)(subject_hash(value) >> 16);
}

/* Returns the bit in `roles` for a role as it is written between quotes. */
uint64_t subject_role_bit(struct span role);

#endif
