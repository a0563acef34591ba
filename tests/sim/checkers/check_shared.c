#include "tests/sim/checkers/check_shared.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/simulator/disks.h"

const char *const check_shared_words[CHECK_SHARED_WORDS] = {"view_session", "view_mesh", "read:a",
                                                            "read:b", "*"};

enum { LINE_BYTES = 64 };

static size_t documents_read(struct span groups, struct shared_document *documents)
{
    size_t count = 0;
    enum error error = ERROR_OK;
    while (count < SHARED_CURRENT_MAX &&
           schema_group_next(&shared_document_schema, &groups, &documents[count], &error))
        count++;
    require(error == ERROR_OK && groups.bytes == 0);
    return count;
}

static uint64_t version_at(struct span versions, size_t place)
{
    uint64_t version = 0;
    for (size_t i = 0; i < 8; i++)
        version |= (uint64_t)versions.data[place * 8 + i] << (8 * i);
    return version;
}

static bool is_listed(struct span versions, uint64_t version)
{
    for (size_t i = 0; i < versions.bytes / 8; i++) {
        if (version_at(versions, i) == version)
            return true;
    }
    return false;
}

/* ---- I40 -------------------------------------------------------------------------------------*/

/* Finds a line by its first two words, and returns the rest. Clients here write one blank between
 * words, and a newline behind each line. */
static bool line_find(const struct shared_document *document, const char *kind, uint32_t number,
                      char rest[LINE_BYTES])
{
    char begin[LINE_BYTES];
    size_t bytes = (size_t)snprintf(begin, sizeof begin, "%s%" PRIu32, kind, number);
    const char *at = (const char *)document->text.data;
    const char *end = at + document->text.bytes;
    while (at < end) {
        const char *next = memchr(at, '\n', (size_t)(end - at));
        size_t length = (size_t)((next == NULL ? end : next) - at);
        if (length >= bytes && memcmp(at, begin, bytes) == 0) {
            snprintf(rest, LINE_BYTES, "%.*s ", (int)(length - bytes), at + bytes);
            return true;
        }
        at += length + 1;
    }
    return false;
}

/* Returns whether a document gives the permission to the role. A role without a line has what the
 * files say: see disks.c. */
static bool gives(const struct shared_document *document, uint32_t role, const char *word)
{
    char rest[LINE_BYTES], wanted[LINE_BYTES];
    if (!line_find(document, "role r", role, rest))
        return role == 0 && (strcmp(word, "view_session") == 0 || strcmp(word, "read:a") == 0);
    snprintf(wanted, sizeof wanted, " %s ", word);
    return strstr(rest, wanted) != NULL;
}

static bool all_give(const struct shared_document *documents, size_t count, uint32_t role,
                     const char *word)
{
    for (size_t i = 0; i < count; i++) {
        if (!gives(&documents[i], role, word))
            return false;
    }
    return count > 0;
}

static bool is_in_force(const struct shared_acl *rights, uint32_t role, const char *word)
{
    char name[LINE_BYTES];
    snprintf(name, sizeof name, "r%" PRIu32, role);
    for (uint32_t i = 0; i < rights->permissions_count; i++) {
        if (strcmp(rights->permissions[i].role, name) == 0 &&
            strcmp(rights->permissions[i].entry, word) == 0)
            return true;
    }
    return false;
}

static void check_roles_of(struct world *world, uint32_t node,
                           const struct shared_document *documents, size_t count,
                           const struct shared_acl *rights)
{
    for (uint32_t role = 0; count > 0 && role < CHECK_SHARED_ROLES; role++) {
        bool is_all = all_give(documents, count, role, "*");
        for (uint32_t i = 0; i < CHECK_SHARED_WORDS; i++) {
            const char *word = check_shared_words[i];
            bool is_star = strcmp(word, "*") == 0;
            bool has_path = strchr(word, ':') != NULL;
            bool wanted = all_give(documents, count, role, word) || (is_all && !has_path);
            /* The star of a document is all permissions but one. */
            if (is_in_force(rights, role, is_star ? "authenticate" : word) != wanted)
                world_fail(world, "shared", "%s: r%" PRIu32 " %s %s", world->nodes[node].name, role,
                           wanted ? "lacks" : "has", word);
        }
    }
}

/* Returns the hash that a document gives to a user; empty: none. */
static const char *hash_of(const struct shared_document *document, uint32_t user, bool *is_there,
                           char rest[LINE_BYTES])
{
    *is_there = line_find(document, "user u", user, rest);
    size_t bytes = *is_there ? strcspn(rest + 1, " ") : 0;
    rest[1 + bytes] = '\0';
    return rest + 1;
}

static void check_users_of(struct world *world, uint32_t node,
                           const struct shared_document *documents, size_t count,
                           const struct shared_acl *rights)
{
    for (uint32_t user = 0; user < CHECK_SHARED_USERS; user++) {
        char first[LINE_BYTES] = "", rest[LINE_BYTES] = "", name[LINE_BYTES];
        bool is_named = false, is_same = true, is_banned = false, is_there;
        for (size_t i = 0; i < count; i++) {
            const char *hash = hash_of(&documents[i], user, &is_there, rest);
            is_named = is_named || is_there;
            is_banned = is_banned || (is_there && hash[0] == '\0');
            if (i == 0)
                snprintf(first, sizeof first, "%s", hash);
            is_same = is_same && strcmp(first, hash) == 0;
        }
        snprintf(name, sizeof name, "u%" PRIu32, user);
        const struct shared_login *login =
            shared_acl_find(rights->users, rights->users_count, span_text(name));
        bool may_enter = login != NULL && login->proof.bytes > 0;
        bool wanted = is_named && is_same && first[0] != '\0';
        if ((login != NULL) != is_named || may_enter != wanted)
            world_fail(world, "shared", "%s: %s %s", world->nodes[node].name, name,
                       wanted ? "is denied" : "may log in");
        if (mesh_config_lists(rights->banned, rights->banned_count, span_text(name)) != is_banned)
            world_fail(world, "shared", "%s: the sessions of %s %s", world->nodes[node].name, name,
                       is_banned ? "stay" : "end");
    }
}

/* ---- I41 -------------------------------------------------------------------------------------*/

static struct shared_life *life_of(struct check_shared *check, const struct world *world,
                                   uint32_t node)
{
    struct shared_life *life = &check->lives[node];
    /* be_born counts a life when its configuration is ready. */
    uint32_t now = world->nodes[node].life + (world->nodes[node].core == NULL);
    if (life->life != now) {
        free(life->replaced);
        *life = (struct shared_life){.life = now};
    }
    return life;
}

static bool was_replaced(const struct shared_life *life, uint64_t version)
{
    for (size_t i = 0; i < life->replaced_count; i++) {
        if (life->replaced[i] == version)
            return true;
    }
    return false;
}

static void replaced_add(struct shared_life *life, struct span ancestors)
{
    size_t more = ancestors.bytes / 8;
    life->replaced =
        realloc(life->replaced, (life->replaced_count + more + 1) * sizeof life->replaced[0]);
    require(life->replaced != NULL);
    for (size_t i = 0; i < more; i++) {
        if (!was_replaced(life, version_at(ancestors, i)))
            life->replaced[life->replaced_count++] = version_at(ancestors, i);
    }
}

static void on_rights(void *state, struct world *world, uint32_t node, struct span groups,
                      const struct shared_acl *rights)
{
    struct check_shared *check = state;
    struct shared_document documents[SHARED_CURRENT_MAX];
    size_t count = documents_read(groups, documents);
    struct shared_life *life = life_of(check, world, node);
    check->conflicts += count > 1;
    check_roles_of(world, node, documents, count, rights);
    check_users_of(world, node, documents, count, rights);
    memset(life->bans, 0, sizeof life->bans);
    for (uint32_t i = 0; i < rights->banned_count; i++) {
        const char *name = (const char *)rights->banned[i].data;
        if (name[0] == 'b')
            life->bans[strtoul(name + 1, NULL, 10) % CHECK_SHARED_BANS] = true;
    }
    memset(life->versions, 0, sizeof life->versions);
    for (size_t i = 0; i < count; i++)
        replaced_add(life, documents[i].ancestors);
    for (size_t i = 0; i < count; i++) {
        life->versions[i] = documents[i].version;
        if (was_replaced(life, documents[i].version))
            world_fail(world, "shared", "%s: document %016" PRIx64 " is back",
                       world->nodes[node].name, documents[i].version);
    }
}

/* ---- I42 to I44 ------------------------------------------------------------------------------*/

uint64_t check_shared_answer(struct check_shared *check, struct world *world, uint32_t client,
                             const struct message *message)
{
    uint32_t node = check->clients->all[client].node;
    struct shared_document documents[SHARED_CURRENT_MAX];
    struct result result;
    struct node_answer answer;
    struct span answers = message->body;
    enum error error;
    if (message->kind != KIND_RESULT ||
        schema_decode(&result_schema, message->fields, &result) != ERROR_OK ||
        result.code != ERROR_OK || result.versions.bytes < 8)
        return 0;
    uint64_t version = version_at(result.versions, 0);
    size_t count = documents_read(disks_kept(world, node), documents);
    bool is_there = false;
    for (size_t i = 0; i < count; i++)
        is_there = is_there || documents[i].version == version ||
                   is_listed(documents[i].ancestors, version);
    while (schema_group_next(&node_answer_schema, &answers, &answer, &error)) {
        bool is_own = span_equal(answer.node, span_text(world->nodes[node].name));
        if (is_own && answer.code == ERROR_OK && !is_there)
            world_fail(world, "shared", "%s acknowledges %016" PRIx64 ", which its disk lacks",
                       world->nodes[node].name, version);
    }
    check->acknowledged++;
    return version;
}

static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    struct check_shared *check = state;
    struct shared_life *life = life_of(check, world, node);
    if (notice->code != NOTICE_READY)
        return;
    life->ready_ns = world->now_ns;
    memcpy(life->ready_with, life->versions, sizeof life->versions);
    life->ready_replaced = life->replaced_count;
}

bool check_shared_agrees(const struct check_shared *check, const struct world *world)
{
    const struct shared_life *first = NULL;
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        const struct shared_life *life = &check->lives[node];
        if (!world_is_running(world, node) || world->nodes[node].is_apart ||
            !disks_is_shared(world, node))
            continue;
        if (first != NULL && memcmp(first->versions, life->versions, sizeof life->versions) != 0)
            return false;
        first = life;
    }
    return true;
}

bool check_shared_was_ready_with(const struct check_shared *check, uint32_t node, uint64_t version)
{
    const struct shared_life *life = &check->lives[node];
    bool is_there = false;
    for (size_t i = 0; i < SHARED_CURRENT_MAX; i++)
        is_there = is_there || life->ready_with[i] == version;
    for (size_t i = 0; i < life->ready_replaced; i++)
        is_there = is_there || life->replaced[i] == version;
    return is_there;
}

void check_shared_init(struct check_shared *check, struct world *world, struct sim_clients *clients)
{
    *check = (struct check_shared){
        .clients = clients,
        .lives = calloc(world->nodes_count, sizeof(struct shared_life)),
        .count = world->nodes_count,
    };
    require(check->lives != NULL);
    if (world->disks != NULL)
        world_watch(world, (struct world_watcher){
                               .state = check, .on_rights = on_rights, .on_notice = on_notice});
}

void check_shared_clear(struct check_shared *check)
{
    for (uint32_t i = 0; i < check->count; i++)
        free(check->lives[i].replaced);
    free(check->lives);
}
