/* session_resume.c - resume tokens and retransmission.
 *
 * Both sides number a session's messages by counting (kind_is_numbered) and buffer them until they
 * are acknowledged (send_queue.h). HELLO reports what the client has received and WELCOME what the
 * node has, and each side resends the rest. Late frames of the old connection are ignored, so
 * nothing is lost or duplicated, wherever the connection broke.
 *
 * A session can be resumed only with a key of its original owner, so a withdrawn key leaves no
 * session that others could continue.
 *
 * The token is 32 random bytes, used as a ChaCha20 key; the node stores the first 32 bytes of the
 * key stream. Recovering the token from them means recovering a ChaCha20 key from its output. An
 * ordinary hash would also do, but mesh/base already has ChaCha20, and a random token cannot be
 * guessed.
 *
 * (R1) a session is in by_connection exactly while it is connected
 * (R2) a refused HELLO changes nothing: everything that can fail is checked first */
#include "mesh/sessions/session_resume.h"

#include "mesh/queue/outbox.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/keepalive.h"
#include "mesh/sessions/restoration.h"
#include "mesh/sessions/session_grants.h"
#include "mesh/sessions/session_leaving.h"
#include "mesh/sessions/session_table.h"

/* Stream number of the generator whose seed is a token; the number spells "resume". */
#define TOKEN_STREAM UINT64_C(0x656d75736572)

static void token_hash(const uint8_t token[TOKEN_BYTES], uint8_t hash[SESSION_TOKEN_HASH_BYTES])
{
    struct random stream;
    random_init(&stream, token, TOKEN_STREAM);
    random_bytes(&stream, hash, SESSION_TOKEN_HASH_BYTES);
    outbox_wipe_bytes(&stream, sizeof stream); /* it holds the token */
}

bool session_resume_hash_equal(const uint8_t a[SESSION_TOKEN_HASH_BYTES],
                               const uint8_t b[SESSION_TOKEN_HASH_BYTES])
{
    volatile uint8_t difference = 0;
    for (size_t i = 0; i < SESSION_TOKEN_HASH_BYTES; i++)
        difference = (uint8_t)(difference | (a[i] ^ b[i]));
    return difference == 0;
}

void session_resume_hash(struct span token, uint8_t hash[SESSION_TOKEN_HASH_BYTES])
{
    require(token.bytes == TOKEN_BYTES);
    token_hash(token.data, hash);
}

void session_resume_grant(struct sessions *sessions, struct session *session, uint32_t requested_ms,
                          uint8_t token[TOKEN_BYTES])
{
    uint32_t limit_ms = sessions->context->config->session_reconnect_ms;
    session->reconnect_ms = requested_ms < limit_ms ? requested_ms : limit_ms;
    random_bytes(&sessions->context->random, token, TOKEN_BYTES);
    token_hash(token, session->token_hash);
    if (session->reconnect_ms > 0)
        send_queue_keep_sent(&session->outbound);
}

uint64_t session_resume_owner(const struct opening *opening)
{
    return opening->owner.bytes == 0 ? 0 : envelope_mesh_name_hash(opening->owner);
}

/* Returns the session that the client may resume, or NULL. */
static struct session *find_resumable(struct sessions *sessions, const struct opening *opening)
{
    const struct client_hello *hello = &opening->hello;
    static const uint8_t dummy_hash[SESSION_TOKEN_HASH_BYTES];
    struct session *session = sessions_find(sessions, hello->session);
    bool is_resumable =
        session != NULL && session->reconnect_ms > 0 && hello->token.bytes == TOKEN_BYTES;
    uint8_t token[TOKEN_BYTES] = {0}, hash[SESSION_TOKEN_HASH_BYTES];
    if (hello->token.bytes == TOKEN_BYTES)
        memcpy(token, hello->token.data, TOKEN_BYTES);
    token_hash(token, hash);
    bool is_token_valid =
        session_resume_hash_equal(hash, session == NULL ? dummy_hash : session->token_hash);
    return is_resumable && is_token_valid && session->owner == session_resume_owner(opening)
               ? session
               : NULL;
}

/* Returns whether the client opened this connection before the one that it uses now. A frame of a
 * closed connection may be read after the first one of the next connection. */
static bool is_outdated(const struct sessions *sessions, const struct session *session,
                        uint32_t connection)
{
    int32_t ahead = (int32_t)(connection - session->connection); /* see struct mesh_input */
    bool descends = transport_traits_of(sessions->transport)->has_descending_connections;
    return sessions_is_attached(session) &&
           transport_traits_of(session->transport)->has_descending_connections == descends &&
           (descends ? ahead > 0 : ahead < 0);
}

static void send_resume_welcome(struct sessions *sessions, struct session *session,
                                const struct client_hello *hello)
{
    struct send_queue *queue = &session->outbound;
    uint64_t received = hello->received_seq;
    uint64_t from = send_queue_rewind(queue, received, session->connection);
    bool is_recovered = from == received;
    struct client_welcome welcome = {
        .recovered = is_recovered && !session->has_missed,
        .received_seq = session->received_seq,
        .resumed_seq = from,
    };
    count(sessions->context, COUNTER_sessions_resumed);
    if (!is_recovered) {
        count(sessions->context, COUNTER_sessions_unrecovered);
        sessions_changed(sessions, session, SESSION_CHANGED_LOSSY);
    }
    if (!welcome.recovered) /* the client subscribes again */
        restoration_begin(sessions, session);
    session->has_missed = false;
    session->resends_calls = hello->resends_calls;
    session->takes_any_node = hello->takes_any_node;
    session->acknowledged_seq = session->received_seq;
    session->unacknowledged_bytes = 0;
    send_queue_unblock(queue);
    client_events_connected(sessions, session, "resumed");
    sessions_send_welcome(sessions, session, &welcome);
}

enum error session_resume_hello(struct sessions *sessions, uint32_t connection,
                                const struct opening *opening, uint64_t correlation,
                                const char **errmsg)
{
    struct context *context = sessions->context;
    const struct client_hello *hello = &opening->hello;
    struct session *session = find_resumable(sessions, opening);
    if (session == NULL) {
        count(context, COUNTER_sessions_not_resumed);
        *errmsg = "this node has no such session to resume, or the token or key does not match it; "
                  "open a new session";
        return ERROR_NO_SUCH_SESSION;
    }
    if ((*errmsg = session_grants_refusal(sessions, session)) != NULL)
        return ERROR_NOT_READY;
    if (is_outdated(sessions, session, connection)) {
        *errmsg = "the client resumed this session over a newer connection";
        return ERROR_NOT_READY;
    }
    /* A load balancer has routed the client's search for another node back to this one. */
    if (session->leaving.state != SESSION_STAYS && sessions_is_attached(session)) {
        *errmsg = "this node has asked the session to move; try another node";
        return ERROR_LEAVING;
    }
    if (hello->received_seq > session->outbound.credit_messages_sent) {
        *errmsg = "received_seq is beyond what this node has sent in the session";
        return ERROR_INVALID_MESSAGE;
    }
    bool is_taken_over = sessions_is_attached(session);
    uint32_t before = session->connection;
    if (!session_table_attach(sessions, session, connection)) {
        *errmsg = "this node has no memory for one more connection; try again";
        return ERROR_LIMIT_REACHED;
    }
    if (is_taken_over) /* half-open: the client noticed the loss before TCP did here */
        session_table_close_connection(sessions, before);
    else
        sessions_changed(sessions, session, SESSION_CHANGED_STATE);
    sessions_changed(sessions, session, SESSION_CHANGED_BACK);
    session_leaving_set(sessions, session, SESSION_STAYS);
    session->leaving.cause = GOODBYE_CAUSE_NONE;
    session->hello_correlation = correlation;
    session->last_seen_ns = context->now_ns;
    keepalive_heartbeat(sessions, session);
    send_resume_welcome(sessions, session, hello);
    return ERROR_OK;
}

/* Arms the timer. AWAY is needless for a session that never had a handler. */
static void arm_timer(struct sessions *sessions, struct session *session)
{
    uint64_t next_ns = sessions->context->now_ns + SESSION_AWAY_MS * MS_NS;
    bool is_last =
        !session->has_served || next_ns > sessions_extras(session)->reconnect_deadline_ns;
    timer_wheel_set(sessions->context->deadlines, &session->deadline,
                    is_last ? sessions_extras(session)->reconnect_deadline_ns : next_ns);
}

void session_resume_wait(struct sessions *sessions, struct session *session, uint32_t wait_ms)
{
    struct context *context = sessions->context;
    require(session->phase == SESSION_PHASE_OPEN && session->reconnect_ms > 0);
    require(!sessions_is_attached(session));
    count(context, COUNTER_sessions_disconnected);
    send_queue_block(&session->outbound);
    session_extras_edit(sessions, session)->reconnect_deadline_ns =
        context->now_ns + wait_ms * MS_NS;
    arm_timer(sessions, session);
    sessions_changed(sessions, session, SESSION_CHANGED_STATE);
}

void session_resume_extend(struct sessions *sessions, struct session *session)
{
    if (sessions_is_attached(session))
        return;
    session_extras_edit(sessions, session)->reconnect_deadline_ns =
        sessions->context->now_ns + session->reconnect_ms * MS_NS;
    arm_timer(sessions, session);
}

void session_resume_due(struct sessions *sessions, struct session *session)
{
    if (sessions->context->now_ns >= sessions_extras(session)->reconnect_deadline_ns) {
        sessions_close(sessions, session, CLOSE_REASON_CONNECTION_LOST, (struct span){0});
        return;
    }
    sessions_changed(sessions, session, SESSION_CHANGED_AWAY);
    arm_timer(sessions, session);
}
