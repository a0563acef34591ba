/* room_listings.c - lists the users of a room, and the largest rooms by heap selection. */
#include "mesh/presence/room_listings.h"

#include "mesh/base/heapsort.h"
#include "mesh/directory/presence_index.h"
#include "mesh/filter/filter.h"
#include "proto/path.h"
#include "proto/selector.h"

enum {
    USER_BYTES_MAX = 4 + 64 + PRINCIPAL_BYTES_MAX + OWNERSHIP_VALUE_BYTES_MAX,
    ROOMS_DEFAULT = 100,
    ROOMS_MAX = 16384, /* rows beyond do not fit, however short they are */
    ROOM_NS = 32,      /* the estimate for inspecting a room */
};

static void list_users(struct presence *presence, const struct session *requester, struct span path,
                       uint32_t limit, struct command_result *reply)
{
    const struct room *room = presence_index_find(directory_rooms(presence->env.directory), path);
    uint32_t total = room == NULL ? 0 : presence_index_room_users(room), cursor = 0;
    uint32_t max_rows = presence->env.context->config->rooms_users_max;
    struct writer writer;
    struct room_user user;
    if (sessions_is_permitted(presence->env.sessions, requester, PERMISSION_VIEW_SESSION,
                              (struct span){0}))
        max_rows = UINT32_MAX;
    limit = limit < max_rows ? limit : max_rows;
    limit = limit < total ? limit : total;
    reply->result.total = total;
    if (limit == 0 || !command_result_start_rows(presence->env.context,
                                                 (size_t)limit * USER_BYTES_MAX, &writer, reply))
        return;
    while (reply->result.matched < limit && writer.left >= USER_BYTES_MAX &&
           presence_index_room_next_user(room, &cursor, &user)) {
        schema_group_encode(&room_user_schema, &user, &writer);
        reply->result.matched++;
    }
    reply->rows.bytes -= writer.left;
}

/* Returns whether `a` is listed after `b`: the largest rooms first, then by path. */
static bool sorts_after(const struct room *a, const struct room *b)
{
    if (presence_index_room_users(a) != presence_index_room_users(b))
        return presence_index_room_users(a) < presence_index_room_users(b);
    return span_compare(presence_index_room_path(a), presence_index_room_path(b)) > 0;
}

static int compare_rooms(const void *a, const void *b, const void *context)
{
    (void)context;
    return sorts_after(*(const struct room *const *)a, *(const struct room *const *)b) ? 1 : -1;
}

/* Fills the heap with the first max_rows visible rooms that match. Returns how many match. */
static uint32_t select_rooms(const struct presence *presence, const struct session *requester,
                             struct span selector, const struct room **heap, uint32_t max_rows)
{
    const struct presence_index *rooms = directory_rooms(presence->env.directory);
    const struct room *room;
    uint32_t cursor = 0, count = 0;
    while ((room = presence_index_next(rooms, &cursor)) != NULL) {
        if ((selector.bytes > 0 && !selector_matches(selector, presence_index_room_path(room))) ||
            !sessions_is_permitted(presence->env.sessions, requester, PERMISSION_VIEW_ROOM,
                                   presence_index_room_path(room)))
            continue;
        heapsort_offer(heap, max_rows, sizeof *heap, count++, &room, compare_rooms);
    }
    return count;
}

static void list_rooms(struct presence *presence, const struct session *requester,
                       struct span selector, uint32_t limit, struct command_result *reply)
{
    uint32_t rooms = presence_index_count(directory_rooms(presence->env.directory));
    struct writer writer;
    limit = limit == 0 ? ROOMS_DEFAULT : limit;
    limit = limit < ROOMS_MAX ? limit : ROOMS_MAX;
    limit = limit < rooms ? limit : rooms;
    if (limit == 0)
        return;
    filter_pacer_charge(filter_engine_pacer(presence->env.filters), (uint64_t)rooms * ROOM_NS);
    const struct room **heap = arena_new(&presence->env.context->scratch, limit * sizeof *heap);
    if (heap == NULL) {
        command_result_refuse(reply, ERROR_LIMIT_REACHED, "no memory to sort (memory.queues)");
        return;
    }
    uint32_t total = select_rooms(presence, requester, selector, heap, limit);
    limit = limit < total ? limit : total;
    heapsort_items(heap, limit, sizeof *heap, compare_rooms, NULL);
    reply->result.total = total;
    size_t row_bytes = 4 + 16 + PATH_BYTES_MAX;
    if (limit == 0 ||
        !command_result_start_rows(presence->env.context, limit * row_bytes, &writer, reply))
        return;
    while (reply->result.matched < limit && writer.left >= row_bytes) {
        const struct room *room = heap[reply->result.matched++];
        const struct room_row row = {.room = presence_index_room_path(room),
                                     .users = presence_index_room_users(room)};
        schema_group_encode(&room_row_schema, &row, &writer);
    }
    reply->rows.bytes -= writer.left;
}

void room_listings_query(struct presence *presence, const struct session *requester,
                         const struct command *command, struct command_result *reply)
{
    struct span path = {0};
    bool is_one = command->verb == COMMAND_ROOM_USERS;
    enum error error = ERROR_OK;
    if (is_one)
        error = path_parse(command->room, &path);
    else if (command->selector.bytes > 0)
        error = selector_parse(command->selector, &path);
    *reply = (struct command_result){0};
    if (error != ERROR_OK) {
        command_result_refuse(reply, error,
                              is_one ? "`room` must be a path, such as chat/7"
                                     : "`selector` must be a selector of paths, such as chat/**");
    } else if (!is_one) {
        list_rooms(presence, requester, path, command->limit, reply);
    } else if (sessions_is_permitted(presence->env.sessions, requester, PERMISSION_VIEW_ROOM,
                                     path)) {
        list_users(presence, requester, path, command->limit, reply);
    } else {
        struct strbuf errmsg;
        reply->result.code = (uint16_t)sessions_format_denied(presence->env.sessions, requester,
                                                              PERMISSION_VIEW_ROOM, path, &errmsg);
        reply->result.text = arena_copy(&presence->env.context->scratch, strbuf_span(&errmsg));
    }
}
