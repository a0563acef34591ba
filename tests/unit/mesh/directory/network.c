/* network.c - see network.h. */
#include "tests/unit/mesh/directory/network.h"

#include "mesh/queue/scheduler.h"
#include "proto/kind.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

enum { NS_PER_MS = 1000000, SCRIPT_PATHS = 40 };

static void node_start(struct network *network, struct network_node *node)
{
    mesh_config_defaults(&node->config);
    node->config.cluster = "test";
    node->config.gossip.members_max = NETWORK_NODES_MAX;
    random_bytes(&network->random, node->config.random_seed, sizeof node->config.random_seed);
    node->context = (struct context){0};
    cr_assert(context_init(&node->context, &node->config));
    node->context.now_ns = network->now_ns;
    timer_wheel_init(node->context.deadlines, network->now_ns);
    node->ownership = directory_new(&node->context);
    cr_assert_not_null(node->ownership);
    node->is_alive = true;
}

static void node_stop(struct network_node *node)
{
    if (!node->is_alive)
        return;
    directory_destroy(&node->ownership);
    context_clear(&node->context);
    free(node->truth.sessions);
    free(node->truth.states);
    free(node->truth.handlers);
    node->truth = (struct network_truth){0};
    node->is_alive = false;
}

struct network *network_new(uint64_t seed)
{
    struct network *network = calloc(1, sizeof *network);
    cr_assert_not_null(network);
    uint8_t bytes[32] = {0};
    memcpy(bytes, &seed, sizeof seed);
    random_init(&network->random, bytes, 77);
    network->now_ns = 1000 * (uint64_t)NS_PER_MS;
    network->delay_ms_min = network->delay_ms_max = 1;
    network->gossip_ms = 500;
    return network;
}

void network_destroy(struct network **holder)
{
    struct network *network = *holder;
    for (uint32_t i = 0; i < network->count; i++)
        node_stop(&network->nodes[i]);
    while (network->frames != NULL) {
        struct network_frame *frame = network->frames;
        network->frames = frame->next;
        free(frame);
    }
    free(network);
    *holder = NULL;
}

uint32_t network_add(struct network *network)
{
    cr_assert_lt(network->count, NETWORK_NODES_MAX);
    node_start(network, &network->nodes[network->count]);
    return network->count++;
}

static uint32_t node_of_instance(const struct network *network, uint64_t instance)
{
    for (uint32_t i = 0; i < network->count; i++) {
        if (network->nodes[i].is_alive && network->nodes[i].context.instance == instance)
            return i;
    }
    return UINT32_MAX;
}

static void frame_add(struct network *network, const struct network_frame *original)
{
    size_t bytes = sizeof(struct network_frame) + original->size;
    struct network_frame *frame = malloc(bytes);
    cr_assert_not_null(frame);
    memcpy(frame, original, bytes);
    uint64_t spread = network->delay_ms_max - network->delay_ms_min + 1;
    uint64_t delay_ms = network->delay_ms_min + random_below(&network->random, spread);
    frame->at_ns = network->now_ns + delay_ms * NS_PER_MS;
    frame->next = NULL;
    struct network_frame **end = &network->frames;
    while (*end != NULL && (*end)->at_ns <= frame->at_ns)
        end = &(*end)->next;
    frame->next = *end;
    *end = frame;
}

static bool chance(struct network *network, uint32_t percent)
{
    return percent > 0 && random_below(&network->random, 100) < percent;
}

static void frame_send(struct network *network, uint32_t from, const struct mesh_output *output)
{
    struct network_node *node = &network->nodes[from];
    struct network_frame *frame = calloc(1, sizeof *frame + output->bytes);
    cr_assert_not_null(frame);
    frame->size = output->bytes;
    frame->from = from;
    scheduler_write(node->context.outbox, frame->bytes);
    const struct link *link = links_find(node->context.links, output->link);
    cr_assert_not_null(link);
    frame->to = node_of_instance(network, link->instance);
    frame->sender = node->context.instance;
    frame->receiver = link->instance;
    network->frames_sent++;
    network->bytes_sent += frame->size;
    bool is_lost = frame->to == UINT32_MAX || network->cut[from][frame->to] ||
                   chance(network, network->loss_percent);
    if (!is_lost) {
        frame_add(network, frame);
        if (chance(network, network->repeat_percent))
            frame_add(network, frame);
    }
    free(frame);
}

static void pull(struct network *network, uint32_t number)
{
    struct context *context = &network->nodes[number].context;
    struct mesh_output output;
    while (scheduler_next(context->outbox, &output)) {
        if (output.type == MESH_SEND)
            frame_send(network, number, &output);
    }
    arena_clear(&context->scratch);
}

static void frame_deliver(struct network *network, const struct network_frame *arrived)
{
    struct network_node *node = &network->nodes[arrived->to];
    if (!node->is_alive || node->context.instance != arrived->receiver)
        return;
    node->context.now_ns = network->now_ns;
    struct reader reader;
    reader_init(&reader, span_of(arrived->bytes, arrived->size));
    struct envelope envelope;
    cr_assert_eq(envelope_decode(&reader, CHANNEL_FORWARD, &envelope), ERROR_OK);
    struct message message;
    enum error error;
    while (message_next(&reader, &message, &error))
        cr_assert_eq(directory_receive(node->ownership, arrived->sender, &message), ERROR_OK);
    cr_assert_eq(error, ERROR_OK);
    pull(network, arrived->to);
}

void network_introduce(struct network *network, uint32_t from, uint32_t to)
{
    struct network_node *node = &network->nodes[from];
    uint64_t instance = network->nodes[to].context.instance;
    node->context.now_ns = network->now_ns;
    directory_member_joined(node->ownership, instance);
    struct link *link = links_of_instance(node->context.links, instance);
    if (link == NULL) {
        char address[32];
        snprintf(address, sizeof address, "host%u:1", (unsigned)to);
        link = links_open(node->context.links, span_text(address));
        cr_assert_not_null(link);
        links_open_forward(node->context.links, link, span_text(address));
        links_bind(node->context.links, link, instance);
    }
    if (!network->cut[from][to] && !link->forward_up) {
        cr_assert(links_up(node->context.links, link->number, CHANNEL_FORWARD));
        directory_link_up(node->ownership, instance);
    }
    pull(network, from);
}

void network_meet(struct network *network, uint32_t number)
{
    for (uint32_t i = 0; i < network->count; i++) {
        if (i == number || !network->nodes[i].is_alive)
            continue;
        network_introduce(network, number, i);
        network_introduce(network, i, number);
    }
}

static void others_lose(struct network *network, uint32_t number, bool is_gone)
{
    uint64_t instance = network->nodes[number].context.instance;
    for (uint32_t i = 0; i < network->count; i++) {
        struct network_node *node = &network->nodes[i];
        if (i == number || !node->is_alive)
            continue;
        node->context.now_ns = network->now_ns;
        struct link *link = links_of_instance(node->context.links, instance);
        if (link != NULL)
            links_close(node->context.links, link);
        if (is_gone)
            directory_member_gone(node->ownership, instance);
        else
            directory_member_failed(node->ownership, instance);
        pull(network, i);
    }
}

void network_kill(struct network *network, uint32_t number)
{
    others_lose(network, number, false);
    node_stop(&network->nodes[number]);
}

void network_restart(struct network *network, uint32_t number)
{
    if (network->nodes[number].is_alive)
        others_lose(network, number, true);
    node_stop(&network->nodes[number]);
    node_start(network, &network->nodes[number]);
}

static void gossip(struct network *network)
{
    for (uint32_t from = 0; from < network->count; from++) {
        for (uint32_t to = 0; to < network->count; to++) {
            struct network_node *node = &network->nodes[to];
            if (from == to || !network->nodes[from].is_alive || !node->is_alive ||
                network->cut[from][to] || chance(network, network->loss_percent))
                continue;
            node->context.now_ns = network->now_ns;
            directory_log_head(node->ownership, network->nodes[from].context.instance,
                               directory_log_version(network->nodes[from].ownership));
            pull(network, to);
        }
    }
}

static void tick(struct network *network, uint32_t number)
{
    struct network_node *node = &network->nodes[number];
    node->context.now_ns = network->now_ns;
    struct deadline *due;
    while ((due = timer_wheel_next_due(node->context.deadlines, network->now_ns)) != NULL)
        due->expire(due);
    pull(network, number);
}

void network_run(struct network *network, uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        network->now_ns += NS_PER_MS;
        while (network->frames != NULL && network->frames->at_ns <= network->now_ns) {
            struct network_frame *frame = network->frames;
            network->frames = frame->next;
            frame_deliver(network, frame);
            free(frame);
        }
        if (network->gossip_ms > 0 && network->now_ns / NS_PER_MS % network->gossip_ms == 0)
            gossip(network);
        for (uint32_t n = 0; n < network->count; n++) {
            if (network->nodes[n].is_alive)
                tick(network, n);
        }
    }
}

static struct network_node *acting(struct network *network, uint32_t number)
{
    struct network_node *node = &network->nodes[number];
    node->context.now_ns = network->now_ns;
    return node;
}

static void truth_add(struct network_truth *truth, struct session_id id)
{
    if (truth->sessions_count == truth->sessions_capacity) {
        truth->sessions_capacity = truth->sessions_capacity * 2 + 64;
        truth->sessions =
            realloc(truth->sessions, truth->sessions_capacity * sizeof truth->sessions[0]);
        truth->states = realloc(truth->states, truth->sessions_capacity);
        cr_assert(truth->sessions != NULL && truth->states != NULL);
    }
    truth->sessions[truth->sessions_count] = id;
    truth->states[truth->sessions_count++] = SESSION_ACTIVE;
}

struct session_id network_open(struct network *network, uint32_t number)
{
    struct network_node *node = acting(network, number);
    struct session_id id = {.instance = node->context.instance,
                            .serial = random_u64(&network->random)};
    cr_assert_eq(directory_session_opened(node->ownership, id), ERROR_OK);
    truth_add(&node->truth, id);
    return id;
}

void network_claim(struct network *network, uint32_t number, struct session_id session,
                   uint32_t epoch)
{
    struct network_node *node = acting(network, number);
    cr_assert_eq(directory_session_claimed(node->ownership, session, epoch), ERROR_OK);
    truth_add(&node->truth, session);
}

void network_close(struct network *network, uint32_t number, size_t session)
{
    struct network_node *node = acting(network, number);
    struct network_truth *truth = &node->truth;
    struct session_id id = truth->sessions[session];
    directory_session_closed(node->ownership, id);
    truth->sessions_count--;
    truth->sessions[session] = truth->sessions[truth->sessions_count];
    truth->states[session] = truth->states[truth->sessions_count];
    size_t kept = 0;
    for (size_t i = 0; i < truth->handlers_count; i++) {
        if (!session_id_equal(truth->handlers[i].session, id))
            truth->handlers[kept++] = truth->handlers[i];
    }
    truth->handlers_count = kept;
}

void network_change(struct network *network, uint32_t number, size_t session,
                    enum session_state state)
{
    struct network_node *node = acting(network, number);
    directory_session_changed(node->ownership, node->truth.sessions[session], state);
    node->truth.states[session] = (uint8_t)state;
}

void network_register(struct network *network, uint32_t number, size_t session,
                      enum handler_kind kind, const char *path)
{
    struct network_node *node = acting(network, number);
    struct network_truth *truth = &node->truth;
    struct session_id id = truth->sessions[session];
    enum error error =
        directory_handler_registered(node->ownership, kind, span_text(path), id, (struct span){0});
    bool is_there = false;
    for (size_t i = 0; i < truth->handlers_count; i++) {
        const struct network_handler *other = &truth->handlers[i];
        is_there |= session_id_equal(other->session, id) && other->kind == kind &&
                    strcmp(other->path, path) == 0;
    }
    cr_assert_eq(error, is_there ? ERROR_HANDLER_CONFLICT : ERROR_OK);
    if (is_there)
        return;
    if (truth->handlers_count == truth->handlers_capacity) {
        truth->handlers_capacity = truth->handlers_capacity * 2 + 64;
        truth->handlers =
            realloc(truth->handlers, truth->handlers_capacity * sizeof truth->handlers[0]);
        cr_assert_not_null(truth->handlers);
    }
    struct network_handler *handler = &truth->handlers[truth->handlers_count++];
    *handler = (struct network_handler){.session = id, .kind = kind};
    snprintf(handler->path, sizeof handler->path, "%s", path);
}

void network_unregister(struct network *network, uint32_t number, size_t handler)
{
    struct network_node *node = acting(network, number);
    struct network_truth *truth = &node->truth;
    struct network_handler gone = truth->handlers[handler];
    cr_assert_eq(directory_handler_unregistered(node->ownership, gone.kind, span_text(gone.path),
                                                gone.session),
                 ERROR_OK);
    truth->handlers[handler] = truth->handlers[--truth->handlers_count];
}

void network_act(struct network *network)
{
    uint32_t number = (uint32_t)random_below(&network->random, network->count);
    struct network_node *node = &network->nodes[number];
    if (!node->is_alive)
        return;
    size_t sessions = node->truth.sessions_count;
    uint64_t dice = random_below(&network->random, 10);
    if (sessions == 0 || dice < 3) {
        network_open(network, number);
        return;
    }
    size_t session = (size_t)random_below(&network->random, sessions);
    if (dice < 5) {
        network_close(network, number, session);
    } else if (dice < 7) {
        network_change(network, number, session, dice == 5 ? SESSION_DISCONNECTED : SESSION_ACTIVE);
    } else if (dice < 9 || node->truth.handlers_count == 0) {
        static const char *const ends[] = {"", "/b", "/b/c", "-longer"};
        char path[32];
        uint64_t form = random_below(&network->random, SCRIPT_PATHS);
        snprintf(path, sizeof path, "p%u%s", (unsigned)(form / 4), ends[form % 4]);
        network_register(network, number, session, (enum handler_kind)(1 + form % 3), path);
    } else {
        network_unregister(network, number,
                           (size_t)random_below(&network->random, node->truth.handlers_count));
    }
}

static void check_sessions(struct network_node *viewer, const struct network_node *host)
{
    for (size_t i = 0; i < host->truth.sessions_count; i++) {
        bool is_host_down;
        uint64_t found =
            directory_find_session(viewer->ownership, host->truth.sessions[i], &is_host_down);
        cr_assert_eq(found, host->context.instance, "session %zu is not where it lives", i);
        cr_assert(!is_host_down);
    }
}

static void check_handlers(const struct network *network, const struct network_node *viewer)
{
    uint64_t cursor = 0;
    enum handler_kind kind;
    struct handler_entry entry;
    size_t seen = 0;
    while (directory_next_handler(viewer->ownership, &cursor, &kind, &entry)) {
        uint32_t number = node_of_instance(network, entry.instance);
        cr_assert_neq(number, UINT32_MAX, "a ghost's handler");
        const struct network_truth *truth = &network->nodes[number].truth;
        bool is_there = false;
        for (size_t i = 0; i < truth->handlers_count; i++)
            is_there |= session_id_equal(truth->handlers[i].session, entry.session) &&
                        truth->handlers[i].kind == kind &&
                        span_equal(span_text(truth->handlers[i].path), entry.path);
        cr_assert(is_there, "a registration that its owner does not have");
        for (size_t i = 0; i < truth->sessions_count; i++) {
            if (session_id_equal(truth->sessions[i], entry.session))
                cr_assert_eq(entry.state, truth->states[i]);
        }
        seen++;
    }
    cr_assert_eq(seen, directory_handler_count(viewer->ownership));
}

void network_check(struct network *network, uint32_t number)
{
    struct network_node *viewer = &network->nodes[number];
    size_t sessions = 0;
    size_t handlers = 0;
    directory_check(viewer->ownership);
    for (uint32_t i = 0; i < network->count; i++) {
        const struct network_node *host = &network->nodes[i];
        if (!host->is_alive)
            continue;
        sessions += host->truth.sessions_count;
        handlers += host->truth.handlers_count;
        check_sessions(viewer, host);
    }
    cr_assert_eq(directory_session_count(viewer->ownership), sessions,
                 "node %u: %u sessions, not %zu", (unsigned)number,
                 (unsigned)directory_session_count(viewer->ownership), sessions);
    cr_assert_eq(directory_handler_count(viewer->ownership), handlers);
    check_handlers(network, viewer);
}

void network_check_all(struct network *network)
{
    bool is_first = true;
    uint64_t hash = 0;
    for (uint32_t i = 0; i < network->count; i++) {
        if (!network->nodes[i].is_alive)
            continue;
        network_check(network, i);
        uint64_t here = directory_content_hash(network->nodes[i].ownership);
        cr_assert(is_first || here == hash, "equal directories must have equal hashes");
        is_first = false;
        hash = here;
    }
}

uint64_t network_counter(const struct network *network, uint32_t node, enum counter counter)
{
    return network->nodes[node].context.counters[counter];
}
