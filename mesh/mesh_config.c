/* mesh_config.c - defaults, with their reasons, and validation. Doubling a gossip time doubles
 * detection time; halving it costs bytes or causes false positives. `weftsim --measure` shows
 * both. */
#include "mesh/mesh_config.h"

#include "mesh/base/hashmap.h"
#include "mesh/directory/directory_shard.h"
#include "mesh/filter/filter.h"
#include "mesh/requests/scatter.h"
#include "mesh/sessions/auth_chain.h"
#include "mesh/sessions/permissions.h"
#include "mesh/sessions/properties.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/topics/index/topic_tree.h"
#include "proto/envelope.h"
#include "proto/path.h"
#include "proto/request.h"
#include "proto/selector.h"

static_assert(SHARD_SESSIONS_MAX >= SETTING_SESSIONS_MAX + SPARE_SLOTS,
              "the directory lists every session of a node");
static_assert(SHARD_PSEUDO_MAX >= 2 * (SETTING_SESSIONS_MAX + SPARE_SLOTS),
              "the directory lists their names and wills");
static_assert(SCATTER_SENT_MAX >= SETTING_SESSIONS_MAX + SPARE_SLOTS,
              "a request can reach every session of a node");
static_assert(TREE_ENTRIES_MAX >= 2 * SETTING_TOPICS_MAX,
              "the tree holds all topics, and as many tombstones");
static_assert(LARGE_MESSAGE_BYTES_MAX >= (int)SETTING_MESSAGE_BYTES_MAX,
              "frames and blocks hold the largest message");
static_assert(REQUEST_TIMEOUT_MS_MAX >= (int)SETTING_REQUEST_TIMEOUT_MS_MAX &&
                  REQUEST_TIMEOUT_MS_MAX >= (int)SETTING_STEP_TIMEOUT_MS_MAX,
              "peers accept every configured timeout");
static_assert(GOSSIP_FRAME_BYTES_MAX >= 2 * SETTING_PIGGYBACK_BYTES_MAX,
              "a frame holds a probe and its updates");

/* Membership. These times depend on each other: a whole probe (tries, gaps, helpers) fits into one
 * period. */
static const struct gossip_config gossip_defaults = {
    .period_ms = 500,        /* half of the usual second: detection is bounded by it */
    .tries = 3,              /* a second ping repairs a lost TCP segment in 20 ms, not 200 */
    .gap_min_ms = 20,        /* below, tries fall into the same stall */
    .gap_max_ms = 250,       /* above, three tries do not fit into a period */
    .direct_min_ms = 200,    /* a shorter delay may be one TCP retransmission */
    .helpers = 5,            /* a quarter of messages lost: 1.3 % of healthy probes fail */
    .nack_percent = 80,      /* leaves the nack a fifth of the budget to travel */
    .health_max = 8,         /* as in Lifeguard */
    .suspicion_factor = 1.5, /* 1.5 s at 100 nodes, 3 s at 10,000; 2 misses the target */
    .suspicion_max = 6,      /* as in Lifeguard */
    .observers = 5,          /* three of five suffice; two may be gone too */
    .crash_wait_ms = 100,    /* one more round trip for an ACK that is on its way */
    .interval_ms = 100,      /* five rounds in a period */
    .fanout = 3,             /* log3: 100 nodes in five hops */
    .resend = 4,             /* a node misses an update with probability e^-8 or less */
    .piggyback_bytes = 1200, /* one segment of TCP */
    .sync_ms = 2000,         /* what gossip missed is found in seconds */
    .redial_ms = 1000,       /* no backoff: a partition heals in seconds after any outage */
    .pause_ms = 250,         /* half a period: shorter stalls hide inside a probe */
    .tombstone_h = 24,       /* less would let long-suspended nodes revive dead members */
    .tombstones_max = 65536, /* two megabytes */
    .members_max = 10000,    /* simulated; 300 are supported in practice */
};

static const struct mesh_permission allow_all = {.role = "*", .entry = "*"};

void mesh_config_defaults(struct mesh_config *config)
{
    *config = (struct mesh_config){
        .name = "",
        .cluster = "weft",
        .zone = "",
        .version = "",
        .drain_limit_ms = MESH_DRAIN_AUTO,
        .client_address = "",
        .gossip_address = "",
        .forward_address = "",
        .expect = 1,
        .steps_out = true,
        .min_members = 1,        /* a node that is cut off stays available */
        .topics_wait_ms = 60000, /* machines that start together are up by then */
        .gossip = gossip_defaults,
        .sessions_max = 65536,
        .session_reconnect_ms = 60000,
        .session_expiry_max_ms = UINT32_C(30) * 24 * 3600 * 1000,
        .users_grace_ms = 86400000, /* a nightly job that fails is noticed within a day */
        .will_grace_ms = MESH_WILL_GRACE_AUTO,
        .hint_window_ms = 3600000,
        .hint_memory_max = UINT64_C(256) * 1024 * 1024,
        .copies_number = 1, /* a second costs as much again, and helps if two nodes die at once */
        .message_bytes_max = CLIENT_MESSAGE_BYTES_MAX,
        .session_queue_messages = 10000,
        .session_queue_bytes = 16 * 1024 * 1024,
        .request_timeout_ms = 10000,
        .direct_collect_max = 8, /* up to here, latency matters more than frames */
        .emit_window = 65536,
        .emit_slice = 2048, /* 1 to 3 ms */
        .emit_timeout_ms = 30000,
        .emit_link_delay_ms = 2,
        .inbox_messages = 10000,
        .inbox_bytes = 16 * 1024 * 1024,
        .dormant_ms = 24 * 3600 * 1000,
        .inbox_slice_bytes = 64 * 1024,
        .inbox_memory_max = UINT64_C(1024) * 1024 * 1024,
        /* as many as one node may have, and two for each of a million devices elsewhere */
        .subscription_memory_max = UINT64_C(8192) * 1024 * 1024,
        .requests_in_flight_max = 65536,
        .sync_grace_ms = 250,
        .auth_threads = 1,
        .work_budget = 60000,   /* 6 ms: a probe waits for no more, and a pull costs a hundredth */
        .auth_grace_ms = 25000, /* a slow login service does not end all sessions */
        .trusts_anonymous = true,
        .auth_chain = "anonymous",
        .auth_step_timeout_ms = 2000, /* people wait for their login */
        .anonymous_roles = "",
        .client_properties = "",
        .non_mqtt_roles = "",
        .mqtt_requests = "",
        .permissions = &allow_all,
        .permissions_count = 1,
        .rooms_grace_ms = 15000,       /* covers a page reload, or a phone's network change */
        .rooms_node_grace_ms = 120000, /* clients notice it after up to 90 s */
        .rooms_users_max = 1000,
        .rooms_everyone = "",
        .rounds = MESH_ROUNDS_DEFAULT,
        .rebalance_rate = 100,
        .rebalance_exclude = "",
        .queue_memory_max = UINT64_C(1024) * 1024 * 1024,
        .property_memory_max = UINT64_C(512) * 1024 * 1024,
        .topic_memory_max = UINT64_C(1024) * 1024 * 1024,
        .grant_memory_max = UINT64_C(512) * 1024 * 1024,
        .history_memory_max = UINT64_C(256) * 1024 * 1024,
        .copies_memory_max = UINT64_C(256) * 1024 * 1024, /* half a million sessions */
        .topics_max = 1024 * 1024,
    };
}

/* Writes "KEY: message" and returns false. */
static bool format_error(char errmsg[MESH_CONFIG_ERRMSG_BYTES], const char *key,
                         const struct strbuf *message)
{
    struct strbuf all;
    strbuf_start(&all, key);
    strbuf_add(&all, ": ");
    strbuf_add_span(&all, strbuf_span(message));
    memcpy(errmsg, all.text, all.bytes);
    errmsg[all.bytes] = '\0';
    return false;
}

bool mesh_config_validate_roles(const char *text)
{
    struct roles roles;
    return roles_parse(&roles, span_text(text)) == ERROR_OK;
}

bool mesh_config_has_step(const struct mesh_config *config, const char *step)
{
    for (struct span rest = span_text(config->auth_chain); rest.bytes > 0;) {
        if (span_equal(span_split(&rest, ','), span_text(step)))
            return true;
    }
    return false;
}

static bool have_guests_permissions(const struct mesh_config *config)
{
    struct roles roles;
    bool has_roles = roles_parse(&roles, span_text(config->anonymous_roles)) == ERROR_OK;
    for (uint32_t i = 0; i < config->permissions_count; i++) {
        const struct span role = span_text(config->permissions[i].role);
        if (span_equal(role, span_text("*")) || (has_roles && roles_has(&roles, role)))
            return true;
    }
    return false;
}

bool mesh_config_requires_logins(const struct mesh_config *config)
{
    for (struct span rest = span_text(config->auth_chain); rest.bytes > 0;) {
        const struct span step = span_split(&rest, ',');
        if (span_equal(step, span_text("deny")))
            return true;
        if (span_equal(step, span_text("allow")) ||
            (span_equal(step, span_text("anonymous")) && have_guests_permissions(config)))
            return false;
    }
    return true;
}

bool mesh_config_has_public_paths(const struct mesh_config *config)
{
    struct roles roles = {};
    if (mesh_config_has_step(config, "anonymous"))
        (void)roles_parse(&roles, span_text(config->anonymous_roles));
    else if (!mesh_config_has_step(config, "allow"))
        return false;
    for (uint32_t i = 0; i < config->permissions_count; i++) {
        const struct mesh_permission *given = &config->permissions[i];
        if ((strcmp(given->role, "*") == 0 || roles_has(&roles, span_text(given->role))) &&
            (strcmp(given->entry, "*") == 0 || strcmp(given->entry, "view_mesh") == 0))
            return true;
    }
    return false;
}

/* Returns false, and the culprit, if one of the texts is no key of a user property. */
static bool validate_keys(const char *texts, struct span *culprit)
{
    struct property_keys keys;
    *culprit = span_text(texts);
    if (culprit->bytes == 0)
        return true;
    if (properties_keys_parse(&keys, *culprit) != ERROR_OK || keys.count > PROPERTIES_MAX)
        return false;
    for (size_t i = 0; i < keys.count; i++) {
        *culprit = keys.keys[i];
        if (!properties_key_is_valid(*culprit))
            return false;
    }
    *culprit = span_text("*F or *U");
    return !keys.has_all_fixed && !keys.has_all_user;
}

bool mesh_config_validate_keys(const char *keys)
{
    struct span culprit;
    return validate_keys(keys, &culprit);
}

static bool validate_filter(struct span text, struct strbuf *message)
{
    if (text.bytes == 0)
        return true;
    struct memory memory = {.limit = {[MEMORY_TABLES] = UINT32_MAX}};
    struct filter_engine *engine = filter_engine_new(&memory);
    struct filter *filter = NULL;
    struct diagnostics diagnostics = {.count = 0};
    bool is_valid = engine != NULL && filter_parse(engine, text, &filter, &diagnostics) == ERROR_OK;
    strbuf_start(message, "no memory for the filter");
    if (diagnostics.count > 0)
        *message = diagnostics.items[0].message;
    filter_destroy(&filter);
    filter_engine_destroy(&engine);
    return is_valid;
}

bool mesh_config_validate(const struct mesh_config *config, char errmsg[MESH_CONFIG_ERRMSG_BYTES])
{
    struct span culprit;
    struct strbuf message;
    struct auth_chain chain;
    if (!auth_chain_parse(&chain, span_text(config->auth_chain), &message))
        return format_error(errmsg, "auth.chain", &message);
    if (!permissions_validate(config->permissions, config->permissions_count, &message))
        return format_error(errmsg, "permissions", &message);
    if (!validate_keys(config->client_properties, &culprit)) {
        strbuf_start(&message,
                     "at most 128 keys, each of 1 to 128 bytes without spaces, quotes, "
                     "parentheses, brackets and commas, and not beginning with $; found ");
        strbuf_add_span(&message, culprit);
        return format_error(errmsg, "auth.client_properties", &message);
    }
    if (!validate_filter(span_text(config->rebalance_exclude), &message))
        return format_error(errmsg, "rebalance.exclude", &message);
    struct span room = span_text(config->rooms_everyone), parsed;
    if (room.bytes > 0 && (path_parse(room, &parsed) != ERROR_OK || !span_equal(room, parsed) ||
                           !selector_is_path(room))) {
        strbuf_start(
            &message,
            "segments of 1 to 255 bytes joined by /, without + or **, such as online; found ");
        strbuf_add_span(&message, room);
        return format_error(errmsg, "rooms.everyone", &message);
    }
    if (mesh_config_validate_roles(config->anonymous_roles))
        return true;
    strbuf_start(&message, "at most 32 roles, each of 1 to 64 bytes without spaces, quotes, "
                           "backslashes, brackets and commas, and not *; found ");
    strbuf_add_span(&message, span_text(config->anonymous_roles));
    return format_error(errmsg, "auth.anonymous_roles", &message);
}

uint64_t mesh_config_user_fingerprint(struct span principal)
{
    /* It must resist collisions, or a chosen name would get the roles of another user. */
    return hashmap_digest(0, principal).low;
}

const struct mesh_user *mesh_config_find_user(const struct mesh_config *config, uint64_t name)
{
    uint32_t from = 0, to = config->users_count;
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        if (config->users[middle].name < name)
            from = middle + 1;
        else
            to = middle;
    }
    bool is_found = from < config->users_count && config->users[from].name == name;
    return is_found ? &config->users[from] : NULL;
}

bool mesh_config_is_revoked(const struct mesh_config *config, uint64_t credential)
{
    uint32_t from = 0, to = config->revoked_count;
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        if (config->revoked[middle] < credential)
            from = middle + 1;
        else
            to = middle;
    }
    return from < config->revoked_count && config->revoked[from] == credential;
}

bool mesh_config_mentions_role(const struct mesh_config *config, struct span role)
{
    struct roles admitted;
    bool is_found = roles_parse(&admitted, span_text(config->non_mqtt_roles)) == ERROR_OK &&
                    roles_has(&admitted, role);
    for (uint32_t i = 0; i < config->permissions_count && !is_found; i++)
        is_found = span_equal(role, span_text(config->permissions[i].role));
    for (uint32_t i = 0; i < config->role_rates_count && !is_found; i++)
        is_found = span_equal(role, span_text(config->role_rates[i].role));
    for (uint32_t i = 0; i < config->role_inboxes_count && !is_found; i++)
        is_found = span_equal(role, span_text(config->role_inboxes[i].role));
    for (uint32_t i = 0; i < config->quotas_count && !is_found; i++)
        is_found = span_equal(role, span_text(config->quotas[i].role));
    return is_found;
}
