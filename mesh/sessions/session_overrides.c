/* session_overrides.c - each operation unpacks the list, changes it, and packs it again. */
#include "mesh/sessions/session_overrides.h"

#include "mesh/filter/filter.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_table.h"
#include "proto/durable.h"

enum {
    /* A controller can remove all that a login has supplied, and set as much again. */
    OVERRIDES_MAX = 2 * (PROPERTIES_ALL_MAX + ROLES_MAX),
    HEAD_BYTES = 12,
};

static_assert((HEAD_BYTES + PROPERTY_KEY_BYTES_MAX) * OVERRIDES_MAX <= UINT16_MAX,
              "they fit into a record");

struct override {
    struct span key;
    uint64_t stamp; /* Unix time in ms, and above that of the override that it replaced */
    uint8_t kind;   /* enum durable_override */
    bool is_removed;
    bool is_granted; /* the last login supplied the role or property too */
};

struct overrides {
    size_t count;
    struct override items[OVERRIDES_MAX];
};

static struct override *find_override(struct overrides *list, uint8_t kind, struct span key)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->items[i].kind == kind && span_equal(list->items[i].key, key))
            return &list->items[i];
    }
    return NULL;
}

static bool is_valid(const struct override *item)
{
    if (item->kind == DURABLE_OVERRIDE_ROLE)
        return client_role_is_valid(item->key);
    if (item->kind != DURABLE_OVERRIDE_PROPERTY)
        return item->kind == DURABLE_OVERRIDE_CONFLATION && item->key.bytes == 0;
    enum key key = subject_key_of(item->key);
    return key == KEY_USER ? properties_key_is_valid(item->key)
                           : key == KEY_COUNTRY || key == KEY_LANGUAGE || key == KEY_LATITUDE ||
                                 key == KEY_LONGITUDE;
}

/* The bytes may come from another node or a file, so invalid rows are skipped. */
static void unpack(struct overrides *list, struct span packed)
{
    struct reader reader;
    require(packed.data != NULL || packed.bytes == 0);
    list->count = 0;
    for (reader_init(&reader, packed); reader.left > 0 && list->count < OVERRIDES_MAX;) {
        struct override *item = &list->items[list->count];
        item->stamp = reader_u64(&reader);
        item->kind = reader_u8(&reader);
        item->is_removed = reader_u8(&reader) != 0;
        item->is_granted = reader_u8(&reader) != 0;
        item->key = reader_span(&reader, reader_u8(&reader));
        if (reader.is_bad)
            return;
        list->count += is_valid(item);
    }
}

/* Packs the list into a new block. Returns false without memory. */
static bool pack(struct sessions *sessions, const struct overrides *list, struct span *packed)
{
    struct writer writer;
    size_t bytes = 0;
    for (size_t i = 0; i < list->count; i++)
        bytes += HEAD_BYTES + list->items[i].key.bytes;
    *packed = (struct span){0};
    void *block =
        bytes == 0 ? NULL : memory_new(&sessions->context->memory, MEMORY_PROPERTIES, bytes);
    if (block == NULL)
        return bytes == 0;
    writer_init(&writer, block, bytes);
    for (size_t i = 0; i < list->count; i++) {
        const struct override *item = &list->items[i];
        writer_u64(&writer, item->stamp);
        writer_u8(&writer, item->kind);
        writer_u8(&writer, item->is_removed);
        writer_u8(&writer, item->is_granted);
        writer_u8(&writer, (uint8_t)item->key.bytes);
        writer_span(&writer, item->key);
    }
    *packed = span_of(block, bytes);
    return true;
}

/* Gives the session the new block if the change has succeeded, and otherwise frees that. */
static enum error conclude(struct sessions *sessions, struct session *session, struct span packed,
                           enum error error)
{
    struct span unused = error == ERROR_OK ? sessions_extras(session)->overrides : packed;
    if (error == ERROR_OK && (packed.data != NULL || unused.data != NULL))
        session_extras_edit(sessions, session)->overrides = packed;
    session_table_free_overrides(sessions, &unused);
    return error;
}

/* Returns a free entry, or NULL. A full list forgets its oldest removal of something that the login
 * does not supply anyway. */
static struct override *add_override(struct overrides *list)
{
    struct override *oldest = NULL;
    if (list->count < OVERRIDES_MAX)
        return &list->items[list->count++];
    for (struct override *item = list->items; item < list->items + OVERRIDES_MAX; item++) {
        if (item->is_removed && !item->is_granted &&
            (oldest == NULL || item->stamp < oldest->stamp))
            oldest = item;
    }
    return oldest;
}

static bool is_present(const struct properties *properties, uint8_t kind, struct span key)
{
    struct span value = {0};
    if (kind == DURABLE_OVERRIDE_CONFLATION)
        return true;
    if (kind == DURABLE_OVERRIDE_PROPERTY)
        return properties_find(properties, key, &value);
    (void)properties_find(properties, subject_key_text(KEY_ROLES), &value);
    return roles_text_has(value, key);
}

static bool is_superseded(struct overrides *list, const struct override *change)
{
    const struct override *item = find_override(list, change->kind, change->key);
    return change->stamp != 0 && item != NULL && item->stamp >= change->stamp;
}

/* Records a change that is about to be made, and dates it unless it has a stamp. Returns false if
 * the list is full. */
static bool note_change(const struct sessions *sessions, const struct session *session,
                        struct overrides *list, struct override change)
{
    struct override *item = find_override(list, change.kind, change.key);
    uint64_t now_ms = shared_clock_ms(sessions->context);
    if (change.stamp == 0)
        change.stamp = item != NULL && item->stamp >= now_ms ? item->stamp + 1 : now_ms;
    change.is_granted =
        item != NULL ? item->is_granted : is_present(&session->properties, change.kind, change.key);
    item = item != NULL ? item : add_override(list);
    if (item != NULL)
        *item = change;
    return item != NULL;
}

enum error session_overrides_change_properties(struct sessions *sessions, struct session *session,
                                               const struct property_set *changes,
                                               uint64_t issued_ms)
{
    struct overrides list MEMORY_UNINITIALIZED;
    struct property_set due MEMORY_UNINITIALIZED;
    struct span packed;
    bool fits = true;
    unpack(&list, sessions_extras(session)->overrides);
    due.count = 0;
    due.user_count = changes->user_count;
    for (size_t i = 0; i < changes->count && fits; i++) {
        const struct override change = {.kind = DURABLE_OVERRIDE_PROPERTY,
                                        .key = changes->items[i].key,
                                        .stamp = issued_ms,
                                        .is_removed = changes->items[i].is_absent};
        if (is_superseded(&list, &change))
            continue;
        due.items[due.count++] = changes->items[i];
        fits = note_change(sessions, session, &list, change);
    }
    if (due.count == 0 && issued_ms != 0)
        return ERROR_OK;
    if (!fits || !pack(sessions, &list, &packed))
        return ERROR_LIMIT_REACHED;
    return conclude(sessions, session, packed, sessions_change_properties(sessions, session, &due));
}

enum error session_overrides_change_roles(struct sessions *sessions, struct session *session,
                                          const struct roles *remove, const struct roles *add,
                                          uint64_t issued_ms)
{
    struct overrides list MEMORY_UNINITIALIZED;
    struct roles removed = {}, added = {};
    struct span packed;
    bool fits = true;
    unpack(&list, sessions_extras(session)->overrides);
    for (size_t i = 0; i < remove->count + add->count && fits; i++) {
        struct override change = {
            .kind = DURABLE_OVERRIDE_ROLE, .stamp = issued_ms, .is_removed = i < remove->count};
        struct roles *due = change.is_removed ? &removed : &added;
        change.key = change.is_removed ? remove->names[i] : add->names[i - remove->count];
        if (is_superseded(&list, &change))
            continue;
        due->names[due->count++] = change.key;
        fits = note_change(sessions, session, &list, change);
    }
    if (removed.count + added.count == 0 && issued_ms != 0)
        return ERROR_OK;
    if (!fits || !pack(sessions, &list, &packed))
        return ERROR_LIMIT_REACHED;
    return conclude(sessions, session, packed,
                    sessions_change_roles(sessions, session, &removed, &added));
}

enum error session_overrides_set_conflated(struct sessions *sessions, struct session *session,
                                           bool is_conflated, uint64_t issued_ms, uint32_t *removed)
{
    const struct override change = {
        .kind = DURABLE_OVERRIDE_CONFLATION, .stamp = issued_ms, .is_removed = !is_conflated};
    struct overrides list MEMORY_UNINITIALIZED;
    struct span packed;
    unpack(&list, sessions_extras(session)->overrides);
    if (is_superseded(&list, &change))
        return ERROR_OK;
    if (!note_change(sessions, session, &list, change) || !pack(sessions, &list, &packed))
        return ERROR_LIMIT_REACHED;
    *removed += sessions_set_conflated(sessions, session, is_conflated);
    return conclude(sessions, session, packed, ERROR_OK);
}

bool session_overrides_affect_filter(const struct session *session, const struct filter *filter,
                                     uint64_t since_ms)
{
    struct overrides list MEMORY_UNINITIALIZED;
    unpack(&list, sessions_extras(session)->overrides);
    for (const struct override *item = list.items; item < list.items + list.count; item++) {
        if (item->stamp < since_ms || item->kind == DURABLE_OVERRIDE_CONFLATION)
            continue;
        if (item->kind == DURABLE_OVERRIDE_ROLE ? filter_tests_role(filter, item->key)
                                                : filter_tests_key(filter, item->key))
            return true;
    }
    return false;
}

/* A controller that adds a role of the login only undoes its removal, so that role is left to the
 * login. Removals come first, to make space. */
static bool impose_roles(const struct overrides *list, struct roles *roles)
{
    const struct override *end = list->items + list->count;
    for (const struct override *item = list->items; item < end; item++) {
        if (item->kind == DURABLE_OVERRIDE_ROLE && item->is_removed)
            roles_remove(roles, item->key);
    }
    for (const struct override *item = list->items; item < end; item++) {
        if (item->kind == DURABLE_OVERRIDE_ROLE && !item->is_removed && !item->is_granted &&
            roles_add(roles, item->key) != ERROR_OK)
            return false;
    }
    return true;
}

bool session_overrides_adjust_roles(const struct session *session, struct roles *roles)
{
    struct overrides list MEMORY_UNINITIALIZED;
    unpack(&list, sessions_extras(session)->overrides);
    return impose_roles(&list, roles);
}

void session_overrides_protect_properties(const struct session *session,
                                          struct property_set *changes)
{
    struct overrides list MEMORY_UNINITIALIZED;
    size_t kept = 0;
    unpack(&list, sessions_extras(session)->overrides);
    for (size_t i = 0; i < changes->count; i++) {
        if (find_override(&list, DURABLE_OVERRIDE_PROPERTY, changes->items[i].key) == NULL)
            changes->items[kept++] = changes->items[i];
    }
    changes->count = kept;
}

void session_overrides_forget_roles(struct sessions *sessions, struct session *session)
{
    struct overrides list MEMORY_UNINITIALIZED;
    struct span packed;
    size_t kept = 0;
    unpack(&list, sessions_extras(session)->overrides);
    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i].kind != DURABLE_OVERRIDE_ROLE)
            list.items[kept++] = list.items[i];
    }
    if (kept == list.count)
        return;
    list.count = kept;
    /* Without memory all are lost, which is safer than giving added roles to another principal. */
    (void)pack(sessions, &list, &packed);
    (void)conclude(sessions, session, packed, ERROR_OK);
    sessions_changed(sessions, session, SESSION_CHANGED_ROLES);
}

/* Applies the overrides to `into`, with the property values of `values`. */
static enum error impose(struct sessions *sessions, const struct overrides *list,
                         const struct properties *values, struct properties *into)
{
    struct property_set changes = {.count = 0};
    struct roles roles;
    char text[ROLES_TEXT_BYTES_MAX];
    struct span before = properties_fixed(into, KEY_ROLES);
    bool fits = roles_parse(&roles, before) == ERROR_OK && impose_roles(list, &roles);
    for (size_t i = 0; i < list->count && fits; i++) {
        const struct override *item = &list->items[i];
        struct property property = {.key = item->key};
        if (item->kind != DURABLE_OVERRIDE_PROPERTY)
            continue;
        property.is_absent =
            item->is_removed || !properties_find(values, item->key, &property.value);
        if (!property.is_absent || is_present(into, item->kind, item->key))
            fits = properties_set_add(&changes, &property);
    }
    if (!fits ||
        !properties_set_add(&changes, &(struct property){.key = subject_key_text(KEY_ROLES),
                                                         .value = roles_print(&roles, text)}))
        return ERROR_LIMIT_REACHED;
    return properties_change(into, &sessions->context->memory, &changes);
}

/* Records whether a new login supplies what the override concerns. Returns false if the override
 * has only restored a role that the login now withdraws. */
static bool follow_login(struct override *item, bool is_granted)
{
    if (item->is_removed || item->kind != DURABLE_OVERRIDE_ROLE)
        item->is_granted = is_granted;
    return is_granted || !item->is_granted;
}

enum error session_overrides_replace_roles(struct sessions *sessions, struct session *session,
                                           struct roles *roles)
{
    struct overrides list MEMORY_UNINITIALIZED;
    struct span packed, before = {0};
    char text[ROLES_TEXT_BYTES_MAX];
    size_t kept = 0;
    unpack(&list, sessions_extras(session)->overrides);
    for (size_t i = 0; i < list.count; i++) {
        struct override item = list.items[i];
        if (item.kind != DURABLE_OVERRIDE_ROLE || follow_login(&item, roles_has(roles, item.key)))
            list.items[kept++] = item;
    }
    list.count = kept;
    if (!impose_roles(&list, roles))
        return ERROR_LIMIT_REACHED;
    struct span after = roles_print(roles, text);
    (void)properties_find(&session->properties, subject_key_text(KEY_ROLES), &before);
    if (span_equal(before, after))
        return ERROR_OK;
    if (!pack(sessions, &list, &packed))
        return ERROR_LIMIT_REACHED;
    return conclude(sessions, session, packed, sessions_set_roles(sessions, session, after));
}

bool session_overrides_carry(struct sessions *sessions, struct session *session,
                             struct properties *next)
{
    struct overrides list MEMORY_UNINITIALIZED;
    struct span packed;
    size_t kept = 0;
    if (sessions_extras(session)->overrides.bytes == 0)
        return true;
    unpack(&list, sessions_extras(session)->overrides);
    for (size_t i = 0; i < list.count; i++) {
        struct override item = list.items[i];
        if (follow_login(&item, is_present(next, item.kind, item.key)))
            list.items[kept++] = item;
    }
    list.count = kept;
    return pack(sessions, &list, &packed) &&
           conclude(sessions, session, packed,
                    impose(sessions, &list, &session->properties, next)) == ERROR_OK;
}

void session_overrides_restore_conflation(struct session *session)
{
    struct overrides list MEMORY_UNINITIALIZED;
    unpack(&list, sessions_extras(session)->overrides);
    const struct override *item = find_override(&list, DURABLE_OVERRIDE_CONFLATION, span_text(""));
    if (item != NULL)
        (void)conflation_switch(&session->outbound, !item->is_removed);
}

bool session_overrides_load(struct sessions *sessions, struct session *session, struct span packed)
{
    struct overrides list MEMORY_UNINITIALIZED;
    unpack(&list, packed);
    if (!pack(sessions, &list, &packed))
        return false;
    (void)conclude(sessions, session, packed, ERROR_OK);
    session_overrides_restore_conflation(session);
    return true;
}

bool session_overrides_merge(struct sessions *sessions, struct session *session, struct span packed,
                             const struct properties *values)
{
    struct overrides own MEMORY_UNINITIALIZED, other MEMORY_UNINITIALIZED;
    size_t later = 0;
    unpack(&own, sessions_extras(session)->overrides);
    unpack(&other, packed);
    for (size_t i = 0; i < other.count; i++) {
        struct override item = other.items[i], *known = find_override(&own, item.kind, item.key);
        if (known != NULL && known->stamp >= item.stamp)
            continue;
        bool is_granted = known != NULL ? known->is_granted
                                        : is_present(&session->properties, item.kind, item.key);
        bool is_added = item.kind == DURABLE_OVERRIDE_ROLE && !item.is_removed;
        if (is_added && item.is_granted && !is_granted)
            continue; /* this copy's login has withdrawn the role */
        known = known != NULL ? known : add_override(&own);
        if (known == NULL)
            return false;
        *known = item;
        known->is_granted = is_added ? item.is_granted : is_granted;
        item.is_granted = false; /* this copy may have removed the role */
        other.items[later++] = item;
    }
    other.count = later;
    if (later == 0)
        return true;
    if (!pack(sessions, &own, &packed) ||
        conclude(sessions, session, packed,
                 impose(sessions, &other, values, &session->properties)) != ERROR_OK)
        return false;
    session_overrides_restore_conflation(session);
    session_table_update_permissions(sessions, session);
    sessions_changed(sessions, session, SESSION_CHANGED_PROPERTIES | SESSION_CHANGED_ROLES);
    return true;
}

void session_overrides_close_unmerged(struct sessions *sessions, struct session *session)
{
    struct span why = span_text("changes on two nodes exceed the limit of roles or properties");
    struct span texts[3] = {session_table_principal(session), {0}, why};
    (void)properties_find(&session->properties, subject_key_text(KEY_CLIENT_IP), &texts[1]);
    count(sessions->context, COUNTER_session_overrides_dropped);
    client_events_log(sessions, session, NOTICE_LIMIT_REACHED,
                      (uint64_t[4]){session->id.instance, session->id.serial}, texts);
    sessions_close(sessions, session, CLOSE_REASON_CLOSED_BY_CONTROLLER, why);
}

void session_overrides_shift(struct context *context, struct session *session, uint64_t jump_ms)
{
    uint8_t *rows = (uint8_t *)(uintptr_t)sessions_extras(session)->overrides.data;
    for (size_t at = 0; at < sessions_extras(session)->overrides.bytes;
         at += HEAD_BYTES + rows[at + HEAD_BYTES - 1])
        shared_clock_correct(context, rows + at, jump_ms);
}
