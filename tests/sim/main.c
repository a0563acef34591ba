/* weftsim - a mesh in one process and in virtual time: same version, same options, same run. */

#include <argp.h>
#include <errno.h>
#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

#include "tests/sim/checkers/devices/incidents.h"
#include "tests/sim/simulator/planted.h"
#include "tests/sim/simulator/run.h"
#include "tests/sim/simulator/tally.h"
#include "tests/sim/simulator/world.h"
#include "tests/sim/workloads/defaults/data_clients.h"
#include "tests/sim/workloads/links/bad_links.h"
#include "tests/sim/workloads/measure.h"
#include "weft_commit.h"

enum { EXIT_CHECK_FAILED = 1, EXIT_USAGE = 2, MAPPED_BYTES = 65536 };

enum option_key {
    KEY_SEED = 's',
    KEY_RUNS = 'r',
    KEY_NODES = 'n',
    KEY_MINUTES = 'm',
    KEY_FAULTS = 'f',
    KEY_TRACE = 't',
    KEY_BUG = 'b',
    KEY_BENCH = 256,
    KEY_SOMETIMES,
    KEY_TWICE,
    KEY_MEASURE,
    KEY_ALONE,
    KEY_ASKS,
    KEY_MIXED_PATHS,
    KEY_CONTROL,
    KEY_SPLITS,
    KEY_TOPIC_MEMORY,
    KEY_MAJORITY,
    KEY_SAFETY,
    KEY_FLAP,
    KEY_BRIEF_DRAINS,
    KEY_FSYNC,
    KEY_STRICT,
    KEY_FORGE,
    KEY_REJECT,
    KEY_OUTLAST,
    KEY_SUBJECT, /* and an enum world_subject */
};

struct arguments {
    struct run_options run;
    uint32_t runs;
    const char *faults, *bug;
    const char *measure;
    bool has_seed, has_nodes, has_runs, is_bench, is_sometimes, is_twice, is_alone;
};

static const struct argp_option options[] = {
    {"seed", KEY_SEED, "N", 0, "the first run's seed; a random one if not given", 0},
    {"runs", KEY_RUNS, "N", 0, "so many seeds, counting up (default 1)", 0},
    {"nodes", KEY_NODES, "N", 0, "nodes in the mesh, 1 to 10000 (default 5)", 0},
    {"minutes", KEY_MINUTES, "N", 0, "virtual minutes of each run, as 10 or 0.5 (default 10)", 0},
    {"faults", KEY_FAULTS, "LIST", 0,
     "swarm (the default: each seed draws which), all, none, or numbers: F1,F5,F11", 0},
    {"asks", KEY_ASKS, "N", 0,
     "requests that follow on each other where a client asks a path (default 1)", 0},
    {"mixed-paths", KEY_MIXED_PATHS, NULL, 0, "the requests of a pack go to different paths", 0},
    {"topic-memory", KEY_TOPIC_MEMORY, "KIB", 0,
     "each node's memory of topics, which clients fill on several nodes at once (default: 32 to "
     "128 in one of seven seeds, else it is never full)",
     0},
    {"renew-topic", KEY_SUBJECT + SUBJECT_RENEW_TOPIC, NULL, 0,
     "clients create and remove one topic in turn; when a SET ends unknown, they set it once more",
     0},
    {"movers", KEY_SUBJECT + SUBJECT_MOVERS, NULL, 0,
     "clients come back at any node, and their sessions must follow them, also when nodes die", 0},
    {"shared", KEY_SUBJECT + SUBJECT_SHARED, NULL, 0,
     "clients push documents of the shared configuration, and do nothing else", 0},
    {"messages", KEY_SUBJECT + SUBJECT_MESSAGES, NULL, 0,
     "clients publish messages, and read them at changing nodes, and do nothing else", 0},
    {"texts", KEY_SUBJECT + SUBJECT_TEXTS, NULL, 0,
     "clients add to values, and read them at changing nodes, and do nothing else", 0},
    {"disks", KEY_SUBJECT + SUBJECT_DISKS, NULL, 0,
     "nodes keep topics on their disks, and lose their power; clients set topics, and do nothing "
     "else",
     0},
    {"rooms", KEY_SUBJECT + SUBJECT_ROOMS, NULL, 0,
     "clients enter rooms and watch who is there, and do nothing else", 0},
    {"retries", KEY_SUBJECT + SUBJECT_RETRIES, NULL, 0,
     "clients pipeline writes and retry them, while one node after another fails", 0},
    {"grants", KEY_SUBJECT + SUBJECT_GRANTS, NULL, 0,
     "a backend grants and revokes channels, and publishes to users at changing nodes", 0},
    {"majority", KEY_MAJORITY, NULL, 0, "sets writes.min_members to a majority of the nodes", 0},
    {"safety", KEY_SAFETY, NULL, 0,
     "with devices: --majority, --fsync and sessions.safety majority; no failure excuses a loss",
     0},
    {"flap", KEY_FLAP, NULL, 0, "with --grants: an isolated node reaches one peer for a moment", 0},
    {"brief-drains", KEY_BRIEF_DRAINS, NULL, 0,
     "a node that stops has drain.limit auto, instead of 0", 0},
    {"fsync", KEY_FSYNC, NULL, 0, "topics.fsync is always, and power cuts strike during writes", 0},
    {"expiry", KEY_SUBJECT + SUBJECT_EXPIRY, NULL, 0,
     "clients set values with a TTL, and replace and erase messages, while nodes fail", 0},
    {"churn", KEY_SUBJECT + SUBJECT_CHURN, NULL, 0,
     "nodes are replaced, with late seeds, simultaneous starts, old volumes and reused addresses, "
     "instead of --faults and --minutes",
     0},
    {"logins", KEY_SUBJECT + SUBJECT_LOGINS, NULL, 0,
     "devices with passwords lose a node and fill another, instead of --faults and --minutes", 0},
    {"elastic", KEY_SUBJECT + SUBJECT_ELASTIC, NULL, 0,
     "nodes drain together, fill up and rebalance, instead of --nodes, --faults and --minutes", 0},
    {"transfers", KEY_SUBJECT + SUBJECT_TRANSFERS, NULL, 0,
     "nodes join and return over slow links under writes, instead of --faults and --minutes", 0},
    {"links", KEY_SUBJECT + SUBJECT_LINKS, NULL, 0,
     "gossip and forward links fail separately under writes, instead of --faults and --minutes", 0},
    {"defaults", KEY_SUBJECT + SUBJECT_DEFAULTS, NULL, 0,
     "nodes with the daemon's defaults suffer one failure at a time, and must keep what they have "
     "acknowledged, instead of --faults and --minutes",
     0},
    {"bursts", KEY_SUBJECT + SUBJECT_BURSTS, NULL, 0,
     "slow clients receive more than their queues hold, and handlers hang", 0},
    {"workers", KEY_SUBJECT + SUBJECT_WORKERS, NULL, 0,
     "callers overload pools of limited, slow and failing workers, with keys and headers", 0},
    {"streams", KEY_SUBJECT + SUBJECT_STREAMS, NULL, 0,
     "workers stream their responses to callers that pause, cancel and lose their lines", 0},
    {"traces", KEY_SUBJECT + SUBJECT_TRACES, NULL, 0, "an operator traces other clients", 0},
    {"tenants", KEY_SUBJECT + SUBJECT_TENANTS, NULL, 0,
     "one tenant exhausts small limits and quotas, and another must not notice", 0},
    {"limits", KEY_SUBJECT + SUBJECT_LIMITS, NULL, 0,
     "sessions may make few calls a second, and clients make more, at changing nodes", 0},
    {"emit", KEY_SUBJECT + SUBJECT_EMIT, NULL, 0,
     "native clients emit and subscribe at all levels, while one node after another fails", 0},
    {"mqtt", KEY_SUBJECT + SUBJECT_MQTT, NULL, 0,
     "the same with MQTT clients, durable sessions, takeovers and wills", 0},
    {"control", KEY_CONTROL, NULL, 0, "as --mqtt, and controllers change and close sessions", 0},
    {"splits", KEY_SPLITS, NULL, 0, "as --mqtt, with long partitions instead of single failures",
     0},
    {"strict", KEY_STRICT, NULL, 0, "also fail on the known defects", 0},
    {"forge", KEY_FORGE, NULL, 0,
     "with devices: corrupted frames (F25) reach the decoders instead of breaking their link, and "
     "the first one ends the checks of devices",
     0},
    {"reject", KEY_REJECT, NULL, 0,
     "cuts refuse connections as a firewall does, and in half of the seeds reset established ones",
     0},
    {"outlast", KEY_OUTLAST, NULL, 0,
     "with devices: sessions.hint_window is 60 s, and partitions, freezes and outages outlast it",
     0},
    {"trace", KEY_TRACE, "FILE", 0, "write what happens, a line each, to FILE", 0},
    {"bug", KEY_BUG, "NAME", 0,
     "weftsim_bugs only: switch on this bug of tests/sim/planted_bugs.txt", 0},
    {"bench", KEY_BENCH, NULL, 0, "print what the run cost", 0},
    {"sometimes", KEY_SOMETIMES, NULL, 0,
     "count what came about in all runs together; what never did is a failure", 0},
    {"twice", KEY_TWICE, NULL, 0,
     "run each seed again, wall clocks standing still: the hash must be the same", 0},
    {"measure", KEY_MEASURE, "WHAT", 0,
     "an experiment instead of a run: " MEASURE_NAMES " (with --nodes, --runs, --seed)", 0},
    {"alone", KEY_ALONE, NULL, 0,
     "with --measure: nodes are membership alone and share their descriptors", 0},
    {0},
};

static const char *subject_name(enum world_subject subject)
{
    const struct argp_option *option = options;
    while (option->key != KEY_SUBJECT + (int)subject)
        option++;
    return option->name;
}

/* ---- the command line ------------------------------------------------------------------------*/

static uint64_t number(struct argp_state *state, const char *text, const char *what, uint64_t least,
                       uint64_t most)
{
    char *end = NULL;
    errno = 0;
    uint64_t value = strtoull(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || *text == '-' || value < least || value > most)
        argp_error(state, "--%s takes a number from %" PRIu64 " to %" PRIu64 ", not '%s'", what,
                   least, most, text);
    return value;
}

static error_t choose_control(struct run_options *run)
{
    run->subject = SUBJECT_MQTT;
    run->has_controllers = true;
    return 0;
}

static uint64_t minutes(struct argp_state *state, const char *text)
{
    char *end = NULL;
    double value = strtod(text, &end);
    if (end == text || *end != '\0' || !(value >= 0.1 && value <= 100000))
        argp_error(state, "--minutes takes 0.1 to 100000, not '%s'", text);
    return (uint64_t)(value * 60000);
}

static uint32_t fault_list(struct argp_state *state, const char *list)
{
    uint32_t faults = 0;
    for (const char *at = list; *at != '\0';) {
        char *end = NULL;
        uint64_t fault = *at == 'F' ? strtoull(at + 1, &end, 10) : 0;
        if (end == NULL || end == at + 1 || (*end != ',' && *end != '\0') ||
            !faults_is_known((uint32_t)fault) || fault >= FAULTS)
            argp_error(state,
                       "--faults takes swarm, all, none, or numbers as F1,F5,F11; '%s' is "
                       "none that weftsim knows",
                       at);
        faults |= UINT32_C(1) << (fault & 31);
        at = *end == ',' ? end + 1 : end;
    }
    return faults;
}

static void parse_faults(struct argp_state *state, struct arguments *arguments, const char *text)
{
    arguments->faults = text;
    arguments->run.is_swarm = strcmp(text, "swarm") == 0;
    if (arguments->run.is_swarm || strcmp(text, "all") == 0)
        arguments->run.faults = FAULTS_ALL;
    else if (strcmp(text, "none") == 0)
        arguments->run.faults = 0;
    else
        arguments->run.faults = fault_list(state, text);
}

static void parse_bug(struct argp_state *state, struct arguments *arguments, const char *text)
{
    if (planted_bugs[0] == NULL)
        argp_error(state, "--bug: this build has no planted bugs; weftsim_bugs has");
    uint32_t i = 0;
    while (planted_bugs[i] != NULL && strcmp(planted_bugs[i], text) != 0)
        i++;
    if (planted_bugs[i] == NULL)
        argp_error(state, "--bug: there is no bug '%s' in tests/sim/planted_bugs.txt", text);
    planted_bug = i + 1;
    arguments->bug = text;
}

static void check_combination(struct argp_state *state, const struct arguments *arguments)
{
    if (arguments->is_alone && arguments->measure == NULL)
        argp_error(state, "--alone goes with --measure");
    else if (arguments->is_alone && strcmp(arguments->measure, "scale") == 0)
        argp_error(state, "--measure scale needs whole nodes, and does not go with --alone");
    if (arguments->run.subject == SUBJECT_LOGINS && arguments->run.nodes < 2)
        argp_error(state, "--logins takes at least 2 nodes");
    if (arguments->run.subject == SUBJECT_TRANSFERS && arguments->run.nodes < 2)
        argp_error(state, "--transfers needs at least 2 nodes");
    if (arguments->run.subject == SUBJECT_LINKS &&
        (arguments->run.nodes < 2 || arguments->run.nodes > NODE_WRITERS_NODES_MAX))
        argp_error(state, "--links needs 2 to %d nodes", NODE_WRITERS_NODES_MAX);
    if (arguments->run.subject == SUBJECT_DEFAULTS && arguments->run.nodes > DATA_CLIENTS_NODES_MAX)
        argp_error(state, "--defaults takes at most %d nodes", DATA_CLIENTS_NODES_MAX);
    if (arguments->run.outlasts_hints && arguments->run.subject < SUBJECT_EMIT)
        argp_error(state, "--outlast goes with --emit, --mqtt, --control or --splits");
    if (arguments->run.is_safe && arguments->run.subject == SUBJECT_EMIT)
        argp_error(state, "--safety needs durable sessions: --mqtt, --control or --splits");
    if (arguments->run.subject >= SUBJECT_EMIT && arguments->run.nodes >= INCIDENTS_NODES_MAX)
        argp_error(state, "--emit and --mqtt take at most %d nodes", INCIDENTS_NODES_MAX - 1);
}

static void choose_subject(struct argp_state *state, struct arguments *arguments,
                           enum world_subject subject)
{
    if (arguments->run.subject != SUBJECT_MIXTURE)
        argp_error(state, "--%s and --%s do not go together", subject_name(arguments->run.subject),
                   subject_name(subject));
    arguments->run.subject = subject;
}

static error_t parse_switch(int key, struct arguments *arguments)
{
    switch (key) {
    case KEY_FSYNC:
        arguments->run.syncs_always = true;
        return 0;
    case KEY_SAFETY:
        arguments->run.is_safe = arguments->run.has_majority = arguments->run.syncs_always = true;
        return 0;
    case KEY_MAJORITY:
        arguments->run.has_majority = true;
        return 0;
    case KEY_STRICT:
        arguments->run.is_strict = true;
        return 0;
    case KEY_FLAP:
        arguments->run.flaps = true;
        return 0;
    case KEY_BRIEF_DRAINS:
        arguments->run.drains_briefly = true;
        return 0;
    case KEY_FORGE:
        arguments->run.forges = true;
        return 0;
    case KEY_REJECT:
        arguments->run.rejects = true;
        return 0;
    case KEY_OUTLAST:
        arguments->run.outlasts_hints = true;
        return 0;
    case KEY_BENCH:
        arguments->is_bench = true;
        return 0;
    case KEY_SOMETIMES:
        arguments->is_sometimes = true;
        return 0;
    case KEY_TWICE:
        arguments->is_twice = arguments->run.spares_shared_clock = true;
        return 0;
    case KEY_ALONE:
        arguments->is_alone = true;
        return 0;
    default: /* argp's own keys */
        return ARGP_ERR_UNKNOWN;
    }
}

static error_t parse(int key, char *text, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    if (key > KEY_SUBJECT && key < KEY_SUBJECT + SUBJECTS) {
        choose_subject(state, arguments, (enum world_subject)(key - KEY_SUBJECT));
        return 0;
    }
    switch (key) {
    case KEY_SEED:
        arguments->run.seed = number(state, text, "seed", 0, UINT64_MAX);
        arguments->has_seed = true;
        return 0;
    case KEY_RUNS:
        arguments->runs = (uint32_t)number(state, text, "runs", 1, 10000000);
        arguments->has_runs = true;
        return 0;
    case KEY_NODES:
        arguments->run.nodes = (uint32_t)number(state, text, "nodes", 1, WORLD_NODES_MAX);
        arguments->has_nodes = true;
        return 0;
    case KEY_MINUTES:
        arguments->run.ms = minutes(state, text);
        return 0;
    case KEY_SPLITS:
        arguments->run.subject = SUBJECT_MQTT;
        arguments->run.has_splits = true;
        return 0;
    case KEY_CONTROL:
        return choose_control(&arguments->run);
    case KEY_ASKS:
        arguments->run.asks = (uint32_t)number(state, text, "asks", 1, 1000);
        return 0;
    case KEY_MIXED_PATHS:
        arguments->run.mixes_paths = true;
        return 0;
    case KEY_TOPIC_MEMORY:
        arguments->run.topic_kib = (uint32_t)number(state, text, "topic-memory", 16, 1000000);
        return 0;
    case KEY_FAULTS:
        parse_faults(state, arguments, text);
        return 0;
    case KEY_TRACE:
        arguments->run.trace = text;
        return 0;
    case KEY_BUG:
        parse_bug(state, arguments, text);
        return 0;
    case KEY_MEASURE:
        if (!measure_is_known(text))
            argp_error(state, "--measure takes " MEASURE_NAMES ", not '%s'", text);
        arguments->measure = text;
        return 0;
    case ARGP_KEY_END:
        check_combination(state, arguments);
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "takes no argument '%s'", text);
        return 0;
    default: /* switches, and argp's own keys */
        return parse_switch(key, arguments);
    }
}

/* ---- the report ------------------------------------------------------------------------------*/

/* What must be said when the core ends the process: a broken invariant of its own, seen by it. */
static char last_words[512];

static void print_switches(char *line, size_t bytes, const struct run_options *run)
{
    const struct {
        bool is_on;
        const char *name;
    } switches[] = {
        {run->has_majority, "majority"},
        {run->is_safe, "safety"},
        {run->flaps, "flap"},
        {run->drains_briefly, "brief-drains"},
        {run->syncs_always, "fsync"},
        {run->is_strict, "strict"},
        {run->forges, "forge"},
        {run->rejects, "reject"},
        {run->outlasts_hints, "outlast"},
        {run->mixes_paths, "mixed-paths"},
    };
    size_t at = 0;
    line[0] = '\0';
    for (size_t i = 0; i < sizeof switches / sizeof switches[0] && at < bytes; i++)
        if (switches[i].is_on)
            at += (size_t)snprintf(line + at, bytes - at, " --%s", switches[i].name);
}

static void print_replay(char *line, size_t bytes, const struct arguments *arguments)
{
    char bug[64] = "", asks[32] = "", memory[32] = "", subject[32] = "";
    char switches[128];
    print_switches(switches, sizeof switches, &arguments->run);
    if (arguments->bug != NULL)
        snprintf(bug, sizeof bug, " --bug %s", arguments->bug);
    if (arguments->run.asks > 1)
        snprintf(asks, sizeof asks, " --asks %" PRIu32, arguments->run.asks);
    if (arguments->run.topic_kib > 0)
        snprintf(memory, sizeof memory, " --topic-memory %" PRIu32, arguments->run.topic_kib);
    if (arguments->run.subject != SUBJECT_MIXTURE)
        snprintf(subject, sizeof subject, " --%s",
                 arguments->run.has_controllers ? "control"
                 : arguments->run.has_splits    ? "splits"
                                                : subject_name(arguments->run.subject));
    snprintf(line, bytes,
             "replay: weftsim --seed %" PRIu64 " --nodes %" PRIu32
             " --minutes %g --faults %s%s%s%s%s%s   # commit " WEFT_COMMIT "\n",
             arguments->run.seed, arguments->run.nodes, (double)arguments->run.ms / 60000,
             arguments->faults, asks, memory, subject, switches, bug);
}

static void prepare_last_words(const struct arguments *arguments)
{
    char replay[384];
    print_replay(replay, sizeof replay, arguments);
    snprintf(last_words, sizeof last_words,
             "FAIL seed=%" PRIu64 " nodes=%" PRIu32 " minutes=%g faults=%s check=require\n%s",
             arguments->run.seed, arguments->run.nodes, (double)arguments->run.ms / 60000,
             arguments->faults, replay);
}

static void say_last_words(int number_of_signal)
{
    size_t left = strlen(last_words);
    const char *at = last_words;
    while (left > 0) {
        ssize_t written = write(STDOUT_FILENO, at, left);
        if (written <= 0)
            break;
        at += written;
        left -= (size_t)written;
    }
    (void)number_of_signal;
    _exit(EXIT_CHECK_FAILED);
}

static void report(const struct arguments *arguments, const struct run_result *result)
{
    const struct run_options *run = &arguments->run;
    bool has_passed = result->failed_check[0] == '\0';
    char replay[384];
    printf("%s seed=%" PRIu64 " nodes=%" PRIu32 " minutes=%g faults=%s",
           has_passed ? "PASS" : "FAIL", run->seed, run->nodes, (double)run->ms / 60000,
           arguments->faults);
    if (!has_passed)
        printf(" check=%s at_s=%.3f", result->failed_check, result->failed_at_s);
    printf(" events=%" PRIu64 " hash=%016" PRIx64 " wall_s=%.1f\n", result->events, result->hash,
           result->wall_s);
    print_replay(replay, sizeof replay, arguments);
    fputs(replay, stdout);
    fflush(stdout);
}

static void report_bench(const struct arguments *arguments, const struct run_result *result)
{
    struct rusage usage = {0};
    getrusage(RUSAGE_SELF, &usage);
    double node_s = result->virtual_s * arguments->run.nodes;
    printf("BENCH nodes=%" PRIu32 " virtual_s=%.1f wall_s=%.2f events_per_s=%.0f "
           "bytes_per_node_s=%.0f rss_bytes=%" PRIu64 "\n",
           arguments->run.nodes, result->virtual_s, result->wall_s,
           (double)result->events / result->wall_s,
           (double)(result->gossip_bytes + result->forward_bytes) / node_s,
           (uint64_t)usage.ru_maxrss * 1024);
}

static void run_again(const struct arguments *arguments, struct run_result *first)
{
    struct run_options again = arguments->run;
    struct run_result result;
    again.ignores_wall = true;
    again.trace = NULL;
    run_world(&again, &result);
    if (result.hash == first->hash || first->failed_check[0] != '\0')
        return;
    fprintf(stderr, "replay: hash %016" PRIx64 ", and %016" PRIx64 " the second time\n",
            first->hash, result.hash);
    snprintf(first->failed_check, sizeof first->failed_check, "replay");
}

static int run_all(struct arguments *arguments)
{
    int code = 0;
    struct tally sum = {0};
    for (uint32_t run = 0; run < arguments->runs; run++, arguments->run.seed++) {
        struct run_result result;
        prepare_last_words(arguments);
        run_world(&arguments->run, &result);
        if (arguments->is_twice)
            run_again(arguments, &result);
        report(arguments, &result);
        if (arguments->is_bench)
            report_bench(arguments, &result);
        if (result.failed_check[0] != '\0')
            code = EXIT_CHECK_FAILED;
        tally_add(&sum, &result.tally);
    }
    promises_report(&sum.promises);
    if (arguments->is_sometimes && !tally_report(&sum, arguments->run.faults))
        code = EXIT_CHECK_FAILED;
    return code;
}

int main(int count, char **words)
{
    static const struct argp parser = {
        .options = options,
        .parser = parse,
        .doc = "Runs a mesh of cores in one process, in virtual time, under faults, and checks "
               "its guarantees."
               "\vTwo lines a run: the verdict, and the command that repeats it. The same version "
               "with the same options always ends in the same hash.\n\nExit: 0 passed, 1 a check "
               "failed (why: standard error), 2 wrong options.",
    };
    struct arguments arguments = {
        .run = {.nodes = 5, .ms = 600000, .asks = 1, .faults = FAULTS_ALL, .is_swarm = true},
        .runs = 1,
        .faults = "swarm",
    };
    /* A node's fixed tables are megabytes, cleared when they are taken. Above this size libc maps
     * them afresh, cleared already and untouched until used; left to itself it raises the size
     * with each block that is freed, and clearing becomes two thirds of a run. */
    mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES);
    argp_err_exit_status = EXIT_USAGE;
    argp_program_version = "weftsim " WEFT_VERSION;
    argp_parse(&parser, count, words, 0, NULL, &arguments);
    if (!arguments.has_seed) {
        if (getrandom(&arguments.run.seed, sizeof arguments.run.seed, 0) < 0)
            arguments.run.seed = 1;
        arguments.run.seed %= 1000000000;
    }
    if (signal(SIGABRT, say_last_words) == SIG_ERR)
        fputs("weftsim: a broken invariant of the core will not name its seed\n", stderr);
    if (arguments.measure != NULL) {
        const struct measure_options measure = {.what = arguments.measure,
                                                .has_majority = arguments.run.has_majority,
                                                .seed = arguments.run.seed,
                                                .nodes =
                                                    arguments.has_nodes ? arguments.run.nodes : 0,
                                                .runs = arguments.has_runs ? arguments.runs : 0,
                                                .is_alone = arguments.is_alone};
        return measure_run(&measure) ? 0 : EXIT_CHECK_FAILED;
    }
    return run_all(&arguments);
}
