/* shared_text.c - the line parser, validation, password redaction and diffs of shared documents. */
#include "mesh/shared_config/shared_text.h"

#include "mesh/sessions/permissions.h"
#include "mesh/shared_config/shared_index.h"
#include "proto/request.h"
#include "proto/selector.h"
#include "proto/shared.h"
#include "proto/topic.h"

enum {
    HASH_BYTES_MAX = 127,                  /* of libsodium */
    KEY_CHARACTERS = 40,                   /* 32 bytes in Z85 */
    ENTRY_BYTES_MAX = PATH_BYTES_MAX + 32, /* permission:selector */
    EXPECT_MAX = 10000,                    /* as for the setting */
};

struct span shared_text_word(struct span *rest)
{
    if (rest->bytes == 0) /* its data may be NULL */
        return *rest;
    struct span text = span_trimmed(*rest);
    size_t bytes = 0;
    while (bytes < text.bytes && !byte_is_blank(text.data[bytes]))
        bytes++;
    *rest = span_trimmed(span_of(text.data + bytes, text.bytes - bytes));
    return span_of(text.data, bytes);
}

static enum shared_line_kind kind_of(struct span word)
{
    if (word.bytes == 0 || word.data[0] == '#')
        return SHARED_LINE_NOTHING;
    if (span_equal(word, span_text("role")))
        return SHARED_LINE_ROLE;
    if (span_equal(word, span_text("user")))
        return SHARED_LINE_USER;
    return span_equal(word, span_text("key")) ? SHARED_LINE_KEY : SHARED_LINE_UNKNOWN;
}

bool shared_text_next(struct span *rest, struct shared_line *line)
{
    if (rest->bytes == 0)
        return false;
    const uint8_t *end = memchr(rest->data, '\n', rest->bytes);
    size_t bytes = end == NULL ? rest->bytes : (size_t)(end - rest->data);
    size_t taken = end == NULL ? bytes : bytes + 1;
    struct span whole = span_trimmed(span_of(rest->data, bytes)), words = whole;
    *rest = span_of(rest->data + taken, rest->bytes - taken);
    *line = (struct shared_line){
        .kind = kind_of(shared_text_word(&words)), .number = line->number + 1, .whole = whole};
    if (line->kind == SHARED_LINE_NOTHING)
        return true;
    line->name = shared_text_word(&words);
    if (line->kind != SHARED_LINE_ROLE)
        line->proof = shared_text_word(&words);
    line->rest = words;
    return true;
}

/* -- retention rules -- */

enum { RULE_DIGITS_MAX = 15, RULE_MESSAGES_MAX = 10000 };

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

/* Parses a number with an optional time unit. */
static bool amount_read(struct span text, bool is_time, uint64_t *value)
{
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};
    size_t at = 0;
    for (*value = 0; at < text.bytes && at < RULE_DIGITS_MAX && is_digit(text.data[at]); at++)
        *value = *value * 10 + (text.data[at] - (uint64_t)'0');
    struct span unit = span_of(text.data + at, text.bytes - at);
    if (at == 0 || !is_time)
        return at > 0 && unit.bytes == 0;
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (span_equal(unit, span_text(units[i].name))) {
            *value *= units[i].ms;
            return *value > 0;
        }
    }
    return false;
}

/* Parses the value after `=`, if the word begins with that name. */
static bool named_read(struct span word, const char *name, bool is_time, uint64_t *value)
{
    struct span begin = span_text(name);
    return word.bytes > begin.bytes && span_equal(span_of(word.data, begin.bytes), begin) &&
           amount_read(span_of(word.data + begin.bytes, word.bytes - begin.bytes), is_time, value);
}

bool shared_text_rule(struct span line, struct topic_rule *rule, const char **error)
{
    uint64_t last = 0;
    bool has_limit = false;
    struct span word;
    *error = NULL;
    *rule = (struct topic_rule){0};
    if (!span_equal(shared_text_word(&line), span_text("#+")) ||
        !span_equal(shared_text_word(&line), span_text("keep")))
        return false;
    if (selector_parse(shared_text_word(&line), &rule->selector) != ERROR_OK)
        *error = "expected #+ keep SELECTOR [last=N] [age=TIME] [authors]";
    while (*error == NULL && (word = shared_text_word(&line)).bytes > 0) {
        if (span_equal(word, span_text("authors")))
            rule->authors = true;
        else if (named_read(word, "last=", false, &last) && last <= RULE_MESSAGES_MAX)
            has_limit = true;
        else if (named_read(word, "age=", true, &rule->age_ms))
            has_limit = true;
        else
            *error =
                "a rule accepts last=N (at most 10,000), age=TIME (such as 12h or 7d) and authors";
    }
    if (*error == NULL && !has_limit)
        *error = "a rule needs last=N or age=TIME; last=0 keeps nothing";
    rule->last = (uint32_t)last;
    return *error == NULL;
}

bool shared_text_token_key(struct span line, struct span *kid, struct span *key, const char **error)
{
    *error = NULL;
    if (!span_equal(shared_text_word(&line), span_text("#+")) ||
        !span_equal(shared_text_word(&line), span_text("jwt")))
        return false;
    *kid = shared_text_word(&line);
    *key = shared_text_word(&line);
    if (key->bytes == 0 || line.bytes > 0)
        *error = "expected #+ jwt KID KEY: the tokens' kid, and a PEM public key without its first "
                 "and last line, joined into one word";
    return *error == NULL;
}

bool shared_text_expect(struct span line, uint32_t *expect, const char **error)
{
    uint64_t number = 0;
    *error = NULL;
    if (!span_equal(shared_text_word(&line), span_text("#+")) ||
        !span_equal(shared_text_word(&line), span_text("set")) ||
        !span_equal(shared_text_word(&line), span_text("expect")))
        return false;
    if (!amount_read(line, false, &number) || number == 0 || number > EXPECT_MAX)
        *error = "expected #+ set expect N, with a number of nodes from 1 to 10000";
    *expect = (uint32_t)number;
    return *error == NULL;
}

uint32_t shared_text_highest_expect(struct span documents)
{
    struct shared_document document;
    enum error wire = ERROR_OK;
    uint32_t highest = 0, expect = 0;
    const char *error;
    while (schema_group_next(&shared_document_schema, &documents, &document, &wire)) {
        struct shared_line line = {0};
        while (shared_text_next(&document.text, &line)) {
            if (shared_text_expect(line.whole, &expect, &error) && expect > highest)
                highest = expect;
        }
    }
    return highest;
}

bool shared_text_is_directive(struct span line)
{
    uint32_t expect = 0;
    const char *error;
    if (shared_text_expect(line, &expect, &error) || error != NULL)
        return true;
    bool is_marked = span_equal(shared_text_word(&line), span_text("#+"));
    struct span name = shared_text_word(&line);
    return is_marked && (span_equal(name, span_text("keep")) || span_equal(name, span_text("jwt")));
}

bool shared_text_is_unknown_directive(struct span line)
{
    if (line.bytes == 0 || line.data[0] != '#' || shared_text_is_directive(line))
        return false;
    struct span rest = span_trimmed(span_of(line.data + 1, line.bytes - 1));
    if (rest.bytes == 0 || rest.data[0] != '+')
        return false;
    rest = span_of(rest.data + 1, rest.bytes - 1);
    struct span name = shared_text_word(&rest);
    if (line.data[1] != '+') /* `# + text` may be an item of a list */
        return span_equal(name, span_text("keep")) || span_equal(name, span_text("jwt"));
    return name.bytes > 0 && name.data[0] != '-' && name.data[0] != '+' && name.data[0] != '=';
}

/* -- validation -- */

static bool set_error(struct shared_error *error, const char *why)
{
    strbuf_start(&error->message, why);
    return false;
}

/* Validates an entry as if it came from the configuration file. */
static bool validate_entry(struct span role, struct span word, struct shared_error *error)
{
    char name[ROLE_BYTES_MAX + 1] = "", entry[ENTRY_BYTES_MAX + 1] = "";
    if (word.bytes > ENTRY_BYTES_MAX)
        return set_error(error, "a permission is longer than any path");
    if (span_equal(word, span_text(permissions_name(PERMISSION_CONFIGURE))))
        return set_error(error, "`configure` can only be granted in the nodes' local files, so "
                                "that a push cannot lock out all operators");
    memcpy(name, role.data, role.bytes);
    memcpy(entry, word.data, word.bytes);
    const struct mesh_permission permission = {.role = name, .entry = entry};
    return permissions_validate(&permission, 1, &error->message);
}

static bool validate_role(const struct shared_line *line, uint32_t *permissions,
                          struct shared_error *error)
{
    struct span rest = line->rest, word;
    if (!span_equal(line->name, span_text("*")) && !client_role_is_valid(line->name))
        return set_error(error, "expected role NAME [PERMISSION..]; a role is * or 1 to 64 bytes "
                                "without spaces, quotes, backslashes, brackets and commas");
    while ((word = shared_text_word(&rest)).bytes > 0) {
        if (++*permissions > PERMISSIONS_RULES_MAX)
            return set_error(error, "the document has more than 1024 permissions");
        if (!validate_entry(line->name, word, error))
            return false;
    }
    return true;
}

/* Checks the roles at the end of a line. */
static bool validate_roles(const struct shared_line *line, struct shared_error *error)
{
    struct span rest = line->rest, word = shared_text_word(&rest);
    struct roles roles;
    if (rest.bytes > 0)
        return set_error(error, "too many words; roles are joined by commas, without spaces");
    if (roles_parse(&roles, word) != ERROR_OK)
        return set_error(error,
                         "at most 32 roles, each of 1 to 64 bytes without quotes, brackets and "
                         "commas, and not *");
    return true;
}

/* Returns whether the word stands for a hash that the node fills in. */
static bool is_placeholder(struct span word)
{
    return span_equal(word, span_text("=")) || span_equal(word, span_text(SHARED_TEXT_DELETED));
}

static bool validate_user(const struct shared_line *line, struct shared_error *error)
{
    static const char begin[] = "$argon2id$";
    struct span hash = line->proof;
    if (line->name.bytes == 0 || line->name.bytes > PRINCIPAL_BYTES_MAX)
        return set_error(error,
                         "expected user NAME [HASH [ROLE,..]], with a name of 1 to 256 bytes");
    bool is_hash = hash.bytes > sizeof begin && hash.bytes <= HASH_BYTES_MAX &&
                   memcmp(hash.data, begin, sizeof begin - 1) == 0;
    if (hash.bytes > 0 && !is_hash && !is_placeholder(hash))
        return set_error(error, "the word after the name is neither an Argon2id hash, as `weftctl "
                                "passwd` writes it, nor `=`, which keeps the password");
    return validate_roles(line, error);
}

static bool is_key(struct span key)
{
    static const char others[] = ".-:+=^!/*?&<>()[]{}@%$#";
    for (size_t i = 0; i < key.bytes; i++) {
        uint8_t c = key.data[i];
        bool is_common = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!is_common && memchr(others, c, sizeof others - 1) == NULL)
            return false;
    }
    return key.bytes == KEY_CHARACTERS;
}

static bool validate_key(const struct shared_line *line, struct shared_error *error)
{
    if (!is_key(line->name))
        return set_error(error,
                         "expected key KEY [OWNER [ROLE,..]], with the 40 characters of a public "
                         "key, as in a client's file *.key");
    if (line->proof.bytes > PRINCIPAL_BYTES_MAX)
        return set_error(error, "the key's owner has more than 256 bytes");
    return validate_roles(line, error);
}

/* permissions: counts those of all lines. */
static bool validate_line(const struct shared_line *line, uint32_t *permissions,
                          struct shared_error *error)
{
    struct topic_rule rule;
    struct span kid, key;
    uint32_t expect = 0;
    const char *why;
    switch (line->kind) {
    case SHARED_LINE_NOTHING:
        if (shared_text_rule(line->whole, &rule, &why) || why != NULL)
            return why == NULL || set_error(error, why);
        if (shared_text_expect(line->whole, &expect, &why) || why != NULL)
            return why == NULL || set_error(error, why);
        (void)shared_text_token_key(line->whole, &kid, &key, &why);
        return why == NULL || set_error(error, why);
    case SHARED_LINE_ROLE:
        return validate_role(line, permissions, error);
    case SHARED_LINE_USER:
        return validate_user(line, error);
    case SHARED_LINE_KEY:
        return validate_key(line, error);
    case SHARED_LINE_UNKNOWN:
        break;
    }
    if (line->whole.data[0] == '!')
        return set_error(error, "this line is in conflict: keep one of the lines marked with a "
                                "version, and remove the mark");
    return set_error(error, "a line must begin with role, user, key or #");
}

/* -- texts of later versions -- */

bool shared_text_knows(const struct shared_line *line)
{
    uint32_t permissions = 0;
    struct shared_error error;
    return validate_line(line, &permissions, &error);
}

/* Writes the words with a blank before each but the first. */
static char *write_words(char *to, const struct span *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            *to++ = ' ';
        if (words[i].bytes > 0)
            memcpy(to, words[i].data, words[i].bytes);
        to += words[i].bytes;
    }
    return to;
}

static char *write_known_role(char *to, const struct shared_line *line)
{
    struct shared_error error;
    struct span rest = line->rest, word;
    const struct shared_line alone = {.kind = SHARED_LINE_ROLE, .name = line->name};
    if (!shared_text_knows(&alone))
        return to;
    to = write_words(to, (struct span[]){span_text("role"), line->name}, 2);
    while ((word = shared_text_word(&rest)).bytes > 0) {
        if (validate_entry(line->name, word, &error))
            to = write_words(to, (struct span[]){{0}, word}, 2);
    }
    return to;
}

struct span shared_text_keep_known(struct span text, char *known, struct shared_error *error)
{
    struct shared_line line = {0};
    struct shared_error unknown;
    char *to = known;
    *error = (struct shared_error){0};
    for (struct span rest = text; shared_text_next(&rest, &line);) {
        uint32_t permissions = 0;
        bool is_known = validate_line(&line, &permissions, &unknown);
        if (!is_known && error->line == 0) {
            *error = unknown;
            error->line = line.number;
        }
        const struct shared_line denied = {.kind = line.kind, .name = line.name};
        bool is_login = line.kind == SHARED_LINE_USER || line.kind == SHARED_LINE_KEY;
        if (is_known)
            to = write_words(to, &line.whole, line.whole.bytes > 0);
        else if (line.kind == SHARED_LINE_ROLE)
            to = write_known_role(to, &line);
        else if (is_login && shared_text_knows(&denied))
            to = write_words(
                to,
                (struct span[]){span_text(line.kind == SHARED_LINE_USER ? "user" : "key"),
                                line.name},
                2);
        if (to < known + text.bytes)
            *to++ = '\n';
    }
    return span_of(known, (size_t)(to - known));
}

/* -- the whole text -- */

bool shared_text_validate(struct memory *memory, struct span text, struct shared_error *error)
{
    struct shared_line line = {0};
    struct shared_index index;
    struct span rest = text;
    *error = (struct shared_error){0};
    if (text.bytes > SHARED_TEXT_BYTES_MAX)
        return set_error(error, "the document exceeds 256 KiB; keep users in auth.users_file");
    if (!span_is_text(text))
        return set_error(error, "the document is not UTF-8 text");
    shared_index_init(&index, memory, text);
    uint32_t permissions = 0;
    bool is_valid = true;
    while (is_valid && shared_text_next(&rest, &line)) {
        is_valid = validate_line(&line, &permissions, error);
        enum shared_index_result result =
            is_valid ? shared_index_add(&index, &line) : SHARED_INDEX_ADDED;
        if (result == SHARED_INDEX_TWICE)
            is_valid = set_error(error, "an earlier line has the same name");
        if (result == SHARED_INDEX_NO_MEMORY)
            is_valid = set_error(error, "no memory to check the document (memory.queues)");
    }
    shared_index_clear(&index);
    error->line = is_valid ? 0 : line.number;
    return is_valid;
}

/* Copies text up to a position, and advances *from past it. */
static void copy_up_to(const uint8_t **from, const uint8_t *to, uint8_t **out)
{
    size_t bytes = (size_t)(to - *from);
    if (bytes > 0)
        memcpy(*out, *from, bytes);
    *out += bytes;
    *from = to;
}

struct span shared_text_hashes_hide(struct span text, uint8_t *hidden)
{
    struct span rest = text;
    struct shared_line line = {0};
    const uint8_t *from = text.data;
    uint8_t *out = hidden;
    while (shared_text_next(&rest, &line)) {
        if (line.kind != SHARED_LINE_USER || line.proof.bytes == 0)
            continue;
        copy_up_to(&from, line.proof.data, &out);
        *out++ = '=';
        from += line.proof.bytes;
    }
    if (text.bytes > 0)
        copy_up_to(&from, text.data + text.bytes, &out);
    return span_of(hidden, (size_t)(out - hidden));
}

/* -- filling in -- */

/* Finds the one hash for a user's placeholder. `indices` has `count` replaced texts, and then the
 * one before the latest deletion. */
static bool hash_find(const struct shared_index *indices, size_t count,
                      const struct shared_line *user, struct span *hash, struct shared_error *error)
{
    bool is_deleted = span_equal(user->proof, span_text(SHARED_TEXT_DELETED));
    *hash = (struct span){0};
    for (size_t i = is_deleted ? count : 0; i < count + is_deleted; i++) {
        struct shared_line line;
        if (!shared_index_find(&indices[i], SHARED_LINE_USER, user->name, &line) ||
            line.proof.bytes == 0)
            continue;
        if (hash->bytes > 0 && !span_equal(*hash, line.proof))
            return set_error(error, "the documents that this one replaces have two passwords "
                                    "for the user; set a new one with `weftctl passwd`");
        *hash = line.proof;
    }
    if (hash->bytes == 0 && is_deleted)
        return set_error(error, "this node has only the passwords of the latest deletion since it "
                                "started; try another node, or set one with `weftctl passwd`");
    return hash->bytes > 0 ||
           set_error(error, "`=` keeps a password, but the document that this one replaces has "
                            "none for the user; set one with `weftctl passwd`");
}

/* Writes the text with its hashes to `out`, or only measures it if that is NULL. Returns its
 * length, or 0 with *error if a hash is not found. */
static size_t fill(struct span text, const struct shared_index *indices, size_t count, uint8_t *out,
                   struct shared_error *error)
{
    struct span rest = text, hash;
    struct shared_line line = {0};
    const uint8_t *from = text.data;
    size_t bytes = text.bytes;
    while (shared_text_next(&rest, &line)) {
        if (line.kind != SHARED_LINE_USER || !is_placeholder(line.proof))
            continue;
        if (!hash_find(indices, count, &line, &hash, error)) {
            error->line = line.number;
            return 0;
        }
        bytes += hash.bytes - line.proof.bytes;
        if (out == NULL)
            continue;
        copy_up_to(&from, line.proof.data, &out);
        memcpy(out, hash.data, hash.bytes);
        out += hash.bytes;
        from += line.proof.bytes;
    }
    if (out != NULL && text.bytes > 0)
        copy_up_to(&from, text.data + text.bytes, &out);
    return bytes;
}

bool shared_text_hashes_fill(struct memory *memory, struct span text, const struct span *replaced,
                             size_t replaced_count, struct span before_deletion,
                             struct span *filled, struct shared_error *error)
{
    struct shared_index indices[SHARED_CURRENT_MAX + 1] = {0};
    uint8_t *out = NULL;
    bool has_memory = true;
    require(replaced_count <= SHARED_CURRENT_MAX);
    *error = (struct shared_error){0};
    for (size_t i = 0; i <= replaced_count; i++) {
        shared_index_init(&indices[i], memory, i < replaced_count ? replaced[i] : before_deletion);
        has_memory = shared_index_fill(&indices[i]) && has_memory;
    }
    size_t bytes = has_memory ? fill(text, indices, replaced_count, NULL, error) : 0;
    if (has_memory && error->line == 0) {
        out = memory_new(memory, MEMORY_QUEUES, bytes + 1);
        has_memory = out != NULL;
    }
    if (out != NULL)
        (void)fill(text, indices, replaced_count, out, error);
    if (!has_memory)
        strbuf_start(&error->message, "no memory for the document (memory.queues)");
    for (size_t i = 0; i <= replaced_count; i++)
        shared_index_clear(&indices[i]);
    *filled = span_of(out, out == NULL ? 0 : bytes);
    return out != NULL;
}

struct difference {
    char *lines;
    size_t bytes;
    bool is_truncated, has_directives;
};

static void add(struct difference *difference, struct span words)
{
    if (words.bytes > 0)
        memcpy(difference->lines + difference->bytes, words.data, words.bytes);
    difference->bytes += words.bytes;
}

/* Adds a word, and a blank before it. */
static void add_word(struct difference *difference, struct span word)
{
    if (word.bytes == 0)
        return;
    add(difference, span_text(" "));
    add(difference, word);
}

static const char marker[] = "\n..";

/* Ends the diff with the truncation marker. */
static void truncate_diff(struct difference *difference)
{
    if (!difference->is_truncated)
        add(difference, span_text(difference->bytes == 0 ? ".." : marker));
    difference->is_truncated = true;
}

/* Adds a line, if it fits and leaves space for the truncation marker. */
static void add_line(struct difference *difference, const char *mark,
                     const struct shared_line *line)
{
    if (difference->bytes + line->whole.bytes + 2 * sizeof marker > SHARED_LINES_BYTES_MAX)
        truncate_diff(difference);
    if (difference->is_truncated)
        return;
    add(difference, span_text(difference->bytes == 0 ? "" : "\n"));
    add(difference, span_text(mark));
    if (line->kind == SHARED_LINE_NOTHING) {
        add(difference, line->whole);
    } else if (line->kind == SHARED_LINE_KEY) {
        size_t shown =
            line->name.bytes < SHARED_TEXT_KEY_SHOWN ? line->name.bytes : SHARED_TEXT_KEY_SHOWN;
        add(difference, span_text("key"));
        add_word(difference, span_of(line->name.data, shown));
        add(difference, span_text(".."));
        add_word(difference, line->proof);
    } else {
        bool is_user = line->kind == SHARED_LINE_USER;
        add(difference, span_text(is_user ? "user" : "role"));
        add_word(difference, line->name);
        add_word(difference, span_text(line->proof.bytes == 0 ? "" : "="));
    }
    add_word(difference, line->rest);
}

/* Adds the lines of `text` whose names the other text lacks. With mark_replaced, also those that
 * differ there, each after the line that it replaces. */
static void add_lines(struct difference *difference, const char *mark, struct span text,
                      const struct shared_index *other, const char *mark_replaced)
{
    struct span rest = text;
    struct shared_line line = {0}, replaced;
    while (shared_text_next(&rest, &line)) {
        if (line.kind == SHARED_LINE_NOTHING || line.kind == SHARED_LINE_UNKNOWN)
            continue;
        bool is_there = shared_index_find(other, line.kind, line.name, &replaced);
        if (is_there && (mark_replaced == NULL || (span_equal(line.proof, replaced.proof) &&
                                                   span_equal(line.rest, replaced.rest))))
            continue;
        if (is_there)
            add_line(difference, mark_replaced, &replaced);
        add_line(difference, mark, &line);
    }
}

/* Adds the directives of `text` that the other text lacks. Returns false without memory. */
static bool add_directives(struct difference *difference, struct memory *memory, const char *mark,
                           struct span text, struct span other)
{
    struct shared_line line = {0};
    struct hashmap known;
    bool has_memory = true;
    hashmap_init_trusted(&known, memory, MEMORY_QUEUES, 1); /* only operators choose these lines */
    while (has_memory && shared_text_next(&other, &line)) {
        if (shared_text_is_directive(line.whole))
            has_memory = hashmap_put(&known, hashmap_key_of_bytes(&known, line.whole), 0);
    }
    while (has_memory && shared_text_next(&text, &line)) {
        if (!shared_text_is_directive(line.whole))
            continue;
        struct hashmap_key key = hashmap_key_of_bytes(&known, line.whole);
        if (hashmap_get(&known, key) != HASHMAP_NONE)
            continue;
        if (!difference->has_directives)
            add_line(difference, ".", &(struct shared_line){.kind = SHARED_LINE_NOTHING});
        difference->has_directives = true;
        add_line(difference, mark, &line);
        has_memory = hashmap_put(&known, key, 0); /* a repeated line is listed once */
    }
    hashmap_clear(&known);
    return has_memory;
}

struct span shared_text_diff(struct memory *memory, struct span from, struct span to,
                             char lines[SHARED_LINES_BYTES_MAX])
{
    struct difference difference = {.lines = lines};
    struct shared_index before, after;
    shared_index_init(&before, memory, from);
    shared_index_init(&after, memory, to);
    bool has_memory = shared_index_fill(&before) && shared_index_fill(&after);
    if (has_memory) {
        add_lines(&difference, "+", to, &before, "-");
        add_lines(&difference, "-", from, &after, NULL);
        has_memory = add_directives(&difference, memory, "-", from, to) &&
                     add_directives(&difference, memory, "+", to, from);
    }
    if (!has_memory)
        truncate_diff(&difference);
    shared_index_clear(&before);
    shared_index_clear(&after);
    return span_of(lines, difference.bytes);
}

/* Shows the kid, and more of an RSA key than the 44 characters that all of them share. */
enum { DIRECTIVE_SHOWN_BYTES = 100 };

size_t shared_text_diff_join(struct span lines, char *joined)
{
    struct difference all = {.lines = joined};
    struct shared_line line = {0};
    struct span kid, key;
    const char *error;
    while (shared_text_next(&lines, &line)) {
        if (line.whole.bytes <= 1)
            continue;
        struct span shown = line.whole, unmarked = span_of(shown.data + 1, shown.bytes - 1);
        bool is_long = shown.bytes > DIRECTIVE_SHOWN_BYTES + 2 &&
                       shared_text_token_key(unmarked, &kid, &key, &error) &&
                       key.data < shown.data + DIRECTIVE_SHOWN_BYTES;
        add(&all, span_text(all.bytes == 0 ? "" : " "));
        add(&all, is_long ? span_of(shown.data, DIRECTIVE_SHOWN_BYTES) : shown);
        add(&all, span_text(is_long ? ".." : ""));
    }
    return all.bytes;
}
