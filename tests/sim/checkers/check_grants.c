#include "tests/sim/checkers/check_grants.h"

/* Acknowledgements are observed as they leave the node, together with its view of the members. Each
 * publication carries the time at which its client sent it. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/command.h"
#include "proto/grant.h"
#include "proto/topic.h"
#include "tests/sim/workloads/movers.h"

enum { CAPACITY_FIRST = 64, BODY_BYTES = 256, RECENT_WRITES = 6 };

/* Numbers within MATTER_GRANTS; those of writes follow. */
enum { NUMBER_IGNORED, NUMBER_LISTING, NUMBER_FIRST_WRITE };

/* The value of a publication. */
struct publication {
    uint64_t at_ns, node, losses;
};

static const char *const principals[CHECK_GRANTS_USERS] = {"0", "1", "2"};
static const char *const names[CHECK_GRANTS_CHANNELS] = {"0", "1", "2", "3"};
static const char *const paths[CHECK_GRANTS_CHANNELS] = {"ch/0", "ch/1", "ch/2", "ch/3"};

static uint32_t user_of(uint32_t client)
{
    return client % CHECK_GRANTS_USERS;
}

static void *grow(void *items, uint32_t count, uint32_t *capacity, size_t item_bytes)
{
    if (count < *capacity)
        return items;
    *capacity = *capacity == 0 ? CAPACITY_FIRST : 2 * *capacity;
    items = realloc(items, *capacity * item_bytes);
    require(items != NULL);
    return items;
}

static void say(struct check_grants *check, struct world *world, uint32_t client, enum kind kind,
                uint32_t number, const struct schema *schema, const void *fields, struct span body)
{
    if (check->clients->all[client].state == CLIENT_OPEN)
        sim_clients_say(check->clients, world, client, kind,
                        sim_clients_correlation(MATTER_GRANTS, number), schema, fields, body);
}

static void send_write(struct check_grants *check, struct world *world, uint32_t observer,
                       struct grant_write write)
{
    const struct command command = {.verb = COMMAND_SET_GRANTS};
    uint8_t values[BODY_BYTES], lists[BODY_BYTES], body[BODY_BYTES];
    struct writer writer;
    writer_init(&writer, values, BODY_BYTES);
    for (uint32_t i = 0; i < CHECK_GRANTS_CHANNELS; i++)
        if ((write.channels >> i & 1) != 0)
            schema_group_encode(&grant_value_schema, &(struct grant_value){span_text(names[i])},
                                &writer);
    const struct grant_list list = {span_text("channel"),
                                    span_of(values, BODY_BYTES - writer.left)};
    writer_init(&writer, lists, BODY_BYTES);
    schema_group_encode(&grant_list_schema, &list, &writer);
    const struct grant_record record = {span_text(principals[write.user]), write.revision,
                                        span_of(lists, BODY_BYTES - writer.left)};
    writer_init(&writer, body, BODY_BYTES);
    schema_group_encode(&grant_record_schema, &record, &writer);
    write.node = check->clients->all[observer].node;
    write.life = check->clients->all[observer].life;
    write.losses = world->losses;
    check->writes = grow(check->writes, check->writes_count, &check->writes_capacity, sizeof write);
    check->writes[check->writes_count++] = write;
    world_note(world, "client %u writes revision %u of user %u: channels %x", observer,
               write.revision, write.user, write.channels);
    say(check, world, observer, KIND_COMMAND, NUMBER_FIRST_WRITE + check->writes_count - 1,
        &command_schema, &command, span_of(body, BODY_BYTES - writer.left));
}

void check_grants_write(struct check_grants *check, struct world *world, uint32_t observer,
                        uint32_t user, uint8_t channels)
{
    send_write(check, world, observer,
               (struct grant_write){
                   .user = user, .revision = ++check->newest[user], .channels = channels});
}

void check_grants_repeat(struct check_grants *check, struct world *world, uint32_t observer)
{
    uint32_t back = 1 + movers_draw(world, RECENT_WRITES);
    if (back <= check->writes_count)
        send_write(check, world, observer, check->writes[check->writes_count - back]);
}

void check_grants_publish(struct check_grants *check, struct world *world, uint32_t observer,
                          uint32_t channel)
{
    const struct topic_set set = {.path = span_text(paths[channel]),
                                  .type = VALUE_BINARY,
                                  .mode = channel % 2 == 0 ? TOPIC_SET_MESSAGE : TOPIC_SET_ANY};
    uint8_t body[sizeof(struct publication)];
    struct writer writer;
    writer_init(&writer, body, sizeof body);
    writer_u64(&writer, world->now_ns);
    writer_u64(&writer, check->clients->all[observer].node);
    writer_u64(&writer, world->losses);
    say(check, world, observer, KIND_SET, NUMBER_IGNORED, &topic_set_schema, &set,
        span_of(body, sizeof body));
}

void check_grants_subscribe(struct check_grants *check, struct world *world, uint32_t client)
{
    bool is_wildcard = (client + check->clients->all[client].visit) % 3 == 0;
    for (uint32_t i = 0; i < (is_wildcard ? 1 : CHECK_GRANTS_CHANNELS); i++) {
        const struct subscription subscription = {.selector =
                                                      span_text(is_wildcard ? "ch/+" : paths[i])};
        say(check, world, client, KIND_SUBSCRIBE, NUMBER_IGNORED, &subscription_schema,
            &subscription, (struct span){0});
    }
}

/* ---- floors ----------------------------------------------------------------------------------*/

static struct grant_floor *add_floor(struct check_grants *check, const struct world *world,
                                     uint32_t node, uint32_t user, uint32_t revision)
{
    check->floors =
        grow(check->floors, check->floors_count, &check->floors_capacity, sizeof *check->floors);
    check->floors[check->floors_count++] =
        (struct grant_floor){.node = node,
                             .life = node == UINT32_MAX ? 0 : world->nodes[node].life,
                             .user = user,
                             .revision = revision,
                             .since_ns = world->now_ns,
                             .losses = world->losses};
    return &check->floors[check->floors_count - 1];
}

/* Returns the highest floor that was set on that life of a node before a publication; 0: none. */
static uint32_t floor_of(const struct check_grants *check, uint32_t node, uint32_t life,
                         uint32_t user, struct publication published)
{
    uint32_t revision = 0;
    for (uint32_t i = 0; i < check->floors_count; i++) {
        const struct grant_floor *floor = &check->floors[i];
        if (floor->publishers != 0 && (floor->losses != published.losses || published.node >= 64 ||
                                       (floor->publishers >> published.node & 1) == 0))
            continue;
        if (floor->user == user && floor->since_ns < published.at_ns &&
            floor->revision > revision &&
            (floor->node == UINT32_MAX || (floor->node == node && floor->life == life)))
            revision = floor->revision;
    }
    return revision;
}

void check_grants_cover_all(struct check_grants *check, bool covers_all)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < check->floors_count; i++)
        if (check->floors[i].node != UINT32_MAX)
            check->floors[kept++] = check->floors[i];
    check->floors_count = kept;
    check->covers_all = covers_all;
}

static bool is_connected(const struct world *world, uint32_t node, uint32_t to)
{
    const struct view *view = views_at(world->views, to, node);
    return node == to || (world_is_running(world, node) && world->nodes[node].is_ready &&
                          view->instance == world->nodes[node].instance &&
                          (view->state == VIEW_ALIVE || view->state == VIEW_SUSPECT));
}

static void add_floors(struct check_grants *check, const struct world *world,
                       const struct grant_write *write, uint32_t revision)
{
    uint64_t confirming = 0;
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (!is_connected(world, node, write->node))
            continue;
        add_floor(check, world, node, write->user, revision);
        confirming |= node < 64 ? UINT64_C(1) << node : 0;
    }
    for (uint32_t node = 0; node < world->nodes_count; node++)
        if (confirming != 0 && world->nodes[node].is_ready &&
            !is_connected(world, node, write->node))
            add_floor(check, world, node, write->user, revision)->publishers = confirming;
    if (check->covers_all)
        add_floor(check, world, UINT32_MAX, write->user, revision);
}

static const struct grant_write *write_of(const struct check_grants *check,
                                          const struct message *message, struct result *result)
{
    uint32_t number = (uint32_t)message->correlation - NUMBER_FIRST_WRITE;
    if (message->kind != KIND_RESULT || sim_clients_matter(message->correlation) != MATTER_GRANTS ||
        number >= check->writes_count ||
        schema_decode(&result_schema, message->fields, result) != ERROR_OK)
        return NULL;
    return &check->writes[number];
}

static void on_client(void *state, struct world *world, uint32_t connection,
                      const struct message *message)
{
    struct check_grants *check = state;
    struct result result;
    struct grant_record stale;
    struct span rows = message->body;
    enum error error;
    const struct grant_write *write = write_of(check, message, &result);
    (void)connection;
    if (write == NULL || result.code == ERROR_OUTCOME_UNKNOWN ||
        result.code == ERROR_CLUSTER_REPARTITION || result.code == ERROR_CLUSTER_ROUTING)
        return;
    bool is_stale = schema_group_next(&grant_record_schema, &rows, &stale, &error);
    if (result.code != ERROR_OK || result.applied != !is_stale ||
        (is_stale &&
         (stale.revision <= write->revision || stale.revision > check->newest[write->user]))) {
        fail_unless_forged(check->faults, world, "grants", "revision %u of user %u: %s, %u applied",
                           write->revision, write->user, error_name(result.code), result.applied);
        return;
    }
    uint32_t revision = is_stale ? (uint32_t)stale.revision : write->revision;
    world_note(world, "node %u acknowledges revision %u of user %u", write->node, revision,
               write->user);
    add_floors(check, world, write, revision);
    if (revision >= check->acknowledged[write->user]) {
        check->acknowledged[write->user] = revision;
        check->losses[write->user] = write->losses;
    }
}

static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    struct check_grants *check = state;
    for (uint32_t user = 0; notice->code == NOTICE_GRANTS_RESUMED && user < CHECK_GRANTS_USERS;
         user++)
        if (check->losses[user] == world->losses)
            add_floor(check, world, node, user, check->acknowledged[user]);
}

/* ---- what clients receive --------------------------------------------------------------------*/

/* Returns the channels that any revision from `lowest` to `highest` grants. */
static unsigned channels_of(const struct check_grants *check, uint32_t user, uint32_t lowest,
                            uint32_t highest)
{
    unsigned channels = 0;
    for (uint32_t i = 0; i < check->writes_count; i++) {
        const struct grant_write *write = &check->writes[i];
        if (write->user == user && write->revision >= lowest && write->revision <= highest)
            channels |= write->channels;
    }
    return channels;
}

static void update_received(struct check_grants *check, struct world *world, uint32_t client,
                            const struct message *message)
{
    const struct sim_client *record = &check->clients->all[client];
    struct topic_update update;
    struct reader reader;
    uint32_t channel = 0, user = user_of(client);
    if (schema_decode(&topic_update_schema, message->fields, &update) != ERROR_OK)
        update.path = (struct span){0};
    while (channel < CHECK_GRANTS_CHANNELS && !span_equal(update.path, span_text(paths[channel])))
        channel++;
    reader_init(&reader, message->body);
    struct publication published = {.at_ns = reader_u64(&reader)};
    published.node = reader_u64(&reader);
    published.losses = reader_u64(&reader);
    uint32_t floor = floor_of(check, record->node, record->life, user, published);
    if ((channels_of(check, user, floor, UINT32_MAX) >> channel & 1) == 0)
        fail_unless_forged(check->faults, world, "grants",
                           "client %u receives channel %u at node %u, published at %.3f s, after "
                           "revision %u of user %u revoked it",
                           client, channel, record->node, (double)published.at_ns / 1e9, floor,
                           user);
    if (published.at_ns > check->received_ns[client])
        check->received_ns[client] = published.at_ns;
}

static void listing_received(struct check_grants *check, uint32_t observer, struct span rows)
{
    struct grant_record record;
    struct grant_list list;
    struct grant_value item;
    enum error error;
    check->listings_open -= check->listings_open > 0;
    while (schema_group_next(&grant_record_schema, &rows, &record, &error)) {
        struct grant_listed listed = {.revision = (uint32_t)record.revision};
        while (schema_group_next(&grant_list_schema, &record.grants, &list, &error))
            while (schema_group_next(&grant_value_schema, &list.values, &item, &error))
                for (uint32_t i = 0; i < CHECK_GRANTS_CHANNELS; i++)
                    listed.channels |= (uint8_t)(span_equal(item.value, span_text(names[i])) << i);
        for (uint32_t user = 0; user < CHECK_GRANTS_USERS; user++)
            if (span_equal(record.principal, span_text(principals[user])))
                check->listed[observer][user] = listed;
    }
}

/* Publishes at once to the channels that a write has revoked, each through a random node. */
static void publish_revoked(struct check_grants *check, struct world *world,
                            const struct grant_write *write)
{
    for (uint32_t channel = 0; channel < CHECK_GRANTS_CHANNELS; channel++)
        if ((write->channels >> channel & 1) == 0)
            check_grants_publish(check, world, movers_draw(world, check->clients->observers),
                                 channel);
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_grants *check = state;
    struct result result;
    const struct grant_write *write = write_of(check, message, &result);
    if (write != NULL && result.code == ERROR_OK)
        publish_revoked(check, world, write);
    else if (message->kind == KIND_UPDATE)
        update_received(check, world, client, message);
    else if (message->correlation == sim_clients_correlation(MATTER_GRANTS, NUMBER_LISTING))
        listing_received(check, client, message->body);
}

static void on_hello(void *state, struct world *world, uint32_t client, struct client_hello *hello)
{
    const struct check_grants *check = state;
    (void)world;
    if (client >= check->clients->observers)
        hello->principal = span_text(principals[user_of(client)]);
}

static void on_open(void *state, struct world *world, uint32_t client)
{
    struct check_grants *check = state;
    if (client >= check->clients->observers)
        check_grants_subscribe(check, world, client);
}

/* ---- convergence -----------------------------------------------------------------------------*/

void check_grants_list(struct check_grants *check, struct world *world)
{
    const struct command command = {.verb = COMMAND_GRANTS};
    memset(check->listed, 0, check->clients->observers * sizeof *check->listed);
    check->listings_open = 0;
    for (uint32_t observer = 0; observer < check->clients->observers; observer++) {
        if (!sim_clients_is_present(check->clients, world, observer))
            continue;
        check->listings_open++;
        say(check, world, observer, KIND_COMMAND, NUMBER_LISTING, &command_schema, &command,
            (struct span){0});
    }
}

const char *check_grants_difference(const struct check_grants *check, const struct world *world)
{
    const struct grant_listed *first = NULL;
    const struct publication any = {.at_ns = UINT64_MAX, .node = UINT64_MAX};
    if (check->listings_open > 0)
        return "a listing has no result";
    for (uint32_t observer = 0; observer < check->clients->observers; observer++) {
        const struct sim_client *record = &check->clients->all[observer];
        const struct grant_listed *listed = check->listed[observer];
        if (!sim_clients_is_present(check->clients, world, observer))
            continue;
        first = first == NULL ? listed : first;
        for (uint32_t user = 0; user < CHECK_GRANTS_USERS; user++) {
            uint32_t revision = listed[user].revision;
            if (revision != first[user].revision)
                return "nodes have different revisions";
            if (revision < floor_of(check, record->node, record->life, user, any))
                return "a node has a lower revision than was acknowledged";
            if (listed[user].channels != channels_of(check, user, revision, revision))
                return "a record has other channels than were written";
        }
    }
    return NULL;
}

void check_grants_init(struct check_grants *check, struct world *world, const struct faults *faults,
                       struct sim_clients *clients)
{
    *check = (struct check_grants){.faults = faults,
                                   .clients = clients,
                                   .listed = calloc(clients->observers, sizeof *check->listed),
                                   .received_ns = calloc(clients->count, sizeof(uint64_t))};
    require(check->listed != NULL && check->received_ns != NULL);
    if (world->subject != SUBJECT_GRANTS)
        return;
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check,
                                                            .on_hello = on_hello,
                                                            .on_heard = on_heard,
                                                            .on_open = on_open});
    world_watch(world, (struct world_watcher){
                           .state = check, .on_notice = on_notice, .on_client = on_client});
}

void check_grants_clear(struct check_grants *check)
{
    free(check->writes);
    free(check->floors);
    free(check->listed);
    free(check->received_ns);
}
