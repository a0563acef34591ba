/* logger.h - non-blocking structured logging: TIME LEVEL EVENT key=value .., or JSON lines.
 * Lines that standard error does not accept are dropped and counted, and a later line reports how
 * many. Fields that do not fit into the line buffer are omitted. */
#ifndef WEFT_DAEMON_BASE_LOGGER_H
#define WEFT_DAEMON_BASE_LOGGER_H

#include "mesh/log_lines.h"

/* PIPE_BUF: writes of up to this size to a pipe are atomic. */
enum { LOGGER_LINE_BYTES = 4096 };

enum logger_level { LOGGER_ERROR, LOGGER_WARN, LOGGER_INFO, LOGGER_DEBUG, LOGGER_LEVELS };

/* The levels as the lists of events spell them. */
#define LOGGER_LEVEL_error LOGGER_ERROR
#define LOGGER_LEVEL_warn LOGGER_WARN
#define LOGGER_LEVEL_info LOGGER_INFO
#define LOGGER_LEVEL_debug LOGGER_DEBUG

extern const char *const logger_level_names[LOGGER_LEVELS];

struct logger {
    int fd;
    bool owns_fd;   /* opened by logger_open, closed by logger_close */
    bool is_socket; /* written to with MSG_DONTWAIT */
    bool is_json;
    bool is_torn;            /* the last line was written only in part */
    enum logger_level level; /* lines beyond this level are not written */
    uint64_t dropped;        /* lines, since the start */
    uint64_t unreported;     /* of these, not reported in the log yet */
    struct log_lines *kept;  /* receives a copy of each line except debug ones; may be NULL */
};

/* A buffer that fields are added to. */
struct logger_text {
    char *at;
    size_t bytes, capacity;
    bool is_json;
};

/* A line under construction. It must not move. */
struct logger_line {
    struct logger *logger;             /* NULL: the line is not written, and all calls do nothing */
    struct logger_text output, fields; /* of `text`, and of the copy */
    const char *hint;                  /* appended as the last field, unless it is empty */
    char text[LOGGER_LINE_BYTES];
    struct log_line copy;
};

/* Writes to fd from now on (standard error: 2). A pipe or terminal is opened again in non-blocking
 * mode, so that other users of fd are not affected. */
void logger_open(struct logger *logger, int fd);
void logger_close(struct logger *logger);

/* Begins a line; wall_ms is its time. Then add fields, then call logger_end to write it.
 * The line's hint is that of the event in LOG_CATALOG_LIST. */
void logger_begin(struct logger *logger, struct logger_line *line, enum logger_level level,
                  const char *event, uint64_t wall_ms);
void logger_text(struct logger_line *line, const char *key, const char *value);
void logger_span(struct logger_line *line, const char *key, struct span value);
void logger_number(struct logger_line *line, const char *key, uint64_t value);
void logger_hex(struct logger_line *line, const char *key, uint64_t value); /* 16 digits, text */
void logger_end(struct logger_line *line);

/* Writes a line of the current time. The event and pairs of key and text follow the level. */
#define LOGGER_LOG(logger, level, ...)                                                             \
    logger_log(logger, level, (const char *const[]){__VA_ARGS__, NULL})
void logger_log(struct logger *logger, enum logger_level level, const char *const *words);

enum { NAME_LIST_BYTES = 1024 };

/* Adds a name to the list a,b,c unless it is present. Truncates what does not fit. */
void logger_name_list_add(char list[NAME_LIST_BYTES], const char *name);

#endif
