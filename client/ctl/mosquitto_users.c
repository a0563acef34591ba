#include "client/ctl/mosquitto_users.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/password_line.h"
#include "proto/client.h"

enum { IMPORTED_MAX = 99990 }; /* a node takes 100,000, including its operators */

static int compare_users(const void *one, const void *other)
{
    const struct mosquitto_user *a = one, *b = other;
    return strcmp(a->name, b->name);
}

/* Which of two passwords counts depends on mosquitto's version, so neither is kept. */
static void remove_duplicates(struct conversion *conversion, const char *file,
                              struct mosquitto_users *users)
{
    size_t kept = 0;
    for (size_t first = 0, end; first < users->count; first = end) {
        const struct mosquitto_user user = users->rows[first];
        const struct source_line line = {.file = file, .number = user.line, .text = user.name};
        bool is_ambiguous = false;
        for (end = first; end < users->count && compare_users(&user, &users->rows[end]) == 0; end++)
            is_ambiguous = is_ambiguous || strcmp(user.hash, users->rows[end].hash) != 0;
        if (is_ambiguous)
            conversion_report(conversion, &line, FINDING_OMITTED,
                              "this user has several passwords");
        else
            users->rows[kept++] = user;
    }
    users->count = kept;
}

struct mosquitto_users mosquitto_users_parse(struct conversion *conversion, const char *file,
                                             char *text)
{
    struct source_line line = {.file = file};
    struct mosquitto_users users = {.count = 0};
    size_t colons = 0;
    for (const char *at = text; (at = strchr(at, ':')) != NULL; at++)
        colons++;
    users.rows = conversion_allocate(conversion, colons * sizeof users.rows[0]);
    for (char *rest; (rest = conversion_next_line(&text, &line.number)) != NULL;) {
        struct password_hash parsed;
        char *name = NULL, *hash = NULL;
        const char *errmsg = "expected NAME:HASH, with a name of at most 256 bytes of UTF-8";
        if (password_line_split(rest, &name, &hash) && name[0] != '\0' &&
            strlen(name) <= PRINCIPAL_BYTES_MAX && span_is_text(span_text(name)))
            errmsg = password_line_parse_hash(hash, &parsed);
        if (users.count == IMPORTED_MAX)
            errmsg = "the users file is full; use tokens or certificates";
        line.text = name == NULL ? "" : name;
        if (errmsg != NULL)
            conversion_report(conversion, &line, FINDING_OMITTED, errmsg);
        else
            users.rows[users.count++] = (struct mosquitto_user){name, hash, line.number};
    }
    qsort(users.rows, users.count, sizeof users.rows[0], compare_users);
    remove_duplicates(conversion, file, &users);
    return users;
}

bool mosquitto_users_contain(const struct mosquitto_users *users, const char *name)
{
    const struct mosquitto_user wanted = {.name = name};
    return users->count > 0 &&
           bsearch(&wanted, users->rows, users->count, sizeof wanted, compare_users) != NULL;
}

const char *mosquitto_users_format(struct conversion *conversion,
                                   const struct mosquitto_users *users)
{
    size_t space = users->count * (PRINCIPAL_BYTES_MAX + PASSWORD_HASH_BYTES_MAX + 1) + 1, used = 0;
    char *text = conversion_allocate(conversion, space);
    for (size_t i = 0; i < users->count; i++)
        used += (size_t)snprintf(text + used, space - used, "%s:%s\n", users->rows[i].name,
                                 users->rows[i].hash);
    return text;
}
