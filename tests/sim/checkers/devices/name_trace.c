#include "tests/sim/checkers/devices/name_trace.h"

/* Sessions and instances appear as their last four hexadecimal digits, and login numbers as their
 * last six decimal ones, which count milliseconds. */

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/name_tombstones.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/emit/recovery/lost_hosts.h"
#include "mesh/emit/recovery/session_names.h"
#include "tests/sim/checkers/devices/inspect.h"

struct line {
    char text[400];
};

struct name_trace {
    struct fleet *fleet;
    struct name_key keys[DEVICES_MAX];
    struct line copies[INCIDENTS_NODES_MAX][DEVICES_MAX],
        listings[INCIDENTS_NODES_MAX][DEVICES_MAX];
};

__attribute__((format(printf, 2, 3))) static void append(struct line *line, const char *format, ...)
{
    size_t used = strlen(line->text);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line->text + used, sizeof line->text - used, format, arguments);
    va_end(arguments);
}

static unsigned short_id(uint64_t id)
{
    return (unsigned)(id & 0xffff);
}

static unsigned short_number(uint64_t number)
{
    return (unsigned)(number % 1000000);
}

static void describe_hosted(const struct durable *durable, const struct named *named,
                            struct line *line)
{
    static const char *const lives[] = {"offline", "connected", "ending", "over"};
    static const char *const handovers[] = {"", " sent", " adopted", " released"};
    const struct hosted_part *host = &named->host;
    append(line, " [%04x %s%s e%u #%u%s%s%s%s]", short_id(named->id.serial), lives[host->life],
           handovers[host_state_handover(durable, named)], named->session->epoch,
           short_number(host->name.number), host->name.is_fresh ? " fresh" : "",
           host->name.is_durable ? "" : " clean", host->is_substitute ? " substitute" : "",
           host->overdue.since_ns != 0 ? " overdue" : "");
}

static void describe_replica(const struct durable *durable, const struct named *named,
                             struct line *line)
{
    const struct durable_record record = state_codec_record(durable, named);
    const struct replica_part *replica = &named->replica;
    append(line, " [%04x %s of @%04x e%u #%u%s%s%s%s]", short_id(named->id.serial),
           replica->source == NULL ? "file" : "replica", short_id(state_codec_host(&record)),
           record.epoch, short_number(record.number), named_is_stale(replica) ? " stale" : "",
           replica->state == REPLICA_SUPERSEDED ? " superseded" : "",
           replica->offered_ns != 0 ? " offered" : "", replica->is_continued ? " continued" : "");
}

static struct line describe_copies(const struct durable *durable, const struct name_key *key)
{
    struct line line = {""};
    const struct named *named;
    for (uint32_t slot = 0; (named = slots_next(&durable->table.named, &slot)) != NULL;) {
        if (memcmp(named->key.bytes, key->bytes, sizeof key->bytes) == 0)
            (named->session != NULL ? describe_hosted : describe_replica)(durable, named, &line);
    }
    return line;
}

static struct line describe_listings(const struct durable *durable, const struct name_key *key)
{
    static const char *const fates[] = {" lost", " continued", " replaced", " discarded"};
    const struct directory *directory = durable->env.directory;
    struct line line = {""};
    for (const struct handler *at = directory_first_name(directory, name_key_span(key)); at != NULL;
         at = handler_index_next_name(at)) {
        const struct session_location location = {
            .instance = at->shard->writer,
            .epoch = directory_shard_session(at->shard, at->session).claim,
            .lost_ns = at->shard->lost_ns};
        const char *state = at->shard->visibility == SHARD_STAGED ? " staged" : "";
        if (at->shard->visibility == SHARD_LOST)
            state = fates[lost_hosts_fate(durable->emitter, at->session, &location)];
        if (location.instance != durable->env.context->instance)
            append(&line, " [%04x @%04x e%u #%u%s]", short_id(at->session.serial),
                   short_id(location.instance), location.epoch,
                   short_number(session_names_decode(at).name.number), state);
    }
    if (name_tombstones_find(durable, key) != 0)
        append(&line, " [tombstone #%u]", short_number(name_tombstones_find(durable, key)));
    return line;
}

/* Stores a line, and returns whether it differs from the previous one. */
static bool replace_line(struct line *stored, struct line line)
{
    bool differs = strcmp(stored->text, line.text) != 0;
    *stored = line;
    return differs;
}

static void on_step(void *state, struct world *world, uint32_t node)
{
    struct name_trace *trace = state;
    const struct durable *durable = inspect_durable(core_mesh(world->nodes[node].core));
    for (uint32_t i = 0; i < trace->fleet->count; i++) {
        if (replace_line(&trace->copies[node][i], describe_copies(durable, &trace->keys[i])))
            world_note(world, "n%u has d%u:%s", node, i, trace->copies[node][i].text);
        if (replace_line(&trace->listings[node][i], describe_listings(durable, &trace->keys[i])))
            world_note(world, "n%u sees d%u:%s", node, i, trace->listings[node][i].text);
    }
}

struct name_trace *name_trace_new(struct fleet *fleet)
{
    if (fleet->world->trace == NULL)
        return NULL;
    struct name_trace *trace = calloc(1, sizeof *trace);
    require(trace != NULL);
    trace->fleet = fleet;
    for (uint32_t i = 0; i < fleet->count; i++)
        inspect_name_key(fleet->devices[i].principal, fleet->devices[i].name, trace->keys[i].bytes);
    world_watch(fleet->world, (struct world_watcher){.state = trace, .on_step = on_step});
    return trace;
}

void name_trace_destroy(struct name_trace **trace)
{
    free(*trace);
    *trace = NULL;
}
