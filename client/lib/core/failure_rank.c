/* failure_rank.c - keeps the most informative failure among a client's connection attempts. */
#include "client/lib/core/failure_rank.h"

#include <string.h>

#include "client/lib/client.h"
#include "proto/hash.h"

static enum failure_rank rank_of_attempt(const struct weft_client *client)
{
    const struct transport *transport = &client->connection.transport;
    if (client->state == CLIENT_RESOLVING)
        return FAILURE_UNRESOLVED;
    if (client->state == CLIENT_GREETING)
        return FAILURE_ANSWERED;
    bool is_rejected = client->state == CLIENT_DIALING && transport->state == TRANSPORT_LOST &&
                       (transport->failure != TRANSPORT_UNREACHABLE || transport->reason != NULL);
    return is_rejected ? FAILURE_REJECTED : FAILURE_SILENT;
}

void failure_rank_note(struct weft_client *client)
{
    struct ranked_failure *best = &client->best_failure;
    const struct servers *servers = &client->servers;
    enum failure_rank rank = rank_of_attempt(client);
    uint64_t server = hash_fnv1a(HASH_FNV1A_SEED, span_text(servers_current(servers)));
    bool is_outdated = servers->rounds > best->round + (server == best->server ? 0 : 1);
    if (rank < best->rank && !is_outdated)
        return;
    best->rank = rank;
    best->round = servers->rounds;
    best->server = server;
    memcpy(best->text, client->failure, sizeof best->text);
}

const char *failure_rank_text(const struct weft_client *client)
{
    bool is_searching =
        client->state != CLIENT_CLOSED && !client->is_disowned && client->failure[0] != '\0';
    return is_searching && client->best_failure.rank > FAILURE_SILENT ? client->best_failure.text
                                                                      : client->failure;
}
