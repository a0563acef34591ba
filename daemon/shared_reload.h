/* shared_reload.h - validates and applies the shared configuration: permissions, users and keys.
 * The core decides which documents are current. If they conflict with this node's own files, the
 * old ACL stays until SIGHUP loads compatible files.
 * Memory: the documents and the ACL derived from them, all owned by the loop. */
#ifndef WEFT_DAEMON_SHARED_RELOAD_H
#define WEFT_DAEMON_SHARED_RELOAD_H

#include "daemon/auth/keyring.h"
#include "daemon/auth/users.h"
#include "daemon/base/logger.h"
#include "daemon/storage/shared_file.h"
#include "mesh/shared_config/shared_acl.h"
#include "mesh/shared_config/shared_text.h"

/* This node's own files. */
struct shared_files {
    const struct config *config;
    const struct users *users;
    const struct keyring *keyring; /* NULL: no keys are in use */
};

/* Validates what the core cannot (hashes, keys and owners), then derives the ACL. documents: groups
 * of struct shared_document, whose syntax the core has accepted. On an error, returns NULL and
 * fills in *fault. */
struct shared_acl *shared_reload_build_acl(struct memory *memory, struct span documents,
                                           const struct shared_files *files,
                                           struct shared_error *fault);

/* Wipes the hashes, and frees all. Accepts NULL. */
void shared_reload_destroy_acl(struct memory *memory, struct shared_acl **acl);

/* Returns whether a change removes the principal's last login with the permission `configure`.
 * Logins through authentication handlers do not count, because no file defines their roles. */
bool shared_reload_locks_out(const struct shared_files *files, struct span principal,
                             const struct shared_acl *before, const struct shared_acl *after);

/* Lists the changes to local files that the current documents override, such as "user ada,role
 * desk". Keys are shortened. O(lines x permissions). */
void shared_reload_find_overridden(struct span documents, const struct shared_files *before,
                                   const struct shared_files *now, char list[NAME_LIST_BYTES]);

struct loop;
struct mesh_output;

struct shared_settings {
    bool is_on; /* shared.file is set */
    struct memory memory;
    struct shared_file current; /* the applied documents */
    struct shared_file refused; /* newer ones that conflict with this node's files */
    uint64_t refused_number;    /* of their MESH_SHARED */
    struct shared_acl *acl;     /* current; NULL: only local files apply */
    struct shared_writer writer;
};

/* Reads shared.file, if set, and applies its ACL to the configuration and the keyring. Returns
 * false if the file is invalid or conflicts with the node's own files. */
bool shared_reload_read(struct shared_settings *shared, struct config *config,
                        const struct users *users, struct keyring *keyring,
                        struct config_error *error);

/* Starts the thread that writes the file, if there is one: see shared_file_writer_open. */
bool shared_reload_open(struct shared_settings *shared, const struct config *config,
                        struct poller *poller);

/* Returns the applied documents, as groups of struct shared_document. */
struct span shared_reload_documents(const struct shared_settings *shared);

/* Executes MESH_SHARED. */
void shared_reload_on_output(struct loop *loop, const struct mesh_output *output);

/* Derives an ACL from the current documents and local files that are not applied yet; NULL if
 * shared.file is not set. Returns false if they conflict. config: receives the documents'
 * `expect`, and a warning if only a later version can read all of them. */
bool shared_reload_rebuild_acl(struct shared_settings *shared, const struct shared_files *files,
                               struct config *config, struct shared_acl **acl,
                               struct config_error *error);

/* Installs an ACL and frees the old one. The caller then submits MESH_RECONFIGURED. */
void shared_reload_replace_acl(struct shared_settings *shared, struct config *config,
                               struct shared_acl *acl);

/* Calls shared_reload_find_overridden with the loop's current files and documents. */
void shared_reload_list_overridden(const struct loop *loop, const struct shared_files *now,
                                   char list[NAME_LIST_BYTES]);

/* Validates refused documents again. Call it after local files have changed. */
void shared_reload_retry(struct loop *loop);

/* Waits for the disk. Returns false if it hangs: see shared_file_writer_clear. */
bool shared_reload_clear(struct shared_settings *shared);

#endif
