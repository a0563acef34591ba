/* test_session_candidates.c - tests that a filter finds the same sessions, in the same order, with
 * and without indexes; and when a node builds and drops them. */
#include "mesh/service_base/session_candidates.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/service_base/session_match.h"
#include "mesh/sessions/session_table.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/returners.h"
#include "tests/unit/mesh/visitors.h"

static void end_cluster(void)
{
    cluster_end();
    cluster_disks_clear();
}

TestSuite(session_candidates, .fini = end_cluster);

static struct service_env *env_of(uint32_t node)
{
    return &cluster_nodes[node].mesh->services->env;
}

static struct filter *parse(uint32_t node, const char *text)
{
    struct filter *filter;
    struct diagnostics diagnostics;
    cr_assert_eq(filter_parse(env_of(node)->filters, span_text(text), &filter, &diagnostics),
                 ERROR_OK, "%s", text);
    return filter;
}

/* Returns the number of matches, which must be those of a scan. */
static uint32_t find(uint32_t node, const char *text)
{
    struct service_env *env = env_of(node);
    struct filter *filter = parse(node, text);
    struct matching matching = {0};
    struct command_result reply;
    const struct session *session = NULL;
    uint32_t found = 0;
    cr_assert(session_match_find(env, filter, &matching, &reply), "%s", text);
    while ((session = sessions_next(env->sessions, session)) != NULL) {
        struct filter_budget budget;
        filter_budget_start(&budget, env->filters);
        if (sessions_is_remnant(session) ||
            !filter_matches(filter, session->properties.subject, &budget))
            continue;
        cr_assert_lt(found, matching.count, "%s", text);
        cr_assert(session_id_equal(matching.ids[found++], session->id), "%s", text);
    }
    cr_assert_eq(found, matching.count, "%s", text);
    session_match_clear(env, &matching);
    filter_destroy(&filter);
    return found;
}

/* Returns how many sessions of node 0 the filter would test; UINT64_MAX: all. */
static uint64_t estimate(const char *text)
{
    struct filter *filter = parse(0, text);
    uint64_t sessions = session_candidates_estimate(env_of(0), filter);
    filter_destroy(&filter);
    return sessions;
}

/* Uses a filter as often as it takes to get an index. */
static void use(const char *text)
{
    (void)find(0, text);
    (void)find(0, text);
    cluster_wait_ms(100);
}

static void send_command(uint32_t client, const struct command *command, struct span body)
{
    static uint64_t correlation = 1000;
    cluster_forget(client);
    cluster_say(client, KIND_COMMAND, ++correlation, &command_schema, command, body);
}

/* Opens a durable session, which stays for an hour without its client. */
static uint32_t open_device(uint32_t node, const char *name, const char *key, const char *value)
{
    const struct client_hello hello = {
        .version_min = 1, .version_max = 1, .name = span_text(name), .expiry_s = 3600};
    uint32_t client = cluster_connect(node);
    cluster_clients[client].discards = true;
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, visitors_group(key, value));
    return client;
}

/* Starts one node with the devices d0, d1, .., whose property `asset` is a0, a1, .. */
static void start_fleet(uint32_t devices)
{
    cluster_begin();
    cluster_nodes[0].config.sessions_max = CLUSTER_CLIENTS;
    cluster_start(0);
    for (uint32_t i = 0; i < devices; i++) {
        char name[16], asset[16];
        snprintf(name, sizeof name, "d%u", i);
        snprintf(asset, sizeof asset, "a%u", i);
        uint32_t client = open_device(0, name, "asset", asset);
        cluster_wait_ms(10);
        cluster_disconnect(client);
    }
    cr_assert_eq(sessions_open(env_of(0)->sessions), devices);
}

Test(session_candidates, a_key_is_indexed_on_its_second_use_within_a_minute)
{
    start_fleet(10);
    cr_assert_eq(find(0, "asset is 'a1' or asset is 'a2'"), 2);
    cluster_wait_ms(61000);
    cr_assert_eq(find(0, "asset is 'a1'"), 1);
    cluster_wait_ms(50000);
    cr_assert_eq(cluster_count(0, COUNTER_filter_indexes), 0);
    cr_assert_eq(find(0, "asset in ['a1', 'a3']"), 2);
    cluster_wait_ms(100);
    cr_assert_eq(estimate("asset is 'a7' and has $Name"), 1);
    cr_assert_eq(find(0, "asset is 'a7' and has $Name"), 1);
    cr_assert_eq(cluster_count(0, COUNTER_filter_scans), 3);
    cr_assert_eq(cluster_count(0, COUNTER_filter_lookups), 1);
    cr_assert_eq(estimate("asset ne 'a7'"), UINT64_MAX);
    cr_assert_eq(estimate("asset is 'a7' or $Name is 'd1'"), UINT64_MAX);
    cr_assert_eq(estimate("asset is 'a7' or $Unknown is 'd1'"), 1);
}

Test(session_candidates, an_unused_index_is_dropped_after_ten_minutes)
{
    start_fleet(3);
    uint64_t bytes = env_of(0)->context->memory.used[MEMORY_TABLES];
    use("$Name is 'd1'");
    cr_assert_eq(env_of(0)->context->memory.used[MEMORY_TABLES] - bytes,
                 cluster_count(0, COUNTER_filter_index_bytes));
    cluster_wait_ms(590000);
    cr_assert_eq(estimate("$Name is 'd1'"), 1);
    cluster_wait_ms(72000);
    cr_assert_eq(cluster_count(0, COUNTER_filter_indexes), 0);
    cr_assert_eq(env_of(0)->context->memory.used[MEMORY_TABLES], bytes);
}

static void use_keys(uint32_t first, uint32_t end)
{
    for (uint32_t i = first; i < end; i++) {
        char text[32];
        snprintf(text, sizeof text, "k%u is 'x'", i);
        use(text);
    }
}

Test(session_candidates, a_new_key_replaces_only_an_index_that_is_not_in_use)
{
    start_fleet(3);
    use_keys(0, PROPERTY_INDEXES_MAX);
    use("asset is 'a1'");
    cr_assert_eq(estimate("asset is 'a1'"), UINT64_MAX);
    cr_assert_eq(cluster_count(0, COUNTER_filter_indexes_refused), 1);
    cr_assert_not_null(strstr(cluster_said(0, NOTICE_FIXED_LIMIT), "filter_indexes_refused|asset"));
    cluster_wait_ms(50000);
    use_keys(0, 5);
    use_keys(6, PROPERTY_INDEXES_MAX);
    cluster_wait_ms(10000);
    use("asset is 'a1'");
    cr_assert_eq(estimate("asset is 'a1'"), 1);
    cr_assert_eq(estimate("k5 is 'x'"), UINT64_MAX);
    cr_assert_eq(cluster_count(0, COUNTER_filter_indexes), PROPERTY_INDEXES_MAX);
}

Test(session_candidates, a_filter_with_more_keys_than_indexes_builds_none)
{
    char text[512] = "asset is 'a1'";
    start_fleet(3);
    for (uint32_t i = 0; i < PROPERTY_INDEXES_MAX; i++)
        snprintf(text + strlen(text), sizeof text - strlen(text), " or k%u is 'x'", i);
    use(text);
    cr_assert_eq(cluster_count(0, COUNTER_filter_indexes), 0);
}

Test(session_candidates, an_and_comes_to_use_its_most_selective_term)
{
    static const char text[] = "$Principal is '' and $Transport is 'zmq' and asset is 'a5'";
    start_fleet(100);
    cr_assert_eq(estimate(text), 100);
    use(text);
    use(text);
    cr_assert_eq(estimate(text), 1);
    cr_assert_eq(find(0, text), 1);
}

Test(session_candidates, many_are_in_the_order_of_a_scan_and_without_duplicates)
{
    start_fleet(300);
    uint32_t controller = cluster_open(0, NULL, NULL);
    use("shift is 'x'");
    for (uint32_t digit = 10; digit-- > 0;) {
        char filter[32];
        snprintf(filter, sizeof filter, "asset matches '.*%u'", digit);
        send_command(controller,
                     &(struct command){.verb = COMMAND_SET_PROPERTIES, .filter = span_text(filter)},
                     visitors_group("shift", digit < 8 ? "day" : "night"));
        cluster_wait_ms(100);
    }
    cr_assert_eq(estimate("shift is 'day'"), 240);
    cr_assert_eq(find(0, "shift is 'day'"), 240);
    cr_assert_eq(find(0, "shift is 'night'"), 60);
    cr_assert_eq(find(0, "shift in ['day', 'night'] or $Principal is ''"), 301);
}

/* ---- random histories ---- */

enum { PAGES = 12, DEVICES = 8, STEPS = 250, FILTERS_PER_STEP = 4, TEXT_BYTES = 1024 };

struct history {
    struct random random;
    struct returner pages[PAGES];
    uint32_t devices[DEVICES]; /* their latest connections + 1 */
    uint32_t controllers[CLUSTER_NODES];
    uint64_t lookups, built, taken, failed_over, matches; /* in all instances of all nodes */
};

static const char *const VALUES[] = {"fx", "bonds", "equities", ""};

static uint32_t draw(struct history *history, uint32_t limit)
{
    return (uint32_t)random_below(&history->random, limit);
}

static void add_text(char text[TEXT_BYTES], const char *format, const char *a, const char *b)
{
    for (const char *at = format; *at != '\0'; at++) {
        size_t bytes = strlen(text);
        if (*at == 'A' || *at == 'B')
            snprintf(text + bytes, TEXT_BYTES - bytes, "%s", *at == 'A' ? a : b);
        else
            snprintf(text + bytes, TEXT_BYTES - bytes, "%c", *at);
    }
}

static void add_term(struct history *history, char text[TEXT_BYTES])
{
    static const char *const terms[] = {
        "desk is 'A'",       "desk in ['A', 'B']",          "tier is 'A'",
        "tier ne 'A'",       "not tier in ['A', 'B']",      "has tier",
        "$Name is 'd1'",     "$Name in ['d0', 'd2', 'd5']", "$Principal is ''",
        "$Principal is 'A'", "$Roles is '\"A\"'",           "$ServerName is 'b'",
    };
    const char *term = terms[draw(history, sizeof terms / sizeof terms[0])];
    const char *first = VALUES[draw(history, 4)];
    add_text(text, term, first, VALUES[draw(history, 4)]);
}

static void write_filter(struct history *history, char text[TEXT_BYTES])
{
    static const char *const shapes[] = {
        "T", "T and T", "T or T", "(T or T) and T", "T and T or T and T", "not (T and not T) or T"};
    text[0] = '\0';
    for (const char *at = shapes[draw(history, 6)]; *at != '\0'; at++) {
        if (*at == 'T')
            add_term(history, text);
        else
            add_text(text, (char[2]){*at}, "", "");
    }
}

static void compare_filters(struct history *history)
{
    char text[TEXT_BYTES];
    for (uint32_t i = 0; i < FILTERS_PER_STEP; i++) {
        write_filter(history, text);
        for (uint32_t node = 0; node < CLUSTER_NODES; node++)
            history->matches += cluster_nodes[node].mesh == NULL ? 0 : find(node, text);
    }
}

/* Sets or removes a property, changes roles, or rarely closes, by a random filter. */
static void change_sessions(struct history *history, uint32_t node)
{
    char text[TEXT_BYTES];
    uint8_t body[64];
    struct writer writer;
    write_filter(history, text);
    struct command command = {.verb = COMMAND_SET_PROPERTIES, .filter = span_text(text)};
    struct property property = {.key = span_text(draw(history, 2) == 0 ? "desk" : "tier")};
    const struct role role = {.name = span_text(VALUES[draw(history, 3)])};
    uint32_t choice = draw(history, 8);
    writer_init(&writer, body, sizeof body);
    if (choice < 5) {
        property.is_absent = choice == 4;
        property.value = span_text(VALUES[choice < 4 ? choice : 3]);
        schema_group_encode(&property_schema, &property, &writer);
        send_command(history->controllers[node], &command,
                     span_of(body, sizeof body - writer.left));
        return;
    }
    schema_group_encode(&role_schema, &role, &writer);
    command.verb = COMMAND_CHANGE_ROLES;
    *(choice == 5 ? &command.add_roles : &command.remove_roles) =
        span_of(body, sizeof body - writer.left);
    if (choice == 7)
        command = (struct command){.verb = COMMAND_CLOSE,
                                   .session = history->pages[draw(history, PAGES)].session};
    send_command(history->controllers[node], &command, (struct span){0});
}

/* Lets a page continue on that node, by a move or a failover, or else open a new session. */
static void return_page(struct history *history, struct returner *page, uint32_t node)
{
    returners_hello(page, node);
    for (int i = 0; i < 50 && returners_answer(page) == ERROR_NOT_READY; i++)
        cluster_wait_ms(100);
    if (returners_answer(page) == ERROR_OK)
        (void)returners_stay(page);
    else
        *page = returners_open(node, VALUES[draw(history, 4)]);
    cluster_clients[page->connection].discards = true;
}

static void add_counters(struct history *history, uint32_t node)
{
    history->lookups += cluster_count(node, COUNTER_filter_lookups);
    history->built += cluster_count(node, COUNTER_filter_indexes_built);
    history->taken += cluster_count(node, COUNTER_sessions_taken);
    history->failed_over += cluster_count(node, COUNTER_sessions_failed_over);
}

static void crash_and_restart(struct history *history, uint32_t node)
{
    uint32_t other = (node + 1) % CLUSTER_NODES;
    (void)cluster_disks_save(node);
    add_counters(history, node);
    cluster_crash(node);
    cluster_refuse(node);
    for (uint32_t i = 0; i < PAGES; i++) {
        if (cluster_clients[history->pages[i].connection].node == node)
            return_page(history, &history->pages[i], other);
        cluster_wait_ms(300);
        compare_filters(history);
    }
    cluster_nodes[node].notices_count = 0;
    cluster_disks_restore(node, other);
    for (int i = 0; i < 300 && !cluster_heard(node, NOTICE_READY); i++) {
        compare_filters(history);
        cluster_wait_ms(100);
    }
    history->controllers[node] = cluster_open(node, NULL, NULL);
}

static void take_step(struct history *history, uint32_t step)
{
    uint32_t node = draw(history, CLUSTER_NODES), device = draw(history, DEVICES);
    uint32_t choice = draw(history, 10);
    const char name[] = {'d', (char)('0' + device), '\0'};
    if (step % 60 == 59) {
        crash_and_restart(history, node);
    } else if (choice < 2) {
        return_page(history, &history->pages[draw(history, PAGES)], node);
    } else if (choice < 4) {
        history->devices[device] = open_device(node, name, "desk", VALUES[draw(history, 4)]) + 1;
    } else if (choice == 4 && history->devices[device] != 0) {
        cluster_disconnect(history->devices[device] - 1);
        history->devices[device] = 0;
    } else {
        change_sessions(history, node);
    }
}

static void run_history(struct history *history)
{
    cluster_begin();
    cluster_disks_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.session_reconnect_ms = RETURNER_RECONNECT_MS;
        cluster_nodes[node].config.sessions_max = CLUSTER_CLIENTS;
        cluster_start(node);
    }
    cluster_wait_ms(8000);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        history->controllers[node] = cluster_open(node, NULL, NULL);
    for (uint32_t i = 0; i < PAGES; i++)
        history->pages[i] = returners_open(i % CLUSTER_NODES, VALUES[i % 4]);
    for (uint32_t step = 0; step < STEPS; step++) {
        take_step(history, step);
        compare_filters(history);
        cluster_wait_ms(1 + draw(history, 100));
        compare_filters(history);
        for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
            cluster_disks_sync(node);
            cluster_forget(history->controllers[node]);
            cluster_say(history->controllers[node], KIND_PING, 2, NULL, NULL, (struct span){0});
            cluster_nodes[node].notices_count = 0;
        }
    }
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        add_counters(history, node);
}

Test(session_candidates, equal_a_scan_through_changes_logins_moves_failovers_and_restarts)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct history history = {0};
        random_init(&history.random, (const uint8_t[32]){0}, seed);
        run_history(&history);
        cr_assert(history.lookups > STEPS && history.matches > STEPS && history.built > 10);
        cr_assert(history.taken > history.failed_over && history.failed_over > 0);
        end_cluster();
    }
}
