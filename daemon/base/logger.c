#include "daemon/base/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/base/clock.h"
#include "daemon/base/log_catalog.h"

/* Values may be untrusted, so all but plain ones are quoted, and control characters and invalid
 * UTF-8 are escaped before they reach a terminal. */

const char *const logger_level_names[LOGGER_LEVELS] = {"error", "warn", "info", "debug"};

enum { LOGGER_TAIL_BYTES = 4 }; /* kept free for the end of a line */

void logger_open(struct logger *logger, int fd)
{
    *logger = (struct logger){.fd = fd, .level = LOGGER_INFO};
    struct stat status;
    if (fstat(fd, &status) != 0)
        return;
    logger->is_socket = S_ISSOCK(status.st_mode);
    if (!S_ISFIFO(status.st_mode) && !S_ISCHR(status.st_mode))
        return;
    char path[40];
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    int own = open(path, O_WRONLY | O_NONBLOCK | O_CLOEXEC | O_NOCTTY);
    if (own >= 0) {
        logger->fd = own;
        logger->owns_fd = true;
    }
}

void logger_close(struct logger *logger)
{
    if (logger->owns_fd)
        close(logger->fd);
    *logger = (struct logger){.fd = -1};
}

/* Appends the whole text, or nothing if it does not fit. */
__attribute__((format(printf, 2, 3))) static bool logger_append(struct logger_text *to,
                                                                const char *format, ...)
{
    size_t capacity = to->capacity - to->bytes;
    va_list arguments;
    va_start(arguments, format);
    int wanted = vsnprintf(to->at + to->bytes, capacity, format, arguments);
    va_end(arguments);
    if (wanted < 0 || (size_t)wanted >= capacity)
        return false;
    to->bytes += (size_t)wanted;
    return true;
}

static const char *find_hint(enum logger_level level, const char *event)
{
    static const struct {
        enum logger_level level;
        const char *event, *hint;
    } rows[] = {
#define HINT_ROW(level, event, keys, meaning, hint) {LOGGER_LEVEL_##level, event, hint},
        LOG_CATALOG_LIST(HINT_ROW)
#undef HINT_ROW
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (rows[i].level == level && strcmp(rows[i].event, event) == 0)
            return rows[i].hint;
    }
    return "";
}

void logger_begin(struct logger *logger, struct logger_line *line, enum logger_level level,
                  const char *event, uint64_t wall_ms)
{
    line->logger = level <= logger->level ? logger : NULL;
    if (line->logger == NULL)
        return;
    line->hint = find_hint(level, event);
    char time[CLOCK_TEXT_BYTES];
    clock_format(wall_ms, time);
    line->output = (struct logger_text){.at = line->text,
                                        .capacity = sizeof(line->text) - LOGGER_TAIL_BYTES,
                                        .is_json = logger->is_json};
    if (logger->is_json)
        logger_append(&line->output, "{\"time\":\"%s\",\"level\":\"%s\",\"event\":\"%s\"", time,
                      logger_level_names[level], event);
    else
        logger_append(&line->output, "%s %s %s", time, logger_level_names[level], event);

    bool is_copied = logger->kept != NULL && level < LOGGER_DEBUG;
    line->fields = (struct logger_text){.at = line->copy.fields,
                                        .capacity = is_copied ? LOG_LINE_FIELDS_BYTES - 1 : 0,
                                        .is_json = true};
    if (!is_copied)
        return;
    line->copy.wall_ms = wall_ms;
    line->copy.level = (uint8_t)level;
    snprintf(line->copy.event, sizeof(line->copy.event), "%s", event);
    logger_append(&line->fields, "{");
}

static bool logger_append_key(struct logger_text *to, const char *key)
{
    if (!to->is_json)
        return logger_append(to, " %s=", key);
    bool is_first = to->bytes <= strlen("{");
    return logger_append(to, "%s\"%s\":", is_first ? "" : ",", key);
}

/* Returns whether an ASCII or C1 control character (U+0080 to U+009F, two bytes in UTF-8) begins at
 * that offset. Terminals interpret both. */
static bool logger_is_control(struct span value, size_t at)
{
    uint8_t c = value.data[at];
    return c < ' ' || c == 127 || (c == 0xc2 && at + 1 < value.bytes && value.data[at + 1] < 0xa0);
}

static bool logger_is_plain(struct span value)
{
    for (size_t i = 0; i < value.bytes; i++) {
        uint8_t c = value.data[i];
        if (logger_is_control(value, i) || c == ' ' || c == '"' || c == '\\' || c == '=')
            return false;
    }
    return value.bytes > 0 && span_is_text(value);
}

/* Appends a JSON string. If the value is not UTF-8, its bytes above 127 become \u00XX. */
static bool logger_append_quoted(struct logger_text *to, struct span value)
{
    bool is_text = span_is_text(value);
    bool fits = logger_append(to, "\"");
    for (size_t i = 0; i < value.bytes && fits; i++) {
        uint8_t c = value.data[i];
        if (c == '"' || c == '\\')
            fits = logger_append(to, "\\%c", c);
        else if (c > 127 && !is_text)
            fits = logger_append(to, "\\u%04x", c);
        else if (logger_is_control(value, i))
            fits = logger_append(to, "\\u%04x", c > 127 ? value.data[++i] : c);
        else
            fits = logger_append(to, "%c", c);
    }
    return fits && logger_append(to, "\"");
}

static void logger_add_span(struct logger_text *to, const char *key, struct span value)
{
    size_t before = to->bytes;
    bool fits = logger_append_key(to, key);
    if (fits && !to->is_json && logger_is_plain(value))
        fits = logger_append(to, "%.*s", (int)value.bytes, (const char *)value.data);
    else
        fits = fits && logger_append_quoted(to, value);
    if (!fits)
        to->bytes = before;
}

static void logger_add_number(struct logger_text *to, const char *key, uint64_t value)
{
    size_t before = to->bytes;
    if (!logger_append_key(to, key) || !logger_append(to, "%" PRIu64, value))
        to->bytes = before;
}

void logger_span(struct logger_line *line, const char *key, struct span value)
{
    if (line->logger == NULL)
        return;
    logger_add_span(&line->output, key, value);
    logger_add_span(&line->fields, key, value);
}

void logger_text(struct logger_line *line, const char *key, const char *value)
{
    logger_span(line, key, span_text(value));
}

void logger_number(struct logger_line *line, const char *key, uint64_t value)
{
    if (line->logger == NULL)
        return;
    logger_add_number(&line->output, key, value);
    logger_add_number(&line->fields, key, value);
}

void logger_hex(struct logger_line *line, const char *key, uint64_t value)
{
    char text[20];
    snprintf(text, sizeof(text), "%016" PRIx64, value);
    logger_text(line, key, text);
}

/* Returns the number of bytes written, which may be short if the disk is full. */
static size_t logger_put(const struct logger *logger, const char *text, size_t bytes)
{
    ssize_t written;
    do {
        written = logger->is_socket ? send(logger->fd, text, bytes, MSG_DONTWAIT | MSG_NOSIGNAL)
                                    : write(logger->fd, text, bytes);
    } while (written < 0 && errno == EINTR);
    return written > 0 ? (size_t)written : 0;
}

/* Returns false unless the whole line was written. After a partial write, the next line begins with
 * a line break. */
static bool logger_write(struct logger *logger, const char *text, size_t bytes)
{
    if (!logger->owns_fd && !logger->is_socket) {
        struct pollfd writable = {.fd = logger->fd, .events = POLLOUT};
        if (poll(&writable, 1, 0) != 1 || (writable.revents & POLLOUT) == 0)
            return false;
    }
    if (logger->is_torn && logger_put(logger, "\n", 1) == 0)
        return false;
    size_t written = logger_put(logger, text, bytes);
    logger->is_torn = written > 0 && written < bytes;
    return written == bytes;
}

/* Copies the line into the ring that sessions can query. */
static void copy_to_ring(const struct logger *logger, struct logger_line *line)
{
    if (line->fields.capacity == 0)
        return;
    line->copy.fields[line->fields.bytes++] = '}';
    line->copy.fields_bytes = (uint16_t)line->fields.bytes;
    logger->kept->lines[logger->kept->count++ % LOG_LINES_MAX] = line->copy;
}

static void logger_finish(struct logger *logger, struct logger_line *line)
{
    if (line->hint[0] != '\0')
        logger_text(line, "hint", line->hint);
    size_t bytes = line->output.bytes;
    if (logger->is_json)
        line->text[bytes++] = '}';
    line->text[bytes++] = '\n';
    copy_to_ring(logger, line);
    if (!logger_write(logger, line->text, bytes)) {
        logger->dropped++;
        logger->unreported++;
    }
}

void logger_end(struct logger_line *line)
{
    struct logger *logger = line->logger;
    if (logger == NULL)
        return;
    uint64_t unreported = logger->unreported;
    logger_finish(logger, line);
    bool is_written = logger->unreported == unreported;
    if (!is_written || unreported == 0 || logger->level < LOGGER_WARN)
        return;
    logger->unreported = 0;
    logger_begin(logger, line, LOGGER_WARN, "log-dropped", clock_wall_ms());
    logger_number(line, "lines", unreported);
    logger_finish(logger, line);
}

void logger_log(struct logger *logger, enum logger_level level, const char *const *words)
{
    struct logger_line line;
    logger_begin(logger, &line, level, *words++, clock_wall_ms());
    for (; *words != NULL; words += 2)
        logger_text(&line, words[0], words[1]);
    logger_end(&line);
}

void logger_name_list_add(char list[NAME_LIST_BYTES], const char *name)
{
    size_t used = strlen(list), bytes = strlen(name);
    for (const char *at = list; (at = strstr(at, name)) != NULL; at += bytes) {
        if ((at == list || at[-1] == ',') && (at[bytes] == ',' || at[bytes] == '\0'))
            return;
    }
    snprintf(list + used, NAME_LIST_BYTES - used, "%s%s", used > 0 ? "," : "", name);
}
