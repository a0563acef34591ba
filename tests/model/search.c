/* search.c - exhaustive search and random walks over views.c.
 * Exits with 0 if all properties hold, 1 after a counterexample, and 2 on any other error. */
#include "tests/model/views.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RULE_DEFAULT(name) .name = true,
#define BOUND_DEFAULT(name, value) .name = value,
struct rules rule = {RULES(RULE_DEFAULT)};
struct bounds bound = {BOUNDS(BOUND_DEFAULT)};

enum {
    ATTEMPTS = 4000, /* per walk; most attempted steps are not enabled */
};

static struct step {
    int kind, node, a, b;
} path[ATTEMPTS];
static struct state initial;
static int survivors; /* the nodes that must recover after the path */
static uint64_t *visited, random_state;
static unsigned long long states;

static void fail(const char *message)
{
    fprintf(stderr, "%s\n", message);
    exit(2);
}

static bool take_step(struct state *s, struct step step)
{
    struct node *node = &s->node[step.node];
    if (node->instance == 0 || !step_kinds[step.kind].take(s, node, step.a, step.b))
        return false;
    views_check(s);
    return true;
}

/* Replays the path without one step, and returns the violation. */
static const char *replay(int length, int omitted)
{
    struct state s = initial;
    violation = NULL;
    for (int i = 0; i < length && violation == NULL; i++) {
        if (i != omitted)
            take_step(&s, path[i]);
    }
    if (violation == NULL)
        views_check_recovery(&s, survivors);
    return violation;
}

/* Prints the counterexample without the steps that it does not need. */
static void report(int length)
{
    const char *found = violation;
    for (int i = length - 1; i >= 0; i--) {
        if (replay(length, i) == found) {
            memmove(path + i, path + i + 1, (--length - i) * sizeof *path);
            i = length;
        }
    }
    is_tracing = true;
    replay(length, -1);
    printf("%s after %llu %s\n", found, states, bound.walks > 0 ? "steps" : "states");
    exit(1);
}

static uint64_t mix(uint64_t x)
{
    __uint128_t product = (__uint128_t)x * 0x9e3779b97f4a7c15u;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

static bool is_new(const struct state *s)
{
    const uint64_t mask = (UINT64_C(1) << bound.table) - 1;
    uint64_t hash = 1, word;
    for (size_t at = 0; at < sizeof *s; at += sizeof word) {
        memcpy(&word, (const char *)s + at, sizeof word);
        hash = mix(hash ^ word);
    }
    uint64_t slot = mix(hash) & mask;
    for (; visited[slot] != 0; slot = (slot + 1) & mask) {
        if (visited[slot] == hash)
            return false;
    }
    visited[slot] = hash;
    if (++states > mask / 10 * 9)
        fail("the table of states is full; lower the bounds");
    return true;
}

static void search(const struct state *s, int depth)
{
    struct state next = *s;
    if (depth == ATTEMPTS)
        fail("the search is too deep; lower the bounds");
    for (int kind = 0; kind < STEP_KINDS; kind++)
        for (int a = 0; a < step_kinds[kind].a_max; a++)
            for (int b = 0; b < step_kinds[kind].b_max; b++)
                for (int node = 0; node < NODES_MAX; node++) {
                    if (!take_step(&next, path[depth] = (struct step){kind, node, a, b}))
                        continue;
                    if (violation != NULL)
                        report(depth + 1);
                    if (is_new(&next))
                        search(&next, depth + 1);
                    next = *s;
                }
}

static int random_below(int limit)
{
    random_state += 0xd1342543de82ef95u;
    return (mix(mix(random_state)) >> 32) * limit >> 32;
}

/* Returns whether the step brings data from one of the `silent` nodes. */
static bool is_from(const struct state *s, struct step step, int silent)
{
    if (step.kind == STEP_SNAPSHOT || step.kind == STEP_CHUNK)
        return silent >> step.a & 1;
    for (int i = 0; step.kind == STEP_PUSH && i < NODES_MAX; i++) {
        if (s->node[i].instance == s->entry[step.a].log)
            return silent >> i & 1;
    }
    return false;
}

/* Uniform steps would keep all nodes up to date. Each walk therefore draws its own weights, and
 * silences a changing minority. Returns whether it acknowledged writes of several eras. */
static bool walk(void)
{
    struct state s = initial;
    uint8_t kinds[16384];
    int nodes = bound.resizes > 0 ? NODES_MAX : bound.nodes;
    int total = 0, length = 0, silent = 0, phase = 4 << random_below(4);
    bool is_replication_slow = random_below(2);
    for (int kind = 0; kind < STEP_KINDS; kind++) {
        int weight = step_kinds[kind].a_max == 0 ? 0 : step_kinds[kind].weight << random_below(4);
        if (kind <= STEP_CHUNK && is_replication_slow)
            weight /= 8;
        memset(kinds + total, kind, weight);
        total += weight;
    }
    survivors = 0;
    for (int attempt = 0; attempt < ATTEMPTS && violation == NULL; attempt++) {
        struct step step = {.kind = kinds[random_below(total)], .node = random_below(nodes)};
        const struct step_kind *kind = &step_kinds[step.kind];
        int calls = s.calls;
        step.a = random_below(kind->a_max);
        step.b = kind->b_max > 1 && random_below(3) > 0 ? random_below(kind->b_max) : 0;
        bool is_taken =
            !(silent >> step.node & 1) && !is_from(&s, step, silent) && take_step(&s, step);
        if (is_taken)
            path[length++] = step;
        if (attempt % 512 == 0 || (is_taken && random_below(s.calls > calls ? 2 : phase) == 0)) {
            silent = 0;
            for (int i = 0; i < nodes / 2; i++)
                silent |= 1 << random_below(nodes + 1);
        }
    }
    states += length;
    if (violation == NULL)
        views_check_recovery(&s, survivors = ~silent);
    if (violation != NULL)
        report(length);
    return s.acked != 0 &&
           s.entry[__builtin_ctz(s.acked)].era != s.entry[31 - __builtin_clz(s.acked)].era;
}

/* Takes the enabled steps of a script. Each line is a comment, or "NODE STEP [A [B]]". */
static void run_script(void)
{
    char line[128], name[32], letter;
    int length = 0;
    while (length < ATTEMPTS && fgets(line, sizeof line, stdin) != NULL) {
        struct step step = {0};
        if (sscanf(line, "%c %31s %i %i", &letter, name, &step.a, &step.b) < 2 || letter == '#')
            continue;
        while (step.kind < STEP_KINDS && strcmp(step_kinds[step.kind].name, name) != 0)
            step.kind++;
        step.node = letter - 'A';
        if (step.kind == STEP_KINDS || step.node < 0 || step.node >= NODES_MAX)
            fail("the script names an unknown step or node");
        path[length++] = step;
    }
    is_tracing = true;
    printf("%s in the script\n", replay(length, -1) == NULL ? "OK" : violation);
    exit(violation != NULL);
}

static void parse_option(const char *option)
{
#define PARSE_RULE(name)                                                                           \
    if (strcmp(option, "without=" #name) == 0) {                                                   \
        rule.name = false;                                                                         \
        return;                                                                                    \
    }
#define PARSE_BOUND(name, value)                                                                   \
    if (sscanf(option, #name "=%d", &bound.name) == 1)                                             \
        return;
    RULES(PARSE_RULE)
    BOUNDS(PARSE_BOUND)
    fail("unknown option; views.h lists the rules and bounds");
}

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        parse_option(argv[i]);
    int starts = bound.restarts + bound.losses, views = bound.views + (bound.walks > 0);
    if (bound.nodes > NODES_MAX || bound.paths > PATHS_MAX || views >= VIEWS_MAX ||
        bound.calls > CALLS_MAX ||
        views + bound.calls + bound.legacy + bound.copies + starts * bound.paths >= ENTRIES_MAX ||
        bound.nodes + bound.resizes + 2 * starts >= 8 * (int)sizeof(instance_set))
        fail("the bounds exceed the tables in views.h");
    views_init(&initial);
    if (bound.script)
        run_script();
    if (bound.walks > 0) {
        int useful = 0;
        random_state = mix(bound.seed);
        for (int i = 0; i < bound.walks; i++)
            useful += walk();
        printf("OK after %llu steps; %d walks acknowledged writes of several eras\n", states,
               useful);
        return 0;
    }
    visited = calloc((size_t)1 << bound.table, sizeof *visited);
    if (visited == NULL)
        fail("no memory for the table of states");
    search(&initial, 0);
    printf("OK after %llu states\n", states);
    return 0;
}
