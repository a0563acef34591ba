/* member_state.c - state transitions:
 *
 *                alive i+1 (refutes)
 *           +-----------------------+
 *           v                       |
 *   -----> alive ---> suspect i -----+----> dead ---> forgotten (tombstone expires)
 *  complete   |            |                | ^
 *  record     +------------+------> left    | | alive i+1: it was not dead after all
 *                                           +-+
 *
 * (E1) For one name the higher incarnation wins. At equal ones: left > dead > suspect > alive.
 * (E2) Left is final for an instance.
 * (E3) An update adds an unknown member only if the record is complete and reports it live.
 * (E4) A node accepts a death only if it suspects the member itself or its link to it broke.
 *      Otherwise it probes the member and forwards the update to it for refutation. So the halves
 *      of a healed partition do not kill members with their stale reports of each other.
 *      (memberlist suspects a member that another table lists as dead. weft does not even do that,
 *      and treats gossip the same way, because a death may outlive its partition.)
 * (E5) An update about an older instance never changes a newer one of the same name.
 * (E6) An entry never takes another instance's incarnation, because it would be gossiped. */
#include "mesh/membership/member_state.h"

#include "mesh/membership/internal.h"
#include "proto/envelope.h"

static const char *state_name(uint8_t state)
{
    static const char *const names[] = {"unknown", "alive", "suspect", "dead", "left"};
    return names[state <= MEMBER_LEFT ? state : 0];
}

static void log_transition(struct membership *membership, uint32_t slot, const char *reason)
{
    const struct member_entry entry = members_entry(&membership->members, slot);
    const struct descriptor *descriptor = members_descriptor(&membership->members, slot);
    const uint64_t values[4] = {descriptor->instance, entry.incarnation};
    const struct span texts[3] = {span_text(descriptor->name), span_text(state_name(entry.state)),
                                  span_text(reason)};
    outbox_notice(membership->context->outbox, NOTICE_MEMBER, values, texts);
}

/* Emits the events for a state transition. */
static void emit_events(struct membership *membership, uint64_t instance, uint8_t from, uint8_t to)
{
    bool was_live = from == MEMBER_ALIVE || from == MEMBER_SUSPECT;
    bool is_live = to == MEMBER_ALIVE || to == MEMBER_SUSPECT;
    if (!was_live && is_live) {
        member_events_add(&membership->events, MEMBER_EVENT_JOINED, instance, 0);
        probe_schedule_member_joined(membership);
        discovery_seeds_member_joined(membership);
    }
    if (from == MEMBER_SUSPECT && to == MEMBER_ALIVE)
        member_events_add(&membership->events, MEMBER_EVENT_REFUTED, instance, 0);
    if (from != MEMBER_SUSPECT && to == MEMBER_SUSPECT)
        member_events_add(&membership->events, MEMBER_EVENT_SUSPECTED, instance, 0);
    if (was_live && to == MEMBER_DEAD)
        member_events_add(&membership->events, MEMBER_EVENT_FAILED, instance, 0);
    if (from != MEMBER_LEFT && to == MEMBER_LEFT)
        member_events_add(&membership->events, MEMBER_EVENT_LEFT, instance, 0);
}

/* Returns the witness that was added last; 0: there is none. */
static uint64_t last_accuser(const struct membership *membership, uint32_t slot)
{
    const struct suspicion *suspicion = membership_suspicion(membership, slot);
    return suspicion == NULL || suspicion->accusers.count == 0
               ? 0
               : suspicion->accusers.instances[suspicion->accusers.count - 1];
}

static void verdict_add(struct membership *membership, uint32_t slot, enum verdict_event event)
{
    member_history_add(
        membership, slot,
        &(struct member_verdict){.event = event, .by = last_accuser(membership, slot)});
}

/* Returns the finding that `weftctl node why` shows for a change of state. */
static enum verdict_event verdict_of(uint8_t from, enum member_state to)
{
    switch (to) {
    case MEMBER_ALIVE:
        return from == MEMBER_SUSPECT ? VERDICT_REFUTED : VERDICT_JOINED;
    case MEMBER_SUSPECT:
        return VERDICT_SUSPECTED;
    case MEMBER_DEAD:
        return VERDICT_DEAD;
    case MEMBER_LEFT:
        return VERDICT_LEFT;
    }
    return VERDICT_JOINED;
}

/* Changes the state of another member. No other function does. */
static void set_state(struct membership *membership, uint32_t slot, enum member_state to,
                      uint64_t incarnation, const char *reason)
{
    uint64_t instance = members_descriptor(&membership->members, slot)->instance;
    uint8_t from = members_entry(&membership->members, slot).state;
    bool was_live = members_is_live(&membership->members, slot);
    members_set(&membership->members, slot, to, incarnation);
    if (members_entry(&membership->members, slot).state == MEMBER_UNKNOWN) {
        suspicion_remove(membership, slot); /* dead, and no memory for its tombstone */
        discovery_seeds_member_lost(membership);
        emit_events(membership, instance, from, (uint8_t)to);
        return;
    }
    if (to == MEMBER_SUSPECT) {
        suspicion_start(membership, slot);
        roll_call_member_suspected(membership);
    } else {
        if (from != to)
            verdict_add(membership, slot,
                        verdict_of(from, to)); /* before the accusers are forgotten */
        suspicion_remove(membership, slot);
        suspicion_crash_answered(membership, slot);
    }
    if (to == MEMBER_ALIVE)
        roll_call_heard(membership, slot); /* only the member itself raises its incarnation */
    bool is_introduction = !was_live && (to == MEMBER_ALIVE || to == MEMBER_SUSPECT);
    bool is_join = is_introduction && to == MEMBER_ALIVE && from == MEMBER_UNKNOWN;
    if (!is_join || !discovery_is_reading(membership))
        gossip_put(membership, slot, is_join ? UPDATE_JOIN : UPDATE_URGENT, is_introduction);
    if (is_introduction)
        member_links_connect(membership, slot);
    if (from == to)
        return;
    if (to == MEMBER_SUSPECT)
        count(membership->context, COUNTER_suspicions);
    if (from == MEMBER_SUSPECT && to == MEMBER_ALIVE)
        suspicion_refuted(membership);
    if (to == MEMBER_DEAD)
        count(membership->context, COUNTER_deaths);
    if (to == MEMBER_DEAD || to == MEMBER_LEFT) {
        count(membership->context, COUNTER_departures);
        discovery_seeds_member_lost(membership);
    }
    if (from == MEMBER_DEAD && is_introduction)
        /* The probes failed because of a partition, not this node. */
        local_health_reset(&membership->health);
    emit_events(membership, instance, from, (uint8_t)to);
    log_transition(membership, slot, reason);
}

/* Adds a new member. */
static enum error add_member(struct membership *membership, const struct member_record *record,
                             const char *reason)
{
    if (members_live(&membership->members) >= membership_config(membership)->members_max)
        return ERROR_LIMIT_REACHED;
    uint32_t slot = members_add(&membership->members, record);
    if (slot == MEMBER_NONE)
        return ERROR_LIMIT_REACHED;
    set_state(membership, slot, (enum member_state)record->state, record->incarnation, reason);
    if (record->state == MEMBER_SUSPECT)
        suspicion_merge(membership, slot, record);
    return ERROR_OK;
}

/* Replaces an instance by a newer one of its name. The old one never comes back. */
static enum error replace_instance(struct membership *membership, uint32_t old,
                                   const struct member_record *record)
{
    uint64_t instance = members_descriptor(&membership->members, old)->instance;
    discovery_seeds_member_lost(membership);
    suspicion_remove(membership, old);
    dissemination_remove(&membership->dissemination, old);
    members_remove(&membership->members, old);
    member_events_add(&membership->events, MEMBER_EVENT_REPLACED, instance, 0);
    return add_member(membership, record, "new instance");
}

/* Starts a suspicion of a live member, or adds witnesses to it. Returns whether it was started. */
static bool suspect_member(struct membership *membership, uint32_t slot,
                           const struct member_record *record, const char *reason)
{
    const struct member_entry entry = members_entry(&membership->members, slot);
    bool is_start = entry.state != MEMBER_SUSPECT || record->incarnation > entry.incarnation;
    if (is_start)
        set_state(membership, slot, MEMBER_SUSPECT, record->incarnation, reason);
    bool is_new = suspicion_merge(membership, slot, record);
    if (is_new && !is_start)
        gossip_put(membership, slot, UPDATE_URGENT, false);
    if (is_start || is_new)
        verdict_add(membership, slot, is_start ? VERDICT_SUSPECTED : VERDICT_CONFIRMED);
    suspicion_crash_witnessed(membership, slot);
    return is_start;
}

/* Applies a suspicion that came from other nodes. An observer of the member checks at once. */
static void apply_suspicion(struct membership *membership, uint32_t slot,
                            const struct member_record *record)
{
    if (!suspect_member(membership, slot, record, "others got no answer") ||
        !suspicion_is_observer(&membership->members, slot, membership_config(membership)->observers,
                               membership->members.self))
        return;
    if (record->refused.bytes > 0)
        suspicion_crash_suspected(membership, slot);
    else
        probe_now(membership, slot);
}

/* Applies this node's own suspicion, and sends it to the member and its observers. */
static void raise_suspicion(struct membership *membership, uint32_t slot,
                            const struct member_record *record, const char *reason)
{
    if (!suspect_member(membership, slot, record, reason))
        return;
    gossip_notify(membership, slot);
    uint32_t observers[OBSERVERS_MAX];
    uint32_t count = suspicion_observers_of(&membership->members, slot,
                                            membership_config(membership)->observers, observers);
    for (uint32_t i = 0; i < count; i++) {
        if (observers[i] != membership->members.self)
            gossip_notify(membership, observers[i]);
    }
}

/* Returns whether the suspicion is one other node's word, which the member has had no time to
 * refute. A node with a congested uplink gets no answers, and its suspicions and verdicts then
 * arrive together, seconds late. */
static bool is_hearsay(const struct membership *membership, uint32_t slot)
{
    const struct suspicion *suspicion = membership_suspicion(membership, slot);
    const struct context *context = membership->context;
    return suspicion != NULL && suspicion->accusers.count == 1 && suspicion->refused.count == 0 &&
           !witnesses_has(&suspicion->accusers, context->instance) &&
           context->now_ns - suspicion->started_ns <
               membership_config(membership)->period_ms * MS_NS;
}

/* (E4) */
static bool accepts_death(const struct membership *membership, uint32_t slot)
{
    if (members_entry(&membership->members, slot).state == MEMBER_SUSPECT &&
        !is_hearsay(membership, slot))
        return true;
    const struct peer *peer = members_peer_if_any(&membership->members, slot);
    return peer != NULL && peer->is_link_lost;
}

static void apply_alive(struct membership *membership, uint32_t slot,
                        const struct member_record *record)
{
    const struct member_entry entry = members_entry(&membership->members, slot);
    struct peer *peer = members_peer_if_any(&membership->members, slot);
    /* Only a node with an unanswered probe checks its link. If all did, each false suspicion would
     * cause N probes, and on a lossy network more false suspicions. */
    bool is_unanswered = peer != NULL && peer->probed_ns > peer->alive_ns;
    if (is_unanswered && entry.state == MEMBER_SUSPECT && record->incarnation > entry.incarnation)
        peer->is_relayed = true; /* until it answers this node's own ping */
    if (record->incarnation > entry.incarnation)
        set_state(membership, slot, MEMBER_ALIVE, record->incarnation,
                  entry.state == MEMBER_SUSPECT ? "refuted" : "alive again");
}

static void apply_dead(struct membership *membership, uint32_t slot,
                       const struct member_record *record)
{
    const struct member_entry entry = members_entry(&membership->members, slot);
    if (entry.state == MEMBER_DEAD) {
        if (record->incarnation > entry.incarnation)
            members_set(&membership->members, slot, MEMBER_DEAD, record->incarnation);
    } else if (accepts_death(membership, slot)) {
        set_state(membership, slot, MEMBER_DEAD, record->incarnation, "others got no answer");
    } else {
        gossip_forward(membership, slot, record);
        probe_now(membership, slot);
    }
}

/* Applies an update about an instance in the table. */
static void apply_known(struct membership *membership, uint32_t slot,
                        const struct member_record *record)
{
    const struct member_entry entry = members_entry(&membership->members, slot);
    bool is_old = record->incarnation < entry.incarnation;
    if (entry.state == MEMBER_LEFT || is_old) /* (E1) (E2) */
        return;
    switch ((enum member_state)record->state) {
    case MEMBER_ALIVE:
        apply_alive(membership, slot, record);
        break;
    case MEMBER_SUSPECT:
        if (entry.state != MEMBER_DEAD || record->incarnation > entry.incarnation)
            apply_suspicion(membership, slot, record);
        break;
    case MEMBER_DEAD:
        apply_dead(membership, slot, record);
        break;
    case MEMBER_LEFT:
        set_state(membership, slot, MEMBER_LEFT, record->incarnation, "left");
        break;
    }
}

/* Records the end of a later instance beside a tombstone, so that a delayed update does not add it
 * as live. Without memory it is added, and probes find it dead. */
static void record_dead_successor(struct membership *membership, uint32_t holder,
                                  const struct member_record *record)
{
    struct peer *peer = members_peer(&membership->members, holder);
    if (peer == NULL || record->incarnation <= peer->dead_successor.incarnation)
        return;
    peer->dead_successor.instance = record->instance;
    peer->dead_successor.incarnation = record->incarnation;
}

static bool is_dead_successor(const struct membership *membership, uint32_t holder,
                              const struct member_record *record)
{
    const struct peer *peer = members_peer_if_any(&membership->members, holder);
    return peer != NULL && record->instance == peer->dead_successor.instance &&
           record->incarnation <= peer->dead_successor.incarnation;
}

/* Applies an update about an instance whose name another instance holds. */
static enum error apply_name_conflict(struct membership *membership, uint32_t holder,
                                      const struct member_record *record)
{
    const struct member_entry entry = members_entry(&membership->members, holder);
    bool is_live = record->state == MEMBER_ALIVE || record->state == MEMBER_SUSPECT;
    bool holder_is_live = members_is_live(&membership->members, holder);
    uint64_t holder_instance = members_descriptor(&membership->members, holder)->instance;
    bool is_newer = record->incarnation > entry.incarnation ||
                    (record->incarnation == entry.incarnation && is_live && holder_is_live &&
                     record->instance > holder_instance);
    if (is_live && is_newer)
        return descriptors_is_complete(record) && !is_dead_successor(membership, holder, record)
                   ? replace_instance(membership, holder, record)
                   : ERROR_OK;
    if (is_live && !holder_is_live) {
        /* It joined through a node unaware of its predecessor, and must learn of that one. */
        gossip_put(membership, holder, UPDATE_URGENT, false);
    } else if (!is_live && is_newer && entry.state == MEMBER_SUSPECT) { /* (E4) */
        /* The others have replaced it, so nobody would confirm this node's suspicion. */
        member_state_declare_dead(membership, holder, "others got no answer");
    } else if (!is_live && record->incarnation >= entry.incarnation && holder_is_live) {
        gossip_forward(membership, holder, record);
    } else if (!is_live && record->incarnation > entry.incarnation) {
        record_dead_successor(membership, holder, record); /* (E6) */
    }
    return ERROR_OK;
}

/* Sends the refutation directly to each accuser, in addition to gossip. */
static void send_refutation(struct membership *membership, struct span accusers)
{
    struct witnesses accusers_found = {0};
    struct member_record own;
    witnesses_merge(&accusers_found, accusers);
    local_member_describe(membership, &own);
    for (uint32_t i = 0; i < accusers_found.count; i++) {
        uint32_t slot = members_find(&membership->members, accusers_found.instances[i]);
        if (slot != MEMBER_NONE && members_is_live(&membership->members, slot))
            gossip_forward(membership, slot, &own);
    }
}

/* Handles an update about this instance or another one with its name, refuting it if needed. */
static void apply_local(struct membership *membership, const struct member_record *record)
{
    if (membership_is_leaving(membership))
        return;
    if (record->instance != membership->context->instance) {
        if (record->state == MEMBER_DEAD || record->state == MEMBER_LEFT)
            local_member_raise_incarnation(membership, record->incarnation, true);
        else
            discovery_name_conflict_received(membership, record);
        return;
    }
    bool is_accused = record->state != MEMBER_ALIVE
                          ? record->incarnation >= local_member_incarnation(membership)
                          : record->incarnation > local_member_incarnation(membership);
    if (!is_accused)
        return;
    count(membership->context, COUNTER_refutations);
    local_health_worsened(&membership->health, 1);
    if (record->state == MEMBER_DEAD)
        member_events_add(&membership->events, MEMBER_EVENT_HELD_DEAD,
                          membership->context->instance, 0);
    local_member_raise_incarnation(membership, record->incarnation, false);
    send_refutation(membership, record->accusers);
}

static bool is_valid_record(const struct member_record *record)
{
    return record->instance != 0 && record->name.bytes > 0 &&
           envelope_mesh_name_is_valid(record->name) && record->state >= MEMBER_ALIVE &&
           record->state <= MEMBER_LEFT && record->incarnation >= EPOCH_ONE &&
           record->incarnation <= INCARNATION_MAX &&
           (record->gossip_address.bytes == 0 || descriptors_is_complete(record));
}

enum error member_state_apply(struct membership *membership, const struct member_record *record)
{
    if (!is_valid_record(record))
        return ERROR_INVALID_MESSAGE;
    if (old_nodes_exclude(membership, record))
        return ERROR_OK;
    if (!member_events_has_space(&membership->events))
        return ERROR_LIMIT_REACHED;
    if (record->instance == membership->context->instance ||
        span_equal(record->name, span_text(membership->context->config->name))) {
        apply_local(membership, record);
        return ERROR_OK;
    }
    uint32_t slot = members_find(&membership->members, record->instance);
    if (slot != MEMBER_NONE) {
        if (!span_equal(record->name,
                        span_text(members_descriptor(&membership->members, slot)->name)))
            return ERROR_INVALID_MESSAGE;
        apply_known(membership, slot, record);
        return ERROR_OK;
    }
    slot = members_named(&membership->members, record->name);
    if (slot != MEMBER_NONE) /* (E5) */
        return apply_name_conflict(membership, slot, record);
    bool is_live = record->state == MEMBER_ALIVE || record->state == MEMBER_SUSPECT;
    if (!is_live || !descriptors_is_complete(record)) /* (E3) */
        return ERROR_OK;
    return add_member(membership, record, "joined");
}

enum error member_state_apply_all(struct membership *membership, struct span records)
{
    enum error worst = ERROR_OK;
    enum error error = ERROR_OK;
    struct member_record record;
    while (schema_group_next(&member_record_schema, &records, &record, &error)) {
        if (member_state_apply(membership, &record) == ERROR_INVALID_MESSAGE)
            worst = ERROR_INVALID_MESSAGE;
    }
    return error == ERROR_OK ? worst : error;
}

void member_state_apply_own(struct membership *membership, uint64_t sender, struct span records)
{
    enum error error = ERROR_OK;
    struct member_record record;
    while (schema_group_next(&member_record_schema, &records, &record, &error)) {
        if (record.instance == sender && record.state == MEMBER_ALIVE)
            (void)member_state_apply(membership, &record); /* an invalid one changes nothing */
    }
}

/* Adds this node's own evidence against a live member, if it may accuse now. */
static void add_own_evidence(struct membership *membership, uint32_t slot, uint64_t incarnation,
                             bool is_refused)
{
    const struct member_entry entry = members_entry(&membership->members, slot);
    if (!members_is_live(&membership->members, slot) || entry.incarnation > incarnation ||
        probe_pause_is_recent(membership) || !member_events_has_space(&membership->events))
        return;
    struct witnesses self = {0};
    uint8_t bytes[WITNESSES_BYTES_MAX];
    witnesses_add(&self, membership->context->instance);
    struct member_record record = {
        .incarnation = entry.incarnation,
        .accusers = witnesses_encode(&self, bytes),
    };
    if (is_refused)
        record.refused = record.accusers;
    raise_suspicion(membership, slot, &record, is_refused ? "connection refused" : "no answer");
}

void member_state_probe_failed(struct membership *membership, uint32_t slot, uint64_t incarnation)
{
    add_own_evidence(membership, slot, incarnation, false);
}

void member_state_absent(struct membership *membership, uint32_t slot)
{
    member_history_add(membership, slot, &(struct member_verdict){.event = VERDICT_UNANSWERED});
    add_own_evidence(membership, slot, members_entry(&membership->members, slot).incarnation,
                     false);
    suspicion_shorten(membership, slot);
}

void member_state_refused(struct membership *membership, uint32_t slot)
{
    member_history_add(membership, slot, &(struct member_verdict){.event = VERDICT_REFUSED});
    add_own_evidence(membership, slot, members_entry(&membership->members, slot).incarnation, true);
}

void member_state_declare_dead(struct membership *membership, uint32_t slot, const char *reason)
{
    if (members_is_live(&membership->members, slot) && member_events_has_space(&membership->events))
        set_state(membership, slot, MEMBER_DEAD,
                  members_entry(&membership->members, slot).incarnation, reason);
}

void member_state_forget(struct membership *membership, uint32_t slot)
{
    if (!members_is_live(&membership->members, slot) ||
        !member_events_has_space(&membership->events))
        return;
    const struct member_entry entry = members_entry(&membership->members, slot);
    suspicion_remove(membership, slot);
    dissemination_remove(&membership->dissemination, slot);
    emit_events(membership, members_descriptor(&membership->members, slot)->instance, entry.state,
                MEMBER_DEAD);
    members_set(&membership->members, slot, MEMBER_DEAD, entry.incarnation);
    discovery_seeds_member_lost(membership);
}
