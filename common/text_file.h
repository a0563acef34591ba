/* text_file.h - loads text files and normalizes what editors and spreadsheets produce: strips a
 * byte-order mark, converts line endings to
 * and UTF-16 to UTF-8.
 * Memory: the text is on the heap; text_file_clear wipes and frees it. */
#ifndef WEFT_COMMON_TEXT_FILE_H
#define WEFT_COMMON_TEXT_FILE_H

#include <stddef.h>

enum { TEXT_FILE_ERRMSG_BYTES = 768 };

struct text_file {
    char *text; /* NUL-terminated; `bytes` excludes the NUL */
    size_t bytes, capacity;
    bool was_utf16;
};

/* Load a file by path, or from a descriptor (`path` is then only for messages). If it exceeds
 * bytes_max or is not text, they return false and fill `errmsg`; nothing needs clearing then. */
bool text_file_load(const char *path, size_t bytes_max, struct text_file *file,
                    char errmsg[TEXT_FILE_ERRMSG_BYTES]);
bool text_file_read(int fd, const char *path, size_t bytes_max, struct text_file *file,
                    char errmsg[TEXT_FILE_ERRMSG_BYTES]);
void text_file_clear(struct text_file *file);

/* Returns the length of a leading byte-order mark, or 0. For a stream, pass the first chunk. If the
 * encoding is not UTF-8, *errmsg names it, worded to follow the input's name; otherwise it is
 * NULL. */
size_t text_file_bom_bytes(const char *text, size_t bytes, const char **errmsg);

#endif
