#include "daemon/http/sse_presence.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "daemon/http/api_routes.h"
#include "daemon/http/json_slice.h"
#include "proto/room.h"

/* An update of a user that arrived during a list. The latest one wins. */
struct user_update {
    uint64_t hash;
    size_t order;
    struct room_user user;
};

/* Names are untrusted, so a keyed hash prevents chosen collisions. */
static uint64_t hash_of(const struct room_user *user)
{
    /* A room's table stays in its thread. */
    static thread_local uint8_t key[crypto_shorthash_KEYBYTES];
    static thread_local bool has_key;
    uint8_t hash[crypto_shorthash_BYTES], anonymous[1 + sizeof user->session] = {0};
    uint64_t number;
    struct span name = user->principal;
    if (!has_key)
        randombytes_buf(key, sizeof key);
    has_key = true;
    memcpy(&anonymous[1], &user->session, sizeof user->session);
    if (name.bytes == 0)
        name = span_of(anonymous, sizeof anonymous);
    crypto_shorthash(hash, name.data, name.bytes, key);
    memcpy(&number, hash, sizeof number);
    return number;
}

/* ---- known users ---- */

/* Returns where the hash is, or belongs. */
static size_t lower_bound(const struct sse_presence *presence, uint64_t hash)
{
    size_t from = 0, to = presence->count;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (presence->users[middle] < hash)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

/* ---- events ---- */

/* Begins an event, or adds another user to it. */
static void add_user(struct bytebuf *out, const char *event, const struct room_user *user)
{
    if (out->bytes == 0)
        bytebuf_printf(out, "event: %s\ndata: {\"users\":[", event);
    size_t from = out->bytes;
    api_routes_add_user(out, user);
    json_slice_join_lines(out, from);
}

static void end_event(struct bytebuf *out, const char *event, uint32_t count)
{
    if (out->bytes == 0)
        bytebuf_printf(out, "event: %s\ndata: {\"users\":[", event);
    bytebuf_printf(out, "],\"count\":%" PRIu32 "}\n\n", count);
}

/* Adds an event to what the stream has. */
static void move_event(struct bytebuf *to, struct bytebuf *event)
{
    if (event->bytes > 0)
        bytebuf_append(to, event->data, event->bytes);
    to->has_failed = to->has_failed || event->has_failed;
    bytebuf_clear(event);
}

static void render_changes(struct sse_presence *presence, struct bytebuf *out, struct span users,
                           uint32_t count)
{
    enum { LEFT, ENTERED, UPDATED, EVENTS };
    static const char *const names[] = {"left", "entered", "updated"};
    struct bytebuf rendered[EVENTS] = {{0}};
    struct room_user user;
    enum error error;
    while (schema_group_next(&room_user_schema, &users, &user, &error)) {
        uint64_t hash = hash_of(&user);
        size_t at = lower_bound(presence, hash), following = presence->count - at;
        bool is_known = following > 0 && presence->users[at] == hash;
        if (user.sessions == 0 && !is_known)
            continue;
        int event = user.sessions == 0 ? LEFT : is_known ? UPDATED : ENTERED;
        if (event == ENTERED &&
            !ARRAY_RESERVE(presence->users, &presence->capacity, presence->count + 1)) {
            out->has_failed = true;
            break;
        }
        uint64_t *slot = presence->users + at;
        if (event == LEFT) {
            memmove(slot, slot + 1, (following - 1) * sizeof *slot);
            presence->count--;
        } else if (event == ENTERED) {
            memmove(slot + 1, slot, following * sizeof *slot);
            *slot = hash;
            presence->count++;
        }
        add_user(&rendered[event], names[event], &user);
    }
    for (int i = 0; i < EVENTS; i++) {
        if (rendered[i].bytes > 0)
            end_event(&rendered[i], names[i], count);
        move_event(out, &rendered[i]);
    }
}

/* ---- lists ---- */

static int compare(const void *a, const void *b)
{
    const struct user_update *one = a, *other = b;
    if (one->hash != other->hash)
        return one->hash < other->hash ? -1 : 1;
    return one->order < other->order ? -1 : one->order > other->order;
}

/* Renders the room's users, each by its latest update. */
static void render_list(struct sse_presence *presence, struct bytebuf *out, uint32_t count)
{
    struct span rest = span_of(presence->parts, presence->parts_bytes);
    struct bytebuf rendered = {0};
    struct room_user user;
    enum error error;
    size_t number = 0;
    while (schema_group_next(&room_user_schema, &rest, &user, &error))
        number++;
    struct user_update *all = calloc(number + 1, sizeof *all);
    if (all == NULL || !ARRAY_RESERVE(presence->users, &presence->capacity, number)) {
        out->has_failed = true;
        free(all);
        return;
    }
    rest = span_of(presence->parts, presence->parts_bytes);
    for (size_t i = 0; i < number && schema_group_next(&room_user_schema, &rest, &user, &error);
         i++)
        all[i] = (struct user_update){hash_of(&user), i, user};
    qsort(all, number, sizeof *all, compare);
    presence->count = 0;
    for (size_t i = 0; i < number; i++) {
        bool is_latest = i + 1 == number || all[i + 1].hash != all[i].hash;
        if (!is_latest || all[i].user.sessions == 0)
            continue;
        presence->users[presence->count++] = all[i].hash;
        add_user(&rendered, "list", &all[i].user);
    }
    free(all);
    end_event(&rendered, "list", count);
    move_event(out, &rendered);
}

static void drop_parts(struct sse_presence *presence)
{
    free(presence->parts);
    presence->parts = NULL;
    presence->parts_bytes = 0;
}

static void buffer_part(struct sse_presence *presence, struct bytebuf *out, struct span users)
{
    if (users.bytes == 0)
        return;
    uint8_t *parts = realloc(presence->parts, presence->parts_bytes + users.bytes);
    if (parts == NULL) {
        out->has_failed = true;
        return;
    }
    memcpy(parts + presence->parts_bytes, users.data, users.bytes);
    presence->parts = parts;
    presence->parts_bytes += users.bytes;
}

void sse_presence_on_event(struct sse_presence *presence, struct bytebuf *out,
                           const struct event *event, struct span users)
{
    bool is_list = event->event == EVENT_ROOM_LIST;
    bool is_counted = event->event == EVENT_ROOM_COUNTED;
    if (is_counted || (is_list && event->sequence <= 1)) {
        drop_parts(presence);
        presence->is_building = true;
    }
    if (!presence->is_building) {
        render_changes(presence, out, users, event->users);
        return;
    }
    buffer_part(presence, out, users);
    if (!is_counted && !(is_list && event->is_last))
        return;
    render_list(presence, out, event->users);
    drop_parts(presence);
    presence->is_building = false;
}

void sse_presence_clear(struct sse_presence *presence)
{
    drop_parts(presence);
    free(presence->users);
    *presence = (struct sse_presence){0};
}
