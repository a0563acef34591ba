/* users.h - the users file (auth.users_file), with one line per user:
 *
 *   PRINCIPAL HASH [ROLE,ROLE..]        # separated by blanks; # begins a comment line
 *   PRINCIPAL:HASH [ROLE,ROLE..]        # mosquitto's form, with the hashes of password_line.h
 *
 * `weftctl passwd` writes Argon2id hashes. Their parameters determine the cost of a check.
 * Memory: the file's text and a row for each line, on the heap. */
#ifndef WEFT_DAEMON_AUTH_USERS_H
#define WEFT_DAEMON_AUTH_USERS_H

#include "common/password_line.h"
#include "common/text_file.h"
#include "daemon/config/config.h"
#include "mesh/shared_config/shared_acl.h"

enum {
    USERS_FILE_BYTES_MAX = 32 * 1024 * 1024,
    USERS_MAX = 100000,
    USERS_HASH_BYTES_MAX = PASSWORD_HASH_BYTES_MAX,
};

struct user {
    struct span principal;
    const char *hash, *roles; /* roles: a,b; may be empty */
    unsigned line;
};

struct users {
    struct text_file file; /* the rows point into it */
    struct user *rows;     /* sorted by principal */
    size_t count;
    char decoy[USERS_HASH_BYTES_MAX]; /* checked for unknown principals: hides who exists */
};

/* Reads the file into *users, replacing its content; an empty path means no users. If the file is
 * invalid, returns false and changes nothing. The error never shows a line's content. */
bool users_read(struct users *users, const char *path, struct config_error *error);
void users_clear(struct users *users);

/* Returns an error message unless the hash is Argon2id in a form that every release verifies. */
const char *users_validate_hash(const char *hash);

/* Returns the row of that principal; NULL if there is none. O(log users). */
const struct user *users_find(const struct users *users, struct span principal);

struct users_login {
    const char *hash, *roles;
};

/* Finds a principal's hash and roles: in the shared configuration if that names it, else in the
 * file. shared may be NULL. Returns false if there is no hash; *login then has the decoy. */
bool users_login(const struct users *users, const struct shared_acl *shared, struct span principal,
                 struct users_login *login);

/* Returns the fingerprint of a user's password or API key: see revocation.h. */
uint64_t users_fingerprint(struct span principal, struct span hash);

#endif
