#include "daemon/auth/users.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/client.h"
#include "proto/reader.h"
#include "proto/writer.h"

/* Matches no password. It is checked if the file is empty, with libsodium's INTERACTIVE parameters
 * like those of `weftctl passwd`; one thread then checks a dozen a second. */
static const char default_decoy[] = "$argon2id$v=19$m=65536,t=2,p=1$MDEyMzQ1Njc4OWFiY2RlZg$"
                                    "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

/* -- the file -- */

static bool users_fail(struct config_error *error, const char *path, unsigned line,
                       const char *what)
{
    if (line == 0)
        return config_fail(error, "auth.users_file %.200s: %s", path, what);
    return config_fail(error, "auth.users_file %.200s, line %u: %s", path, line, what);
}

static bool users_load(struct users *users, const char *path, struct config_error *error)
{
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    if (access(path, F_OK) != 0 && errno == ENOENT)
        return config_fail(error,
                           "auth.users_file: cannot read %.200s: %s; `weftctl passwd NAME --role "
                           "ROLE` writes its lines",
                           path, strerror(errno));
    return text_file_load(path, USERS_FILE_BYTES_MAX, &users->file, errmsg) ||
           config_fail(error, "auth.users_file: %s", errmsg);
}

/* -- a line -- */

/* Returns the next word, and ends it with NUL in place. Returns NULL if there is none. */
static char *next_word(char **rest)
{
    char *word = *rest + strspn(*rest, " \t\r");
    size_t bytes = strcspn(word, " \t\r");
    if (bytes == 0)
        return NULL;
    *rest = word + bytes;
    if (**rest != '\0')
        *(*rest)++ = '\0';
    return word;
}

/* Removes the quotes around a word, in place. Returns whether there were any. */
static bool users_unquote(char **word)
{
    size_t bytes = *word == NULL ? 0 : strlen(*word);
    if (bytes < 2 || (*word)[0] != '"' || (*word)[bytes - 1] != '"')
        return false;
    (*word)[bytes - 1] = '\0';
    ++*word;
    return true;
}

const char *users_validate_hash(const char *hash)
{
    static const char start[] = "$argon2id$v=19$m=";
    struct password_hash parsed;
    if (strlen(hash) >= crypto_pwhash_STRBYTES || strncmp(hash, start, sizeof start - 1) != 0)
        return "the second word is not an Argon2id hash ($argon2id$v=19$m=..,t=..,p=1$..); "
               "`weftctl passwd` generates one";
    const char *errmsg = password_line_parse_hash(hash, &parsed);
    if (errmsg == NULL && crypto_pwhash_str_needs_rehash(hash, parsed.iterations,
                                                         (size_t)parsed.memory_kib * 1024) != 0)
        return "the hash is damaged; `weftctl passwd` generates a new one";
    return errmsg;
}

static const char *validate_name(const char *name)
{
    return strlen(name) > PRINCIPAL_BYTES_MAX ? "a principal has at most 256 bytes" : NULL;
}

/* Adds a line's user. Returns an error message; NULL if the line is valid or empty. */
static const char *parse_line(struct users *users, char *line, unsigned number)
{
    struct password_hash parsed;
    char *name = NULL;
    line += strspn(line, " \t");
    if (line[0] == '\0' || line[0] == '#')
        return NULL;
    if (!span_is_text(span_text(line)))
        return "this is not valid UTF-8; save the file as UTF-8";
    bool is_imported = password_line_split(line, &name, &line);
    if (!is_imported)
        name = next_word(&line);
    char *hash = next_word(&line), *roles = next_word(&line);
    if (name == NULL || hash == NULL)
        return "expected PRINCIPAL HASH [ROLE,ROLE..], separated by spaces";
    /* Spreadsheets quote words with commas, so every hash. Quotes are then no part of a name. */
    if (users_unquote(&hash)) {
        (void)users_unquote(&name);
        (void)users_unquote(&roles);
    }
    const char *errmsg = validate_name(name);
    if (errmsg == NULL)
        errmsg = is_imported ? password_line_parse_hash(hash, &parsed) : users_validate_hash(hash);
    if (errmsg != NULL)
        return errmsg;
    if (next_word(&line) != NULL)
        return "unexpected fourth word; roles are joined by commas, without spaces";
    if (roles != NULL && !mesh_config_validate_roles(roles))
        return "at most 32 roles, each of 1 to 64 bytes without quotes, brackets and commas, and "
               "not *";
    if (users->count == USERS_MAX)
        return "more than 100000 principals";
    users->rows[users->count++] = (struct user){
        .principal = span_of(name, strlen(name)),
        .hash = hash,
        .roles = roles != NULL ? roles : "",
        .line = number,
    };
    return NULL;
}

static size_t count_lines(const char *text)
{
    size_t lines = 1;
    /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): config_fail never returns true */
    for (const char *at = text; (at = strchr(at, '\n')) != NULL; at++)
        lines++;
    return lines < USERS_MAX ? lines : USERS_MAX;
}

static int compare_users(const void *a, const void *b)
{
    return span_compare(((const struct user *)a)->principal, ((const struct user *)b)->principal);
}

/* Sorts the rows. Returns false if a principal has two lines, because either could be meant. */
static bool users_sort(struct users *users, const char *path, struct config_error *error)
{
    qsort(users->rows, users->count, sizeof(users->rows[0]), compare_users);
    for (size_t i = 1; i < users->count; i++) {
        if (compare_users(&users->rows[i - 1], &users->rows[i]) != 0)
            continue;
        unsigned a = users->rows[i - 1].line, b = users->rows[i].line;
        return users_fail(error, path, a > b ? a : b,
                          "duplicate principal: an earlier line has the same one");
    }
    return true;
}

static bool users_parse(struct users *users, const char *path, struct config_error *error)
{
    users->rows = calloc(count_lines(users->file.text), sizeof(users->rows[0]));
    if (users->rows == NULL)
        return users_fail(error, path, 0, "no memory");
    char *next = users->file.text;
    for (unsigned line = 1; next != NULL; line++) {
        char *at = next, *end = strchr(at, '\n');
        next = end == NULL ? NULL : end + 1;
        if (end != NULL)
            *end = '\0';
        const char *errmsg = parse_line(users, at, line);
        if (errmsg != NULL)
            return users_fail(error, path, line, errmsg);
    }
    return users_sort(users, path, error);
}

bool users_read(struct users *users, const char *path, struct config_error *error)
{
    struct users fresh = {.count = 0};
    if (path[0] != '\0' &&
        (!users_load(&fresh, path, error) || !users_parse(&fresh, path, error))) {
        users_clear(&fresh);
        return false;
    }
    snprintf(fresh.decoy, sizeof(fresh.decoy), "%s",
             fresh.count > 0 ? fresh.rows[0].hash : default_decoy);
    users_clear(users);
    *users = fresh;
    return true;
}

void users_clear(struct users *users)
{
    text_file_clear(&users->file);
    free(users->rows);
    *users = (struct users){.count = 0};
}

bool users_login(const struct users *users, const struct shared_acl *shared, struct span principal,
                 struct users_login *login)
{
    const struct shared_login *line =
        shared == NULL ? NULL : shared_acl_find(shared->users, shared->users_count, principal);
    const struct user *user = line == NULL ? users_find(users, principal) : NULL;
    bool has_hash = user != NULL || (line != NULL && line->proof.bytes > 0);
    *login = (struct users_login){.hash = users->decoy, .roles = ""};
    if (user != NULL)
        *login = (struct users_login){.hash = user->hash, .roles = user->roles};
    else if (has_hash) /* these spans are NUL-terminated */
        *login = (struct users_login){
            .hash = (const char *)line->proof.data,
            .roles = line->roles.bytes > 0 ? (const char *)line->roles.data : "",
        };
    return has_hash;
}

const struct user *users_find(const struct users *users, struct span principal)
{
    const struct user wanted = {.principal = principal};
    return users->count == 0
               ? NULL
               : bsearch(&wanted, users->rows, users->count, sizeof(users->rows[0]), compare_users);
}

uint64_t users_fingerprint(struct span principal, struct span hash)
{
    static const uint8_t key[crypto_shorthash_KEYBYTES] = {0}; /* all nodes must agree */
    uint8_t text[PRINCIPAL_BYTES_MAX + 1 + USERS_HASH_BYTES_MAX], digest[crypto_shorthash_BYTES];
    struct writer writer;
    struct reader reader;
    writer_init(&writer, text, sizeof text);
    writer_span(&writer, principal);
    writer_u8(&writer, 0);
    writer_span(&writer, hash);
    crypto_shorthash(digest, text, sizeof text - writer.left, key);
    reader_init(&reader, span_of(digest, sizeof digest));
    return reader_u64(&reader);
}
