#include "daemon/shared_reload.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/permission_hint.h"
#include "daemon/loop.h"
#include "daemon/reload.h"
#include "daemon/storage/shared_file.h"
#include "daemon/zmq/connection_table.h"
#include "mesh/shared_config/shared_text.h"
#include "mesh/shared_config/shared_versions.h"
#include "proto/shared.h"

/* Fills in the error and returns false. line: of the text; 0: none. */
static bool fail_at_line(struct shared_error *fault, uint32_t line, const char *errmsg)
{
    fault->line = line;
    snprintf(fault->message.text, sizeof(fault->message.text), "%s", errmsg);
    fault->message.bytes = strlen(fault->message.text);
    return false;
}

/* -- checks beyond those of the core -- */

/* Returns what is wrong with a key's line; NULL: nothing. */
static const char *validate_key_line(const struct shared_line *line)
{
    enum keyfile_verdict verdict = keyfile_validate_key(line->name);
    if (verdict != KEYFILE_OK)
        return verdict == KEYFILE_TEST_KEY ? "this key is an example from libzmq's manual"
                                           : "invalid key: expected 40 characters of Z85";
    if (line->proof.bytes > 0 && !keyfile_is_name(line->proof))
        return "the owner's name must have 1 to 128 bytes, without quotes, commas and slashes";
    if (line->rest.bytes > 0 && !keyfile_is_roles(line->rest))
        return "the key's roles must have at most 511 bytes, without quotes and slashes";
    return NULL;
}

static const char *validate_user_line(const struct shared_line *line)
{
    char hash[USERS_HASH_BYTES_MAX + 1] = "";
    size_t bytes =
        line->proof.bytes < USERS_HASH_BYTES_MAX ? line->proof.bytes : USERS_HASH_BYTES_MAX;
    if (bytes == 0)
        return NULL;
    memcpy(hash, line->proof.data, bytes);
    const char *errmsg = users_validate_hash(hash);
    explicit_bzero(hash, sizeof(hash));
    return errmsg;
}

static bool validate_text(struct span text, struct shared_error *fault)
{
    struct shared_line line = {.number = 0};
    while (shared_text_next(&text, &line)) {
        const char *errmsg = line.kind == SHARED_LINE_KEY    ? validate_key_line(&line)
                             : line.kind == SHARED_LINE_USER ? validate_user_line(&line)
                                                             : NULL;
        if (errmsg == NULL || !shared_text_knows(&line))
            continue;
        return fail_at_line(fault, line.number, errmsg);
    }
    return true;
}

/* -- the ACL -- */

static bool find_local_user(const void *files_in, struct span principal, struct shared_login *login)
{
    const struct shared_files *files = files_in;
    const struct user *user = users_find(files->users, principal);
    if (user != NULL)
        *login = (struct shared_login){
            .name = user->principal,
            .proof = span_text(user->hash),
            .roles = span_text(user->roles),
        };
    return user != NULL;
}

static bool find_local_key(const void *files_in, struct span key, struct shared_login *login)
{
    const struct shared_files *files = files_in;
    char text[KEYFILE_KEY_BYTES] = "";
    if (files->keyring == NULL || key.bytes != KEYFILE_KEY_CHARACTERS)
        return false;
    memcpy(text, key.data, KEYFILE_KEY_CHARACTERS);
    const struct keyfile *owner = keystore_find(&files->keyring->clients, text);
    if (owner != NULL)
        *login = (struct shared_login){
            .name = span_text(owner->public_key),
            .proof = span_text(owner->name),
            .roles = span_text(owner->roles),
        };
    return owner != NULL;
}

struct shared_acl *shared_reload_build_acl(struct memory *memory, struct span documents,
                                           const struct shared_files *files,
                                           struct shared_error *fault)
{
    const struct shared_local local = {
        .permissions = files->config->permissions.entries,
        .permissions_count = files->config->permissions.count,
        .find_user = find_local_user,
        .find_key = find_local_key,
        .files = files,
    };
    struct shared_document document;
    struct span rest = documents;
    enum error error = ERROR_OK;
    fault->line = 0;
    while (schema_group_next(&shared_document_schema, &rest, &document, &error)) {
        if (!validate_text(document.text, fault))
            return NULL;
    }
    return shared_acl_new(memory, documents, &local, &fault->message);
}

void shared_reload_destroy_acl(struct memory *memory, struct shared_acl **acl)
{
    if (*acl != NULL)
        explicit_bzero(*acl + 1, (*acl)->bytes - sizeof(**acl));
    shared_acl_destroy(memory, acl);
}

/* -- lockout protection -- */

static bool may_configure(const struct shared_acl *acl, struct span roles)
{
    return shared_acl_may_configure(acl->permissions, acl->permissions_count, roles);
}

static bool has_operator_password(const struct shared_files *files, const struct shared_acl *acl,
                                  struct span principal)
{
    struct shared_login local;
    const struct shared_login *login = shared_acl_find(acl->users, acl->users_count, principal);
    if (login == NULL && find_local_user(files, principal, &local))
        login = &local;
    return login != NULL && login->proof.bytes > 0 && may_configure(acl, login->roles);
}

static bool has_operator_key(const struct shared_files *files, const struct shared_acl *acl,
                             struct span principal)
{
    for (uint32_t i = 0; i < acl->keys_count; i++) {
        if (span_equal(acl->keys[i].proof, principal) && may_configure(acl, acl->keys[i].roles))
            return true;
    }
    const struct keyfile *key = NULL;
    while ((key = keystore_next_of(&files->keyring->clients, principal, key)) != NULL) {
        struct span name = span_text(key->public_key);
        if (shared_acl_find(acl->keys, acl->keys_count, name) == NULL &&
            may_configure(acl, span_text(key->roles)))
            return true;
    }
    return false;
}

static bool is_denied(const struct shared_acl *acl, struct span principal)
{
    for (uint32_t i = 0; i < acl->denied_count; i++) {
        if (span_equal(acl->denied[i], principal))
            return true;
    }
    return false;
}

static bool has_operator_login(const struct shared_files *files, const struct shared_acl *acl,
                               struct span principal)
{
    return !is_denied(acl, principal) &&
           ((mesh_config_has_step(&files->config->mesh, "users") &&
             has_operator_password(files, acl, principal)) ||
            (files->keyring != NULL && mesh_config_has_step(&files->config->mesh, "curve") &&
             has_operator_key(files, acl, principal)));
}

bool shared_reload_locks_out(const struct shared_files *files, struct span principal,
                             const struct shared_acl *before, const struct shared_acl *after)
{
    if (principal.bytes == 0 || is_denied(before, principal))
        return false;
    return is_denied(after, principal) || (has_operator_login(files, before, principal) &&
                                           !has_operator_login(files, after, principal));
}

enum { OVERRIDDEN_NAME_BYTES = 160, OVERRIDDEN_KEY_CHARACTERS = 5 };

/* Returns the role's next entry from *at on, and advances *at; NULL at the end. Skips `configure`,
 * which only local files grant. */
static const char *next_role_entry(const struct config_permissions *permissions, struct span role,
                                   uint32_t *at)
{
    while (*at < permissions->count) {
        const struct mesh_permission *entry = &permissions->entries[(*at)++];
        if (span_equal(span_text(entry->role), role) && strcmp(entry->entry, "configure") != 0)
            return entry->entry;
    }
    return NULL;
}

static bool has_role_changed(const struct config *before, const struct config *now,
                             struct span role)
{
    uint32_t a = 0, b = 0;
    for (;;) {
        const char *old = next_role_entry(&before->permissions, role, &a);
        const char *fresh = next_role_entry(&now->permissions, role, &b);
        if (old == NULL || fresh == NULL)
            return old != fresh;
        if (strcmp(old, fresh) != 0)
            return true;
    }
}

static bool has_user_changed(const struct users *before, const struct users *now,
                             struct span principal)
{
    const struct user *old = users_find(before, principal), *fresh = users_find(now, principal);
    if (old == NULL || fresh == NULL)
        return old != fresh;
    return strcmp(old->hash, fresh->hash) != 0 || strcmp(old->roles, fresh->roles) != 0;
}

static bool has_key_changed(const struct keyring *before, const struct keyring *now,
                            struct span key)
{
    char text[KEYFILE_KEY_BYTES] = "";
    if (before == NULL || now == NULL || key.bytes != KEYFILE_KEY_CHARACTERS)
        return false;
    memcpy(text, key.data, KEYFILE_KEY_CHARACTERS);
    const struct keyfile *old = keystore_find(&before->clients, text);
    const struct keyfile *fresh = keystore_find(&now->clients, text);
    if (old == NULL || fresh == NULL)
        return old != fresh;
    return strcmp(old->name, fresh->name) != 0 || strcmp(old->roles, fresh->roles) != 0;
}

static void add_if_overridden(const struct shared_line *line, const struct shared_files *before,
                              const struct shared_files *now, char list[NAME_LIST_BYTES])
{
    char name[OVERRIDDEN_NAME_BYTES] = "";
    int bytes = line->name.bytes < 128 ? (int)line->name.bytes : 128;
    const char *text = (const char *)line->name.data;
    if (line->kind == SHARED_LINE_ROLE && has_role_changed(before->config, now->config, line->name))
        snprintf(name, sizeof(name), "role %.*s", bytes, text);
    if (line->kind == SHARED_LINE_USER && has_user_changed(before->users, now->users, line->name))
        snprintf(name, sizeof(name), "user %.*s", bytes, text);
    if (line->kind == SHARED_LINE_KEY && has_key_changed(before->keyring, now->keyring, line->name))
        snprintf(name, sizeof(name), "key %.*s..", OVERRIDDEN_KEY_CHARACTERS, text);
    if (name[0] != '\0')
        logger_name_list_add(list, name);
}

void shared_reload_find_overridden(struct span documents, const struct shared_files *before,
                                   const struct shared_files *now, char list[NAME_LIST_BYTES])
{
    struct shared_document document;
    enum error error = ERROR_OK;
    while (schema_group_next(&shared_document_schema, &documents, &document, &error)) {
        struct shared_line line = {.number = 0};
        while (shared_text_next(&document.text, &line))
            add_if_overridden(&line, before, now, list);
    }
}

#define SHARED_NO_MEMORY "this node has no memory for it"

/* -- documents -- */

static bool copy_documents(struct shared_file *copy, struct span documents)
{
    *copy = (struct shared_file){.block = malloc(documents.bytes + 1), .bytes = documents.bytes};
    if (copy->block != NULL && documents.bytes > 0)
        memcpy(copy->block, documents.data, documents.bytes);
    copy->documents = span_of(copy->block, copy->bytes);
    return copy->block != NULL;
}

/* Lets the documents override the file's `expect`. Flags and the environment still win, so that an
 * operator can start a cluster that no longer has as many nodes as its documents expect. */
static void apply_expect(struct span documents, struct config *config)
{
    enum config_origin *origin = &config->origins[CONFIG_EXPECT];
    if (*origin != CONFIG_SHARED)
        config->local_expect = (struct config_local_number){config->expect, *origin};
    uint32_t shared = MIN(shared_text_highest_expect(documents), config->mesh.gossip.members_max);
    bool is_shared = shared > 0 && *origin <= CONFIG_SHARED;
    config->expect = is_shared ? shared : config->local_expect.value;
    *origin = is_shared ? CONFIG_SHARED : config->local_expect.origin;
    config_apply_expect(config);
}

/* -- start -- */

/* Checks the documents of a file as the core checks those that come over the network. */
static bool verify_versions(struct span documents, struct config_error *error)
{
    struct shared_document document;
    enum error wire = ERROR_OK;
    while (schema_group_next(&shared_document_schema, &documents, &document, &wire)) {
        if (shared_versions_make(document.ancestors, document.text) != document.version)
            return config_fail(error, "its content does not match its version");
    }
    return wire == ERROR_OK || config_fail(error, "it has no documents");
}

static bool load_documents(struct shared_settings *shared, const struct config *config,
                           struct config_error *error)
{
    char errmsg[DISK_ERRMSG_BYTES];
    struct config_error inner;
    struct shared_file file = {};
    /* The default file is in the folder of topics.file, which is checked with that. */
    bool is_new = !config_names_shared_file(config) && access(config->shared_file, F_OK) != 0;
    if (!is_new && !shared_file_read(config->shared_file, &file, errmsg))
        return config_fail_key(config, CONFIG_SHARED_FILE, error, "shared.file: %s", errmsg);
    bool is_valid =
        verify_versions(file.documents, &inner) ||
        config_fail_key(config, CONFIG_SHARED_FILE, error,
                        "shared.file: %.200s can't be used: %.300s; move it away, and the node "
                        "fetches the shared configuration from the other nodes",
                        config->shared_file, inner.text);
    if (is_valid && !copy_documents(&shared->current, file.documents))
        is_valid = config_fail(error, "shared.file: no memory");
    shared_file_clear(&file);
    return is_valid;
}

/* Call it after config_apply_reloadable, which sets the local permissions. */
static void copy_acl_to_config(const struct shared_settings *shared, struct config *config)
{
    const struct shared_acl *acl = shared->acl;
    if (acl == NULL)
        return;
    config->mesh.permissions = acl->permissions;
    config->mesh.permissions_count = acl->permissions_count;
    config->mesh.denied = acl->denied;
    config->mesh.denied_count = acl->denied_count;
    config->mesh.banned = acl->banned;
    config->mesh.banned_count = acl->banned_count;
}

bool shared_reload_read(struct shared_settings *shared, struct config *config,
                        const struct users *users, struct keyring *keyring,
                        struct config_error *error)
{
    const struct shared_files files = {.config = config, .users = users, .keyring = keyring};
    struct config_error inner;
    *shared = (struct shared_settings){.acl = NULL};
    for (int kind = 0; kind < MEMORY_KINDS; kind++)
        shared->memory.limit[kind] = UINT64_MAX;
    shared->is_on = config->shared_file[0] != '\0';
    if (!shared->is_on)
        return true;
    if (!load_documents(shared, config, error))
        return false;
    if (!shared_reload_rebuild_acl(shared, &files, config, &shared->acl, &inner))
        return config_fail_key(config, CONFIG_SHARED_FILE, error, "%.800s", inner.text);
    if (keyring != NULL && !keyring_set_shared_clients(keyring, shared->acl))
        return config_fail(error, "shared.file: no memory");
    config->mesh.is_shared = true;
    config->mesh.shared_documents = shared->current.documents;
    copy_acl_to_config(shared, config);
    return true;
}

bool shared_reload_open(struct shared_settings *shared, const struct config *config,
                        struct poller *poller)
{
    if (!shared->is_on)
        return true;
    if (!shared_file_writer_open(&shared->writer, poller, config->shared_file))
        return false;
    shared->writer.newest = shared->current.documents;
    return true;
}

bool shared_reload_clear(struct shared_settings *shared)
{
    bool has_ended = shared_file_writer_clear(&shared->writer);
    shared_reload_destroy_acl(&shared->memory, &shared->acl);
    shared_file_clear(&shared->current);
    shared_file_clear(&shared->refused);
    return has_ended;
}

/* -- the current ACL -- */

struct span shared_reload_documents(const struct shared_settings *shared)
{
    return shared->current.documents;
}

void shared_reload_replace_acl(struct shared_settings *shared, struct config *config,
                               struct shared_acl *acl)
{
    struct shared_acl *old = shared->acl;
    if (acl == NULL)
        return;
    shared->acl = acl;
    copy_acl_to_config(shared, config);
    shared_reload_destroy_acl(&shared->memory, &old);
}

/* Formats a warning about lines that only a later version can read. Returns false if none exist. */
static bool format_unknown_warning(const struct strbuf *unknown, char text[CONFIG_WARNING_BYTES])
{
    snprintf(text, CONFIG_WARNING_BYTES,
             "a newer version wrote the shared configuration. This node applies all denials and "
             "ignores what it does not support: %.*s",
             unknown->bytes < 200 ? (int)unknown->bytes : 200, unknown->text);
    return unknown->bytes > 0;
}

bool shared_reload_rebuild_acl(struct shared_settings *shared, const struct shared_files *files,
                               struct config *config, struct shared_acl **acl,
                               struct config_error *error)
{
    struct shared_error fault;
    char unknown[CONFIG_WARNING_BYTES];
    *acl = NULL;
    if (!shared->is_on)
        return true;
    apply_expect(shared->current.documents, config);
    *acl = shared_reload_build_acl(&shared->memory, shared->current.documents, files, &fault);
    if (*acl != NULL && format_unknown_warning(&fault.message, unknown))
        config_warn(config, "%s", unknown);
    return *acl != NULL ||
           config_fail(error,
                       "the shared configuration conflicts with this node's local files: %.*s",
                       (int)fault.message.bytes, fault.message.text);
}

/* -- new documents -- */

/* What changes together with the documents. */
struct shared_fresh {
    struct shared_acl *acl;
    struct keyring *keyring; /* NULL: the accepted keys stay as they are */
};

/* Builds a keyring if the documents change clients' keys. Returns false without memory. */
static bool shared_fresh_name_keys(struct shared_fresh *fresh, const struct keyring *now)
{
    if (now == NULL)
        return true;
    fresh->keyring = keyring_copy(now);
    if (fresh->keyring == NULL || !keyring_set_shared_clients(fresh->keyring, fresh->acl))
        return false;
    const struct keystore *named = &fresh->keyring->named;
    if (named->count == now->named.count &&
        (named->count == 0 ||
         memcmp(named->list, now->named.list, named->count * sizeof(named->list[0])) == 0))
        keyring_destroy(&fresh->keyring);
    return true;
}

/* Who has just pushed a document, and must not be locked out by it. */
struct shared_author {
    struct span principal;
    uint32_t connection;
};

/* Returns whether the client's key is accepted now, and would not be after the change. */
static bool shared_fresh_refuses(const struct loop *loop, const struct shared_fresh *fresh,
                                 uint32_t number)
{
    const struct connection *connection =
        connection_table_find(&loop->guard.connections, CHANNEL_CLIENT, number);
    const struct keyfile *owner = NULL;
    return fresh->keyring != NULL && connection != NULL &&
           !keyring_accepts(fresh->keyring, CHANNEL_CLIENT, connection->key, &owner);
}

/* author: NULL unless the documents come from a push. */
static bool shared_fresh_make(struct loop *loop, struct shared_fresh *fresh, struct span documents,
                              const struct shared_author *author, struct shared_error *fault)
{
    const struct shared_files files = {
        .config = loop->config, .users = &loop->users, .keyring = loop->keyring};
    fresh->acl = shared_reload_build_acl(&loop->shared.memory, documents, &files, fault);
    if (fresh->acl == NULL)
        return false;
    if (author != NULL &&
        shared_reload_locks_out(&files, author->principal, loop->shared.acl, fresh->acl))
        return fail_at_line(fault, 0,
                            "this would revoke your last login with the permission `configure`; "
                            "ask another operator to push it");
    char errmsg[JWT_KEYS_ERRMSG_BYTES];
    uint32_t line = 0;
    if (author != NULL && !jwt_policy_validate_shared(loop->config, documents, &line, errmsg))
        return fail_at_line(fault, line, errmsg);
    if (!shared_fresh_name_keys(fresh, loop->keyring))
        return fail_at_line(fault, 0, SHARED_NO_MEMORY);
    return author == NULL || !shared_fresh_refuses(loop, fresh, author->connection) ||
           fail_at_line(fault, 0,
                        "this would revoke the key that you are using; push it with another key, "
                        "or ask another operator to push it");
}

static void log_doubtful_lines(struct loop *loop, const struct shared_acl *acl,
                               const struct strbuf *unknown)
{
    char text[CONFIG_WARNING_BYTES];
    if (format_unknown_warning(unknown, text))
        LOGGER_LOG(&loop->logger, LOGGER_WARN, "config", "why", text);
    for (uint32_t i = 0, logged = 0; i < acl->permissions_count && logged < CONFIG_WARNINGS_MAX;
         i++) {
        const struct mesh_permission *given = &acl->permissions[i];
        if (!permission_hint_format(given->role, given->entry, loop->config->mqtt_on, text))
            continue;
        LOGGER_LOG(&loop->logger, LOGGER_WARN, "config", "why", text);
        logged++;
    }
}

/* Validates and applies the documents, and takes ownership of them. The core then rechecks all
 * sessions against the new ACL. Sessions with revoked keys end after that. */
static bool apply_documents(struct loop *loop, uint64_t number, struct shared_file *documents,
                            const struct shared_author *author, struct shared_error *fault)
{
    struct shared_settings *shared = &loop->shared;
    struct shared_fresh fresh = {.acl = NULL};
    if (!shared_fresh_make(loop, &fresh, documents->documents, author, fault)) {
        shared_reload_destroy_acl(&shared->memory, &fresh.acl);
        keyring_destroy(&fresh.keyring);
        return false;
    }
    log_doubtful_lines(loop, fresh.acl, &fault->message);
    shared_file_clear(&shared->current);
    shared->current = *documents;
    *documents = (struct shared_file){.block = NULL};
    shared_reload_replace_acl(shared, loop->config, fresh.acl);
    apply_expect(shared->current.documents, loop->config);
    reload_export_update(&loop->exported_settings, loop->config);
    jwt_verifier_set_shared(&loop->jwt, loop->config, shared->current.documents);
    reload_update_revoked(loop);
    core_input_shared(&loop->core, MESH_SHARED_VALIDATED, number, (struct span){0}, 0);
    gateway_set_tokens(&loop->gateway, &loop->gateway.tokens); /* users may have changed */
    reload_apply_keys(loop, fresh.keyring);
    return true;
}

void shared_reload_on_output(struct loop *loop, const struct mesh_output *output)
{
    struct shared_settings *shared = &loop->shared;
    struct shared_file documents;
    struct shared_error fault;
    const uint64_t number = output->number; /* the next input invalidates the output */
    const bool is_push = output->is_push;
    const struct shared_author author = {output->principal, output->connection};
    (void)fail_at_line(&fault, 0, SHARED_NO_MEMORY);
    bool is_copied = copy_documents(&documents, output->documents);
    bool is_applied =
        is_copied && apply_documents(loop, number, &documents, is_push ? &author : NULL, &fault);
    if (!is_applied)
        core_input_shared(
            &loop->core, MESH_SHARED_VALIDATED, number,
            core_input_batch_copy(&loop->batch, span_of(fault.message.text, fault.message.bytes)),
            fault.line);
    if (!is_applied && (is_push || !is_copied)) {
        shared_file_clear(&documents);
        return;
    }
    shared_file_clear(&shared->refused);
    shared->refused = documents;
    shared->refused_number = number;
    shared_file_writer_submit(&shared->writer, &loop->core, &loop->batch, number,
                              is_applied ? shared->current.documents : shared->refused.documents);
}

void shared_reload_list_overridden(const struct loop *loop, const struct shared_files *now,
                                   char list[NAME_LIST_BYTES])
{
    const struct shared_files before = {
        .config = loop->config, .users = &loop->users, .keyring = loop->keyring};
    shared_reload_find_overridden(loop->shared.current.documents, &before, now, list);
    if (now->config->origins[CONFIG_EXPECT] == CONFIG_SHARED &&
        now->config->local_expect.value != loop->config->local_expect.value)
        logger_name_list_add(list, "expect");
}

void shared_reload_retry(struct loop *loop)
{
    struct shared_settings *shared = &loop->shared;
    struct shared_error fault;
    if (shared->refused.block != NULL)
        (void)apply_documents(loop, shared->refused_number, &shared->refused, NULL, &fault);
}
