/* handler_load.c - sweeps over the registrations and queues, and keeps the last sample of each.
 *
 * (L1) a gauge of a series is the sum of that value over its samples
 * (L2) a counter of a series never decreases while the series has its path */
#include "mesh/commands/handler_load.h"

#include "mesh/commands/commands.h"
#include "mesh/requests/local_handlers.h"
#include "mesh/requests/request_queues.h"
#include "mesh/requests/requests.h"

enum {
    SERIES_MAX = STATS_PATH_KINDS + STATS_PATHS_MAX, /* the sums come first, by kind */
    /* Paths without a limit or a queue get no series beyond this many, so that devices with a path
     * each cannot crowd out the paths that are scaled. */
    UNLIMITED_PATHS_MAX = STATS_PATHS_MAX / 2,
    /* A series outlives its last worker, so that it continues after a deployment. */
    SERIES_KEEP_MS = 10 * 60 * 1000,
    /* A call samples this many workers, or skips SKIPS_PER_SAMPLE times as many other handlers.
     * Either takes less than a millisecond. */
    SAMPLES_PER_CALL = 4096,
    SKIPS_PER_SAMPLE = 16,
    /* It also visits this many running requests, but none of a worker that has more than the
     * second number, because those would leave nothing for the others. */
    RUNNING_PER_CALL = 8192,
    RUNNING_PER_WORKER = 1024,
};

struct sample {
    struct hashmap_key key; /* a registration's number, or the digest of a queue's path */
    uint64_t sweep;         /* the last one that found it */
    uint32_t series;
    uint64_t values[PATH_VALUES];
};

struct series {
    struct path_stats stats; /* unused if its kind is 0 */
    uint32_t samples;
    uint64_t sampled_ns;
};

struct handler_load {
    struct context *context;
    struct series series[SERIES_MAX];
    struct hashmap series_by_path, samples_by_key;
    struct sample *samples;
    uint32_t count, capacity;
    uint32_t next_to_check;            /* index of a sample */
    const struct local_handler *swept; /* where the sweep continues; records never move */
    uint64_t sweep, sampled_ns;
    uint32_t running_left; /* of RUNNING_PER_CALL */
    struct path_stats ended[STATS_PATH_KINDS];
};

/* What a registration or a queue shows now. */
struct reading {
    struct hashmap_key key;
    uint8_t kind;
    struct span path;
    bool is_limited;
    uint64_t values[PATH_VALUES];
};

static_assert(HANDLER_REQUEST == 1 && (int)HANDLER_AUTHENTICATION == (int)STATS_PATH_KINDS,
              "a kind's sum has the index kind - 1");

bool handler_load_is_worker(uint8_t kind)
{
    return kind == HANDLER_REQUEST || kind == HANDLER_AUTHENTICATION;
}

static struct handler_load *create_load(struct context *context)
{
    struct handler_load *load = memory_new(&context->memory, MEMORY_TABLES, sizeof *load);
    if (load == NULL)
        return NULL;
    uint64_t salt = random_u64(&context->random);
    load->context = context;
    hashmap_init_trusted(&load->series_by_path, &context->memory, MEMORY_TABLES, salt);
    hashmap_init_trusted(&load->samples_by_key, &context->memory, MEMORY_TABLES, salt);
    for (unsigned i = 0; i < STATS_PATH_KINDS; i++)
        load->series[i].stats.kind = (uint8_t)(i + 1);
    return load;
}

void handler_load_destroy(struct handler_load **load)
{
    struct handler_load *self = *load;
    if (self == NULL)
        return;
    struct memory *memory = &self->context->memory;
    hashmap_clear(&self->series_by_path);
    hashmap_clear(&self->samples_by_key);
    memory_free(memory, MEMORY_TABLES, self->samples, self->capacity * sizeof *self->samples);
    memory_free(memory, MEMORY_TABLES, self, sizeof *self);
    *load = NULL;
}

static struct hashmap_key key_of_path(const struct handler_load *load, uint8_t kind,
                                      struct span path)
{
    struct hashmap_key key = hashmap_key_of_bytes(&load->series_by_path, path);
    key.high ^= kind;
    return key;
}

/* Returns the path's own series, which is created if there is room, or else the sum of its kind. */
static uint32_t choose_series(struct handler_load *load, const struct reading *reading)
{
    uint32_t sum = reading->kind - 1U;
    if (reading->path.bytes > STATS_PATH_BYTES_MAX)
        return sum;
    struct hashmap_key key = key_of_path(load, reading->kind, reading->path);
    uint32_t index = hashmap_get(&load->series_by_path, key);
    if (index != HASHMAP_NONE)
        return index;
    uint32_t limit = reading->is_limited ? STATS_PATHS_MAX : UNLIMITED_PATHS_MAX;
    if (load->series_by_path.count >= limit)
        return sum;
    index = STATS_PATH_KINDS;
    while (load->series[index].stats.kind != 0)
        index++;
    if (!hashmap_put(&load->series_by_path, key, index))
        return sum;
    struct path_stats *stats = &load->series[index].stats;
    stats->kind = reading->kind;
    memcpy(stats->path, reading->path.data, reading->path.bytes);
    stats->path_bytes = (uint16_t)reading->path.bytes;
    return index;
}

/* Adds a sample of zeros, which belongs to no series yet. Returns NULL without memory. */
static struct sample *add_sample(struct handler_load *load, struct hashmap_key key)
{
    struct memory *memory = &load->context->memory;
    if (load->count == load->capacity) {
        uint32_t capacity = load->capacity == 0 ? 16 : 2 * load->capacity;
        size_t size = sizeof *load->samples;
        struct sample *grown = load->samples == NULL
                                   ? memory_new(memory, MEMORY_TABLES, capacity * size)
                                   : memory_resize(memory, MEMORY_TABLES, load->samples,
                                                   load->capacity * size, capacity * size);
        if (grown == NULL)
            return NULL;
        load->samples = grown;
        load->capacity = capacity;
    }
    if (!hashmap_put(&load->samples_by_key, key, load->count))
        return NULL;
    load->samples[load->count] = (struct sample){.key = key};
    return &load->samples[load->count++];
}

static void leave_series(struct handler_load *load, const struct sample *sample)
{
    struct series *series = &load->series[sample->series];
    for (int i = 0; i < PATH_GAUGES; i++)
        series->stats.values[i] -= sample->values[i];
    series->samples--;
}

static void record_reading(struct handler_load *load, const struct reading *reading)
{
    uint32_t index = hashmap_get(&load->samples_by_key, reading->key);
    struct sample *sample =
        index == HASHMAP_NONE ? add_sample(load, reading->key) : &load->samples[index];
    if (sample == NULL)
        return;
    if (index != HASHMAP_NONE)
        leave_series(load, sample);
    if (sample->series < STATS_PATH_KINDS)
        sample->series = choose_series(load, reading);
    struct series *series = &load->series[sample->series];
    for (int i = 0; i < PATH_VALUES; i++) {
        /* A total that has fallen belongs to a new queue of the same path. */
        bool has_grown = i >= PATH_GAUGES && reading->values[i] >= sample->values[i];
        series->stats.values[i] += reading->values[i] - (has_grown ? sample->values[i] : 0);
        sample->values[i] = reading->values[i];
    }
    series->samples++;
    series->sampled_ns = load->context->now_ns;
    sample->sweep = load->sweep;
}

bool handler_load_next_queue(const struct commands *commands, struct queue_cursor *cursor,
                             struct handler_row *row)
{
    if (commands->next_login_queue(commands->auth, &cursor->step, row))
        return true;
    const struct request_queue *queue = request_queues_next(commands->requests, &cursor->queue);
    if (queue != NULL)
        *row = (struct handler_row){.subject = HANDLER_ROW_QUEUE,
                                    .kind = HANDLER_REQUEST,
                                    .path = request_queues_path(queue),
                                    .waiting = queue->waiting,
                                    .queued = queue->queued,
                                    .refused = queue->refused};
    return queue != NULL;
}

static void sample_queues(struct handler_load *load, const struct commands *commands)
{
    struct queue_cursor cursor = {0};
    struct handler_row row;
    while (handler_load_next_queue(commands, &cursor, &row)) {
        const struct reading reading = {
            .key = key_of_path(load, row.kind, row.path),
            .kind = row.kind,
            .path = row.path,
            .is_limited = true,
            .values = {[PATH_WAITING] = row.waiting,
                       [PATH_QUEUED] = row.queued,
                       [PATH_REFUSED] = row.refused},
        };
        record_reading(load, &reading);
    }
}

/* Returns how long the worker's requests have taken. Those that still run count too, or a long job
 * would look like an idle worker, and then like a burst. */
static uint64_t measure_busy_us(struct handler_load *load, const struct requests *requests,
                                const struct local_handler *worker)
{
    uint64_t number = local_handlers_number(worker), busy_us = worker->sum_us;
    const struct session *session = sessions_at(requests->env.sessions, worker->session);
    uint32_t running = worker->in_flight == 0 ? 0 : inflight_load(requests->table, session->id);
    const struct inflight *at = nullptr;
    if (running > 0 && running <= RUNNING_PER_WORKER && running <= load->running_left) {
        load->running_left -= running;
        at = inflight_first(requests->table, INFLIGHT_HANDLER, INFLIGHT_AT_SESSION, session->slot);
    }
    while (at != nullptr) {
        uint32_t next = at->ends[INFLIGHT_HANDLER].next;
        if (at->local_handler == number)
            busy_us += at->left * ((load->context->now_ns - at->handed_ns) / 1000);
        at = next == INFLIGHT_NONE ? nullptr : inflight_at(requests->table, next);
    }
    /* A request that was counted may have been handed back since, or be skipped this time. */
    uint32_t index = hashmap_get(&load->samples_by_key, hashmap_key_of_number(number));
    uint64_t before_us = index == HASHMAP_NONE ? 0 : load->samples[index].values[PATH_BUSY_US];
    return busy_us > before_us ? busy_us : before_us;
}

static void sample_worker(struct handler_load *load, const struct requests *requests,
                          const struct local_handler *worker)
{
    struct reading reading = {
        .key = hashmap_key_of_number(local_handlers_number(worker)),
        .kind = worker->kind,
        .path = local_handlers_path(worker),
        .is_limited = worker->concurrency > 0,
        .values = {[PATH_REQUESTS] = worker->ended,
                   [PATH_ERRORS] = worker->errors,
                   [PATH_BUSY_US] = measure_busy_us(load, requests, worker),
                   [PATH_REFUSED] = worker->refused},
    };
    bool is_connected =
        sessions_state(sessions_at(requests->env.sessions, worker->session)) == SESSION_ACTIVE;
    reading.values[PATH_WORKERS] = is_connected;
    reading.values[PATH_SILENT] = is_connected && worker->is_silent;
    if (is_connected && !worker->is_silent) {
        reading.values[PATH_UNLIMITED] = worker->concurrency == 0;
        reading.values[PATH_CONCURRENCY] = worker->concurrency;
        reading.values[PATH_BUSY] = (uint64_t)worker->in_flight + worker->reserved;
    }
    record_reading(load, &reading);
}

static void continue_sweep(struct handler_load *load, const struct requests *requests)
{
    load->running_left = RUNNING_PER_CALL;
    for (int32_t budget = SAMPLES_PER_CALL * SKIPS_PER_SAMPLE; budget > 0;) {
        load->swept = local_handlers_next(requests->local_handlers, load->swept);
        if (load->swept == NULL) {
            load->sweep++;
            return;
        }
        bool is_worker = handler_load_is_worker(load->swept->kind);
        if (is_worker)
            sample_worker(load, requests, load->swept);
        budget -= is_worker ? SKIPS_PER_SAMPLE : 1;
    }
}

/* Removes the samples that the last complete sweep did not find. */
static void prune_samples(struct handler_load *load)
{
    for (uint32_t budget = 2 * SAMPLES_PER_CALL; budget > 0; budget--) {
        if (load->next_to_check >= load->count) {
            load->next_to_check = 0;
            return;
        }
        struct sample *sample = &load->samples[load->next_to_check];
        if (sample->sweep + 1 >= load->sweep) {
            load->next_to_check++;
            continue;
        }
        leave_series(load, sample);
        hashmap_remove(&load->samples_by_key, sample->key);
        if (load->next_to_check < --load->count) {
            *sample = load->samples[load->count];
            *hashmap_slot(&load->samples_by_key, sample->key) = load->next_to_check;
        }
    }
}

static void prune_series(struct handler_load *load)
{
    for (uint32_t i = STATS_PATH_KINDS; i < SERIES_MAX; i++) {
        struct series *series = &load->series[i];
        if (series->stats.kind == 0 || series->samples > 0 ||
            load->context->now_ns - series->sampled_ns < SERIES_KEEP_MS * MS_NS)
            continue;
        struct span path = span_of(series->stats.path, series->stats.path_bytes);
        hashmap_remove(&load->series_by_path, key_of_path(load, series->stats.kind, path));
        for (int value = PATH_GAUGES; value < PATH_VALUES; value++)
            load->ended[series->stats.kind - 1].values[value] += series->stats.values[value];
        *series = (struct series){0};
    }
}

static bool has_anything_to_sample(const struct commands *commands)
{
    struct handler_row row;
    return local_handlers_count(commands->requests->local_handlers) > 0 ||
           handler_load_next_queue(commands, &(struct queue_cursor){0}, &row);
}

void handler_load_report(struct commands *commands, struct mesh_stats *stats)
{
    const struct requests *requests = commands->requests;
    struct context *context = requests->env.context;
    if (commands->load == NULL && has_anything_to_sample(commands))
        commands->load = create_load(context);
    struct handler_load *self = commands->load;
    if (self == NULL)
        return;
    if (self->sampled_ns != context->now_ns) { /* the daemon asks once for each of its threads */
        self->sampled_ns = context->now_ns;
        sample_queues(self, commands);
        continue_sweep(self, requests);
        prune_samples(self);
        prune_series(self);
    }
    for (uint32_t i = 0; i < STATS_PATH_KINDS; i++)
        stats->other_paths[i] = self->series[i].stats;
    memcpy(stats->ended_paths, self->ended, sizeof self->ended);
    stats->paths_count = 0;
    for (uint32_t i = STATS_PATH_KINDS; i < SERIES_MAX; i++) {
        if (self->series[i].stats.kind != 0)
            stats->paths[stats->paths_count++] = self->series[i].stats;
    }
}
