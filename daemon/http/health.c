#include "daemon/http/health.h"

#include <inttypes.h>
#include <stdio.h>

bool health_is_alive(const struct node_stats *stats, uint64_t now_ns, char text[HEALTH_TEXT_BYTES])
{
    uint64_t age_ns = now_ns > stats->at_ns ? now_ns - stats->at_ns : 0;
    bool is_alive = age_ns < HEALTH_TIMEOUT_NS;
    if (is_alive)
        snprintf(text, HEALTH_TEXT_BYTES, "ok");
    else
        snprintf(text, HEALTH_TEXT_BYTES, "the node has not responded for %" PRIu64 " s",
                 age_ns / 1000000000);
    return is_alive;
}

bool health_is_ready(const struct node_stats *stats, uint64_t now_ns, char text[HEALTH_TEXT_BYTES])
{
    const struct mesh_stats *mesh = &stats->mesh;
    if (!health_is_alive(stats, now_ns, text))
        return false;
    const char *state = "ready";
    uint32_t alive = mesh->members[MEMBER_ALIVE] + mesh->members[MEMBER_SUSPECT];
    if (stats->is_stopping || mesh->stage >= MESH_STOPPING)
        state = "stopping";
    else if (mesh->stage <= MESH_JOINING)
        state = "joining";
    else if (mesh->stage < MESH_READY)
        state = "syncing";
    else if (mesh->is_disk_failing)
        state = "cannot write topics.file";
    else if (mesh->lacks_members)
        state = "below writes.min_members";
    bool is_ready = mesh->stage == MESH_READY && !stats->is_stopping && !mesh->lacks_members &&
                    !mesh->is_disk_failing;
    if (mesh->obstacle != NULL && !stats->is_stopping)
        snprintf(text, HEALTH_TEXT_BYTES, "%s", mesh->obstacle);
    else if (mesh->stage == MESH_EXPECTING && alive < mesh->expect && !stats->is_stopping)
        snprintf(text, HEALTH_TEXT_BYTES, "expecting %" PRIu32 " of %" PRIu32, alive, mesh->expect);
    else
        snprintf(text, HEALTH_TEXT_BYTES, "%s", state);
    return is_ready;
}
