/* config_text.h - edits the text of the shared configuration: normalization, the base version line,
 * replacing lines, and merging versions with conflict marks.
 * Memory: results are NUL-terminated and freed by the caller; NULL means out of memory. */
#ifndef WEFT_CTL_CONFIG_TEXT_H
#define WEFT_CTL_CONFIG_TEXT_H

#include "client/weft_config.h"
#include "mesh/shared_config/shared_text.h"

/* What a text replaces: its line `# version 17-9c41aa02`. */
struct config_base {
    uint32_t line; /* where that was, from 1; 0: the text has no such line */
    uint64_t versions[WEFT_CONFIG_VERSIONS_MAX];
    size_t count; /* 0: there was no shared configuration yet */
};

/* Returns a normalized copy: single spaces between words, none at the ends, and no quotes added by
 * a spreadsheet. The number of lines is unchanged. */
char *config_text_normalize(struct weft_text text);

/* Takes the line with the versions out of the text. Returns false if it can't be read. */
bool config_text_take_base(char *text, struct config_base *base);

/* Returns the text's first line that has a conflict mark, as !17-9c41aa02; 0: there is none. */
uint32_t config_text_find_mark(const char *text);

/* Returns the first three words of a line such as `#+ jwt KID KEY`, which identify what it sets;
 * empty for other lines. */
struct span config_text_setting(const struct shared_line *line);

/* Puts lines into a text: each replaces the one with the same name, or is added at the end. */
char *config_text_put(const char *text, const char *lines);

/* Returns those of the lines whose names the text does not have. *there: how many it has. */
char *config_text_missing(const char *text, const char *lines, size_t *there);

/* Joins the texts of current versions, the highest first, and begins with their version line. Lines
 * that are not in all of them begin with a mark. O(lines x versions x log lines). */
char *config_text_join(const struct weft_config_row *configs, size_t count);

#endif
