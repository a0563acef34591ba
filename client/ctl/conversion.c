#include "client/ctl/conversion.h"

#include <errno.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/text_file.h"
#include "proto/span.h"

enum { FILE_BYTES_MAX = 32 * 1024 * 1024 }; /* as for a node's users file */

struct conversion_block {
    struct conversion_block *next;
    max_align_t data[];
};

static void *allocate_or_exit(size_t bytes)
{
    void *memory = calloc(1, bytes);
    if (memory != NULL)
        return memory;
    (void)fputs("weftctl: INTERNAL: out of memory\n", stderr);
    _exit(EXIT_FAILURE);
}

void conversion_init(struct conversion *conversion, const char *path)
{
    cJSON_InitHooks(&(cJSON_Hooks){.malloc_fn = allocate_or_exit, .free_fn = free});
    *conversion = (struct conversion){.path = path,
                                      .settings = cJSON_CreateObject(),
                                      .files = cJSON_CreateObject(),
                                      .findings = cJSON_CreateArray()};
}

void conversion_clear(struct conversion *conversion)
{
    while (conversion->blocks != NULL) {
        struct conversion_block *block = conversion->blocks;
        conversion->blocks = block->next;
        free(block);
    }
    cJSON_Delete(conversion->settings);
    cJSON_Delete(conversion->files);
    cJSON_Delete(conversion->findings);
    cJSON_InitHooks(NULL);
}

void *conversion_allocate(struct conversion *conversion, size_t bytes)
{
    struct conversion_block *block = allocate_or_exit(sizeof *block + bytes);
    block->next = conversion->blocks;
    conversion->blocks = block;
    return block->data;
}

char *conversion_format(struct conversion *conversion, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    size_t bytes = (size_t)vsnprintf(NULL, 0, format, arguments) + 1;
    va_end(arguments);
    char *text = conversion_allocate(conversion, bytes);
    va_start(arguments, format);
    (void)vsnprintf(text, bytes, format, arguments);
    va_end(arguments);
    return text;
}

void conversion_report(struct conversion *conversion, const struct source_line *line,
                       enum finding finding, const char *why)
{
    static const char *const names[] = {[FINDING_OMITTED] = "omitted",
                                        [FINDING_NARROWED] = "narrowed",
                                        [FINDING_IGNORED] = "ignored",
                                        [FINDING_NOTE] = "note"};
    const char *slash = strrchr(line->file, '/');
    cJSON *row = cJSON_CreateObject();
    cJSON_AddStringToObject(row, "result", names[finding]);
    cJSON_AddStringToObject(row, "file", slash == NULL ? line->file : slash + 1);
    if (line->number > 0)
        cJSON_AddNumberToObject(row, "line", line->number);
    cJSON_AddStringToObject(row, "text", span_is_text(span_text(line->text)) ? line->text : "?");
    cJSON_AddStringToObject(row, "why", why);
    cJSON_AddItemToArray(conversion->findings, row);
    conversion->losses += finding <= FINDING_NARROWED;
}

void conversion_fail(struct conversion *conversion, const struct source_line *line, const char *why)
{
    if (conversion->error != NULL)
        return;
    conversion->error = line->number == 0 ? conversion_format(conversion, "%s", why)
                                          : conversion_format(conversion, "%s, line %u: %s",
                                                              line->file, line->number, why);
}

const char *conversion_locate(struct conversion *conversion, const struct source_line *line,
                              const char *path)
{
    const char *slash = strrchr(conversion->path, '/');
    int folder_bytes = slash == NULL ? 0 : (int)(slash + 1 - conversion->path);
    if (access(path, F_OK) == 0 || errno != ENOENT)
        return path;
    char *tail = conversion_format(conversion, "%s", path);
    for (char *at = tail; (at = strchr(at, '\\')) != NULL;)
        *at = '/';
    for (tail += strspn(tail, "/"); *tail != '\0'; tail += strspn(tail, "/")) {
        char *beside =
            conversion_format(conversion, "%.*s%s", folder_bytes, conversion->path, tail);
        if (access(beside, F_OK) == 0) {
            conversion_report(conversion, line, FINDING_NOTE,
                              conversion_format(conversion, "read from %s", beside));
            return beside;
        }
        tail += strcspn(tail, "/");
    }
    return path;
}

char *conversion_load(struct conversion *conversion, const struct source_line *line,
                      const char *path)
{
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    struct text_file file;
    if (!text_file_load(path, FILE_BYTES_MAX, &file, errmsg)) {
        conversion_fail(conversion, line, errmsg);
        return conversion_allocate(conversion, 1);
    }
    char *text = conversion_format(conversion, "%s", file.text);
    text_file_clear(&file);
    return text;
}

char *conversion_next_line(char **rest, unsigned *number)
{
    while (**rest != '\0') {
        char *line = *rest + strspn(*rest, " \t");
        size_t bytes = strcspn(line, "\n");
        *rest = line + bytes + (line[bytes] == '\n');
        ++*number;
        while (bytes > 0 && strchr(" \t\v\f", line[bytes - 1]) != NULL)
            bytes--;
        line[bytes] = '\0';
        if (bytes > 0 && line[0] != '#')
            return line;
    }
    return NULL;
}

char *conversion_next_word(char **rest)
{
    char *word = *rest, *end = word + strcspn(word, " \t");
    *rest = end + strspn(end, " \t");
    *end = '\0';
    return word;
}

void conversion_set(struct conversion *conversion, const char *key, cJSON *value)
{
    cJSON_DeleteItemFromObjectCaseSensitive(conversion->settings, key);
    cJSON_AddItemToObject(conversion->settings, key, value);
}

void conversion_set_text(struct conversion *conversion, const char *key, const char *text)
{
    conversion_set(conversion, key, cJSON_CreateString(text));
}

void conversion_set_file(struct conversion *conversion, const char *name, const char *text)
{
    cJSON_DeleteItemFromObjectCaseSensitive(conversion->files, name);
    cJSON_AddStringToObject(conversion->files, name, text);
}
