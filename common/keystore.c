/* A user who can write a public file can give himself access. A user who can read a secret file can
 * pose as its owner. So the permissions of each file are checked before its text. Both are read
 * through one descriptor, so that they belong to the same file. */
#include "common/keystore.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <zmq.h>

#include "common/array.h"

static const char public_ending[] = ".key", secret_ending[] = ".key_secret";

/* Formats the error message and returns false, for `return fail(..)`. */
static bool __attribute__((format(printf, 2, 3)))
fail(char errmsg[KEYSTORE_ERRMSG_BYTES], const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(errmsg, KEYSTORE_ERRMSG_BYTES, format, arguments);
    va_end(arguments);
    return false;
}

/* ---- one file ---- */

/* Returns a file's name without path and ending; empty if it has another ending. */
static struct span stem_of(const char *path, const char *ending)
{
    const char *slash = strrchr(path, '/');
    const char *file = slash == NULL ? path : slash + 1;
    size_t bytes = strlen(file), tail = strlen(ending);
    bool has_it = bytes > tail && strcmp(file + bytes - tail, ending) == 0;
    return span_of(file, has_it ? bytes - tail : 0);
}

bool keystore_check_permissions(int fd, const char *path, enum keystore_side side,
                                char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    struct stat status;
    if (fstat(fd, &status) != 0)
        return fail(errmsg, "cannot read %s: %s", path, strerror(errno));
    unsigned mode = (unsigned)status.st_mode & 0777;
    unsigned refused = side == KEYSTORE_PUBLIC ? 0 : side == KEYSTORE_SECRET ? 077 : 037;
    if (!S_ISREG(status.st_mode))
        return fail(errmsg, "%s is not a regular file", path);
    bool is_open = (mode & refused) != 0;
    if (is_open && (mode & 037) == 0)
        return fail(errmsg,
                    "%s is group-readable (mode %04o); chmod 600 it; a node accepts it with "
                    "curve.group_reads_key",
                    path, mode);
    if (is_open)
        return fail(errmsg, "%s is accessible by others (mode %04o); chmod 600 it", path, mode);
    if (side == KEYSTORE_PUBLIC && (mode & 002) != 0)
        return fail(errmsg, "%s is world-writable (mode %04o); chmod 644 it", path, mode);
    return true;
}

static enum keyfile_verdict validate_pair(const struct keyfile *keyfile, enum keystore_side side)
{
    uint8_t key[32];
    char public_key[KEYFILE_KEY_BYTES] = "";
    bool has_secret = keyfile->secret_key[0] != '\0';
    if (has_secret != (side != KEYSTORE_PUBLIC))
        return KEYFILE_TWO_SIDES;
    if (zmq_z85_decode(key, keyfile->public_key) == NULL)
        return KEYFILE_BAD_KEY;
    if (has_secret && (zmq_curve_public(public_key, keyfile->secret_key) != 0 ||
                       strcmp(public_key, keyfile->public_key) != 0))
        return KEYFILE_BAD_KEY;
    return KEYFILE_OK;
}

/* Names a key after its file if the text has no name, and if the file's name can be one. */
static void name_after(struct keyfile *keyfile, const char *path, enum keystore_side side)
{
    struct span stem = stem_of(path, side == KEYSTORE_PUBLIC ? public_ending : secret_ending);
    if (keyfile->name[0] == '\0' && keyfile_is_name(stem))
        memcpy(keyfile->name, stem.data, stem.bytes);
}

static bool read_open(int fd, const char *path, enum keystore_side side, struct keyfile *keyfile,
                      char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    struct text_file file;
    bool is_permitted = keystore_check_permissions(fd, path, side, errmsg);
    if (!is_permitted && side != KEYSTORE_PUBLIC && stem_of(path, public_ending).bytes > 0)
        return fail(errmsg, "%s %s", path, keyfile_error_message(KEYFILE_TWO_SIDES));
    if (!is_permitted || !text_file_read(fd, path, KEYFILE_BYTES_MAX, &file, errmsg))
        return false;
    enum keyfile_verdict verdict = keyfile_decode(span_of(file.text, file.bytes), keyfile);
    text_file_clear(&file);
    if (verdict == KEYFILE_OK)
        verdict = validate_pair(keyfile, side);
    if (verdict == KEYFILE_OK) {
        name_after(keyfile, path, side);
        return true;
    }
    keyfile_wipe(keyfile, sizeof *keyfile);
    return fail(errmsg, "%s %s", path, keyfile_error_message(verdict));
}

bool keystore_read(const char *path, enum keystore_side side, struct keyfile *keyfile,
                   char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    *keyfile = (struct keyfile){.public_key = ""};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (fd < 0)
        return fail(errmsg, "cannot read %s: %s", path, strerror(errno));
    bool is_read = read_open(fd, path, side, keyfile, errmsg);
    close(fd);
    return is_read;
}

/* ---- a folder ---- */

static void record_stray(struct keystore_strays *strays, const char *file)
{
    size_t used = strlen(strays->names), bytes = strlen(file);
    if (used + bytes + 2 > sizeof strays->names)
        return;
    if (used > 0)
        strays->names[used++] = ',';
    memcpy(strays->names + used, file, bytes + 1);
}

/* Notes a file with another ending if it is a key file: by its text, or by its name if the text
 * can't be read. Editors add .txt, and some systems hide endings. */
static void detect_stray(struct keystore *store, const char *path, const char *file)
{
    struct keyfile keyfile = {.public_key = ""};
    struct text_file text;
    struct stat status;
    char ignored[TEXT_FILE_ERRMSG_BYTES];
    int fd = file[0] == '.' ? -1 : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    bool is_key = strcasestr(file, public_ending) != NULL && file[0] != '.';
    bool is_secret = is_key && stem_of(file, secret_ending).bytes > 0;
    if (fd >= 0 && fstat(fd, &status) == 0 && S_ISREG(status.st_mode) &&
        text_file_read(fd, path, KEYFILE_BYTES_MAX, &text, ignored)) {
        is_key = keyfile_decode(span_of(text.text, text.bytes), &keyfile) == KEYFILE_OK || is_key;
        is_secret = keyfile.secret_key[0] != '\0' || is_secret;
        keyfile_wipe(&keyfile, sizeof keyfile);
        text_file_clear(&text);
    }
    if (fd >= 0)
        close(fd);
    if (is_key)
        record_stray(is_secret ? &store->secrets : &store->misnamed, file);
}

static bool load_file(struct keystore *store, const char *folder, const char *file,
                      char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    char path[KEYSTORE_PATH_BYTES];
    bool is_other = stem_of(file, public_ending).bytes == 0;
    int wanted = snprintf(path, sizeof path, "%s/%s", folder, file);
    if (!is_other && (wanted < 0 || (size_t)wanted >= sizeof path))
        return fail(errmsg, "%.500s has a path that is too long", file);
    if (is_other) {
        detect_stray(store, path, file);
        return true;
    }
    if (store->count == KEYSTORE_KEYS_MAX)
        return fail(errmsg, "%s has more than %d keys", folder, KEYSTORE_KEYS_MAX);
    if (!ARRAY_RESERVE(store->list, &store->capacity, store->count + 1))
        return fail(errmsg, "no memory for the keys of %s", folder);
    struct keyfile *keyfile = &store->list[store->count];
    if (!keystore_read(path, KEYSTORE_PUBLIC, keyfile, errmsg))
        return false;
    if (keyfile->name[0] == '\0')
        return fail(errmsg, "%s %s", path, keyfile_error_message(KEYFILE_BAD_NAME));
    store->count++;
    return true;
}

static int compare_keys(const void *a, const void *b)
{
    const struct keyfile *left = a, *right = b;
    return strcmp(left->public_key, right->public_key);
}

static bool sort_keys(struct keystore *store, const char *folder,
                      char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    if (store->count > 0)
        qsort(store->list, store->count, sizeof store->list[0], compare_keys);
    for (size_t i = 1; i < store->count; i++) {
        if (compare_keys(&store->list[i - 1], &store->list[i]) == 0)
            return fail(errmsg,
                        "%s contains the same key twice, as %s and %s; remove one of the files",
                        folder, store->list[i - 1].name, store->list[i].name);
    }
    return true;
}

/* Kubernetes mounts secrets in directories that everybody could write, if they were not
 * read-only. */
static bool read_entries(struct keystore *store, DIR *folder, const char *path,
                         char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    struct stat status;
    struct statvfs mount;
    if (fstat(dirfd(folder), &status) != 0)
        return fail(errmsg, "cannot read %s: %s", path, strerror(errno));
    bool is_fixed = fstatvfs(dirfd(folder), &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0;
    if ((status.st_mode & S_IWOTH) != 0 && !is_fixed)
        return fail(errmsg, "%s is world-writable; chmod 755 it", path);
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(folder);
        if (entry == NULL && errno != 0)
            return fail(errmsg, "cannot read %s: %s", path, strerror(errno));
        if (entry == NULL)
            return sort_keys(store, path, errmsg);
        if (!load_file(store, path, entry->d_name, errmsg))
            return false;
    }
}

bool keystore_read_directory(struct keystore *store, const char *path,
                             char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    *store = (struct keystore){.count = 0};
    DIR *folder = opendir(path);
    if (folder == NULL)
        return fail(errmsg, "cannot read the directory %s: %s", path, strerror(errno));
    bool is_read = read_entries(store, folder, path, errmsg);
    closedir(folder);
    if (!is_read)
        keystore_clear(store);
    return is_read;
}

void keystore_clear(struct keystore *store)
{
    free(store->list);
    *store = (struct keystore){.count = 0};
}

bool keystore_add_unnamed(struct keystore *store, const char *public_key)
{
    if (keystore_find(store, public_key) != NULL)
        return true;
    if (!ARRAY_RESERVE(store->list, &store->capacity, store->count + 1))
        return false;
    size_t at = store->count++;
    for (; at > 0 && strcmp(store->list[at - 1].public_key, public_key) > 0; at--)
        store->list[at] = store->list[at - 1];
    store->list[at] = (struct keyfile){.public_key = ""};
    memcpy(store->list[at].public_key, public_key, KEYFILE_KEY_CHARACTERS);
    return true;
}

const struct keyfile *keystore_find(const struct keystore *store, const char *public_key)
{
    size_t from = 0, to = store->count;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        int way = strcmp(public_key, store->list[middle].public_key);
        if (way == 0)
            return &store->list[middle];
        if (way < 0)
            to = middle;
        else
            from = middle + 1;
    }
    return NULL;
}

const struct keyfile *keystore_next_of(const struct keystore *store, struct span name,
                                       const struct keyfile *after)
{
    const struct keyfile *end = store->list + store->count;
    for (const struct keyfile *at = after == NULL ? store->list : after + 1; at < end; at++) {
        if (span_equal(name, span_text(at->name)))
            return at;
    }
    return NULL;
}

/* ---- new ones ---- */

bool keystore_generate(struct keyfile *keyfile)
{
    return zmq_curve_keypair(keyfile->public_key, keyfile->secret_key) == 0;
}

bool keystore_write_text(const char *path, unsigned mode, const char *text, size_t bytes)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, mode);
    if (fd < 0)
        return false;
    ssize_t written = write(fd, text, bytes);
    bool is_written = written == (ssize_t)bytes && fchmod(fd, mode) == 0 && fsync(fd) == 0;
    int reason = written >= 0 && written < (ssize_t)bytes ? ENOSPC : errno;
    is_written = close(fd) == 0 && is_written;
    if (!is_written) {
        unlink(path);
        errno = reason;
    }
    return is_written;
}

static bool write_keyfile(const struct keyfile *keyfile, const char *path, mode_t mode,
                          char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    char text[KEYFILE_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, text, sizeof text);
    keyfile_encode(keyfile, &writer);
    bool is_written =
        !writer.is_bad && keystore_write_text(path, mode, text, sizeof text - writer.left);
    keyfile_wipe(text, sizeof text);
    if (!is_written && errno == EEXIST)
        return fail(errmsg, "%s already exists, and is never overwritten", path);
    return is_written || fail(errmsg, "cannot write %s: %s", path, strerror(errno));
}

bool keystore_create(struct keyfile *keyfile, const char *folder,
                     char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    char secret[KEYSTORE_PATH_BYTES], public[KEYSTORE_PATH_BYTES];
    int wanted = snprintf(secret, sizeof secret, "%s/%s%s", folder, keyfile->name, secret_ending);
    snprintf(public, sizeof public, "%s/%s%s", folder, keyfile->name, public_ending);
    if (!keyfile_is_name(span_text(keyfile->name)))
        return fail(errmsg, "'%s' %s", keyfile->name, keyfile_error_message(KEYFILE_BAD_NAME));
    if (wanted < 0 || (size_t)wanted >= sizeof secret)
        return fail(errmsg, "the path %.500s is too long", folder);
    if (access(public, F_OK) == 0)
        return fail(errmsg, "%s already exists, and is never overwritten", public);
    if (!keystore_generate(keyfile))
        return fail(errmsg, "this libzmq was built without CURVE");
    struct keyfile half = *keyfile;
    memset(half.secret_key, 0, sizeof half.secret_key);
    if (!write_keyfile(keyfile, secret, S_IRUSR | S_IWUSR, errmsg))
        return false;
    if (write_keyfile(&half, public, S_IRUSR | S_IWUSR | S_IRGRP | S_IROTH, errmsg))
        return true;
    unlink(secret);
    return false;
}
