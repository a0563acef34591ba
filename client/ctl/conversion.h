/* conversion.h - the state of `weftctl migrate`: what it will write, and what it has to report.
 * Memory: everything lives until conversion_clear. The program exits if memory runs out, because a
 * result that lacks a part could permit too much. */
#ifndef WEFT_CLIENT_CTL_CONVERSION_H
#define WEFT_CLIENT_CTL_CONVERSION_H

#include <cjson/cJSON.h>

/* A place in the input. */
struct source_line {
    const char *file;
    unsigned number;  /* 0: the whole file */
    const char *text; /* for the report, so without secrets */
};

enum finding {
    FINDING_OMITTED,  /* clients lose what the line gave them */
    FINDING_NARROWED, /* they lose a part of it */
    FINDING_IGNORED,  /* the setting has no counterpart */
    FINDING_NOTE,     /* it was translated, with a difference */
};

struct conversion {
    const char *path; /* of the main configuration file */
    cJSON *settings;  /* by their dotted names */
    cJSON *files;     /* name: text */
    cJSON *findings;
    unsigned losses;   /* findings that are omitted or narrowed */
    const char *error; /* the first; nothing is written then */
    struct conversion_block *blocks;
};

void conversion_init(struct conversion *conversion, const char *path);
void conversion_clear(struct conversion *conversion);

/* Return zeroed memory, and formatted text. */
void *conversion_allocate(struct conversion *conversion, size_t bytes)
    __attribute__((returns_nonnull));
char *conversion_format(struct conversion *conversion, const char *format, ...)
    __attribute__((format(printf, 2, 3), returns_nonnull));

void conversion_report(struct conversion *conversion, const struct source_line *line,
                       enum finding finding, const char *why);
void conversion_fail(struct conversion *conversion, const struct source_line *line,
                     const char *why);

/* Resolves a path of the configuration. One that does not exist, such as a container's, is looked
 * up by its last components beside the main file, and that is reported. */
const char *conversion_locate(struct conversion *conversion, const struct source_line *line,
                              const char *path);

/* Returns the text of a file that the line names. It is empty after a failure. */
char *conversion_load(struct conversion *conversion, const struct source_line *line,
                      const char *path);

/* Consumes text up to the next line that is neither empty nor a comment, and counts the lines.
 * Returns it trimmed; NULL at the end. */
char *conversion_next_line(char **rest, unsigned *number);

/* Consumes a word and the blanks after it. It is empty at the end. */
char *conversion_next_word(char **rest);

/* Replace a setting, whose value then belongs to the conversion, and a file. */
void conversion_set(struct conversion *conversion, const char *key, cJSON *value);
void conversion_set_text(struct conversion *conversion, const char *key, const char *text);
void conversion_set_file(struct conversion *conversion, const char *name, const char *text);

#endif
