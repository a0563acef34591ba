/* views.c - the protocol, for paths that clients append to.
 *
 * A request stays receivable forever, and a response can be used at any later time or never. That
 * covers delay, loss, reordering, partitions and pauses. Any node may propose any list at any time,
 * which covers every failure detector and timeout. The properties are:
 *
 * DESCENT  Every higher version descends from each acknowledged one.
 * STALE    A successful call saw everything that was acknowledged before its execution.
 * TWICE    No acknowledged value contains an append twice.
 * HEADS    A node has each entry below its heads, or a higher version of that path.
 * STUCK    A connected quorum can install a new view (checked at the end of a random walk). */
#include "tests/model/views.h"

#include <stdio.h>
#include <string.h>

#define BIT(i) (1u << (i))
#define HAS(set, i) (((set) >> (i)&1) != 0)
#define COUNT(set) __builtin_popcount(set)
#define WITHIN(a, b) (((a) & ~(b)) == 0)
#define MAX(a, b) ((a) > (b) ? (a) : (b))
#define EACH(i, set) for (unsigned r = (set), i; r != 0 && (i = __builtin_ctz(r), 1); r &= r - 1)
#define NAME(n) ((int)('A' + ((n)-s->node)))
#define TRACE(...) (is_tracing ? printf("  %c ", NAME(node)), printf(__VA_ARGS__), puts("") : 0)

struct step_kind step_kinds[STEP_KINDS];
const char *violation;
bool is_tracing;

/* ---- logs and the last-writer-wins merge ---- */

static int version_of(const struct state *s, int e)
{
    return s->entry[e].era << 16 | s->entry[e].writer << 8 | s->entry[e].n;
}

static entry_set log_of(const struct state *s, int log)
{
    entry_set set = 0;
    for (int e = 1; e <= s->entries; e++)
        set |= s->entry[e].log == log ? BIT(e) : 0;
    return set;
}

/* Restarts the snapshots of this node whose cursor has passed an entry that it inserts now. */
static void note_insertion(struct state *s, const struct node *node, entry_set inserted)
{
    for (struct node *peer = s->node; rule.backfill && peer < s->node + NODES_MAX; peer++) {
        if (peer->source == node->instance && (peer->cursor & inserted) != 0)
            peer->cursor = peer->source = 0;
    }
}

static void merge_entry(struct state *s, struct node *node, int e)
{
    uint8_t *value = &node->store.value[s->entry[e].path];
    int order = version_of(s, e) - version_of(s, *value);
    bool is_moved = s->entry[e].log != s->entry[*value].log &&
                    (s->entry[e].kind == ENTRY_COPY || s->entry[*value].kind == ENTRY_FILE);
    if (rule.learn_era)
        node->era = MAX(node->era, s->entry[e].era);
    if (order > 0 || (order == 0 && is_moved)) {
        *value = e;
        note_insertion(s, node, BIT(e));
    }
}

/* Like run_merge, this records the receipt even if the entry is superseded. */
static void apply_entry(struct state *s, struct node *node, int e)
{
    merge_entry(s, node, e);
    node->store.heads |= BIT(e);
    node->store.known |= BIT(e);
    node->store.horizon = MAX(node->store.horizon, s->entry[e].horizon);
}

static int log_entry(struct state *s, struct node *node, struct entry entry)
{
    int e = ++s->entries;
    entry.log = entry.kind == ENTRY_FILE ? s->instances : node->instance;
    if (entry.kind == ENTRY_WRITE) {
        entry.original = e;
        entry.lineage |= BIT(e);
    }
    s->entry[e] = entry;
    apply_entry(s, node, e);
    return e;
}

static void sync_file(struct node *node)
{
    if (rule.sync && bound.restarts > 0) {
        node->disk_era = node->era;
        memcpy(node->disk_value, node->store.value, PATHS_MAX);
    }
}

/* Returns whether something that this instance has sent can still arrive. */
static bool is_connected(const struct node *node, int instance)
{
    return !HAS(node->replaced | node->never_met, instance);
}

static bool receive_push(struct state *s, struct node *node, int e, int unused)
{
    if (e == 0 || e > s->entries || HAS(node->store.heads, e) || s->entry[e].kind == ENTRY_FILE ||
        s->entry[e].kind == ENTRY_VIEW || !is_connected(node, s->entry[e].log) ||
        !WITHIN(log_of(s, s->entry[e].log) & (BIT(e) - 1), node->store.heads))
        return false;
    TRACE("receives e%d", e);
    apply_entry(s, node, e);
    return true;
}

/* Merges the part of `range` that is above the node's heads, without superseded entries. */
static void merge_chunk(struct state *s, struct node *node, const struct store *from,
                        entry_set range)
{
    range &= ~node->store.heads;
    if (!rule.early_entries)
        range &= from->heads;
    for (int path = 0; path < bound.paths; path++) {
        if (HAS(range, from->value[path]))
            merge_entry(s, node, from->value[path]);
    }
    note_insertion(s, node, from->known & range & ~node->store.known);
    node->store.known |= from->known & range;
    node->store.horizon = MAX(node->store.horizon, from->horizon);
}

static entry_set cursor_at(const struct state *s, const struct node *node, int peer)
{
    return node->source == s->node[peer].instance || !rule.one_source ? node->cursor : 0;
}

/* Pulls the chunk that leaves nothing to send, and with it the sender's heads. */
static bool pull_snapshot(struct state *s, struct node *node, int peer, int log)
{
    const struct store *from = &s->node[peer].store;
    entry_set range = rule.whole_snapshot ? (entry_set)~0u : log_of(s, log);
    if (WITHIN(from->heads & range, node->store.heads))
        return false;
    TRACE("pulls a snapshot of %#x from %c", from->heads & range, 'A' + peer);
    merge_chunk(s, node, from, range & ~cursor_at(s, node, peer));
    node->cursor = node->source = 0;
    node->store.heads |= from->heads & range;
    if (!rule.whole_snapshot && rule.sender_heads)
        node->owed |= from->heads;
    return true;
}

/* Pulls a chunk that ends with the peer's entry of that path. Both nodes may take any other steps
 * before the next chunk, which may never follow. */
static bool pull_chunk(struct state *s, struct node *node, int peer, int path)
{
    const struct store *from = &s->node[peer].store;
    entry_set cursor = cursor_at(s, node, peer);
    int e = from->value[path];
    if (e == 0 || from == &node->store || HAS(node->store.heads | cursor, e))
        return false;
    entry_set range = log_of(s, s->entry[e].log) & (BIT(e) | (BIT(e) - 1));
    TRACE("pulls a chunk up to e%d from %c", e, 'A' + peer);
    merge_chunk(s, node, from, range & ~cursor);
    node->cursor = cursor | range;
    node->source = s->node[peer].instance;
    return true;
}

static bool delay_snapshot(struct state *s, struct node *node, int is_arrival, int unused)
{
    if (!is_arrival) {
        TRACE("sends a snapshot that is delayed");
        s->delayed = node->store;
        s->delayed_from = node->instance;
        return true;
    }
    if (WITHIN(s->delayed.heads, node->store.heads) || !is_connected(node, s->delayed_from))
        return false;
    TRACE("receives the delayed snapshot");
    merge_chunk(s, node, &s->delayed, (entry_set)~0u);
    node->store.heads |= s->delayed.heads;
    return true;
}

/* ---- changing the view ---- */

static int all_nodes(const struct state *s)
{
    int nodes = 0;
    for (int i = 0; i < NODES_MAX; i++)
        nodes |= s->node[i].instance != 0 ? BIT(i) : 0;
    return nodes;
}

static int quorum_of(const struct node *node, const struct view *view)
{
    return rule.view_q ? MAX(node->q, view->q) : node->q;
}

static int add_proposal(struct state *s, struct node *node, int era, int nodes)
{
    struct view *view = &s->view[++s->views];
    view->era = era;
    view->q = node->q;
    view->proposer = node->instance;
    view->changes = s->losses + s->resizes;
    view->lists_all = nodes == all_nodes(s);
    EACH(i, nodes)
    {
        view->list |= BIT(s->node[i].instance);
        view->replaced |= s->node[i].former;
    }
    TRACE("proposes v%d: era %d, nodes %#x, Q %d", s->views, era, nodes, view->q);
    return s->views;
}

/* `skip` stands for eras that failed proposals have used up. */
static bool propose(struct state *s, struct node *node, int skip, int omitted)
{
    int nodes = all_nodes(s) & ~omitted;
    if (s->views >= bound.views || !HAS(nodes, node - s->node) || COUNT(nodes) < node->q)
        return false;
    add_proposal(s, node, node->era + 1 + skip, nodes);
    return true;
}

/* A repeated request is answered with the member's present heads. */
static bool promise(struct state *s, struct node *node, int v, int unused)
{
    struct view *view = &s->view[v];
    bool is_first = !HAS(view->promised, node->instance);
    if (!HAS(view->list, node->instance) || view->entry != 0 ||
        (!is_first && WITHIN(node->store.heads, view->cut)) ||
        view->era < node->era + (rule.promise_once && is_first) ||
        (rule.replaced && (view->list & node->replaced) != 0))
        return false;
    TRACE("promises v%d", v);
    node->era = view->era;
    node->replaced |= view->replaced;
    node->is_legacy = false;
    sync_file(node);
    view->promised |= BIT(node->instance);
    view->veterans += is_first && node->view != 0;
    view->with_data += is_first && node->has_data;
    view->horizon = MAX(view->horizon, node->store.horizon);
    view->cut |= node->store.heads;
    view->previous = MAX(view->previous, node->last_era);
    return true;
}

/* A promise whose response is lost, a refusal, or an entry of another path. */
static bool learn_era(struct state *s, struct node *node, int v, int unused)
{
    if (s->view[v].era <= node->era)
        return false;
    TRACE("learns of era %d", s->view[v].era);
    node->era = s->view[v].era;
    return true;
}

static bool cut(struct state *s, struct node *node, int v, int unused)
{
    struct view *view = &s->view[v];
    int q = quorum_of(node, view) - !rule.promise_quorum;
    if (view->proposer != node->instance || view->entry != 0 ||
        !HAS(view->promised, node->instance) || COUNT(view->promised) < q ||
        (rule.newcomer && view->veterans < q && view->promised != view->list) ||
        (rule.all_listed && view->with_data < q && !view->lists_all))
        return false;
    if (rule.newcomer_horizon && view->veterans < q)
        view->horizon = s->appends;
    view->entry = ++s->entries;
    s->entry[view->entry] = (struct entry){.kind = ENTRY_VIEW, .era = view->era};
    node->store.known |= BIT(view->entry);
    TRACE("records v%d as e%d: cut %#x, previous era %d", v, view->entry, view->cut,
          view->previous);
    view->promised = view->veterans = view->with_data = 0; /* so that equal states are merged */
    return true;
}

/* Records travel outside the logs, so a node can have any subset of them. */
static bool receive_view(struct state *s, struct node *node, int v, int unused)
{
    int e = s->view[v].entry;
    if (e == 0 || HAS(node->store.known, e) || s->view[v].era >= s->view[node->view].era)
        return false; /* a later record matters only once it is installed */
    TRACE("receives the record of v%d", v);
    node->store.known |= BIT(e);
    return true;
}

static bool install(struct state *s, struct node *node, int v, int unused)
{
    struct view *view = &s->view[v];
    if (view->entry == 0 || !HAS(view->list, node->instance) ||
        view->era <= s->view[node->view].era || (rule.fence_install && view->era < node->era) ||
        (rule.reach_cut && !WITHIN(view->cut | node->owed, node->store.heads)))
        return false;
    TRACE("installs v%d", v);
    node->view = v;
    node->store.known |= BIT(view->entry);
    node->store.horizon = MAX(node->store.horizon, view->horizon);
    node->last_era = view->era;
    node->era = MAX(node->era, view->era);
    node->has_data = true;
    node->is_legacy = false;
    sync_file(node);
    view->installed |= BIT(node->instance);
    if (COUNT(view->installed) >= quorum_of(node, view) && view->changes == s->losses + s->resizes)
        s->unsettled = 0;
    return true;
}

static bool is_serving(const struct state *s, const struct node *node)
{
    const struct view *view = &s->view[node->view];
    return node->view != 0 && (!rule.fence_sequence || view->era == node->era) &&
           (!rule.serve || COUNT(view->installed) >= quorum_of(node, view));
}

/* ---- writing ---- */

/* The hash may choose any member, so the first one that executes a call is the sequencer. */
static bool may_execute(const struct state *s, const struct node *node, int path)
{
    int sequencer = s->view[node->view].sequencer[path];
    return s->calls < bound.calls && (sequencer == 0 || sequencer == node->instance) &&
           is_serving(s, node);
}

static int last_append_in(const struct state *s, int e)
{
    int last = 0;
    EACH(i, s->entry[e].lineage)
    {
        last = MAX(last, s->entry[i].append);
    }
    return last;
}

/* Returns the horizon that the node must log before it uses the path's value. That of a file is the
 * time when the node first saw it, which can be right after the value's last append. */
static int horizon_for_value(const struct state *s, const struct node *node, int path)
{
    int e = node->store.value[path];
    bool is_covered = e == 0 || s->entry[e].log == node->instance ||
                      (s->entry[e].kind != ENTRY_FILE && HAS(s->view[node->view].cut, e));
    if (!rule.late_horizon || !bound.retries || is_covered)
        return 0;
    return s->entry[e].kind == ENTRY_FILE ? last_append_in(s, e) : s->appends;
}

static int write_value(struct state *s, struct node *node, int path, int era, int append)
{
    const struct entry *base = &s->entry[node->store.value[path]];
    bool is_same_term = base->writer == node->instance && (base->era == era || !rule.new_term);
    TRACE("writes e%d on e%d: append %d", s->entries + 1, node->store.value[path], append);
    return log_entry(s, node,
                     (struct entry){.kind = ENTRY_WRITE,
                                    .path = path,
                                    .lineage = base->lineage,
                                    .era = is_same_term ? base->era : era,
                                    .writer = node->instance,
                                    .n = 1 + is_same_term * base->n,
                                    .append = append,
                                    .horizon = horizon_for_value(s, node, path)});
}

static void acknowledge(struct state *s, struct node *node, int e, const char *reason)
{
    unsigned appends = 0;
    TRACE("ACKNOWLEDGES e%d (%s)", e, reason);
    s->acked |= BIT(e);
    EACH(i, s->entry[e].lineage)
    {
        if (s->entry[i].append != 0 && HAS(appends, s->entry[i].append))
            violation = "TWICE";
        appends |= BIT(s->entry[i].append);
    }
}

static int sequencer_of(const struct state *s, const struct call *call)
{
    return s->view[call->view].sequencer[s->entry[call->entry].path];
}

static void finish_call(struct state *s, struct node *node, struct call *call, const char *reason)
{
    const struct entry *entry = &s->entry[call->entry];
    acknowledge(s, node, entry->original, reason);
    EACH(e, call->acked & ~entry->lineage)
    {
        if (s->entry[e].path == entry->path)
            violation = "STALE";
    }
    memset(call, 0, sizeof *call);
}

static void finish_if_confirmed(struct state *s, struct call *call)
{
    const struct view *view = &s->view[call->view];
    for (struct node *node = s->node; node < s->node + NODES_MAX; node++) {
        if (node->instance != sequencer_of(s, call) ||
            COUNT(call->confirmed) < quorum_of(node, view) - !rule.write_quorum)
            continue;
        sync_file(node);
        finish_call(s, node, call, "confirmed");
        return;
    }
}

static void await_confirmations(struct state *s, struct node *node, int e)
{
    struct call *call = &s->call[s->calls++];
    s->view[node->view].sequencer[s->entry[e].path] = node->instance;
    *call = (struct call){.log = log_of(s, node->instance),
                          .acked = s->acked,
                          .confirmed = BIT(node->instance),
                          .view = node->view,
                          .entry = e};
    if (!rule.noop_entry && HAS(s->acked, e) && s->entry[e].era == node->era)
        call->confirmed = (instance_set)~0u;
    finish_if_confirmed(s, call);
}

/* Executes a new append (0), or the retry of an earlier one that has no receipt here. */
static bool execute_append(struct state *s, struct node *node, int retried, int path)
{
    if (!may_execute(s, node, path) || retried > s->appends)
        return false;
    if (retried != 0) {
        if (retried <= MAX(node->store.horizon, horizon_for_value(s, node, path)))
            return false;
        EACH(e, node->store.known)
        {
            if (s->entry[e].append == retried)
                return false;
        }
    }
    int append = retried != 0 ? retried : ++s->appends;
    await_confirmations(s, node, write_value(s, node, path, s->view[node->view].era, append));
    return true;
}

/* A copy keeps its version and leaves no receipt. */
static int write_copy(struct state *s, struct node *node, int path)
{
    struct entry copy = s->entry[node->store.value[path]];
    copy.kind = ENTRY_COPY;
    copy.append = 0;
    copy.horizon = horizon_for_value(s, node, path);
    return log_entry(s, node, copy);
}

/* Creating a topic that exists changes nothing, but its success vouches for the version. */
static bool execute_noop(struct state *s, struct node *node, int path, int unused)
{
    int e = node->store.value[path], era = s->view[node->view].era;
    if (!may_execute(s, node, path) || e == 0)
        return false;
    TRACE("executes a call that finds e%d and changes nothing", e);
    if (rule.rewrite && s->entry[e].era < era)
        e = write_value(s, node, path, era, 0);
    else if (rule.noop_entry)
        e = write_copy(s, node, path);
    await_confirmations(s, node, e);
    return true;
}

static bool confirm(struct state *s, struct node *node, int c, int unused)
{
    struct call *call = &s->call[c];
    if (call->view == 0 || HAS(call->confirmed, node->instance) ||
        !WITHIN(call->log, node->store.heads) ||
        (rule.confirm_in_view && node->view != call->view) ||
        (rule.fence_confirm && node->era > s->view[call->view].era))
        return false;
    TRACE("confirms e%d in v%d", call->entry, call->view);
    sync_file(node);
    call->confirmed |= BIT(node->instance);
    finish_if_confirmed(s, call);
    return true;
}

/* Returns whether a receipt or waiting write of an earlier era succeeds. */
static bool is_valid(const struct state *s, const struct node *node, int e)
{
    const struct view *view = &s->view[node->view];
    int era = s->entry[e].era;
    if (!rule.cut_test)
        return true;
    if (!rule.chain) {
        for (const struct view *other = s->view + 1; other <= s->view + s->views; other++) {
            if (HAS(node->store.known, other->entry) && other->era > era && !HAS(other->cut, e))
                return false;
        }
        return HAS(view->cut, e);
    }
    while (view->era > era && view->previous < view->era && HAS(view->cut, e)) {
        int v = s->views;
        while (v > 0 &&
               (s->view[v].era != view->previous || !HAS(node->store.known, s->view[v].entry)))
            v--;
        view = &s->view[v];
    }
    return view->era == era;
}

static bool adopt_entry(struct state *s, struct node *node, int path, int unused)
{
    struct entry copy = s->entry[node->store.value[path]];
    if (s->copies >= bound.copies || copy.log == 0 || copy.log == node->instance ||
        !is_serving(s, node))
        return false;
    TRACE("adopts e%d as e%d", node->store.value[path], s->entries + 1);
    s->copies++;
    write_copy(s, node, path);
    return true;
}

static bool expire_view(struct state *s, struct node *node, int v, int unused)
{
    if (s->expiries >= bound.expiries || !HAS(node->store.known, s->view[v].entry) ||
        s->view[v].era >= s->view[node->view].era)
        return false;
    TRACE("drops the record of v%d", v);
    s->expiries++;
    node->store.known &= ~BIT(s->view[v].entry);
    return true;
}

/* Without views, a node begins eras on its own. Such a write is promised nothing. */
static bool write_legacy(struct state *s, struct node *node, int skip, int path)
{
    if (!node->is_legacy || s->legacy >= bound.legacy)
        return false;
    s->legacy++;
    node->era += 1 + skip;
    TRACE("begins era %d without a view", node->era);
    s->viewless |= BIT(write_value(s, node, path, node->era, ++s->appends));
    return true;
}

/* ---- restarts and resizing ---- */

/* As in persist.c, the file becomes a new log, and has no heads, receipts or view records. */
static void start_node(struct state *s, struct node *node, int q, int era, const uint8_t *values)
{
    instance_set former = node->former | BIT(node->instance);
    uint8_t file[PATHS_MAX] = {0};
    if (values != NULL)
        memcpy(file, values, PATHS_MAX);
    memset(node, 0, sizeof *node);
    node->former = node->replaced = former;
    for (int i = 0; i < NODES_MAX; i++)
        node->never_met |= s->node[i].former;
    node->instance = ++s->instances;
    node->q = q;
    node->era = node->last_era = era;
    s->instances += file[0] != 0 || file[1] != 0;
    for (int path = 0; path < PATHS_MAX; path++) {
        int value = file[path];
        if (value == 0)
            continue;
        struct entry restored = s->entry[value];
        restored.kind = ENTRY_FILE;
        restored.append = restored.horizon = 0;
        TRACE("restores e%d as e%d", value, s->entries + 1);
        log_entry(s, node, restored);
    }
    sync_file(node);
}

static bool restart_intact(struct state *s, struct node *node, int is_all_synced, int unused)
{
    bool has_data = node->has_data;
    if (s->restarts >= bound.restarts)
        return false;
    TRACE("restarts with an intact file");
    s->restarts++;
    if (is_all_synced)
        sync_file(node);
    start_node(s, node, node->q, node->disk_era, node->disk_value);
    node->has_data = has_data;
    return true;
}

/* The file has any earlier value, or nothing. */
static bool restart_with_loss(struct state *s, struct node *node, int e, int unused)
{
    int allowed = bound.resizes > 0 ? 1 : node->q - 1;
    if (s->losses >= bound.losses || (rule.few_losses && s->unsettled >= allowed) ||
        (e != 0 && (!HAS(node->store.heads, e) || s->entry[e].kind == ENTRY_VIEW)))
        return false;
    TRACE("restarts and loses data");
    s->losses++;
    s->unsettled++;
    const uint8_t file[PATHS_MAX] = {e};
    start_node(s, node, node->q, s->entry[e].era, file);
    return true;
}

static bool reload_q(struct state *s, struct node *node, int a, int unused)
{
    int q = 2 + a;
    if (q == node->q || (rule.majority && 2 * q <= COUNT(all_nodes(s))))
        return false;
    TRACE("reloads Q %d", q);
    node->q = q;
    return true;
}

/* Node i leaves for good, or joins with the Q of `peer`. */
static bool resize(struct state *s, struct node *peer, int i, int unused)
{
    struct node *node = &s->node[i];
    int size = COUNT(all_nodes(s) ^ BIT(i));
    if (s->resizes >= bound.resizes || size < 3 ||
        (rule.one_departure && node->instance != 0 && s->unsettled > 0))
        return false;
    EACH(other, all_nodes(s))
    {
        if (rule.majority && 2 * s->node[other].q <= size)
            return false;
    }
    TRACE("%s", node->instance == 0 ? "joins" : "leaves");
    s->resizes++;
    s->unsettled += node->instance != 0;
    if (node->instance == 0)
        start_node(s, node, peer->q, 0, NULL);
    else
        memset(node, 0, sizeof *node);
    return true;
}

/* ---- properties ---- */

static void check_heads(const struct state *s, const struct node *node)
{
    EACH(e, rule.whole_snapshot && bound.chunks > 0 ? node->store.heads : 0)
    {
        if (version_of(s, node->store.value[s->entry[e].path]) < version_of(s, e))
            violation = "HEADS";
    }
}

/* Answers the calls that have waited across a view change. */
static void finish_valid_calls(struct state *s, struct node *node)
{
    for (struct call *call = s->call; call < s->call + s->calls; call++) {
        if (call->view != 0 && call->view != node->view &&
            sequencer_of(s, call) == node->instance && is_serving(s, node) &&
            is_valid(s, node, call->entry))
            finish_call(s, node, call, "within the cuts");
    }
}

void views_check(struct state *s)
{
    entry_set writes = 0, gone = s->viewless; /* those count only while a node has them */
    for (int e = 1; e <= s->entries; e++)
        writes |= s->entry[e].kind == ENTRY_WRITE ? BIT(e) : 0;
    for (struct node *node = s->node; node < s->node + NODES_MAX; node++) {
        for (int path = 0; path < bound.paths; path++)
            gone &= ~BIT(s->entry[node->store.value[path]].original);
        check_heads(s, node);
        finish_valid_calls(s, node);
        EACH(e, is_serving(s, node) ? node->store.known & writes & ~s->acked : 0)
        {
            if (s->entry[e].era < s->view[node->view].era && is_valid(s, node, e))
                acknowledge(s, node, e, "receipt");
        }
    }
    EACH(acked, s->acked)
    {
        EACH(e, writes & ~gone)
        {
            if (s->entry[e].path == s->entry[acked].path &&
                version_of(s, e) > version_of(s, acked) && !HAS(s->entry[e].lineage, acked))
                violation = "DESCENT";
        }
    }
}

/* Runs a view change without faults. Returns false if a member cannot install the view. */
static bool change_view(struct state *s, int nodes)
{
    struct node *proposer = &s->node[__builtin_ctz(nodes)];
    int era = 0;
    EACH(i, nodes)
    era = MAX(era, s->node[i].era);
    int v = add_proposal(s, proposer, era + 1, nodes);
    EACH(i, nodes)
    promise(s, &s->node[i], v, 0);
    if (!cut(s, proposer, v, 0))
        return true; /* too few nodes, or against the assumptions */
    EACH(i, nodes)
    {
        EACH(peer, nodes)
        {
            for (int log = 1; log <= (rule.whole_snapshot ? 1 : s->instances); log++)
                pull_snapshot(s, &s->node[i], peer, log);
        }
        if (!install(s, &s->node[i], v, 0))
            return false;
    }
    return true;
}

/* These two steps add no behavior, but let random walks reach long histories. */
static bool change_view_at_once(struct state *s, struct node *node, int nodes, int unused)
{
    if (s->views >= bound.views || !WITHIN(nodes, all_nodes(s)) || COUNT(nodes) < node->q)
        return false;
    change_view(s, nodes);
    return true;
}

static bool reload_q_everywhere(struct state *s, struct node *node, int a, int unused)
{
    bool has_changed = false;
    EACH(i, all_nodes(s))
    has_changed |= reload_q(s, &s->node[i], a, 0);
    return has_changed;
}

void views_check_recovery(struct state *s, int nodes)
{
    nodes &= all_nodes(s);
    if (nodes != 0 && !change_view(s, nodes))
        violation = "STUCK";
    else
        views_check(s);
}

#define STEP(take, a_max, b_max, weight)                                                           \
    {                                                                                              \
#take, take, a_max, b_max, weight                                                          \
    }

void views_init(struct state *s)
{
    int views = bound.views + 1, nodes = bound.resizes > 0 ? NODES_MAX : bound.nodes;
    int starts = bound.restarts + bound.losses;
    int entries = views + bound.calls + bound.legacy + bound.copies + starts * bound.paths;
    /* Among veterans, a shorter list only disables steps, so the full list covers it. */
    int lists = starts + bound.resizes + bound.legacy > 0 ? BIT(nodes) : 1;
    const struct step_kind kinds[STEP_KINDS] = {
        STEP(receive_push, entries, 1, 200),
        STEP(pull_snapshot, nodes, 1 + !rule.whole_snapshot * (nodes + 2 * starts), 100),
        STEP(pull_chunk, bound.chunks > 0 ? nodes : 0, bound.paths, 100),
        STEP(delay_snapshot, bound.chunks > 1 ? 2 : 0, 1, 4),
        STEP(propose, bound.walks > 0 ? 4 : 1, lists, 4),
        STEP(promise, views, 1, 300),
        STEP(learn_era, views, 1, 4),
        STEP(cut, views, 1, 300),
        STEP(receive_view, views, 1, 50),
        STEP(install, views, 1, 400),
        STEP(execute_append, bound.retries ? bound.calls : 1, bound.paths, bound.retries ? 24 : 8),
        STEP(execute_noop, bound.noops * bound.paths, 1, 6),
        STEP(confirm, bound.calls, 1, 200),
        STEP(adopt_entry, bound.copies > 0 ? bound.paths : 0, 1, 4),
        STEP(expire_view, bound.expiries > 0 ? views : 0, 1, 20),
        STEP(write_legacy, bound.legacy > 0 ? 2 : 0, bound.paths, 10),
        STEP(restart_intact, bound.restarts > 0 ? 2 : 0, 1, 1),
        STEP(restart_with_loss, bound.losses > 0 ? entries : 0, 1, 10),
        STEP(reload_q, bound.resizes > 0 ? 2 : 0, 1, 2),
        STEP(resize, bound.resizes > 0 ? NODES_MAX : 0, 1, 20),
        STEP(change_view_at_once, bound.walks > 0 ? BIT(nodes) : 0, 1, 4),
        STEP(reload_q_everywhere, bound.walks > 0 && bound.resizes > 0 ? 2 : 0, 1, 6),
    };
    memcpy(step_kinds, kinds, sizeof kinds);
    memset(s, 0, sizeof *s);
    for (int i = 0; i < bound.nodes; i++) {
        start_node(s, &s->node[i], bound.nodes / 2 + 1, 0, NULL);
        s->node[i].is_legacy = true;
    }
    if (bound.legacy == 0)
        change_view(s, all_nodes(s));
}
