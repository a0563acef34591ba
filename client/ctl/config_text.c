#include "client/ctl/config_text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/shared_config/shared_text.h"
#include "mesh/shared_config/shared_versions.h"

/* The template for a new configuration, which shows the syntax. */
static const char legend[] =
    "# role NAME [PERMISSION..]      what sessions with this role may do\n"
    "# user NAME [HASH [ROLE,..]]    HASH is from `weftctl passwd`; = keeps "
    "the one that is there\n"
    "# key KEY [OWNER [ROLE,..]]     a client's public key\n"
    "# A line that ends after the name takes everything from that name.\n";

/* ---- normalization ---- */

/* Returns how many bytes the blank at the start of the text has; 0: there is none. Word processors
 * save U+00A0, and files that were joined have a byte-order mark inside. */
static size_t blank_at(const char *text, const char *end)
{
    if (text < end && (*text == ' ' || *text == '\t' || *text == '\r'))
        return 1;
    if (end - text >= 2 && memcmp(text, "\xc2\xa0", 2) == 0)
        return 2;
    return end - text >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

static const char *skip_blanks(const char *text, const char *end)
{
    while (blank_at(text, end) > 0)
        text += blank_at(text, end);
    return text;
}

static const char *skip_word(const char *text, const char *end)
{
    while (text < end && blank_at(text, end) == 0)
        text++;
    return text;
}

static bool is_quoted(const char *word, const char *end)
{
    return end - word > 1 && *word == '"' && end[-1] == '"';
}

/* Returns whether a spreadsheet has put words into quotes. A hash or a list of roles has none
 * itself, but the name before it may. */
static bool has_quotes(const char *line, const char *end)
{
    for (unsigned word = 0; line < end; word++) {
        const char *next = skip_word(line, end);
        if (word != 1 && is_quoted(line, next))
            return true;
        line = skip_blanks(next, end);
    }
    return false;
}

/* Writes a line's words. */
static void write_normalized(FILE *out, const char *line, const char *end)
{
    const char *last = line = skip_blanks(line, end);
    for (const char *at = line; at < end; at = skip_blanks(at, end))
        last = at = skip_word(at, end);
    end = last;
    bool is_directive = skip_word(line, end) - line == 2 && memcmp(line, "#+", 2) == 0;
    if (line < end && *line == '#' && !is_directive) {
        (void)fwrite(line, 1, (size_t)(end - line), out);
        return;
    }
    if (is_quoted(line, end) &&
        !is_quoted(line, skip_word(line, end))) { /* the line was one cell */
        line++;
        end--;
    }
    bool are_cells = !is_directive && has_quotes(line, end);
    /* These lines end with a list, which may have spaces after its commas. */
    bool has_list = strncmp(line, "user", 4) == 0 || strncmp(line, "key", 3) == 0;
    char last_written = ',';
    for (bool is_first = true; line < end; is_first = false) {
        const char *next = skip_word(line, end);
        bool is_cell = are_cells && is_quoted(line, next);
        if (!is_first && !(has_list && (last_written == ',' || *line == ',')))
            (void)fputc(' ', out);
        last_written = next[-1];
        (void)fwrite(line + is_cell, 1, (size_t)(next - line) - 2 * (size_t)is_cell, out);
        line = skip_blanks(next, end);
    }
}

/* Ends a text that was written into memory. Returns NULL if there was too little. */
static char *finish_text(FILE *out, char **text)
{
    bool is_whole = out != NULL && !ferror(out);
    if (out != NULL && fclose(out) != 0)
        is_whole = false;
    if (is_whole)
        return *text;
    free(*text);
    return NULL;
}

char *config_text_normalize(struct weft_text text)
{
    char *normalized = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&normalized, &bytes);
    const char *at = text.data, *end = text.data + text.bytes;
    while (out != NULL && at < end) {
        const char *next = memchr(at, '\n', (size_t)(end - at));
        write_normalized(out, at, next == NULL ? end : next);
        (void)fputc('\n', out);
        at = next == NULL ? end : next + 1;
    }
    return finish_text(out, &normalized);
}

/* ---- what it replaces ---- */

/* Reads the versions of a line `# version V V..`. Returns false if a word is not a version. */
static bool read_versions(struct span words, struct config_base *base)
{
    struct span word;
    uint64_t version = 0;
    while ((word = shared_text_word(&words)).bytes > 0) {
        if (!shared_versions_read(word, &version) || base->count == WEFT_CONFIG_VERSIONS_MAX)
            return false;
        if (version > 0)
            base->versions[base->count++] = version;
    }
    return true;
}

bool config_text_take_base(char *text, struct config_base *base)
{
    static const char mark[] = "# version ";
    uint32_t number = 1;
    *base = (struct config_base){0};
    for (char *line = text; *line != '\0'; number++) {
        size_t bytes = strcspn(line, "\n");
        if (strncmp(line, mark, sizeof mark - 1) != 0) {
            line += bytes + (line[bytes] == '\n');
            continue;
        }
        base->line = number;
        if (!read_versions(span_of(line + sizeof mark - 1, bytes - (sizeof mark - 1)), base))
            return false;
        const char *rest = line + bytes + (line[bytes] == '\n');
        memmove(line, rest, strlen(rest) + 1);
        return true;
    }
    return true;
}

uint32_t config_text_find_mark(const char *text)
{
    struct span rest = span_text(text);
    struct shared_line line = {.number = 0};
    while (shared_text_next(&rest, &line))
        if (line.whole.bytes > 0 && line.whole.data[0] == '!')
            return line.number;
    return 0;
}

/* ---- lines by their names ---- */

/* A text's lines, also in the order of their names. */
struct lines {
    struct shared_line *list;
    const struct shared_line **sorted;
    size_t count;
};

/* Returns by what a line is found in another text: its name, or all of a comment. */
static struct span key_of(const struct shared_line *line)
{
    return line->name.bytes > 0 ? line->name : line->whole;
}

static int compare_lines(const void *one, const void *other)
{
    const struct shared_line *a = *(const struct shared_line *const *)one;
    const struct shared_line *b = *(const struct shared_line *const *)other;
    return a->kind != b->kind ? (a->kind > b->kind) - (a->kind < b->kind)
                              : span_compare(key_of(a), key_of(b));
}

static void lines_clear(struct lines *lines)
{
    free(lines->list);
    free(lines->sorted);
}

/* Returns false if out of memory. lines_clear is needed in any case. */
static bool lines_read(struct lines *lines, struct span text)
{
    struct span rest = text;
    struct shared_line line = {.number = 0};
    size_t room = 1;
    for (size_t i = 0; i < text.bytes; i++)
        room += text.data[i] == '\n';
    *lines = (struct lines){.list = calloc(room, sizeof *lines->list),
                            .sorted = calloc(room, sizeof(struct shared_line *))};
    if (lines->list == NULL || lines->sorted == NULL)
        return false;
    while (lines->count < room && shared_text_next(&rest, &line)) {
        lines->list[lines->count] = line;
        lines->sorted[lines->count] = &lines->list[lines->count];
        lines->count++;
    }
    qsort(lines->sorted, lines->count, sizeof(struct shared_line *), compare_lines);
    return true;
}

/* Returns the line with the same name, or the same comment; NULL: there is none. */
static const struct shared_line *lines_find(const struct lines *lines,
                                            const struct shared_line *wanted)
{
    const struct shared_line *const *found =
        lines->count == 0
            ? NULL
            : bsearch(&wanted, lines->sorted, lines->count, sizeof wanted, compare_lines);
    return found == NULL ? NULL : *found;
}

static void write_line(FILE *out, const struct shared_line *line)
{
    (void)fwrite(line->whole.data, 1, line->whole.bytes, out);
    (void)fputc('\n', out);
}

char *config_text_missing(const char *text, const char *lines, size_t *there)
{
    struct lines old = {0}, new = {0};
    char *missing = NULL;
    size_t bytes = 0;
    bool is_read = lines_read(&old, span_text(text)) && lines_read(&new, span_text(lines));
    FILE *out = is_read ? open_memstream(&missing, &bytes) : NULL;
    *there = 0;
    for (size_t i = 0; out != NULL && i < new.count; i++) {
        if (new.list[i].name.bytes == 0)
            continue;
        if (lines_find(&old, &new.list[i]) == NULL)
            write_line(out, &new.list[i]);
        else
            ++*there;
    }
    lines_clear(&old);
    lines_clear(&new);
    return finish_text(out, &missing);
}

struct span config_text_setting(const struct shared_line *line)
{
    struct span rest = line->whole;
    if (!span_equal(shared_text_word(&rest), span_text("#+")))
        return (struct span){0};
    (void)shared_text_word(&rest);
    struct span name = shared_text_word(&rest);
    if (name.bytes == 0)
        return name;
    return span_of(line->whole.data, (size_t)(name.data + name.bytes - line->whole.data));
}

/* Returns the line that replaces the wanted one (see lines_find), or NULL. */
static const struct shared_line *lines_replace(const struct lines *lines,
                                               const struct shared_line *wanted)
{
    struct span setting = config_text_setting(wanted);
    for (size_t i = 0; setting.bytes > 0 && i < lines->count; i++)
        if (span_equal(config_text_setting(&lines->list[i]), setting))
            return &lines->list[i];
    return lines_find(lines, wanted);
}

char *config_text_put(const char *text, const char *lines)
{
    struct lines old = {0}, new = {0};
    char *put = NULL;
    size_t bytes = 0;
    bool is_read = lines_read(&old, span_text(text)) && lines_read(&new, span_text(lines));
    FILE *out = is_read ? open_memstream(&put, &bytes) : NULL;
    for (size_t i = 0; out != NULL && i < old.count; i++) {
        const struct shared_line *other = lines_replace(&new, &old.list[i]);
        write_line(out, other == NULL ? &old.list[i] : other);
    }
    for (size_t i = 0; out != NULL && i < new.count; i++)
        if (new.list[i].whole.bytes > 0 && lines_replace(&old, &new.list[i]) == NULL)
            write_line(out, &new.list[i]);
    lines_clear(&old);
    lines_clear(&new);
    return finish_text(out, &put);
}

/* ---- several versions ---- */

static void write_versions(FILE *out, const struct weft_config_row *configs, size_t count)
{
    char printed[SHARED_VERSION_PRINTED_BYTES];
    (void)fputs("# version", out);
    for (size_t i = 0; i < count; i++)
        (void)fprintf(out, " %s", shared_versions_print(configs[i].version, printed));
    (void)fputs(count == 0 ? " 0\n" : "\n", out);
}

/* Writes a line of the text at `from`, unless an earlier text has its name. With marks, if a later
 * one has it in another form, or not at all. Comments of the first text need no decision, but
 * directives do: the other text may have revoked a key. */
static void write_joined(FILE *out, const struct weft_config_row *configs,
                         const struct lines *texts, size_t count, size_t from,
                         const struct shared_line *line)
{
    const struct shared_line *found[WEFT_CONFIG_VERSIONS_MAX];
    char printed[SHARED_VERSION_PRINTED_BYTES];
    bool is_same = from == 0;
    found[from] = line;
    for (size_t i = 0; i < count; i++) {
        if (i == from)
            continue;
        found[i] = lines_find(&texts[i], line);
        if (i < from && found[i] != NULL)
            return;
        is_same = is_same && found[i] != NULL && span_equal(found[i]->whole, line->whole);
    }
    if (is_same || (from == 0 && line->name.bytes == 0 && !shared_text_is_directive(line->whole))) {
        write_line(out, line);
        return;
    }
    for (size_t i = from; i < count; i++) {
        if (found[i] == NULL)
            continue;
        (void)fprintf(out, "!%s ", shared_versions_print(configs[i].version, printed));
        write_line(out, found[i]);
    }
}

char *config_text_join(const struct weft_config_row *configs, size_t count)
{
    struct lines texts[WEFT_CONFIG_VERSIONS_MAX] = {{0}};
    char *joined = NULL;
    size_t bytes = 0;
    bool is_read = true;
    for (size_t i = 0; i < count; i++)
        is_read =
            is_read && lines_read(&texts[i], span_of(configs[i].text.data, configs[i].text.bytes));
    FILE *out = is_read ? open_memstream(&joined, &bytes) : NULL;
    if (out != NULL)
        write_versions(out, configs, count);
    if (out != NULL && count == 0)
        (void)fputs(legend, out);
    for (size_t i = 0; out != NULL && i < count; i++)
        for (size_t line = 0; line < texts[i].count; line++)
            write_joined(out, configs, texts, count, i, &texts[i].list[line]);
    for (size_t i = 0; i < count; i++)
        lines_clear(&texts[i]);
    return finish_text(out, &joined);
}
