/* directory_takeovers.c - detection of lost sessions.
 *
 * A local session is lost exactly while directory_takeovers_find returns another live node. Another
 * node's entry about a local session marks that session for a check. After a partition, or when the
 * list of marked sessions overflows, all local sessions are scanned. A session that was lost and
 * won back meanwhile is not reported. */
#include "mesh/directory/directory_takeovers.h"

static bool is_better(const struct directory_shard *shard, uint32_t claim,
                      const struct directory_shard *best, uint32_t best_claim)
{
    if (best == NULL)
        return true;
    if (shard->visibility != best->visibility)
        return shard->visibility > best->visibility; /* live before lost */
    return claim != best_claim ? claim > best_claim : shard->writer > best->writer;
}

const struct directory_shard *directory_takeovers_find(const struct directory_index *index,
                                                       struct session_id session)
{
    const struct directory_shard *best = NULL;
    uint32_t best_claim = 0;
    const struct hosted *hosted = session_index_origins_first(&index->origins, session.instance);
    for (; hosted != NULL; hosted = hosted->next) {
        if (hosted->shard->visibility == SHARD_STAGED)
            continue;
        struct session_value value = session_index_get(&hosted->serials, session.serial);
        if (value.state == 0 || !is_better(hosted->shard, value.claim, best, best_claim))
            continue;
        best = hosted->shard;
        best_claim = value.claim;
    }
    return best;
}

uint32_t directory_takeovers_highest(const struct directory_index *index, struct session_id session)
{
    uint32_t highest = 0;
    const struct hosted *hosted = session_index_origins_first(&index->origins, session.instance);
    for (; hosted != NULL; hosted = hosted->next) {
        if (hosted->shard->visibility == SHARD_STAGED)
            continue;
        uint32_t claim = session_index_get(&hosted->serials, session.serial).claim;
        highest = claim > highest ? claim : highest;
    }
    return highest;
}

static void schedule_scan(struct directory_index *index)
{
    index->scan = (struct directory_scan){.is_due = true, .visited = index->scan.visited};
}

void directory_takeovers_entry_applied(struct directory_index *index, struct session_id session)
{
    if (directory_shard_session(index->own, session).state == 0)
        return;
    const struct directory_shard *best = directory_takeovers_find(index, session);
    if (best == index->own)
        return;
    if (index->named_count < DIRECTORY_NAMED_MAX)
        index->named[index->named_count++] = (struct directory_loss){session, best->writer};
    else
        schedule_scan(index);
}

void directory_takeovers_shard_shown(const struct directory_shard *shard)
{
    struct directory_index *index = shard->directory;
    for (uint32_t i = 0; i < shard->tables_count; i++) {
        uint64_t origin = shard->tables[i]->origin;
        const struct hosted *hosted = directory_shard_table_from(index->own, origin);
        if (hosted != NULL && hosted->origin == origin)
            schedule_scan(index);
    }
}

/* Finds the next session after `at`, in one own table, that another node has won. */
static bool table_next_lost(struct directory_index *index, const struct hosted *hosted,
                            uint64_t *winner)
{
    const struct hosted *first = session_index_origins_first(&index->origins, hosted->origin);
    if (first->next == NULL)
        return false; /* no other node has sessions of this origin */
    struct directory_scan *scan = &index->scan;
    bool has_cursor = scan->in_table && scan->at.instance == hosted->origin;
    uint32_t position = has_cursor ? session_index_seek(&hosted->serials, scan->at.serial) : 0;
    struct session_value value;
    scan->in_table = true;
    scan->at.instance = hosted->origin;
    while (!directory_takeovers_is_paused(index) &&
           session_index_next(&hosted->serials, &position, &scan->at.serial, &value)) {
        scan->visited++;
        const struct directory_shard *best = directory_takeovers_find(index, scan->at);
        if (best != index->own) {
            *winner = best->writer;
            return true;
        }
    }
    return false;
}

/* Finds the next session that an entry of another node named, and that this node lost. */
static bool named_next_lost(struct directory_index *index, struct session_id *session,
                            uint64_t *winner)
{
    while (index->named_count > 0) {
        *session = index->named[--index->named_count].session;
        *winner = index->named[index->named_count].winner;
        if (directory_shard_session(index->own, *session).state != 0)
            return true;
    }
    return false;
}

bool directory_takeovers_next_lost(struct directory_index *index, struct session_id *session,
                                   uint64_t *winner)
{
    if (named_next_lost(index, session, winner))
        return true;
    struct directory_scan *scan = &index->scan;
    const struct hosted *hosted;
    if (directory_takeovers_is_paused(index))
        return false;
    while (scan->is_due &&
           (hosted = directory_shard_table_from(index->own, scan->at.instance)) != NULL) {
        if (table_next_lost(index, hosted, winner)) {
            *session = scan->at;
            return true;
        }
        if (directory_takeovers_is_paused(index))
            return false;
        if (hosted->origin == UINT64_MAX)
            break;
        scan->in_table = false;
        scan->at = (struct session_id){.instance = hosted->origin + 1};
    }
    *scan = (struct directory_scan){0};
    return false;
}
