#include "tests/sim/checkers/devices/check_control.h"

/* A command writes one register of a session: a property, a role, the conflation switch, or whether
 * it is closed. The final value must come from the last write that was reported as done, or from
 * one that may have followed it. There are many registers, so that a later write seldom hides a
 * lost one. The checker knows values only from listings, and inspects the nodes for its waivers. */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "proto/command.h"
#include "proto/durable.h"
#include "tests/sim/checkers/devices/checks.h"
#include "tests/sim/checkers/devices/inspect.h"
#include "tests/sim/checkers/devices/losses.h"
#include "tests/sim/checkers/listings.h"

enum {
    REGISTER_ROLES = 48, /* properties come before */
    REGISTER_UNCONFLATED = REGISTER_ROLES + 12,
    REGISTER_CLOSED,
    REGISTERS,
    LISTING = REGISTERS,
    TIMEOUT_MS = 6000,
    HINT_WINDOW_MS_MIN = 60000,  /* with --outlast */
    LATE_MS = TIMEOUT_MS + 1500, /* a command without a result may take effect this late (I34) */
};

struct order {
    struct session_id session; /* none: by filter */
    const char *principal;     /* by filter; NULL: all named sessions */
    uint32_t target, value;    /* the register, or LISTING */
    uint32_t node;
    uint64_t sent_ns;
    uint64_t over_ns; /* it takes no effect after this time */
    bool is_done;     /* it was reported as applied to every session that it addresses */
};

struct sighting {
    struct session_id id;
    char principal[8];
    uint64_t first_ns;
    uint64_t orphaned_ns;           /* when a process that hosted it last ended */
    uint32_t orphaned_at;           /* the node of that process */
    uint8_t key[DURABLE_KEY_BYTES]; /* its name there */
    uint64_t ended_ns;              /* when a copy of it last ended, other than by moving */
    uint64_t relisted_ns;           /* when a listing first had it after that */
    uint64_t replaced_ns;           /* when a fresh login last ended a copy of it */
    uint32_t listing;               /* the last one that had it */
    uint32_t values[REGISTERS];
    /* when the latest change lost its last copy with a process, or found no copy to apply to */
    uint64_t destroyed_ns[REGISTERS];
};

struct control {
    struct order *orders; /* [number - 1] */
    struct sighting *sessions;
    uint32_t orders_count, sessions_count;
    uint32_t final_listing;
};

/* Raises each register's stamp to that of the latest change in the node's copies of the session. A
 * file's copy does not count, because it gives way to a running one. */
static void read_stamps(const struct mesh *mesh, struct session_id id, uint64_t stamps[REGISTERS])
{
    struct inspect_session session;
    struct reader reader;
    stamps[REGISTER_CLOSED] |= inspect_has_tombstone(mesh, id);
    for (uint32_t cursor = 0; inspect_next_session(mesh, &cursor, &session);) {
        if (!session_id_equal(session.id, id) || session.is_released || session.is_from_file)
            continue;
        for (reader_init(&reader, inspect_overrides(mesh, &session));
             reader.left > 0 && !reader.is_bad;) {
            uint64_t stamp = reader_u64(&reader);
            (void)reader_span(&reader, 3); /* the key alone identifies the register */
            struct span key = reader_span(&reader, reader_u8(&reader));
            uint32_t target = key.bytes == 0 ? REGISTER_UNCONFLATED : 0;
            for (size_t i = 1; i < key.bytes; i++)
                target = 10 * target + (uint32_t)(key.data[i] - '0');
            if (target < REGISTERS && stamp > stamps[target])
                stamps[target] = stamp;
        }
    }
}

static void on_ending(void *state, struct world *world, uint32_t ending)
{
    const struct control *control = state;
    for (uint32_t i = 0; i < control->sessions_count; i++) {
        struct sighting *session = &control->sessions[i];
        uint64_t own[REGISTERS] = {0}, others[REGISTERS] = {0};
        for (uint32_t node = 0; node < world->nodes_count; node++)
            if (world->nodes[node].core != NULL)
                read_stamps(core_mesh(world->nodes[node].core), session->id,
                            node == ending ? own : others);
        for (uint32_t target = 0; target < REGISTERS; target++)
            if (own[target] > others[target])
                session->destroyed_ns[target] = world->now_ns;
        struct inspect_session copy;
        for (uint32_t at = 0;
             inspect_next_session(core_mesh(world->nodes[ending].core), &at, &copy);)
            if (copy.is_hosted && session_id_equal(copy.id, session->id)) {
                session->orphaned_ns = world->now_ns;
                session->orphaned_at = ending;
                memcpy(session->key, copy.key.data, sizeof session->key);
            }
    }
}

static void on_notice(void *state, struct world *world, uint32_t, const struct mesh_notice *notice)
{
    struct control *control = state;
    if (notice->code != NOTICE_SESSION_CLOSED || span_equal(notice->texts[0], span_text("moved")))
        return;
    for (uint32_t i = 0; i < control->sessions_count; i++) {
        if (control->sessions[i].id.serial != notice->values[1])
            continue;
        control->sessions[i].ended_ns = world->now_ns;
        if (span_equal(notice->texts[0], span_text("replaced")))
            control->sessions[i].replaced_ns = world->now_ns;
    }
}

void check_control_init(struct fleet *fleet)
{
    if (!fleet->world->has_controllers)
        return;
    fleet->control = calloc(1, sizeof *fleet->control);
    require(fleet->control != NULL);
    world_watch(fleet->world, (struct world_watcher){.state = fleet->control,
                                                     .on_notice = on_notice,
                                                     .on_ending = on_ending});
}

void check_control_clear(struct fleet *fleet)
{
    if (fleet->control == NULL)
        return;
    free(fleet->control->orders);
    free(fleet->control->sessions);
    free(fleet->control);
}

/* Returns the array with space for one more item. It doubles at each power of two. */
static void *grow(void *items, size_t count, size_t bytes)
{
    if ((count & (count - 1)) != 0)
        return items;
    void *grown = realloc(items, (2 * count + 1) * bytes);
    require(grown != NULL);
    return grown;
}

/* ---- commands --------------------------------------------------------------------------------*/

static bool addresses(const struct order *order, const struct sighting *session)
{
    if (!session_id_is_none(order->session))
        return session_id_equal(order->session, session->id);
    return order->principal == NULL || strcmp(order->principal, session->principal) == 0;
}

/* Returns whether a member has a copy, or a node that was declared dead after it had listed one.
 * Nothing lists the replica of a host that has ended. */
static bool is_within_reach(const struct fleet *fleet, uint32_t by, const struct sighting *sighting)
{
    const struct world *world = fleet->world;
    const struct session_id id = sighting->id;
    bool may_be_listed =
        world_is_running(world, by) && sighting->orphaned_ns < fleet->incidents.period_ns;
    struct inspect_session session;
    for (uint32_t of = 0; of < world->nodes_count; of++) {
        const struct world_node *n = &world->nodes[of];
        const struct view *view = views_at(world->views, by, of);
        if (n->core == NULL ||
            (by != of && (view->instance != n->instance || view->state == VIEW_LEFT)))
            continue;
        for (uint32_t cursor = 0; inspect_next_session(core_mesh(n->core), &cursor, &session);)
            if (session_id_equal(session.id, id) &&
                (by == of || view->state != VIEW_DEAD ||
                 (may_be_listed &&
                  inspect_knows_session(core_mesh(world->nodes[by].core), session.key, id))))
                return true;
    }
    return false;
}

/* Returns whether the session's host is down, and the caller's node has its listing. The host may
 * bring the session back from its file, so a complete result must have reached another copy. */
static bool awaits_restart(const struct world *world, uint32_t by, const struct sighting *session)
{
    return session->orphaned_ns != 0 && session->ended_ns == 0 &&
           world->nodes[session->orphaned_at].core == NULL && world_is_running(world, by) &&
           world->now_ns - session->orphaned_ns < HINT_WINDOW_MS_MIN * MS_NS &&
           inspect_knows_session(core_mesh(world->nodes[by].core),
                                 span_of(session->key, sizeof session->key), session->id);
}

/* A filter cannot match a session that no member has listed, such as one from another side. */
static void note_unreached(struct fleet *fleet, const struct order *order)
{
    if (order->target == LISTING || !session_id_is_none(order->session) ||
        fleet->incidents.disturbed_ns < order->sent_ns)
        return;
    for (uint32_t i = 0; i < fleet->control->sessions_count; i++) {
        struct sighting *session = &fleet->control->sessions[i];
        if (addresses(order, session) && !is_within_reach(fleet, order->node, session) &&
            !awaits_restart(fleet->world, order->node, session))
            session->destroyed_ns[order->target] = fleet->world->now_ns;
    }
}

/* Sets the verb and its arguments, and returns the body. */
static struct span encode_write(const struct order *order, struct command *command,
                                uint8_t room[64])
{
    char key[16], value[16];
    struct writer writer;
    writer_init(&writer, room, 64);
    snprintf(key, sizeof key, "r%" PRIu32, order->target);
    snprintf(value, sizeof value, "%" PRIu32, order->value);
    if (order->target < REGISTER_ROLES) {
        command->verb = COMMAND_SET_PROPERTIES;
        schema_group_encode(&property_schema,
                            &(struct property){.key = span_text(key),
                                               .value = span_text(order->value == 0 ? "" : value),
                                               .is_absent = order->value == 0},
                            &writer);
        return span_of(room, 64 - writer.left);
    }
    if (order->target < REGISTER_UNCONFLATED) {
        command->verb = COMMAND_CHANGE_ROLES;
        schema_group_encode(&role_schema, &(struct role){span_text(key)}, &writer);
        *(order->value != 0 ? &command->add_roles : &command->remove_roles) =
            span_of(room, 64 - writer.left);
    } else {
        command->verb = order->target == REGISTER_CLOSED ? COMMAND_CLOSE : COMMAND_SET_CONFLATED;
        command->is_conflated = order->value == 0;
    }
    return (struct span){0};
}

/* Sends the command through an observer, even one whose node is impaired. */
static void send_order(struct fleet *fleet, struct order order)
{
    struct control *control = fleet->control;
    struct command command = {
        .verb = COMMAND_LIST_SESSIONS, .session = order.session, .timeout_ms = TIMEOUT_MS};
    char filter[48] = "has $Name";
    uint8_t room[64];
    uint32_t nodes = fleet->world->nodes_count, observer = fleet_draw(fleet, nodes);
    for (uint32_t i = 0; i < nodes && fleet->clients->all[observer].state != CLIENT_OPEN; i++)
        observer = (observer + 1) % nodes;
    struct span body =
        order.target == LISTING ? span_of(NULL, 0) : encode_write(&order, &command, room);
    if (order.principal != NULL)
        snprintf(filter, sizeof filter, "$Principal is '%s'", order.principal);
    if (session_id_is_none(order.session)) {
        command.filter = span_text(filter);
        command.expect_max = fleet_chance(fleet, 20) ? 100 : 0;
    }
    command.keys = span_text("$Principal,$Roles,*U");
    order.sent_ns = fleet->world->now_ns;
    order.over_ns = UINT64_MAX;
    order.node = observer;
    note_unreached(fleet, &order);
    control->orders = grow(control->orders, control->orders_count, sizeof order);
    control->orders[control->orders_count++] = order;
    world_note(fleet->world, "c%u at n%u sets r%u of %016" PRIx64 " (%s) to %u, expecting %u",
               control->orders_count, observer, order.target, order.session.serial, filter,
               order.value, command.expect_max);
    fleet_ask(fleet, observer, KIND_COMMAND,
              QUESTION_CONTROL << QUESTION_SHIFT | control->orders_count, &command_schema, &command,
              body);
}

static struct session_id newest_session(const struct control *control, const char *principal)
{
    for (uint32_t i = control->sessions_count; i > 0; i--)
        if (strcmp(control->sessions[i - 1].principal, principal) == 0)
            return control->sessions[i - 1].id;
    return (struct session_id){0};
}

void check_control_act(struct fleet *fleet, const struct device *device, uint32_t percent)
{
    if (fleet->control == NULL || !fleet_chance(fleet, percent))
        return;
    if (fleet_chance(fleet, 15)) {
        send_order(fleet, (struct order){.target = LISTING});
        return;
    }
    struct order order = {.principal = device->principal,
                          .target = fleet_draw(fleet, REGISTER_CLOSED),
                          .value = fleet_chance(fleet, 70)};
    if (order.target < REGISTER_ROLES)
        order.value *= fleet->control->orders_count + 1;
    if (device->is_twin && fleet_chance(fleet, 15))
        order =
            (struct order){.principal = device->principal, .target = REGISTER_CLOSED, .value = 1};
    else if (fleet_chance(fleet, 30))
        order.principal = NULL;
    if (fleet_chance(fleet, 60))
        order.session = newest_session(fleet->control, device->principal);
    send_order(fleet, order);
}

bool check_control_may_have_labeled(const struct fleet *fleet, const struct device *device)
{
    for (uint32_t i = 0; fleet->control != nullptr && i < fleet->control->orders_count; i++) {
        const struct order *order = &fleet->control->orders[i];
        if (order->target >= REGISTER_ROLES && order->target < REGISTER_UNCONFLATED &&
            order->value != 0 &&
            (order->principal == nullptr || strcmp(order->principal, device->principal) == 0))
            return true;
    }
    return false;
}

bool check_control_may_have_closed(const struct fleet *fleet, const struct device *device)
{
    for (uint32_t i = 0; fleet->control != NULL && i < fleet->control->orders_count; i++) {
        const struct order *order = &fleet->control->orders[i];
        if (order->target == REGISTER_CLOSED && order->over_ns >= device->attempt_ns &&
            strcmp(order->principal, device->principal) == 0)
            return true;
    }
    return false;
}

void check_control_ask(struct fleet *fleet)
{
    if (fleet->control == NULL)
        return;
    send_order(fleet, (struct order){.target = LISTING});
    fleet->control->final_listing = fleet->control->orders_count;
    fleet->unanswered++;
}

/* ---- results ---------------------------------------------------------------------------------*/

static void read_property(struct sighting *session, const struct property *property)
{
    char key[16], value[256];
    snprintf(key, sizeof key, "%.*s", (int)property->key.bytes, (const char *)property->key.data);
    snprintf(value, sizeof value, "%.*s", (int)property->value.bytes,
             property->value.bytes == 0 ? "" : (const char *)property->value.data);
    if (strcmp(key, "$Principal") == 0) {
        snprintf(session->principal, sizeof session->principal, "%.7s", value);
    } else if (strcmp(key, "$Roles") == 0) {
        for (const char *role = value; (role = strstr(role, "\"r")) != NULL; role += 2)
            session->values[strtoul(role + 2, NULL, 10) % REGISTERS] = 1;
    } else if (key[0] == 'r') {
        session->values[strtoul(key + 1, NULL, 10) % REGISTERS] =
            (uint32_t)strtoul(value, NULL, 10);
    }
}

static void read_row(struct fleet *fleet, struct session_row *row, uint32_t listing)
{
    struct control *control = fleet->control;
    struct property property;
    enum error error;
    uint32_t at = 0;
    while (at < control->sessions_count && !session_id_equal(control->sessions[at].id, row->id))
        at++;
    if (at == control->sessions_count) {
        control->sessions =
            grow(control->sessions, control->sessions_count++, sizeof(struct sighting));
        control->sessions[at] = (struct sighting){.id = row->id, .first_ns = fleet->world->now_ns};
    }
    struct sighting *session = &control->sessions[at];
    if (listing < session->listing)
        return;
    session->listing = listing;
    if (session->relisted_ns < session->ended_ns)
        session->relisted_ns = fleet->world->now_ns;
    memset(session->values, 0, sizeof session->values);
    session->values[REGISTER_UNCONFLATED] = !row->is_conflated;
    while (schema_group_next(&property_schema, &row->properties, &property, &error))
        read_property(session, &property);
}

void check_control_heard(struct fleet *fleet, const struct message *message)
{
    struct control *control = fleet->control;
    uint32_t number = message->correlation & QUESTION_MASK;
    struct span body = message->body;
    struct result result;
    struct node_answer part;
    struct session_row row;
    enum error error;
    if (message->kind != KIND_RESULT ||
        schema_decode(&result_schema, message->fields, &result) != ERROR_OK)
        return;
    struct order *order = &control->orders[number - 1];
    order->is_done =
        result.code == ERROR_OK && result.failed == 0 &&
        (order->target == LISTING ? listings_has_all_running(fleet->world, &result, body)
                                  : result.is_complete || !session_id_is_none(order->session));
    order->over_ns = fleet->world->now_ns + (order->is_done ? 0 : LATE_MS * MS_NS);
    world_note(fleet->world, "c%u is %s by %.*s: %s, applied %u", number,
               order->is_done ? "done" : "not done", (int)result.node.bytes,
               result.node.bytes == 0 ? "" : (const char *)result.node.data,
               error_name(result.code), result.applied);
    if (order->is_done)
        note_unreached(fleet, order);
    fleet->unanswered -= number == control->final_listing && order->is_done;
    while (order->target == LISTING && schema_group_next(&node_answer_schema, &body, &part, &error))
        while (schema_group_next(&session_row_schema, &part.rows, &row, &error))
            read_row(fleet, &row, number);
}

/* ---- verdicts --------------------------------------------------------------------------------*/

static enum waiver order_waiver(const struct fleet *fleet, const struct sighting *session,
                                const struct order *order)
{
    if (fleet->world->is_safe && order->target == REGISTER_CLOSED)
        return WAIVER_NONE;
    /* Its host can have ended before the command, which then finds the session only in files. */
    struct scope scope = {.since_ns = order->sent_ns, .has_lost_node = session->orphaned_ns != 0};
    for (uint32_t i = 0; i < fleet->count; i++)
        if (strcmp(fleet->devices[i].principal, session->principal) == 0)
            scope_add_session(&scope, fleet, &fleet->devices[i]);
    /* One twin's fresh login ends the session, and the other resumes it across the partition. */
    if (session->replaced_ns >= order->sent_ns && order->target != REGISTER_CLOSED)
        return scope_division_waiver(fleet, scope);
    /* The session has ended, before the change or with it, and an old file has brought it back. */
    bool is_restored =
        fleet->world->disk_topics != NULL &&
        (session->ended_ns >= order->sent_ns || session->relisted_ns >= order->sent_ns) &&
        order->target != REGISTER_CLOSED;
    return is_restored || session->destroyed_ns[order->target] >= order->sent_ns
               ? scope_overlap_waiver(fleet, scope)
               : WAIVER_NONE;
}

/* Returns whether the order has changed another session of that name during a partition. The two
 * have merged since, and the later change of a key wins. */
static bool is_merged_into(const struct fleet *fleet, const struct order *order,
                           const struct sighting *session)
{
    for (uint32_t i = 0; i < fleet->control->sessions_count; i++) {
        const struct sighting *other = &fleet->control->sessions[i];
        if (session_id_equal(other->id, order->session))
            return order->target < REGISTER_CLOSED && other->replaced_ns >= order->sent_ns &&
                   session->first_ns < other->replaced_ns &&
                   fleet->incidents.partition_ns >= order->sent_ns &&
                   strcmp(other->principal, session->principal) == 0;
    }
    return false;
}

static void verify_session(struct fleet *fleet, const struct sighting *session)
{
    const struct control *control = fleet->control;
    const struct order *last[REGISTERS] = {NULL};
    uint64_t written_ns[REGISTERS] = {
        0}; /* the latest time at which the final value may have been */
    for (uint32_t i = 0; i < control->orders_count; i++) {
        const struct order *order = &control->orders[i];
        bool is_addressed = addresses(order, session);
        if (order->target == LISTING || (!is_addressed && !is_merged_into(fleet, order, session)))
            continue;
        if (is_addressed && order->is_done && session->first_ns <= order->sent_ns &&
            (session->values[REGISTER_CLOSED] == 0 || order->target == REGISTER_CLOSED))
            last[order->target] = order;
        if (order->value == session->values[order->target] &&
            order->over_ns > written_ns[order->target])
            written_ns[order->target] = order->over_ns;
    }
    for (uint32_t target = 0; target < REGISTERS; target++) {
        const struct order *order = last[target];
        if (order == NULL)
            continue;
        enum promise promise = target == REGISTER_CLOSED ? PROMISE_CLOSED : PROMISE_CHANGED;
        uint32_t number = (uint32_t)(order - control->orders) + 1;
        struct loss loss = {.waiver = order_waiver(fleet, session, order)};
        if (written_ns[target] >= order->sent_ns)
            fleet_verify(fleet, promise, true, loss.waiver, "it has lasted");
        else
            losses_report(fleet, promise, loss,
                          "session %016" PRIx64
                          " of %s has r%u = %u, although c%u of %.3f s set it to %u",
                          session->id.serial, session->principal, target, session->values[target],
                          number, (double)order->sent_ns / 1e9, order->value);
    }
}

void check_control_settle(struct fleet *fleet)
{
    const struct control *control = fleet->control;
    for (uint32_t i = 0; control != NULL && i < control->sessions_count; i++) {
        struct sighting *session = &control->sessions[i];
        bool has_ended = session->listing != control->final_listing;
        if (has_ended && (fleet->is_trial || session->values[REGISTER_CLOSED] != 0))
            continue;
        session->values[REGISTER_CLOSED] = has_ended;
        verify_session(fleet, session);
    }
}
