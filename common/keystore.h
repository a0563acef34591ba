/* keystore.h - loads and creates CURVE key files and directories of them. Checks file permissions
 * and contents, and rejects duplicate keys.
 * Memory: the store owns its keys in one block. All functions may block on disk I/O. */
#ifndef WEFT_COMMON_KEYSTORE_H
#define WEFT_COMMON_KEYSTORE_H

#include "common/keyfile.h"
#include "common/text_file.h"

enum {
    KEYSTORE_KEYS_MAX =
        16384, /* of a directory: 12 MB, and as many small files to read at each HUP */
    KEYSTORE_ERRMSG_BYTES = TEXT_FILE_ERRMSG_BYTES,
    KEYSTORE_PATH_BYTES = 512, /* of a path, with its NUL */
};

enum keystore_side {
    KEYSTORE_PUBLIC,
    KEYSTORE_SECRET,
    KEYSTORE_GROUP_SECRET, /* a secret that its group may read, as Kubernetes mounts it */
};

/* Files of a directory that are not read although they are key files. */
struct keystore_strays {
    char names[256]; /* joined by commas, as many as fit; empty: none */
};

struct keystore {
    struct keyfile *list; /* public keys, in ascending order of their text */
    size_t count, capacity;
    struct keystore_strays misnamed; /* public keys in files with another ending than .key */
    struct keystore_strays secrets;  /* secret keys, which do not belong there */
};

/* Loads one key file.
 *   secret  must not be accessible to others, and to its group only if the caller allows reading.
 *           Its two keys must be a pair
 *   public  must not be world-writable, and must have no secret key
 * The owner's name comes from the contents, else from the file's name, else stays empty. On error
 * returns false, fills `errmsg` and zeroes *keyfile. */
bool keystore_read(const char *path, enum keystore_side side, struct keyfile *keyfile,
                   char errmsg[KEYSTORE_ERRMSG_BYTES]);

/* Checks only the permissions of an open file, as keystore_read does. */
bool keystore_check_permissions(int fd, const char *path, enum keystore_side side,
                                char errmsg[KEYSTORE_ERRMSG_BYTES]);

/* Loads every NAME.key in a directory; each needs an owner's name. If one is rejected, returns
 * false with its name in `errmsg` and an empty store. Other key files are recorded as strays. */
bool keystore_read_directory(struct keystore *store, const char *path,
                             char errmsg[KEYSTORE_ERRMSG_BYTES]);
void keystore_clear(struct keystore *store);

/* Adds a valid public key without an owner, unless the store has it. Returns false without memory.
 * O(keys). */
bool keystore_add_unnamed(struct keystore *store, const char *public_key);

/* Returns the entry with that public key; NULL if there is none. O(log keys). */
const struct keyfile *keystore_find(const struct keystore *store, const char *public_key);

/* Returns the owner's next entry after `after`, or the first one after NULL. Returns NULL if there
 * are no more. O(keys). */
const struct keyfile *keystore_next_of(const struct keystore *store, struct span name,
                                       const struct keyfile *after);

/* Fills in a new key pair. Returns false if libzmq was built without CURVE. */
bool keystore_generate(struct keyfile *keyfile);

/* Creates and syncs a file. Never overwrites. Returns false with errno, and leaves no file. */
bool keystore_write_text(const char *path, unsigned mode, const char *text, size_t bytes);

/* Generates a key pair for keyfile->name and roles, and writes NAME.key_secret (0600) and NAME.key
 * into the directory. Never overwrites. On error returns false, fills `errmsg` and leaves no
 * file. */
bool keystore_create(struct keyfile *keyfile, const char *folder,
                     char errmsg[KEYSTORE_ERRMSG_BYTES]);

#endif
