/* shared_acl.c - each name is resolved under each document, by its line or else by the local files,
 * and the results are intersected. The block is built in two passes; the first only counts.
 *
 * (R1) nobody gets a permission, role or login that some current document does not grant
 * (R2) a role has `configure` if and only if the local files grant it */
#include "mesh/shared_config/shared_acl.h"

#include "mesh/base/heapsort.h"
#include "mesh/sessions/permissions.h"
#include "mesh/shared_config/shared_index.h"
#include "mesh/shared_config/shared_text.h"
#include "mesh/shared_config/shared_versions.h"
#include "proto/shared.h"

struct maker {
    const struct shared_local *local;
    struct shared_index documents[SHARED_CURRENT_MAX];
    size_t documents_count;
    char *known[SHARED_CURRENT_MAX]; /* the texts without content from newer versions */
    size_t known_bytes[SHARED_CURRENT_MAX];
    struct shared_acl *acl; /* NULL: only count */
    struct mesh_permission *permissions;
    struct shared_login *users, *keys;
    struct span *denied, *shut_out;
    char *text;
    uint32_t permissions_count, users_count, keys_count, denied_count;
    size_t text_bytes;
};

/* Appends a NUL-terminated copy to the block. */
static struct span copy_text(struct maker *builder, struct span words)
{
    char *kept = builder->text == NULL ? NULL : builder->text + builder->text_bytes;
    builder->text_bytes += words.bytes + 1;
    if (kept != NULL && words.bytes > 0)
        memcpy(kept, words.data, words.bytes);
    return span_of(kept, words.bytes);
}

/* -- permissions -- */

static void permission_add(struct maker *builder, struct span role, struct span entry)
{
    struct span kept_role = copy_text(builder, role), kept_entry = copy_text(builder, entry);
    if (builder->acl != NULL)
        builder->permissions[builder->permissions_count] = (struct mesh_permission){
            .role = (const char *)kept_role.data, .entry = (const char *)kept_entry.data};
    builder->permissions_count++;
}

static bool local_gives(const struct shared_local *local, struct span role, struct span entry)
{
    for (uint32_t i = 0; i < local->permissions_count; i++) {
        if (span_equal(span_text(local->permissions[i].role), role) &&
            span_equal(span_text(local->permissions[i].entry), entry))
            return true;
    }
    return false;
}

static bool document_gives(const struct maker *builder, const struct shared_index *document,
                           struct span role, struct span entry)
{
    struct shared_line line;
    struct span word;
    if (!shared_index_find(document, SHARED_LINE_ROLE, role, &line))
        return local_gives(builder->local, role, entry);
    while ((word = shared_text_word(&line.rest)).bytes > 0) {
        if (span_equal(word, entry))
            return true;
    }
    return false;
}

static bool is_named(const struct maker *builder, enum shared_line_kind kind, struct span name,
                     size_t documents)
{
    struct shared_line line;
    for (size_t i = 0; i < documents; i++) {
        if (shared_index_find(&builder->documents[i], kind, name, &line))
            return true;
    }
    return false;
}

static bool is_all(struct span entry)
{
    return span_equal(entry, span_text("*"));
}

static bool is_configure(struct span entry)
{
    return span_equal(entry, span_text(permissions_name(PERMISSION_CONFIGURE)));
}

/* Adds an entry that the first document grants to a role, if all others grant it too. See R2 for
 * `configure`. */
static void add_if_common(struct maker *builder, struct span role, struct span entry)
{
    for (size_t i = 1; i < builder->documents_count; i++) {
        if (!document_gives(builder, &builder->documents[i], role, entry))
            return;
    }
    if (!is_all(entry) && !is_configure(entry))
        permission_add(builder, role, entry);
    for (unsigned i = 0; is_all(entry) && i < PERMISSIONS; i++) {
        if (i != PERMISSION_CONFIGURE)
            permission_add(builder, role, span_text(permissions_name((enum permission)i)));
    }
}

static void permissions_make(struct maker *builder)
{
    const struct shared_local *local = builder->local;
    struct shared_line line = {0};
    for (uint32_t i = 0; i < local->permissions_count; i++) {
        struct span role = span_text(local->permissions[i].role);
        struct span entry = span_text(local->permissions[i].entry);
        if (!is_named(builder, SHARED_LINE_ROLE, role, builder->documents_count)) {
            permission_add(builder, role, entry);
            continue;
        }
        if (!is_named(builder, SHARED_LINE_ROLE, role, 1))
            add_if_common(builder, role, entry);
        if (is_all(entry) || is_configure(entry))
            permission_add(builder, role, span_text(permissions_name(PERMISSION_CONFIGURE)));
    }
    struct span rest = {0};
    if (builder->documents_count > 0)
        rest = builder->documents[0].text;
    while (shared_text_next(&rest, &line)) {
        struct span words = line.rest, entry;
        while (line.kind == SHARED_LINE_ROLE && (entry = shared_text_word(&words)).bytes > 0)
            add_if_common(builder, line.name, entry);
    }
}

/* -- logins -- */

/* Resolves a login under one document. An empty `proof` denies it; is_banned means that the
 * document does so explicitly. */
static void login_under(const struct maker *builder, const struct shared_index *document,
                        enum shared_line_kind kind, struct span name, struct shared_login *login)
{
    const struct shared_local *local = builder->local;
    bool (*find)(const void *files, struct span name, struct shared_login *login) =
        kind == SHARED_LINE_USER ? local->find_user : local->find_key;
    struct shared_line line;
    *login = (struct shared_login){.name = name};
    if (shared_index_find(document, kind, name, &line)) {
        login->proof = line.proof;
        login->roles = line.rest;
        login->is_banned = kind == SHARED_LINE_USER && line.proof.bytes == 0;
    } else if (find != NULL && !find(local->files, name, login)) {
        *login = (struct shared_login){.name = name};
    }
}

/* Writes roles as a,b. */
static struct span roles_join(const struct roles *roles, char text[ROLES_TEXT_BYTES_MAX])
{
    size_t bytes = 0;
    for (size_t i = 0; i < roles->count; i++) {
        if (i > 0)
            text[bytes++] = ',';
        memcpy(&text[bytes], roles->names[i].data, roles->names[i].bytes);
        bytes += roles->names[i].bytes;
    }
    return span_of(text, bytes);
}

/* Removes the roles that are not in both. */
static void roles_keep_common(struct roles *roles, const struct roles *others)
{
    for (size_t i = roles->count; i > 0; i--) {
        if (!roles_has(others, roles->names[i - 1]))
            roles_remove(roles, roles->names[i - 1]);
    }
}

/* Adds the intersection of what the documents grant to a principal or key. */
static void login_add(struct maker *builder, enum shared_line_kind kind, struct span name)
{
    struct shared_login login, other;
    struct roles roles, others;
    char text[ROLES_TEXT_BYTES_MAX];
    login_under(builder, &builder->documents[0], kind, name, &login);
    if (roles_parse(&roles, login.roles) != ERROR_OK)
        roles.count = 0;
    for (size_t i = 1; i < builder->documents_count; i++) {
        login_under(builder, &builder->documents[i], kind, name, &other);
        if (!span_equal(login.proof, other.proof))
            login.proof = (struct span){0};
        login.is_banned = login.is_banned || other.is_banned;
        if (roles_parse(&others, other.roles) != ERROR_OK)
            others.count = 0;
        roles_keep_common(&roles, &others);
    }
    if (login.proof.bytes == 0)
        roles.count = 0;
    struct shared_login kept = {.name = copy_text(builder, name), .is_banned = login.is_banned};
    kept.proof = copy_text(builder, login.proof);
    kept.roles = copy_text(builder, roles_join(&roles, text));
    uint32_t *count = kind == SHARED_LINE_USER ? &builder->users_count : &builder->keys_count;
    if (builder->acl != NULL)
        (kind == SHARED_LINE_USER ? builder->users : builder->keys)[*count] = kept;
    ++*count;
    builder->denied_count += kind == SHARED_LINE_USER && login.proof.bytes == 0;
}

/* Adds each name once, with the first document that has it. */
static void logins_make(struct maker *builder)
{
    for (size_t i = 0; i < builder->documents_count; i++) {
        struct span rest = builder->documents[i].text;
        struct shared_line line = {0};
        while (shared_text_next(&rest, &line)) {
            bool is_login = line.kind == SHARED_LINE_USER || line.kind == SHARED_LINE_KEY;
            if (is_login && !is_named(builder, line.kind, line.name, i))
                login_add(builder, line.kind, line.name);
        }
    }
}

static int compare_logins(const void *a, const void *b, const void *context)
{
    const struct shared_login *first = a, *second = b;
    (void)context;
    return span_compare(first->name, second->name);
}

static void logins_sort(struct shared_login *logins, uint32_t count)
{
    heapsort_items(logins, count, sizeof *logins, compare_logins, NULL);
}

/* -- the block -- */

static void build_acl(struct maker *builder)
{
    permissions_make(builder);
    logins_make(builder);
}

/* Allocates what was counted and lays out the parts, those with pointers first. */
static bool block_new(struct maker *builder, struct memory *memory)
{
    size_t permissions_bytes = builder->permissions_count * sizeof(struct mesh_permission);
    size_t logins = (size_t)builder->users_count + builder->keys_count;
    size_t bytes = sizeof(struct shared_acl) + permissions_bytes +
                   logins * sizeof(struct shared_login) +
                   2 * builder->denied_count * sizeof(struct span) + builder->text_bytes;
    struct shared_acl *acl = memory_new(memory, MEMORY_TABLES, bytes);
    if (acl == NULL)
        return false;
    builder->acl = acl;
    builder->permissions = (struct mesh_permission *)(acl + 1);
    builder->users = (struct shared_login *)(builder->permissions + builder->permissions_count);
    builder->keys = builder->users + builder->users_count;
    builder->denied = (struct span *)(builder->keys + builder->keys_count);
    builder->shut_out = builder->denied + builder->denied_count;
    builder->text = (char *)(builder->shut_out + builder->denied_count);
    *acl = (struct shared_acl){
        .permissions = builder->permissions,
        .permissions_count = builder->permissions_count,
        .users = builder->users,
        .users_count = builder->users_count,
        .keys = builder->keys,
        .keys_count = builder->keys_count,
        .denied = builder->denied,
        .denied_count = builder->denied_count,
        .banned = builder->shut_out,
        .bytes = bytes,
    };
    builder->permissions_count = builder->users_count = builder->keys_count =
        builder->denied_count = 0;
    builder->text_bytes = 0;
    return true;
}

static void block_fill(struct maker *builder)
{
    uint32_t denied = 0;
    build_acl(builder);
    logins_sort(builder->users, builder->users_count);
    logins_sort(builder->keys, builder->keys_count);
    for (uint32_t i = 0; i < builder->users_count; i++) {
        if (builder->users[i].proof.bytes == 0)
            builder->denied[denied++] = builder->users[i].name;
        if (builder->users[i].is_banned)
            builder->shut_out[builder->acl->banned_count++] = builder->users[i].name;
    }
}

/* Reports the invalid line of a document. */
static void text_refuse(const struct shared_document *document,
                        const struct shared_error *text_error, struct strbuf *errmsg)
{
    char printed[SHARED_VERSION_PRINTED_BYTES];
    strbuf_start(errmsg, shared_versions_print(document->version, printed));
    strbuf_add(errmsg, ", line ");
    strbuf_add_number(errmsg, text_error->line);
    strbuf_add(errmsg, ": ");
    strbuf_add_span(errmsg, strbuf_span(&text_error->message));
}

static bool no_memory(struct strbuf *errmsg)
{
    strbuf_start(errmsg, "no memory for the shared configuration");
    return false;
}

/* Validates a text. An invalid one may come from a newer version, so unknown content is dropped and
 * named in errmsg, and the rest is validated again. */
static bool text_take(struct maker *builder, struct memory *memory,
                      struct shared_document *document, struct strbuf *errmsg)
{
    struct shared_error text_error, unknown;
    size_t at = builder->documents_count;
    if (shared_text_validate(memory, document->text, &text_error))
        return true;
    text_refuse(document, &text_error, errmsg);
    if (document->text.bytes == 0 || document->text.bytes > SHARED_TEXT_BYTES_MAX)
        return false;
    builder->known_bytes[at] = document->text.bytes;
    builder->known[at] = memory_new(memory, MEMORY_QUEUES, builder->known_bytes[at]);
    if (builder->known[at] == NULL)
        return false;
    document->text = shared_text_keep_known(document->text, builder->known[at], &unknown);
    return unknown.line > 0 && shared_text_validate(memory, document->text, &text_error);
}

/* Decodes the documents and indexes their texts. On failure, returns false with errmsg. */
static bool documents_read(struct maker *builder, struct memory *memory, struct span documents,
                           struct strbuf *errmsg)
{
    struct shared_document document;
    enum error error;
    errmsg->bytes = 0;
    while (builder->documents_count < SHARED_CURRENT_MAX &&
           schema_group_next(&shared_document_schema, &documents, &document, &error)) {
        if (!text_take(builder, memory, &document, errmsg))
            return false;
        struct shared_index *index = &builder->documents[builder->documents_count++];
        shared_index_init(index, memory, document.text);
        if (!shared_index_fill(index))
            return no_memory(errmsg);
    }
    return documents.bytes == 0 || no_memory(errmsg);
}

struct shared_acl *shared_acl_new(struct memory *memory, struct span documents,
                                  const struct shared_local *local, struct strbuf *errmsg)
{
    struct maker builder = {.local = local};
    bool is_whole = documents_read(&builder, memory, documents, errmsg);
    if (is_whole) {
        build_acl(&builder);
        is_whole = block_new(&builder, memory) || no_memory(errmsg);
    }
    if (is_whole)
        block_fill(&builder);
    for (size_t i = 0; i < builder.documents_count; i++)
        shared_index_clear(&builder.documents[i]);
    for (size_t i = 0; i < SHARED_CURRENT_MAX; i++) {
        if (builder.known[i] != NULL)
            memory_free(memory, MEMORY_QUEUES, builder.known[i], builder.known_bytes[i]);
    }
    struct strbuf limit;
    if (is_whole &&
        !permissions_validate(builder.acl->permissions, builder.acl->permissions_count, &limit)) {
        strbuf_start(errmsg, "combined permissions of the document and this node's files: ");
        strbuf_add_span(errmsg, strbuf_span(&limit));
        shared_acl_destroy(memory, &builder.acl);
    }
    return builder.acl;
}

void shared_acl_destroy(struct memory *memory, struct shared_acl **acl)
{
    if (*acl != NULL)
        memory_free(memory, MEMORY_TABLES, *acl, (*acl)->bytes);
    *acl = NULL;
}

const struct shared_login *shared_acl_find(const struct shared_login *logins, uint32_t count,
                                           struct span name)
{
    uint32_t from = 0, to = count;
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        int order = span_compare(logins[middle].name, name);
        if (order == 0)
            return &logins[middle];
        if (order < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return NULL;
}

bool shared_acl_may_configure(const struct mesh_permission *permissions, uint32_t count,
                              struct span roles)
{
    struct roles held;
    if (roles_parse(&held, roles) != ERROR_OK)
        held.count = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct span role = span_text(permissions[i].role), entry = span_text(permissions[i].entry);
        bool is_held = span_equal(role, span_text("*")) || roles_has(&held, role);
        if (is_held && (is_all(entry) || is_configure(entry)))
            return true;
    }
    return false;
}
