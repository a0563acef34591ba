/* members.c - polls a cluster's members and their CPU time during a run. */
#include "bench/members.h"

#include <stdio.h>

/* The list comes from one node and costs little. All nodes answer the query for counters, whose
 * CPU time changes only once a second. */
static const uint64_t LIST_INTERVAL_NS = 250000000, COUNTERS_INTERVAL_NS = 1000000000;

/* Longer than a move of the observer's own session takes. */
static const uint64_t CONTACT_TIMEOUT_NS = 1000000000;

enum { QUERY_TIMEOUT_MS = 2000 };

static bool is_text(struct weft_text text, const char *string)
{
    return strlen(string) == text.bytes && memcmp(string, text.data, text.bytes) == 0;
}

static struct members_node *find_node(struct members *members, struct weft_text name)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (is_text(name, members->nodes[i].name))
            return &members->nodes[i];
    return NULL;
}

static void set_live(struct members *members, struct members_node *node, bool is_live,
                     const char *event)
{
    node->is_live = is_live;
    node->has_counters = false;
    node->load = -1;
    if (members->on_event != NULL)
        members->on_event(members->user, event, node->name);
}

/* ---- the list ---- */

static bool is_live(enum weft_member_state state)
{
    return state == WEFT_MEMBER_ALIVE || state == WEFT_MEMBER_SUSPECT;
}

/* Returns the event with which a node has departed, or NULL if it is still a member. The list
 * lacks an instance once a newer one has its name, or after the whole cluster has restarted. */
static const char *find_departure(struct weft_rows rows, const struct members_node *node)
{
    const char *event = "died";
    struct weft_member_row row;
    while (weft_next_member(&rows, &row)) {
        if (row.instance == node->instance)
            return is_live(row.state) ? NULL : row.state == WEFT_MEMBER_LEFT ? "left" : "died";
        if (is_text(row.name, node->name))
            event = "replaced";
    }
    return event;
}

static void admit_member(struct members *members, const struct weft_member_row *row)
{
    struct members_node *node = find_node(members, row->name);
    if (node == NULL && members->count < MEMBERS_MAX)
        node = &members->nodes[members->count++];
    if (node == NULL || node->is_live)
        return;
    snprintf(node->name, sizeof node->name, "%.*s", (int)row->name.bytes, row->name.data);
    snprintf(node->host, sizeof node->host, "%.*s", (int)row->address.bytes, row->address.data);
    char *port = strrchr(node->host, ':'); /* of gossip */
    if (port != NULL)
        *port = '\0';
    node->instance = row->instance;
    set_live(members, node, true, "joined");
}

static void on_list(struct weft_client *client, const struct weft_result *result, void *user)
{
    struct members *members = user;
    (void)client;
    members->awaits_list = false;
    if (result->error != WEFT_OK)
        return;
    members->unanswered_ns = 0;
    members->has_lost_contact = false;
    for (uint32_t i = 0; i < members->count; i++) {
        struct members_node *node = &members->nodes[i];
        const char *event = node->is_live ? find_departure(result->rows, node) : NULL;
        if (event != NULL)
            set_live(members, node, false, event);
    }
    struct weft_member_row row;
    for (struct weft_rows rows = result->rows; weft_next_member(&rows, &row);)
        if (is_live(row.state))
            admit_member(members, &row);
}

/* ---- the counters ---- */

/* A node updates both counters at the same moment, so their ratio does not depend on when they
 * are read. */
static void add_counters(struct members_node *node, struct weft_rows rows)
{
    uint64_t cpu_ms = 0, uptime_s = 0;
    struct weft_counter_row row;
    while (weft_next_counter(&rows, &row)) {
        if (is_text(row.name, "cpu_ms"))
            cpu_ms = row.value;
        else if (is_text(row.name, "uptime_s"))
            uptime_s = row.value;
    }
    if (node->has_counters && (uptime_s <= node->uptime_s || cpu_ms < node->cpu_ms))
        return;
    if (node->has_counters) {
        node->used_ms += cpu_ms - node->cpu_ms;
        node->served_s += uptime_s - node->uptime_s;
        node->load = (double)(cpu_ms - node->cpu_ms) / 1e3 / (double)(uptime_s - node->uptime_s);
    }
    node->has_counters = true;
    node->cpu_ms = cpu_ms;
    node->uptime_s = uptime_s;
}

static void on_counters(struct weft_client *client, const struct weft_result *result, void *user)
{
    struct members *members = user;
    struct weft_node_answer answer;
    (void)client;
    members->awaits_counters = false;
    for (struct weft_rows answers = result->nodes; weft_next_node(&answers, &answer);) {
        struct members_node *node = find_node(members, answer.node);
        if (node == NULL || node->instance != answer.instance)
            continue;
        if (answer.error == WEFT_OK)
            add_counters(node, answer.rows);
        else
            node->load = -1;
    }
}

/* ---- polling ---- */

enum weft_error members_begin(struct members *members, struct weft_client *client,
                              members_event_fn *on_event, void *user)
{
    const struct weft_result *result = weft_members_wait(client, true, QUERY_TIMEOUT_MS);
    if (result->error != WEFT_OK)
        return result->error;
    on_list(client, result, members);
    members->client = client;
    members->on_event = on_event;
    members->user = user;
    return WEFT_OK;
}

static void check_contact(struct members *members, uint64_t now_ns)
{
    if (members->unanswered_ns == 0 && now_ns >= members->list_due_ns)
        members->unanswered_ns = now_ns;
    if (members->has_lost_contact || members->unanswered_ns == 0 ||
        now_ns - members->unanswered_ns < CONTACT_TIMEOUT_NS)
        return;
    members->has_lost_contact = true;
    for (uint32_t i = 0; i < members->count; i++)
        members->nodes[i].load = -1;
    members->on_event(members->user, "contact_lost", NULL);
}

void members_poll(struct members *members, uint64_t now_ns)
{
    if (members->client == NULL)
        return;
    check_contact(members, now_ns);
    if (!weft_is_open(members->client))
        return;
    if (!members->awaits_list && now_ns >= members->list_due_ns) {
        members->list_due_ns = now_ns + LIST_INTERVAL_NS;
        members->awaits_list =
            weft_members(members->client, true, QUERY_TIMEOUT_MS, on_list, members) == WEFT_OK;
    }
    if (!members->awaits_counters && now_ns >= members->counters_due_ns) {
        members->counters_due_ns = now_ns + COUNTERS_INTERVAL_NS;
        members->awaits_counters =
            weft_counters(members->client, NULL, QUERY_TIMEOUT_MS, on_counters, members) == WEFT_OK;
        members->counter_queries += members->awaits_counters;
    }
}

void members_end(struct members *members)
{
    struct weft_client *client = members->client;
    members->client = NULL;
    if (client != NULL && weft_is_open(client)) {
        on_list(client, weft_members_wait(client, true, QUERY_TIMEOUT_MS), members);
        on_counters(client, weft_counters_wait(client, NULL, QUERY_TIMEOUT_MS), members);
    }
    members->on_event = NULL;
}

uint32_t members_count_live(const struct members *members)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < members->count; i++)
        count += members->nodes[i].is_live;
    return members->has_lost_contact ? 0 : count;
}

const struct members_node *members_find_busiest(const struct members *members)
{
    const struct members_node *busiest = NULL;
    for (uint32_t i = 0; i < members->count; i++) {
        const struct members_node *node = &members->nodes[i];
        if (node->is_live && node->load >= 0 && (busiest == NULL || node->load > busiest->load))
            busiest = node;
    }
    return busiest;
}
