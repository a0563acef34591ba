#include "client/ctl/storage_check.h"

#include <stdio.h>
#include <string.h>

#include "client/ctl/values.h"

enum {
    UNSAVED_CRITICAL_S = 60,
    EVICTION_RECENT_S = 3600, /* longer than any usual interval between checks */
    MEMBERS_MAX = 10000,      /* as gossip.members_max */
};

struct findings {
    char *text;
    size_t text_bytes;
    enum storage_health health;
};

static void add_finding(struct findings *findings, enum storage_health health,
                        struct weft_text node, const char *what)
{
    size_t used = strlen(findings->text);
    (void)snprintf(findings->text + used, findings->text_bytes - used, "; %.*s: %s",
                   (int)node.bytes, node.data, what);
    if (health > findings->health)
        findings->health = health;
}

/* Returns false if the node does not have the counter. */
static bool find_counter(struct weft_rows rows, const char *name, unsigned long long *value)
{
    struct weft_counter_row row;
    while (weft_next_counter(&rows, &row)) {
        *value = row.value;
        if (row.name.bytes == strlen(name) && memcmp(row.name.data, name, row.name.bytes) == 0)
            return true;
    }
    return false;
}

static void check_node(struct findings *findings, const struct weft_node_answer *answer)
{
    char what[96];
    unsigned long long value = 0;
    if (answer->error != WEFT_OK) {
        add_finding(findings, STORAGE_WARNING, answer->node, "no response about its storage");
        return;
    }
    if (find_counter(answer->rows, "topics_file_unsaved_seconds", &value) && value > 0) {
        (void)snprintf(what, sizeof what, "topics not saved for %llu s", value);
        add_finding(findings, value >= UNSAVED_CRITICAL_S ? STORAGE_CRITICAL : STORAGE_WARNING,
                    answer->node, what);
    }
    if (find_counter(answer->rows, "shared_file_unsaved_seconds", &value) && value > 0) {
        (void)snprintf(what, sizeof what, "shared configuration not saved for %llu s", value);
        add_finding(findings, STORAGE_WARNING, answer->node, what);
    }
    if (find_counter(answer->rows, "topics_file_copies", &value) && value > 0) {
        (void)snprintf(what, sizeof what, "%llu %s set aside next to topics.file", value,
                       value == 1 ? "file" : "files");
        add_finding(findings, STORAGE_WARNING, answer->node, what);
    }
    if (find_counter(answer->rows, "history_eviction_age_seconds", &value) && value > 0 &&
        value <= EVICTION_RECENT_S) {
        (void)snprintf(what, sizeof what, "messages evicted %llu s ago (memory.history)", value);
        add_finding(findings, STORAGE_WARNING, answer->node, what);
    }
}

/* Reports the first shard of a backup that no member has restored. Only a node's first run shows
 * its shard, so any of them may have been on a member that has restarted or left since. */
static void check_shards(struct findings *findings, const struct weft_result *counters)
{
    bool is_restored[MEMBERS_MAX + 1] = {false}, has_changed = false;
    struct weft_node_answer answer;
    unsigned long long shard = 0, shards = 0, count = 0, departures = 0, restored = 0;
    char what[96];
    for (struct weft_rows nodes = counters->nodes; weft_next_node(&nodes, &answer);) {
        has_changed |= !find_counter(answer.rows, "departures", &departures) || departures > 0;
        if (!find_counter(answer.rows, "restored_shards", &shards) || shards == 0)
            continue;
        if ((count != 0 && shards != count) ||
            !find_counter(answer.rows, "restored_shard", &shard) || shard >= MEMBERS_MAX)
            return;
        count = shards;
        is_restored[shard] = true;
        restored++;
    }
    for (shard = 0; is_restored[shard];)
        shard++;
    (void)snprintf(what, sizeof what, "no node has restored shard %llu/%llu", shard, count);
    if (shard < count && restored == counters->nodes_asked && count <= restored)
        add_finding(findings, STORAGE_CRITICAL, values_text("sessions are missing"), what);
    else if (shard < count && !has_changed) /* its node may have restarted before the others ran */
        add_finding(findings, STORAGE_WARNING, values_text("the restore seems incomplete"), what);
}

enum storage_health storage_check(const struct weft_result *counters, uint32_t expected, char *text,
                                  size_t text_bytes)
{
    struct findings findings = {.text = text, .text_bytes = text_bytes};
    struct weft_rows nodes = counters->nodes;
    struct weft_node_answer answer;
    while (weft_next_node(&nodes, &answer))
        check_node(&findings, &answer);
    check_shards(&findings, counters);
    size_t used = strlen(text);
    if (counters->nodes_asked < expected) /* a node can withdraw because of its disk */
        (void)snprintf(text + used, text_bytes - used,
                       "; storage of missing nodes unknown: see their /readyz");
    else if (findings.health == STORAGE_OK)
        (void)snprintf(text + used, text_bytes - used, "; no storage problems");
    return findings.health;
}
