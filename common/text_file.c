#include "common/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/utf8.h"

enum { INITIAL_CAPACITY = 16384 }; /* holds any key file, so that no second block has its secret */

/* Returns whether the text is UTF-16 without a mark: every second byte of Latin letters is 0. */
static bool is_unmarked_utf16(const char *text, size_t bytes)
{
    return bytes >= 4 && (text[0] == '\0') == (text[2] == '\0') &&
           (text[1] == '\0') == (text[3] == '\0') && (text[0] == '\0') != (text[1] == '\0');
}

static bool has_utf16_mark(const char *text, size_t bytes)
{
    return bytes >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0);
}

size_t text_file_bom_bytes(const char *text, size_t bytes, const char **errmsg)
{
    *errmsg = has_utf16_mark(text, bytes) || is_unmarked_utf16(text, bytes)
                  ? "is saved as UTF-16 (\"Unicode\"); save it as UTF-8"
                  : NULL;
    return bytes >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

static uint32_t utf16_unit(const char *text, size_t at, bool is_big)
{
    uint8_t first = (uint8_t)text[at], second = (uint8_t)text[at + 1];
    return is_big ? (uint32_t)first << 8 | second : (uint32_t)second << 8 | first;
}

/* Converts UTF-16 to UTF-8. Returns NULL, or an error message to follow the file's name. */
static const char *convert_utf16(struct text_file *file)
{
    const char *text = file->text;
    bool has_mark = has_utf16_mark(text, file->bytes);
    bool is_big = has_mark ? text[0] == '\xfe' : text[0] == '\0';
    struct text_file narrowed = {.capacity = file->bytes / 2 * 3 + 1, .was_utf16 = true};
    narrowed.text = malloc(narrowed.capacity);
    if (narrowed.text == NULL)
        return "does not fit in memory";
    size_t at = has_mark ? 2 : 0;
    for (; at + 2 <= file->bytes; at += 2) {
        uint32_t c = utf16_unit(text, at, is_big);
        if (c >= 0xd800 && c < 0xdc00 && at + 4 <= file->bytes) {
            uint32_t low = utf16_unit(text, at + 2, is_big) - 0xdc00;
            c = low < 0x400 ? 0x10000 + ((c - 0xd800) << 10 | low) : c;
            at += low < 0x400 ? 2 : 0;
        }
        if (c >= 0xd800 && c < 0xe000)
            break;
        narrowed.bytes += utf8_encode((uint8_t *)narrowed.text + narrowed.bytes, c);
    }
    bool is_whole = at == file->bytes;
    text_file_clear(is_whole ? file : &narrowed);
    if (is_whole)
        *file = narrowed;
    return is_whole ? NULL : "is invalid UTF-16; save it as UTF-8";
}

static bool grow_buffer(struct text_file *file)
{
    if (file->bytes + 1 < file->capacity)
        return true;
    size_t room = file->capacity == 0 ? INITIAL_CAPACITY : 2 * file->capacity;
    char *text = malloc(room);
    if (text == NULL)
        return false;
    if (file->bytes > 0)
        memcpy(text, file->text, file->bytes);
    struct text_file larger = {.text = text, .bytes = file->bytes, .capacity = room};
    text_file_clear(file);
    *file = larger;
    return true;
}

/* Reads to the end, or until there are more than bytes_max. Returns false with errno. */
static bool read_all(int fd, size_t bytes_max, struct text_file *file)
{
    for (;;) {
        if (!grow_buffer(file)) {
            errno = ENOMEM;
            return false;
        }
        ssize_t got = read(fd, file->text + file->bytes, file->capacity - file->bytes - 1);
        if (got < 0 && errno != EINTR)
            return false;
        file->bytes += got > 0 ? (size_t)got : 0;
        if (got == 0 || file->bytes > bytes_max)
            return true;
    }
}

/* Removes the mark, and turns \r\n and a lone \r into \n. So all readers count the same lines. */
static void normalize_text(struct text_file *file, size_t mark)
{
    size_t used = 0;
    for (size_t i = mark; i < file->bytes; i++) {
        char c = file->text[i];
        if (c == '\r' && i + 1 < file->bytes && file->text[i + 1] == '\n')
            continue;
        file->text[used++] = (char)(c == '\r' ? '\n' : c);
    }
    explicit_bzero(file->text + used, file->bytes - used);
    file->bytes = used;
    file->text[used] = '\0';
}

bool text_file_read(int fd, const char *path, size_t bytes_max, struct text_file *file,
                    char errmsg[TEXT_FILE_ERRMSG_BYTES])
{
    const char *encoding = NULL;
    size_t mark = 0;
    bool is_valid = false;
    *file = (struct text_file){.text = NULL};
    if (!read_all(fd, bytes_max, file)) {
        (void)snprintf(errmsg, TEXT_FILE_ERRMSG_BYTES, "cannot read %.600s: %s", path,
                       strerror(errno));
    } else if (file->bytes > bytes_max) {
        bool is_large = bytes_max >= 1024 * 1024;
        (void)snprintf(errmsg, TEXT_FILE_ERRMSG_BYTES, "%.600s has more than %zu %s", path,
                       bytes_max / (is_large ? 1024 * 1024 : 1024), is_large ? "MiB" : "KiB");
    } else {
        mark = text_file_bom_bytes(file->text, file->bytes, &encoding);
        if (encoding != NULL)
            encoding = convert_utf16(file);
        if (encoding == NULL && memchr(file->text, '\0', file->bytes) != NULL)
            encoding = "contains a NUL byte: it is not a text file";
        if (encoding != NULL)
            (void)snprintf(errmsg, TEXT_FILE_ERRMSG_BYTES, "%.600s %s", path, encoding);
        is_valid = encoding == NULL;
    }
    if (is_valid)
        normalize_text(file, mark);
    else
        text_file_clear(file);
    return is_valid;
}

bool text_file_load(const char *path, size_t bytes_max, struct text_file *file,
                    char errmsg[TEXT_FILE_ERRMSG_BYTES])
{
    *file = (struct text_file){.text = NULL};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (fd < 0) {
        (void)snprintf(errmsg, TEXT_FILE_ERRMSG_BYTES, "cannot read %.600s: %s", path,
                       strerror(errno));
        return false;
    }
    bool is_read = text_file_read(fd, path, bytes_max, file, errmsg);
    close(fd);
    return is_read;
}

void text_file_clear(struct text_file *file)
{
    if (file->text != NULL)
        explicit_bzero(file->text, file->capacity);
    free(file->text);
    *file = (struct text_file){.text = NULL};
}
