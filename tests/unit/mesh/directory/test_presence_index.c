/* test_presence_index.c - who is in a room, as each node sees it, while sessions move and nodes are
 * lost. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/mesh/directory/network.h"
#include "tests/unit/mesh/listed_users.h"

static struct network *network;

static void set_up(void)
{
    network = network_new(5);
    for (int i = 0; i < 3; i++)
        network_meet(network, network_add(network));
    network_run(network, 1000);
}

static void tear_down(void)
{
    network_check_all(network);
    network_destroy(&network);
}

TestSuite(presence_index, .init = set_up, .fini = tear_down);

static struct presence_index *rooms(uint32_t node)
{
    return directory_rooms(network->nodes[node].ownership);
}

/* Returns the node's directory, at the present time. */
static struct directory *acting(uint32_t node)
{
    network->nodes[node].context.now_ns = network->now_ns;
    return network->nodes[node].ownership;
}

static void enter(uint32_t node, struct session_id session, const char *room, const char *principal,
                  const char *data)
{
    const struct room_entry entry = {.room = span_text(room),
                                     .principal = span_text(principal),
                                     .type = 1,
                                     .data = span_text(data)};
    cr_assert_eq(directory_room_entered(acting(node), session, &entry), ERROR_OK);
}

/* Gives the session's entries that state. */
static void set_state(uint32_t node, struct session_id session, enum room_state state)
{
    struct room_entry entry;
    uint32_t cursor = 0;
    while (presence_entries_of_session(directory_entries(acting(node)), session, &cursor, &entry)) {
        entry.state = (uint8_t)state;
        cr_assert_eq(directory_room_entered(acting(node), session, &entry), ERROR_OK);
    }
}

static void all_see(const char *path, const char *expected)
{
    for (uint32_t i = 0; i < network->count; i++) {
        if (network->nodes[i].is_alive)
            cr_assert_str_eq(listed_users(network->nodes[i].ownership, path), expected, "node %u",
                             i);
    }
}

/* Unlike a list, the number does not make the next changes tell everything. */
static void all_count(const char *path, uint32_t users)
{
    for (uint32_t i = 0; i < network->count; i++) {
        if (network->nodes[i].is_alive)
            cr_assert_eq(presence_index_room_users(presence_index_find(rooms(i), span_text(path))),
                         users);
    }
}

/* Takes what has changed in watched rooms of that node: "ada 2 busy, bob 0 ". */
static const char *changed(uint32_t node)
{
    static char text[512];
    struct room *room;
    struct room_user user;
    text[0] = '\0';
    while ((room = presence_index_next_changed(rooms(node))) != NULL) {
        while (presence_index_room_next_change(room, &user))
            listed_users_add(text, sizeof text, &user);
    }
    return text;
}

static void all_watch(const char *path)
{
    for (uint32_t i = 0; i < network->count; i++)
        cr_assert_eq(presence_index_room_feed(presence_index_watch(rooms(i), span_text(path), i)),
                     i);
}

static void all_hear(const char *expected)
{
    for (uint32_t i = 0; i < network->count; i++) {
        const char *heard = network->nodes[i].is_alive ? changed(i) : expected;
        cr_assert_str_eq(heard, expected, "node %u: %s, not %s", i, heard, expected);
    }
}

Test(presence_index, shows_each_user_once_with_the_newest_data)
{
    struct session_id first = network_open(network, 0), second = network_open(network, 1);
    enter(0, first, "chat/7", "ada", "busy");
    network_run(network, 50);
    all_see("chat/7", "ada 1 busy");
    enter(1, second, "chat/7", "ada", "free");
    enter(1, network_open(network, 1), "chat/7", "", "");
    enter(2, network_open(network, 2), "chat", "bob", "");
    network_run(network, 50);
    all_see("chat/7", " 1 , ada 2 free");
    all_see("chat", "bob 1 ");
    all_see("chat/8", "");
    enter(0, first, "chat/7", "ada", "back");
    network_run(network, 50);
    all_see("chat/7", " 1 , ada 2 back");
    directory_room_left(acting(0), first, span_text("chat/7"));
    network_run(network, 50);
    all_see("chat/7", " 1 , ada 1 free");
}

Test(presence_index, forgets_sessions_that_end)
{
    struct session_id session = network_open(network, 0);
    enter(0, session, "a", "ada", "");
    enter(0, session, "b", "ada", "");
    network_run(network, 50);
    all_see("b", "ada 1 ");
    network_close(network, 0, 0);
    network_run(network, 50);
    all_see("a", "");
    all_see("b", "");
}

Test(presence_index, takes_64_rooms_of_a_session_and_no_more)
{
    struct session_id session = network_open(network, 0);
    char room[16];
    for (int i = 0; i < ENTRIES_OF_SESSION_MAX; i++) {
        snprintf(room, sizeof room, "r%d", i);
        enter(0, session, room, "ada", "");
    }
    const struct room_entry more = {.room = span_text("more")};
    cr_assert_eq(directory_room_entered(acting(0), session, &more), ERROR_LIMIT_REACHED);
    enter(0, session, "r7", "ada", "new");
    directory_room_left(acting(0), session, span_text("r9"));
    enter(0, session, "more", "ada", "");
    network_run(network, 50);
    all_see("r7", "ada 1 new");
    all_see("r9", "");
    all_see("more", "ada 1 ");
}

Test(presence_index, tells_who_has_changed_and_not_what_cancels_out)
{
    struct session_id ada = network_open(network, 0), bob = network_open(network, 1);
    enter(1, bob, "chat", "bob", "");
    network_run(network, 50);
    all_watch("chat");
    all_hear("");
    enter(0, ada, "chat", "ada", "busy");
    enter(0, ada, "other", "ada", "busy");
    network_run(network, 50);
    all_hear("ada 1 busy");
    all_hear("");
    enter(0, ada, "chat", "ada", "busy"); /* the same again */
    network_run(network, 50);
    all_hear("");
    directory_room_left(acting(1), bob, span_text("chat"));
    network_run(network, 50);
    enter(1, bob, "chat", "bob", "");
    enter(1, network_open(network, 1), "chat", "eve", "");
    network_close(network, 1, 1);
    network_run(network, 50);
    all_hear("bob 1 "); /* he has spoken again */
    directory_room_left(acting(1), bob, span_text("chat"));
    network_run(network, 50);
    all_hear("bob 0 ");
    directory_room_left(acting(0), ada, span_text("chat"));
    network_run(network, 50);
    all_hear("ada 0 ");
    all_see("chat", "");
}

Test(presence_index, tells_the_end_of_a_user_whom_only_a_list_has_told)
{
    all_watch("chat");
    enter(0, network_open(network, 0), "chat", "ada", "busy");
    cr_assert_str_eq(listed_users(acting(0), "chat"), "ada 1 busy");
    network_close(network, 0, 0);
    cr_assert_str_eq(changed(0), "ada 0 ");
    cr_assert_str_eq(changed(0), "");
    cr_assert_not_null(presence_index_find(rooms(0), span_text("chat")), "it is still watched");
}

Test(presence_index, keeps_a_session_that_moves)
{
    struct session_id ada = network_open(network, 0);
    enter(0, ada, "chat", "ada", "busy");
    network_run(network, 50);
    all_watch("chat");
    network_claim(network, 1, ada, 1);
    network_run(network, 50);
    all_count("chat", 1);
    set_state(0, ada, ROOM_MOVED);
    network_close(network, 0, 0);
    network_run(network, 50);
    all_count("chat", 1);
    enter(1, ada, "chat", "ada", "busy");
    network_run(network, ENTRIES_MOVE_MS + 100);
    all_count("chat", 1);
    all_hear("");
    network_close(network, 1, 0);
    network_run(network, 50);
    all_hear("ada 0 ");
}

Test(presence_index, keeps_a_session_whose_end_is_heard_before_its_new_node)
{
    struct session_id ada = network_open(network, 0);
    enter(0, ada, "chat", "ada", "busy");
    network_run(network, 50);
    all_watch("chat");
    network->cut[1][2] = true;
    network_claim(network, 1, ada, 1);
    enter(1, ada, "chat", "ada", "busy");
    network_run(network, 50);
    set_state(0, ada, ROOM_MOVED);
    network_close(network, 0, 0);
    network_run(network, 500);
    all_count("chat", 1);
    network->cut[1][2] = false;
    network_run(network, 4000);
    all_count("chat", 1);
    all_hear("");
}

Test(presence_index, lets_a_session_leave_that_moves_and_does_not_enter_again)
{
    struct session_id ada = network_open(network, 0);
    enter(0, ada, "chat", "ada", "busy");
    network_run(network, 50);
    network_claim(network, 1, ada, 1);
    network_run(network, 50);
    set_state(0, ada, ROOM_MOVED);
    network_close(network, 0, 0);
    network_run(network, ENTRIES_MOVE_MS - 200);
    all_see("chat", "ada 1 busy");
    network_run(network, 400);
    all_see("chat", "");
}

Test(presence_index, keeps_a_named_session_while_its_client_reconnects)
{
    struct session_id ada = network_open(network, 0);
    enter(0, ada, "chat", "ada", "busy");
    network_run(network, 50);
    all_watch("chat");
    for (int returns = 1; returns >= 0; returns--) {
        set_state(0, ada, ROOM_MOVED);
        directory_room_left(acting(0), ada, span_text("chat"));
        network_run(network, ENTRIES_MOVE_MS - 200);
        all_see("chat", "ada 1 busy");
        if (returns)
            enter(0, ada, "chat", "ada", "busy");
        network_run(network, 400);
        all_see("chat", returns ? "ada 1 busy" : "");
    }
}

/* Moves an offline session from node 0 to node 1, as a drain does. */
static struct session_id move_without_client(void)
{
    struct session_id ada = network_open(network, 0);
    enter(0, ada, "chat", "ada", "busy");
    network_run(network, 50);
    network_claim(network, 1, ada, 1);
    directory_session_changed(acting(1), ada, SESSION_DISCONNECTED);
    network_run(network, 50);
    network_close(network, 0, 0);
    return ada;
}

Test(presence_index, keeps_a_session_that_moves_without_its_client_for_the_grace_period)
{
    move_without_client();
    network_run(network, network->nodes[0].config.rooms_grace_ms - 200);
    all_see("chat", "ada 1 busy");
    network_run(network, 400);
    all_see("chat", "");
}

Test(presence_index, lets_the_late_client_of_a_moved_session_enter_again)
{
    struct session_id ada = move_without_client();
    network_run(network, 2 * ENTRIES_MOVE_MS - 200);
    directory_session_changed(acting(1), ada, SESSION_ACTIVE);
    network_run(network, ENTRIES_MOVE_MS - 200);
    all_see("chat", "ada 1 busy");
    network_run(network, 400);
    all_see("chat", "");
}

Test(presence_index, lets_a_named_session_leave_that_has_moved_before)
{
    struct session_id ada = network_open(network, 0);
    network_claim(network, 1, ada, 1);
    network_run(network, 50);
    network_close(network, 0, 0);
    enter(1, ada, "chat", "ada", "busy");
    network_run(network, 50);
    set_state(1, ada, ROOM_MOVED);
    directory_room_left(acting(1), ada, span_text("chat"));
    directory_session_changed(acting(1), ada, SESSION_DISCONNECTED);
    network_run(network, ENTRIES_MOVE_MS - 200);
    all_see("chat", "ada 1 busy");
    network_run(network, 400);
    all_see("chat", "");
}

/* ---- nodes that are lost, and come back ---- */

/* Cuts a node off. It and the others hold each other dead. */
static void split(uint32_t node, bool is_broken)
{
    for (uint32_t i = 0; i < network->count; i++) {
        if (i == node)
            continue;
        network->cut[i][node] = network->cut[node][i] = true;
        uint64_t there = network->nodes[node].context.instance;
        uint64_t here = network->nodes[i].context.instance;
        if (is_broken)
            directory_link_lost(acting(i), there);
        directory_member_failed(acting(i), there);
        directory_member_failed(acting(node), here);
    }
}

static void heal(uint32_t node)
{
    for (uint32_t i = 0; i < network->count; i++)
        network->cut[i][node] = network->cut[node][i] = false;
    network_meet(network, node);
}

Test(presence_index, keeps_users_of_a_lost_node_for_its_grace)
{
    enter(0, network_open(network, 0), "chat", "ada", "");
    network_run(network, 50);
    split(0, false);
    network_run(network, 119000);
    all_see("chat", "ada 1 ");
    network_run(network, 2000);
    cr_assert_str_eq(listed_users(acting(0), "chat"), "ada 1 ");
    cr_assert_str_eq(listed_users(acting(1), "chat"), "");
    cr_assert_str_eq(listed_users(acting(2), "chat"), "");
    heal(0);
    network_run(network, 3000);
    all_see("chat", "ada 1 ");
    split(0, true);
    network_run(network, 14000);
    all_see("chat", "ada 1 ");
    network_run(network, 2000);
    cr_assert_str_eq(listed_users(acting(1), "chat"), "");
    heal(0);
    network_run(network, 3000);
}

Test(presence_index, shows_a_user_with_a_tab_on_each_side_of_a_split_all_the_time)
{
    enter(0, network_open(network, 0), "chat", "ada", "left");
    network_run(network, 50);
    enter(1, network_open(network, 1), "chat", "ada", "right");
    network_run(network, 50);
    all_watch("chat");
    split(0, false);
    network_run(network, 30000);
    all_hear("");
    network_run(network, 270000);
    cr_assert_str_eq(changed(0), "ada 1 left");
    cr_assert_str_eq(changed(1), "ada 1 right");
    cr_assert_str_eq(changed(2), "ada 1 right");
    heal(0);
    network_run(network, 3000);
    all_hear("ada 2 right");
}

Test(presence_index, does_not_show_who_has_left_while_the_node_was_lost)
{
    enter(0, network_open(network, 0), "chat", "ada", "");
    enter(0, network_open(network, 0), "chat", "bob", "");
    network_run(network, 50);
    all_watch("chat");
    split(0, true);
    network_run(network, 20000);
    cr_assert_neq(strstr(changed(1), "bob 0"), NULL);
    network_close(network, 0, 1);
    heal(0);
    for (int i = 0; i < 3000; i++) {
        network_run(network, 1);
        const char *heard = changed(1);
        cr_assert(heard[0] == '\0' || strcmp(heard, "ada 1 ") == 0, "%s", heard);
    }
    all_see("chat", "ada 1 ");
}

Test(presence_index, shows_nobody_again_whom_another_node_has_seen_go)
{
    struct session_id ada = network_open(network, 0);
    enter(0, ada, "chat", "ada", "");
    network_run(network, 50);
    split(0, true);
    network_claim(network, 1, ada, 1);
    enter(1, ada, "chat", "ada", "");
    network_run(network, 1000);
    cr_assert_str_eq(listed_users(acting(2), "chat"), "ada 1 ");
    network_close(network, 1, 0);
    network_run(network, 50);
    cr_assert_str_eq(listed_users(acting(1), "chat"), "");
    cr_assert_str_eq(listed_users(acting(2), "chat"), "");
    network_run(network, 20000);
    heal(0);
    network_run(network, 3000);
}

/* Then the directory shows the session's former node for a moment. */
Test(presence_index, keeps_a_user_whose_adopted_session_is_replaced)
{
    struct session_id ada = network_open(network, 0);
    enter(0, ada, "chat", "ada", "busy");
    network_run(network, 50);
    split(0, true);
    network_claim(network, 1, ada, 1);
    network_run(network, 500);
    network_close(network, 1, 0);
    network_run(network, 500);
    cr_assert_str_eq(listed_users(acting(2), "chat"), "ada 1 busy");
    network_run(network, ENTRIES_MOVE_MS);
    cr_assert_str_eq(listed_users(acting(2), "chat"), "");
    heal(0);
    network_run(network, 3000);
}

Test(presence_index, shows_a_session_again_whose_new_node_was_held_dead)
{
    struct session_id ada = network_open(network, 0);
    enter(0, ada, "chat", "ada", "");
    network_run(network, 50);
    network_claim(network, 1, ada, 1);
    enter(1, ada, "chat", "ada", "");
    network_run(network, 50);
    directory_member_failed(acting(2), network->nodes[1].context.instance);
    network_run(network, 50);
    directory_room_left(acting(0), ada, span_text("chat")); /* judges the session */
    network_run(network, 50);
    network_close(network, 0, 0);
    network_introduce(network, 2, 1);
    network_run(network, 3000);
    all_see("chat", "ada 1 ");
}

Test(presence_index, shows_a_session_once_that_both_sides_of_a_split_have)
{
    struct session_id ada = network_open(network, 0);
    enter(0, ada, "chat", "ada", "left");
    network_run(network, 50);
    split(0, false);
    network_claim(network, 1, ada, 1);
    enter(1, ada, "chat", "ada", "right");
    network_run(network, 30000);
    cr_assert_str_eq(listed_users(acting(0), "chat"), "ada 1 left");
    cr_assert_str_eq(listed_users(acting(2), "chat"), "ada 1 right");
    heal(0);
    network_run(network, 3000);
    all_see("chat", "ada 1 right");
    network_close(network, 0, 0);
    network_run(network, 50);
    all_see("chat", "ada 1 right");
}

/* So many entries that a joiner, or a node that was away for long, gets a snapshot. */
Test(presence_index, tells_nothing_when_a_snapshot_replaces_a_log)
{
    enum { USERS = 6000 };
    char name[16];
    for (int i = 0; i < USERS; i++) {
        snprintf(name, sizeof name, "u%d", i);
        enter(0, network_open(network, 0), "chat", name, "");
    }
    network_run(network, 2000);
    all_count("chat", USERS);
    all_watch("chat");
    network->cut[0][1] = true;
    for (int i = 0; i < USERS; i++)
        network_change(network, 0, (size_t)i, SESSION_DISCONNECTED);
    network_run(network, 200);
    network->cut[0][1] = false;
    network_run(network, 5000);
    all_count("chat", USERS);
    all_hear("");
}
