/* ctl.h - one invocation of weftctl: its options, session, signals and streaming output.
 * Each cmd_*.c implements subcommands as functions that take struct ctl and return the exit code.
 * Memory: struct ctl owns everything; ctl_clear frees it. */
#ifndef WEFT_CLIENT_CTL_CTL_H
#define WEFT_CLIENT_CTL_CTL_H

#include <cjson/cJSON.h>
#include <stddef.h>
#include <stdint.h>

#include "client/ctl/output.h"
#include "client/weft.h"
#include "proto/client.h"

struct subcommand;

/* The options of the subcommands. argp uses the numbers as keys. */
enum ctl_flag {
    FLAG_ALL = 0x200,
    FLAG_ABSTAIN,
    FLAG_ADD,
    FLAG_ADDRESS,
    FLAG_AFFINITY,
    FLAG_AGE,
    FLAG_ALLOW,
    FLAG_AMENDMENTS,
    FLAG_APP_CODE,
    FLAG_AUTHOR,
    FLAG_NOTIFY,
    FLAG_WITH_SENDER,
    FLAG_AS,
    FLAG_AUTHORS,
    FLAG_BEFORE,
    FLAG_CLAIM,
    FLAG_CLIENTS,
    FLAG_CLUSTER_FOLDER,
    FLAG_COMMAND,
    FLAG_CONCURRENCY,
    FLAG_DATA_DIR,
    FLAG_DELIVERY,
    FLAG_DENY,
    FLAG_DIRECT,
    FLAG_DNS_NAME,
    FLAG_DRY_RUN,
    FLAG_ECHO,
    FLAG_EMITTED,
    FLAG_ERROR,
    FLAG_EXPECT,
    FLAG_EXPECT_MAX,
    FLAG_EXPIRY,
    FLAG_FAILED,
    FLAG_FILTER,
    FLAG_FOLDER,
    FLAG_FORCE,
    FLAG_FRESH,
    FLAG_GROUP,
    FLAG_HELM,
    FLAG_HOSTS,
    FLAG_IDEMPOTENT,
    FLAG_IF_ABSENT,
    FLAG_IF_VALUE,
    FLAG_IF_VERSION,
    FLAG_JOBS,
    FLAG_KEYS,
    FLAG_KIND,
    FLAG_LAST,
    FLAG_LASTS,
    FLAG_LATE,
    FLAG_LIMIT,
    FLAG_MESSAGE,
    FLAG_MIN_MEMBERS,
    FLAG_NAME,
    FLAG_NO_PAYLOADS,
    FLAG_NODES,
    FLAG_NUMBER,
    FLAG_PAST,
    FLAG_POLICY,
    FLAG_QUEUE,
    FLAG_RATE,
    FLAG_RAW,
    FLAG_REASON,
    FLAG_REMOVE,
    FLAG_REQUEST,
    FLAG_RETAIN,
    FLAG_RETRY,
    FLAG_REVISION,
    FLAG_ROLE,
    FLAG_ROLES,
    FLAG_SAFETY,
    FLAG_SESSION,
    FLAG_SESSIONS,
    FLAG_SETTLE,
    FLAG_SHARE,
    FLAG_SHARED,
    FLAG_VERSION,
    FLAG_SLOW,
    FLAG_SORT,
    FLAG_STICKY,
    FLAG_STOP,
    FLAG_STORAGE,
    FLAG_STRICT,
    FLAG_TO,
    FLAG_TOPIC,
    FLAG_TOTAL_TIMEOUT,
    FLAG_TRACE_ID,
    FLAG_TTL,
    FLAG_TYPE,
    FLAG_UNSET,
    FLAG_UNTIL_COMPLETE,
    FLAG_USERS,
    FLAG_WAIT,
    FLAG_WILL,
    FLAG_YES,
    FLAG_END,
};

enum {
    CTL_WORDS_MAX = 130,         /* an id, and as many properties as a session has */
    CTL_PROPERTIES_MAX = 128,    /* a session has no more */
    CTL_REPEATED_MAX = 32,       /* permissions have no more variables */
    CTL_TIMEOUT_MS_MAX = 300000, /* a request waits no longer */
};

struct ctl {
    const struct subcommand *subcommand;
    const char *noun;           /* ---- help of all verbs with this first word; else NULL ---- */
    char *words[CTL_WORDS_MAX]; /* after the subcommand */
    size_t words_count;
    const char *flags[FLAG_END - FLAG_ALL]; /* as given; "" for those without a value */
    char *repeated[CTL_REPEATED_MAX];       /* each --claim, or each --header */
    size_t repeated_count;

    const char *servers, *user;
    const char *password_file;            /* NULL: not given */
    char password[CREDENTIALS_BYTES_MAX]; /* what is in it; wiped by ctl_clear */
    size_t password_bytes;
    const char *key_file, *server_keys; /* NULL: not given */
    const char *ca_file;                /* of wss:// servers; NULL: the system's */
    struct weft_property properties[CTL_PROPERTIES_MAX];
    size_t properties_count;
    char *property_texts[CTL_PROPERTIES_MAX]; /* "K\0V": what properties point into */
    uint32_t timeout_ms;
    uint64_t watch_ms; /* 0: not */
    uint64_t for_ms;   /* 0: without end */
    uint64_t count;    /* 0: without end */
    bool wants_help, wants_version;
    struct output output;

    struct weft_client *client; /* NULL before ctl_connect */
    char mesh[128];             /* the cluster's name, once there was a session */
    uint32_t servers_failed;    /* attempts to connect that failed */
    enum weft_error refusal;    /* why a node has refused the session in ctl_connect */
    bool is_reconnecting;       /* a stream is between nodes */
    bool keeps_dialing;         /* keeps reconnecting until the timeout */
};

/* The syntax of a path, printed after INVALID_PATH. */
#define CTL_PATH_RULE                                                                              \
    "invalid path: expected segments of 1 to 255 bytes of UTF-8 joined by '/', at most 1024 "      \
    "bytes in "                                                                                    \
    "total, such as orders/new"

/* The syntax of a selector. */
#define CTL_SELECTOR_RULE                                                                          \
    "invalid path or selector: expected segments joined by '/', `+` for any one segment, `**` "    \
    "as the last one for everything below"

/* The properties that are shown without --keys. */
#define CTL_DEFAULT_KEYS "$Principal,$ClientType,$ClientIP"

/* Returns the value of a subcommand's option; NULL if it was not given. */
const char *ctl_flag(const struct ctl *ctl, enum ctl_flag flag);

/* Returns whether --share is given without a percentage, as the older spelling of --shared. The
 * hint explains why a number after it was taken for an argument. */
static inline bool ctl_has_bare_share(const struct ctl *ctl)
{
    const char *share = ctl_flag(ctl, FLAG_SHARE);
    return share != nullptr && *share == '\0';
}

#define CTL_SHARE_HINT "; a share needs a percent sign, as in --share 10%"

/* Parses a numeric option; `fallback` if absent. Returns false after reporting an invalid value. */
bool ctl_count(const struct ctl *ctl, enum ctl_flag flag, const char *name, uint64_t min,
               uint64_t max, uint64_t fallback, uint64_t *count);

/* Parses --limit. Without it, tables and JSON have `fallback` rows, and formats without a total
 * have all. Returns false after reporting an invalid value. */
bool ctl_limit(const struct ctl *ctl, uint64_t fallback, uint64_t *limit);

/* Warns if nodes sent fewer rows than requested. what: the rows' name, such as "sessions". */
void ctl_note_missing(uint64_t limit, uint64_t total, uint64_t shown, const char *what);

/* Returns whether a bulk change needs confirmation: on a terminal, without --yes. */
bool ctl_needs_confirmation(const struct ctl *ctl);

/* Prompts for confirmation, after the caller has described the change on stderr. */
bool ctl_confirm(void);

/* Fills in a client's options from the run's. */
void ctl_options(const struct ctl *ctl, struct weft_options *options);

/* Warns about requested properties that the new session does not have. */
void ctl_note_dropped(const struct weft_client *client);

/* Reports a stream's lost connection once, not at each reconnect attempt. */
void ctl_note_lost(struct ctl *ctl, struct weft_text errmsg);

/* Reports why weft_new returned NULL, from errno. Returns the exit code. */
int ctl_report_no_client(const struct ctl *ctl);

/* Creates a client and applies the settings that struct weft_options lacks. Returns NULL on
 * failure; ctl_report_no_client reports the reason. */
struct weft_client *ctl_new_client(const struct ctl *ctl, const struct weft_options *options);

/* Reports why no session was opened in time. Returns the exit code. */
int ctl_report_no_session(const struct ctl *ctl, const struct weft_client *client);

/* Returns the time at which a stream must end; UINT64_MAX without --for. */
uint64_t ctl_end_ms(const struct ctl *ctl);

/* Returns the time at which a stream that is not ready fails. --for ends only one that is ready. */
uint64_t ctl_ready_ms(const struct ctl *ctl);

/* Opens a session if there is none, within the timeout. Gives up once each server has failed,
 * unless keeps_dialing. Returns EXIT_COMPLETE, or EXIT_ERROR after reporting the reason. */
int ctl_connect(struct ctl *ctl);

/* Makes the first INT or TERM end the stream; a second one kills the program. PIPE is ignored. */
void ctl_catch_signals(void);

/* Makes a second INT or TERM set ctl_has_second_signal instead. */
void ctl_catch_both_signals(void);

bool ctl_has_second_signal(void);

/* Returns whether a stream must end: after a signal, or because its output has no reader. */
bool ctl_is_stopped(void);

/* Returns whether standard output is a pipe without a reader, as after `head`. */
bool ctl_is_stdout_closed(void);

/* Returns the time of the monotonic clock in milliseconds. */
uint64_t ctl_now_ms(void);

/* Ends the session, frees what the run owns, and wipes the password. */
void ctl_clear(struct ctl *ctl);

/* A streaming subcommand: tracks readiness, the --count limit and termination. After a lost
 * connection it continues on another node. Owned by the caller. */

struct stream {
    struct ctl *ctl;
    unsigned wanted, acknowledged; /* acknowledgments needed, and received in this session */
    uint64_t lines;                /* written */
    bool is_ready, is_closed;
    bool is_over;          /* nothing more will come: it ends without an error */
    enum weft_error error; /* why it ended */
    uint32_t line, column; /* in a filter */
    char errmsg[256];
    /* Called in each loop iteration; may be NULL. */
    void (*on_iteration)(struct stream *stream, struct weft_client *client);
};

/* Fills in a client's options: the run's, and the stream's callbacks. */
void ctl_stream_options(struct stream *stream, struct weft_options *options);

/* Records one of the expected acknowledgments. An error ends the stream. line, column: position in
 * a filter, from 1; 0: none. */
void ctl_stream_acknowledge(struct stream *stream, struct weft_client *client,
                            enum weft_error error, struct weft_text text, uint32_t line,
                            uint32_t column);

/* Returns whether as many lines were written as --count allows. One frame can bring more. */
bool ctl_stream_is_full(const struct stream *stream);

/* Writes a line of the stream, counts it, and frees it. */
void ctl_stream_write(struct stream *stream, cJSON *line, const struct output_view *view);

/* Runs the client until the stream ends. Returns the exit code, after reporting an error. */
int ctl_stream_follow(struct stream *stream, struct weft_client *client);

/* Warns on stderr of those roles (a,b; may be NULL) that have no effect on the connected node.
 * It is silent without view_session and view_mesh. Invalidates the last result. */
void ctl_warn_unknown_roles(const struct ctl *ctl, const char *roles);

#endif
