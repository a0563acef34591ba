/* nats_replies.c - measures the counterpart of a stream in NATS, through its own C library: a
 * responder publishes several replies to the requester's inbox, and then an empty one as their end.
 * One request is outstanding. The library buffers its writes, its default and cheapest mode.
 *
 *     nats_replies PORT PORT BYTES REPLIES SECONDS PID..
 *
 * The ports are those of the requester and the responder, and the PIDs those of the servers. The
 * figures are per request. */
#include <nats/nats.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "bench/peers/peer.h"

enum { FIRST_PID = 6, TRIES = 200, PAUSE_US = 20000, LIMIT_S = 10 };

static const char subject[] = "weft.bench.replies";

static struct peer_run run; /* `outstanding` is the number of replies */
static const char *responder_port;
static char inbox[64], *payload;
static uint64_t sent_ns;
static atomic_bool is_over;

static natsConnection *dial(const char *port)
{
    natsConnection *connection = nullptr;
    char url[64];
    snprintf(url, sizeof url, "nats://127.0.0.1:%s", port);
    if (natsConnection_ConnectTo(&connection, url) != NATS_OK)
        peer_fail(url);
    return connection;
}

/* An empty request is a probe, and gets only the end. */
static void on_request(natsConnection *connection, natsSubscription *, natsMsg *message, void *)
{
    const char *reply = natsMsg_GetReply(message);
    for (uint32_t i = 0; natsMsg_GetDataLength(message) > 0 && i < run.outstanding; i++)
        (void)natsConnection_Publish(connection, reply, payload, (int)run.size_bytes);
    (void)natsConnection_Publish(connection, reply, nullptr, 0);
    natsMsg_Destroy(message);
}

static void be_responder(const struct peer_run *)
{
    natsSubscription *subscription = nullptr;
    if (natsConnection_Subscribe(&subscription, dial(responder_port), subject, on_request,
                                 nullptr) != NATS_OK)
        peer_fail("subscribe");
    for (;;)
        (void)pause();
}

static void ask(natsConnection *connection)
{
    peer_stamp(&sent_ns);
    (void)natsConnection_PublishRequest(connection, subject, inbox, &sent_ns, sizeof sent_ns);
}

static void on_reply(natsConnection *connection, natsSubscription *, natsMsg *message, void *)
{
    static uint32_t replies;
    bool is_end = natsMsg_GetDataLength(message) == 0;
    natsMsg_Destroy(message);
    if (!is_end) {
        replies++;
        return;
    }
    if (replies != run.outstanding)
        peer_fail("replies were lost");
    replies = 0;
    if (peer_answered(&run, &sent_ns))
        atomic_store(&is_over, true);
    else
        ask(connection);
}

/* Probes until the responder answers, because servers exchange subscriptions after a moment. */
static void wait_for_responder(natsConnection *connection)
{
    for (int i = 0; i < TRIES; i++) {
        natsMsg *answer = nullptr;
        natsStatus status = natsConnection_Request(&answer, connection, subject, nullptr, 0, 100);
        natsMsg_Destroy(answer);
        if (status == NATS_OK)
            return;
        (void)usleep(PAUSE_US);
    }
    peer_fail("no answer from the responder");
}

int main(int count, char **words)
{
    natsSubscription *subscription = nullptr;
    if (count <= FIRST_PID || !peer_parse(&run, words + 3)) {
        fprintf(stderr, "usage: nats_replies PORT PORT BYTES REPLIES SECONDS PID..\n");
        return 2;
    }
    for (int i = FIRST_PID; i < count && run.nodes_count < PEER_NODES_MAX; i++)
        run.nodes[run.nodes_count++] = (pid_t)strtol(words[i], nullptr, 10);
    responder_port = words[2];
    payload = calloc(1, run.size_bytes);
    if (payload == nullptr)
        peer_fail("calloc");
    (void)peer_fork(be_responder, &run);
    natsConnection *connection = dial(words[1]);
    snprintf(inbox, sizeof inbox, "_INBOX.%d", (int)getpid());
    if (natsConnection_Subscribe(&subscription, connection, inbox, on_reply, nullptr) != NATS_OK)
        peer_fail("subscribe");
    wait_for_responder(connection);
    ask(connection);
    uint64_t limit_us = (run.warmup_ns + run.duration_ns) / 1000 + LIMIT_S * UINT64_C(1000000);
    for (uint64_t waited_us = 0; !atomic_load(&is_over); waited_us += PAUSE_US) {
        if (waited_us > limit_us)
            peer_fail("the replies have no end");
        (void)usleep(PAUSE_US);
    }
    peer_finish(&run);
}
