/* properties.h - validation, storage and encoding of session properties.
 *
 * A key has 1 to 128 bytes without white space, quotes, parentheses, brackets or commas. A value
 * has up to 4096 bytes. A session has at most 128 user properties. Keys that begin with $ are a
 * fixed list that the node sets; any other $ key is ignored.
 * Memory: one exactly sized block of MEMORY_PROPERTIES per session. */
#ifndef WEFT_MESH_SESSIONS_PROPERTIES_H
#define WEFT_MESH_SESSIONS_PROPERTIES_H

#include "mesh/base/memory.h"
#include "mesh/base/strbuf.h"
#include "mesh/filter/subject.h"
#include "proto/client.h"

enum {
    PROPERTIES_ALL_MAX = PROPERTIES_MAX + KEYS,
    PROPERTY_KEYS_MAX = PROPERTIES_ALL_MAX,
};

/* Properties before they are stored; the spans point into the frame or at the caller's bytes. */
struct property_set {
    struct property items[PROPERTIES_ALL_MAX];
    size_t count, user_count;
};

/* Stored properties in the form that filters read: fixed keys first, each part sorted by key. */
struct properties {
    struct subject *subject;
};

static inline size_t properties_bytes(const struct properties *properties)
{
    return properties->subject == NULL ? 0 : properties->subject->bytes;
}

/* The keys that a listing requests. */
struct property_keys {
    struct span keys[PROPERTY_KEYS_MAX]; /* sorted */
    size_t count;
    bool has_all_fixed, has_all_user;
};

/* Adds the properties that a client offers (groups of struct property), skipping $ keys. Returns
 * ERROR_INVALID_MESSAGE for malformed groups, or ERROR_INVALID_ARGUMENT with the key in *culprit
 * for an invalid, duplicate or surplus property. The set is unspecified after an error. */
enum error properties_set_offer(struct property_set *set, struct span groups, struct span *culprit);

/* Adds a fixed property; the spans must live until properties_store. */
void properties_set_put(struct property_set *set, const char *key, struct span value);

/* Adds a property with any key, present or absent. Returns false if the key is a duplicate or the
 * set is full. The spans must outlive the set. */
bool properties_set_add(struct property_set *set, const struct property *property);

/* Returns whether the set contains the key, present or absent. */
bool properties_set_has(const struct property_set *set, struct span key);

/* Returns whether a user property may have that key. */
bool properties_key_is_valid(struct span key);

/* Copies the set into a zeroed struct. Stores nothing on ERROR_LIMIT_REACHED. */
enum error properties_store(struct properties *properties, struct memory *memory,
                            const struct property_set *set);
void properties_clear(struct properties *properties, struct memory *memory);

/* Collects the current value, or absence, of each key that `changes` would alter. The spans point
 * into the properties. */
void properties_compare(const struct properties *properties, const struct property_set *changes,
                        struct property_set *previous);

/* Applies the changes; absent properties are removed. ERROR_LIMIT_REACHED (more than PROPERTIES_MAX
 * user properties, or no memory) changes nothing. */
enum error properties_change(struct properties *properties, struct memory *memory,
                             const struct property_set *changes);

/* Like properties_change, for a login as another principal: also removes what the previous login
 * granted (is_granted), unless the changes name it. */
enum error properties_change_login(struct properties *properties, struct memory *memory,
                                   const struct property_set *changes);

/* Encode the set as groups. properties_set_measure returns the number of bytes. */
size_t properties_set_measure(const struct property_set *set);
void properties_set_encode(const struct property_set *set, struct writer *writer);

/* Looks up a key; returns false if it is absent. O(1) for a fixed key, else O(properties). */
bool properties_find(const struct properties *properties, struct span key, struct span *value);

/* Returns the value of a fixed key; it is empty if the key is absent. O(1). */
static inline struct span properties_fixed(const struct properties *properties, enum key key)
{
    return subject_fixed_value(properties->subject, key);
}

/* Parses "a,b,*F,*U"; empty selects all properties. Returns ERROR_INVALID_ARGUMENT for more than
 * PROPERTY_KEYS_MAX keys. The spans point into the text. */
enum error properties_keys_parse(struct property_keys *keys, struct span text);

/* Returns whether the keys select that one. O(keys). */
bool properties_keys_have(const struct property_keys *keys, struct span key);

/* Measure and encode the selected properties as groups. Those that do not fit are omitted. */
size_t properties_measure(const struct properties *properties, const struct property_keys *keys);
void properties_encode(const struct properties *properties, const struct property_keys *keys,
                       struct writer *writer);

/* Property changes that a command requests. Of the fixed keys, only the four geolocation keys can
 * change. They are normalized: $Country to upper case, $Language to lower case, $Latitude and
 * $Longitude to decimal text or NaN.
 * Memory: the struct is the caller's and must not move; spans point into the input. */

enum { PROPERTY_CHANGES_GEO_KEYS = 4, PROPERTY_CHANGES_GEO_BYTES_MAX = 64 };

struct property_changes {
    struct property_set set;
    char geo[PROPERTY_CHANGES_GEO_KEYS][PROPERTY_CHANGES_GEO_BYTES_MAX]; /* the normalized values */
};

/* Decodes groups of struct property; absent ones mean removal. Returns ERROR_INVALID_MESSAGE if
 * they are malformed, or ERROR_INVALID_ARGUMENT with errmsg for an empty list, an invalid or
 * duplicate key, or too many. *changes is unspecified after an error. */
enum error properties_changes_read(struct property_changes *changes, struct span groups,
                                   struct strbuf *errmsg);

#endif
