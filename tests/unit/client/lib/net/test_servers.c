/* test_servers.c - which node is dialled next, and when. */
#include <criterion/criterion.h>

#include "client/lib/net/servers.h"

#include <stdio.h>
#include <string.h>

static const char *next(struct servers *servers, uint32_t *wait_ms)
{
    return servers_next(servers, 12345, wait_ms);
}

Test(servers, have_the_port_and_host_that_were_left_out)
{
    static const char *const lists[][2] = {
        {"a", "a:7310"},
        {":7320", "127.0.0.1:7320"},
        {"10.0.0.1:1", "10.0.0.1:1"},
        {"[::1]", "[::1]:7310"},
        {"[::1]:99", "[::1]:99"},
        {"::1", "[::1]:7310"},
        {"2001:db8::5", "[2001:db8::5]:7310"},
        {"::1:7320", "[::1]:7320"},
        {"::1:17310", "[::1]:17310"},
        {"eu-b.example.org:65535", "eu-b.example.org:65535"},
        {"ws://a", "ws://a:80/weft"},
        {"WSS://a/", "wss://a:443/weft"},
        {"wss://a:8443/x/y?z=1", "wss://a:8443/x/y?z=1"},
        {"ws://[::1]:1/?z", "ws://[::1]:1/weft?z"},
        {"ws://:8310?z", "ws://127.0.0.1:8310/weft?z"},
    };
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        struct servers servers;
        uint32_t wait_ms;
        cr_assert(servers_init(&servers, lists[i][0]), "%s", lists[i][0]);
        cr_assert_str_eq(next(&servers, &wait_ms), lists[i][1]);
        servers_clear(&servers);
    }
}

Test(servers, of_a_websocket_have_nothing_that_could_end_a_line_of_http)
{
    static const char *const wrong[] = {"ws://",      "ws:///weft",   "ws://a:x/",
                                        "ws://u@a/",  "ws://a/\r\nx", "ws://a/\xc3\xa4",
                                        "ws://a/b#c", "http://a"};
    struct servers servers;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_not(servers_init(&servers, wrong[i]), "%s", wrong[i]);
}

Test(servers, have_parts)
{
    struct server_parts parts = servers_parts("wss://[::1]:443/weft?a=1:2");
    cr_assert(span_equal(parts.host, span_text("[::1]")));
    cr_assert(span_equal(parts.port, span_text("443")));
    cr_assert_str_eq(parts.path, "/weft?a=1:2");
    cr_assert(parts.is_secure);
    parts = servers_parts("node:7310");
    cr_assert(span_equal(parts.host, span_text("node")));
    cr_assert_null(parts.path);
    cr_assert(servers_is_name("ws://node:80/1"));
    cr_assert_not(servers_is_name("ws://10.0.0.1:80/weft"));
}

Test(servers, may_have_blanks_beside_the_comma)
{
    struct servers servers;
    uint32_t wait_ms;
    cr_assert(servers_init(&servers, " a, b:2 ,\tc\n"));
    cr_assert_str_eq(next(&servers, &wait_ms), "a:7310");
    cr_assert_str_eq(next(&servers, &wait_ms), "b:2");
    cr_assert_str_eq(next(&servers, &wait_ms), "c:7310");
    servers_clear(&servers);
    cr_assert_not(servers_init(&servers, "a b"));
}

Test(servers, are_tried_in_order_without_waiting_and_then_ever_more_slowly)
{
    struct servers servers;
    uint32_t wait_ms;
    uint32_t most_ms = SERVERS_BACKOFF_MS;
    cr_assert(servers_init(&servers, "a:1,b:2,c:3"));
    cr_assert_str_eq(next(&servers, &wait_ms), "a:1");
    cr_assert_eq(wait_ms, 0);
    cr_assert_str_eq(next(&servers, &wait_ms), "b:2");
    cr_assert_eq(wait_ms, 0);
    cr_assert_str_eq(next(&servers, &wait_ms), "c:3");
    for (int round = 1; round < 20; round++) {
        cr_assert_str_eq(next(&servers, &wait_ms), "a:1");
        cr_assert_geq(wait_ms, most_ms / 2);
        cr_assert_leq(wait_ms, most_ms);
        most_ms = most_ms * 2 > SERVERS_BACKOFF_MAX_MS ? SERVERS_BACKOFF_MAX_MS : most_ms * 2;
        (void)next(&servers, &wait_ms);
        (void)next(&servers, &wait_ms);
        cr_assert_eq(wait_ms, 0, "only between rounds");
    }
    servers_clear(&servers);
}

Test(servers, that_had_the_session_are_asked_first_when_it_is_lost)
{
    struct servers servers;
    uint32_t wait_ms;
    cr_assert(servers_init(&servers, "a:1,b:2,c:3"));
    (void)next(&servers, &wait_ms);
    (void)next(&servers, &wait_ms);
    servers_restart(&servers, false, 99);
    cr_assert_str_eq(next(&servers, &wait_ms), "b:2");
    cr_assert_lt(wait_ms, SERVERS_RETURN_MS);
    servers_clear(&servers);
}

Test(servers, that_are_stopping_are_asked_last)
{
    struct servers servers;
    uint32_t wait_ms;
    cr_assert(servers_init(&servers, "a:1,b:2,c:3"));
    (void)next(&servers, &wait_ms);
    servers_restart(&servers, true, 99);
    cr_assert_str_neq(next(&servers, &wait_ms), "a:1");
    cr_assert_str_neq(next(&servers, &wait_ms), "a:1");
    cr_assert_str_eq(next(&servers, &wait_ms), "a:1");
    servers_clear(&servers);
}

/* Returns the order of a whole round, as "a:1 b:2 ". */
static const char *round_of(struct servers *servers)
{
    static char order[256];
    uint32_t wait_ms;
    size_t used = 0;
    for (uint32_t i = 0; i < servers->count; i++)
        used += (size_t)snprintf(order + used, sizeof order - used, "%s ", next(servers, &wait_ms));
    return order;
}

static void tell(struct servers *servers, const char *first, const char *second)
{
    servers_learn_begin(servers);
    servers_learn(servers, span_text(first));
    servers_learn(servers, span_text(second));
}

Test(servers, that_the_program_named_come_before_others)
{
    struct servers servers;
    uint32_t wait_ms;
    cr_assert(servers_init(&servers, "balancer:1"));
    (void)next(&servers, &wait_ms);
    for (uint64_t chance = 0; chance < 20; chance++) {
        tell(&servers, "a:1", "b:2");
        servers_restart(&servers, chance % 2 == 1, chance);
        cr_assert_str_eq(next(&servers, &wait_ms), "balancer:1", "also if its node is stopping");
    }
    (void)next(&servers, &wait_ms); /* a node of its own accord: it has the session now */
    const char *node = servers_current(&servers);
    servers_restart(&servers, false, 5);
    cr_assert_str_eq(next(&servers, &wait_ms), node);
    cr_assert_str_eq(next(&servers, &wait_ms), "balancer:1");
    servers_clear(&servers);
}

Test(servers, that_are_nodes_come_last_when_they_stop)
{
    struct servers servers;
    uint32_t wait_ms;
    cr_assert(servers_init(&servers, "a:1"));
    (void)next(&servers, &wait_ms);
    tell(&servers, "a:1", "b:2");
    servers_restart(&servers, true, 5);
    cr_assert_str_eq(round_of(&servers), "b:2 a:1 ", "a is no load balancer: a node told it");
    servers_clear(&servers);
}

Test(servers, can_be_begun_with_anywhere)
{
    struct servers servers;
    int firsts[3] = {0};
    uint32_t wait_ms;
    for (uint64_t chance = 0; chance < 90; chance++) {
        cr_assert(servers_init(&servers, "a:1,b:2,c:3"));
        servers_shuffle(&servers, chance * 0x9E3779B97F4A7C15U);
        firsts[next(&servers, &wait_ms)[0] - 'a']++;
        cr_assert_eq(wait_ms, 0);
        servers_clear(&servers);
    }
    for (int i = 0; i < 3; i++)
        cr_assert_gt(firsts[i], 15, "%d of 90 begin with %c", firsts[i], 'a' + i);
}

Test(servers, learn_the_mesh_and_forget_what_a_later_node_does_not_name)
{
    struct servers servers;
    uint32_t wait_ms;
    cr_assert(servers_init(&servers, "a:1"));
    (void)next(&servers, &wait_ms);
    servers_learn_begin(&servers);
    servers_learn(&servers, span_text("a:1"));
    servers_learn(&servers, span_text("b:2"));
    servers_learn(&servers, span_text("no address at all"));
    servers_learn(&servers, span_text(""));
    cr_assert_eq(servers.count, 2);
    cr_assert_str_eq(next(&servers, &wait_ms), "b:2");
    servers_learn_begin(&servers);
    servers_learn(&servers, span_text("c:3"));
    cr_assert_eq(servers.count, 3, "given, current and new");
    cr_assert_str_eq(servers_current(&servers), "b:2");
    servers_clear(&servers);
}

Test(servers, end_at_their_limit)
{
    struct servers servers;
    char address[32];
    cr_assert(servers_init(&servers, "a:1"));
    for (int i = 1; i < 2 * SERVERS_MAX; i++) {
        (void)snprintf(address, sizeof address, "host:%d", i);
        servers_learn(&servers, span_text(address));
    }
    cr_assert_eq(servers.count, SERVERS_MAX);
    servers_clear(&servers);
}

Test(servers, are_dialled_with_each_key_in_turn_and_remember_the_one_that_fits)
{
    struct servers servers;
    uint32_t wait_ms;
    cr_assert(servers_init(&servers, "a:1,b:2"));
    servers_set_keys(&servers, 3);
    cr_assert_str_eq(next(&servers, &wait_ms), "a:1");
    cr_assert_eq(servers_key(&servers), 0);
    cr_assert(servers_key_failed(&servers, 7));
    cr_assert_eq(servers_key(&servers), 1);
    cr_assert_str_eq(servers_current(&servers), "a:1");
    cr_assert_str_eq(next(&servers, &wait_ms), "b:2"); /* its key had fitted */
    cr_assert_eq(servers_key(&servers), 0);
    cr_assert_str_eq(next(&servers, &wait_ms), "a:1");
    cr_assert_eq(servers_key(&servers), 1);
    servers_clear(&servers);
}

Test(servers, that_have_none_of_the_keys_are_left)
{
    struct servers servers;
    uint32_t wait_ms;
    cr_assert(servers_init(&servers, "a:1"));
    servers_set_keys(&servers, 3);
    (void)next(&servers, &wait_ms);
    tell(&servers, "a:1", "b:2"); /* so it is a node, and has one key */
    for (int round = 0; round < 3; round++) {
        cr_assert(servers_key_failed(&servers, 7));
        cr_assert(servers_key_failed(&servers, 7));
        cr_assert_not(servers_key_failed(&servers, 7));
    }
    servers_set_keys(&servers, 1);
    cr_assert_not(servers_key_failed(&servers, 7), "one key: nothing to guess");
    servers_clear(&servers);
}

Test(servers, that_may_be_balancers_are_tried_until_a_key_fits)
{
    enum { NODES = 3, CONNECTS = 1000 };
    struct servers servers;
    uint32_t wait_ms, node = 0;
    uint64_t chance = 1;
    cr_assert(servers_init(&servers, "balancer:1"));
    servers_set_keys(&servers, NODES);
    for (int i = 0; i < CONNECTS; i++) {
        (void)next(&servers, &wait_ms);
        while (servers_key(&servers) != node++ % NODES) {
            chance = chance * 6364136223846793005U + 1442695040888963407U;
            cr_assert(servers_key_failed(&servers, chance >> 33), "connect %d finds no node", i);
        }
        node += (uint32_t)(chance >> 40); /* other clients */
    }
    servers_clear(&servers);
}

Test(servers, are_names_or_numbers)
{
    cr_assert(servers_is_name("node-1.example:7310"));
    cr_assert(servers_is_name("cafe:7310"));
    cr_assert_not(servers_is_name("127.0.0.1:7310"));
    cr_assert_not(servers_is_name("[fe80::1]:7310"));
}

Test(servers, that_have_left_the_cluster_come_last)
{
    struct servers servers;
    uint32_t wait_ms;
    cr_assert(servers_init(&servers, "balancer:1,old:1"));
    (void)next(&servers, &wait_ms);
    servers_learn(&servers, span_text("old:1"));
    servers_learn_begin(&servers);
    servers_learn(&servers, span_text("new:1"));
    servers_restart(&servers, true, 7);
    cr_assert_str_eq(next(&servers, &wait_ms), "balancer:1");
    cr_assert_str_eq(next(&servers, &wait_ms), "new:1");
    cr_assert_str_eq(next(&servers, &wait_ms), "old:1");
    servers_clear(&servers);
}
