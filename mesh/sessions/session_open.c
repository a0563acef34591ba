/* session_open.c - handles HELLO up to the point of authentication.
 *
 * The checks are ordered by what a client can do about a refusal: malformed message, version, mesh,
 * readiness (another node may serve it now), session capacity, properties. */
#include "mesh/sessions/session_open.h"

#include "mesh/base/strbuf.h"
#include "mesh/queue/outbox.h"
#include "mesh/sessions/large_messages.h"
#include "mesh/sessions/reauth.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/sessions/session_import.h"
#include "mesh/sessions/session_resume.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"

/* The reason for refusing a HELLO; ERROR_OK: none. */
struct refusal {
    enum error code;
    struct strbuf text;
};

static enum error set_refusal(struct refusal *refusal, enum error code, const char *text)
{
    refusal->code = code;
    strbuf_start(&refusal->text, text);
    return code;
}

static void check_version(const struct client_hello *hello, struct refusal *refusal)
{
    bool is_common =
        hello->version_min <= WIRE_VERSION_MAX && hello->version_max >= WIRE_VERSION_MIN;
    if (is_common && hello->version_min <= hello->version_max)
        return;
    set_refusal(refusal, ERROR_VERSION_MISMATCH, "the client supports wire versions ");
    strbuf_add_number(&refusal->text, hello->version_min);
    strbuf_add(&refusal->text, " to ");
    strbuf_add_number(&refusal->text, hello->version_max);
    strbuf_add(&refusal->text, ", this node ");
    strbuf_add_number(&refusal->text, WIRE_VERSION_MIN);
    strbuf_add(&refusal->text, " to ");
    strbuf_add_number(&refusal->text, WIRE_VERSION_MAX);
}

static void check_mesh(const struct sessions *sessions, const struct client_hello *hello,
                       struct refusal *refusal)
{
    struct span cluster = span_text(sessions->context->config->cluster);
    if (hello->mesh.bytes == 0 || span_equal(hello->mesh, cluster))
        return;
    set_refusal(refusal, ERROR_WRONG_MESH, "the client expects the cluster ");
    strbuf_add_span(&refusal->text, hello->mesh);
    strbuf_add(&refusal->text, ", this node belongs to ");
    strbuf_add_span(&refusal->text, cluster);
}

static void check_name(const struct client_hello *hello, struct refusal *refusal)
{
    if (hello->name.bytes == 0 && (hello->expiry_s > 0 || hello->will.bytes > 0))
        set_refusal(refusal, ERROR_INVALID_ARGUMENT,
                    "only a named session can have an expiry or a will; set a name");
    else if (hello->name.bytes > 0 && !session_id_is_none(hello->session))
        set_refusal(refusal, ERROR_INVALID_ARGUMENT,
                    "a named session is resumed by its name; omit the session and its token");
}

static void check_hello(const struct sessions *sessions, const struct client_hello *hello,
                        struct refusal *refusal)
{
    check_version(hello, refusal);
    if (refusal->code == ERROR_OK)
        check_mesh(sessions, hello, refusal);
    if (refusal->code == ERROR_OK)
        check_name(hello, refusal);
    if (refusal->code == ERROR_OK && hello->nodes.bytes > 0 &&
        !client_lists_node(hello->nodes, span_text(sessions->context->config->name)))
        set_refusal(refusal, ERROR_MOVED, "the client was sent to another node");
    if (refusal->code == ERROR_OK && !sessions->is_ready)
        /* clients that cannot move know only NOT_READY */
        set_refusal(refusal,
                    sessions->was_ready && hello->can_move ? ERROR_LEAVING : ERROR_NOT_READY,
                    "this node is not serving clients: it is joining or leaving the cluster; try "
                    "another node, or try again");
}

static struct span client_type(struct span offered)
{
    static const char *const known[] = {"c", "javascript", "python", "cli"};
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (span_equal(offered, span_text(known[i])))
            return offered;
    }
    return span_text("other");
}

/* Sets the fixed properties. The others, and the roles, come with the grant. */
static enum error set_fixed_properties(struct sessions *sessions, struct session *session,
                                       const struct client_hello *hello, struct span address)
{
    struct context *context = sessions->context;
    struct property_set set = {.count = 0};
    struct strbuf id, start;
    const struct transport_traits *transport = transport_traits_of(session->transport);
    strbuf_start(&id, "");
    strbuf_add_id(&id, session->id);
    strbuf_start(&start, "");
    strbuf_add_number(&start, context->wall_ms);
    properties_set_put(&set, "$SessionId", strbuf_span(&id));
    properties_set_put(&set, "$Principal", hello->principal);
    properties_set_put(&set, "$Roles", (struct span){0});
    properties_set_put(&set, "$ClientType", client_type(hello->client_type));
    properties_set_put(&set, "$Transport", span_text(transport->name));
    properties_set_put(&set, "$ServerName", span_text(context->config->name));
    properties_set_put(&set, "$Connector", span_text(transport->connector));
    properties_set_put(&set, "$ClientIP", span_is_text(address) ? address : (struct span){0});
    properties_set_put(&set, "$StartTime", strbuf_span(&start));
    properties_set_put(&set, "$Environment", hello->environment);
    if (hello->name.bytes > 0)
        properties_set_put(&set, "$Name", hello->name);
    return properties_store(&session->properties, &context->memory, &set);
}

static struct session_id generate_id(struct sessions *sessions)
{
    struct session_id id = {.instance = sessions->context->instance};
    while (id.serial == 0)
        id.serial = random_permutation_apply(&sessions->serials, sessions->serial++);
    return id;
}

/* Allocates a slot, and an id if the session is new. Returns NULL if the table or memory is
 * full. */
static struct session *allocate_session(struct sessions *sessions, uint32_t connection,
                                        bool arrives, struct refusal *refusal)
{
    struct session *session = session_table_allocate(sessions, connection);
    if (session != NULL && arrives) {
        session_import_begin(sessions, session);
        return session;
    }
    struct session_id id = generate_id(sessions);
    struct hashmap_key key = {.high = id.instance, .low = id.serial};
    if (session != NULL && hashmap_put(&sessions->by_id, key, session->slot)) {
        session->id = id;
        return session;
    }
    if (session != NULL)
        session_table_release(sessions, session, true);
    set_refusal(
        refusal, ERROR_LIMIT_REACHED,
        "this node has reached sessions.max or its memory limit for sessions; try another node");
    return NULL;
}

/* Resumes a local session and returns the next step. */
static enum opening_step resume_session(struct sessions *sessions, uint32_t connection,
                                        struct opening *opening, uint64_t correlation,
                                        struct refusal *refusal)
{
    const char *errmsg = "";
    enum error error = session_resume_hello(sessions, connection, opening, correlation, &errmsg);
    if (error != ERROR_OK) {
        set_refusal(refusal, error, errmsg);
        return OPENING_ANSWERED;
    }
    opening->session = sessions_find(sessions, opening->hello.session);
    opening->offered = (struct span){0};
    return reauth_resumed(sessions, opening) ? OPENING_AUTHENTICATES : OPENING_ANSWERED;
}

/* Allocates a slot for a new or imported session. */
static enum error begin_session(struct sessions *sessions, uint32_t connection, struct span address,
                                const struct message *message, bool arrives,
                                struct opening *opening, struct refusal *refusal)
{
    const struct client_hello *hello = &opening->hello;
    /* A failover has no login after which it could be refused. */
    if (arrives && !session_capacity_has_transit(sessions))
        return set_refusal(refusal, ERROR_LIMIT_REACHED,
                           session_capacity_report(sessions, NULL, span_text("?"), address));
    struct session *session = allocate_session(sessions, connection, arrives, refusal);
    if (session == NULL)
        return refusal->code;
    session->hello_correlation = message->correlation;
    session->reconnect_ms = hello->reconnect_ms; /* as requested; granted with WELCOME */
    session->large_bytes_max =
        hello->takes_large ? large_messages_capacity(sessions->context->config) : 0;
    session->supports_packs = hello->takes_packs;
    session->supports_paths = hello->takes_paths;
    session->supports_pieces = hello->takes_pieces;
    session->window = hello->window;
    session->closes_at_limit = hello->closes_at_limit;
    session->supports_deltas = hello->takes_pieces && hello->takes_deltas;
    session->outbound.marks_mergeable = hello->takes_mergeable;
    session->can_move = hello->can_move;
    session->takes_any_node = hello->takes_any_node;
    session->takes_addresses = hello->takes_addresses;
    session->takes_rechecks = hello->takes_rechecks;
    session->has_cookie = opening->has_cookie;
    session->stats.keepalive_s = hello->keepalive_s;
    session->resends_calls = hello->resends_calls;
    session->returns_at_once = hello->returns_at_once;
    session->owner = session_resume_owner(opening);
    opening->session = session;
    opening->offered = message->body;
    enum error error = set_fixed_properties(sessions, session, hello, address);
    if (error == ERROR_OK && hello->name.bytes > 0 && !session_terms_set(sessions, session, hello))
        error = ERROR_LIMIT_REACHED;
    if (error != ERROR_OK)
        sessions_reject(sessions, session, error,
                        span_text("no memory for the session's properties (memory.properties)"));
    return error;
}

enum opening_step session_open_hello(struct sessions *sessions, uint32_t connection,
                                     struct span address, const struct message *message,
                                     struct opening *opening)
{
    struct refusal refusal = {.code = ERROR_OK};
    struct client_hello *hello = &opening->hello;
    enum opening_step step = OPENING_ANSWERED;
    enum error error = schema_decode(&client_hello_schema, message->fields, hello);
    opening->has_cookie = hello->credentials.bytes == 0 && opening->credentials.bytes > 0;
    if (error != ERROR_OK)
        set_refusal(&refusal, error, "the fields of HELLO could not be parsed");
    else if (hello->credentials.bytes > 0)
        outbox_wipe_input(sessions->context->outbox);
    else
        hello->credentials = opening->credentials;
    if (error == ERROR_OK)
        check_hello(sessions, hello, &refusal);
    bool returns = refusal.code == ERROR_OK && !session_id_is_none(hello->session);
    bool arrives = returns && session_import_is_elsewhere(sessions, hello);
    if (returns && !arrives)
        step = resume_session(sessions, connection, opening, message->correlation, &refusal);
    else if (refusal.code == ERROR_OK && begin_session(sessions, connection, address, message,
                                                       arrives, opening, &refusal) == ERROR_OK)
        return arrives ? OPENING_ARRIVES : OPENING_AUTHENTICATES;
    if (refusal.code != ERROR_OK)
        sessions_refuse(sessions, connection, message->correlation, refusal.code,
                        strbuf_span(&refusal.text));
    return step;
}

void session_open_compare(struct sessions *sessions, struct session *session, struct span offered)
{
    struct property property;
    struct span value;
    enum error error;
    for (unsigned i = 0;
         i < PROPERTIES_MAX && schema_group_next(&property_schema, &offered, &property, &error);
         i++) {
        if (!properties_find(&session->properties, property.key, &value))
            session_extras_edit(sessions, session)->dropped[i / 8] |= (uint8_t)(1U << i % 8);
    }
}

void session_open_admit(struct sessions *sessions, struct session *session)
{
    require(session->phase == SESSION_PHASE_OPENING);
    session->stats.is_admitted = true;
    session_table_announce(sessions, session);
}
