/* access.h - access control for the web port: Host and Origin checks, operator tokens, cookies.
 * Any page that is open in a browser can send requests to a local port, even under its own host
 * name (DNS rebinding), so Host and Origin are checked first. */
#ifndef WEFT_DAEMON_AUTH_ACCESS_H
#define WEFT_DAEMON_AUTH_ACCESS_H

#include <pthread.h>
#include <stdint.h>

#include "daemon/config/config.h"
#include "proto/span.h"

/* Returns whether a cookie can have this name. */
bool access_cookie_is_name(const char *name);

/* Returns the value of the first cookie with that name in a Cookie header; empty: none. */
struct span access_cookie_find(const char *header, const char *name);

/* web.token_file has one token per line, and # begins a comment. Only hashes are stored. */

enum {
    TOKENS_MAX = 100,
    TOKENS_FILE_BYTES_MAX = 64 * 1024,
    TOKENS_BYTES_MIN = 16, /* shorter ones can be guessed */
    TOKENS_BYTES_MAX = 512,
    TOKENS_HASH_BYTES = 32,
};

struct access_tokens {
    uint32_t count;
    uint8_t hashes[TOKENS_MAX][TOKENS_HASH_BYTES];
};

/* Reads the file; an empty path means that no token is required. If the file is invalid or has no
 * token, returns false and leaves *tokens unchanged. The error never shows a line's content. */
bool access_tokens_read(struct access_tokens *tokens, const char *path, struct config_error *error);

/* Returns whether the text is one of the tokens, comparing in constant time. */
bool access_tokens_contain(const struct access_tokens *tokens, const char *text);

/* Browser requests that were denied a session. I/O threads add them, and the loop logs the last. */

enum { ACCESS_DENIED_TEXT_BYTES = 256 }; /* longer headers are truncated */

struct access_denials {
    uint32_t count;
    const char *errmsg; /* of the last one, like the headers */
    char host[ACCESS_DENIED_TEXT_BYTES], origin[ACCESS_DENIED_TEXT_BYTES];
};

struct access_denied {
    pthread_mutex_t lock;
    struct access_denials now; /* since the last access_denied_take */
};

void access_denied_init(struct access_denied *denied);

/* errmsg must be a constant. */
void access_denied_add(struct access_denied *denied, const char *errmsg, const char *host,
                       const char *origin);

/* Returns the denials since the last call. */
struct access_denials access_denied_take(struct access_denied *denied);

/* X(NAME, HTTP status, message) */
#define ACCESS_LIST(X)                                                                             \
    X(GRANTED, 200, "")                                                                            \
    X(WRONG_HOST, 403,                                                                             \
      "the Host header does not name this node; use its IP address, or add the name to web.names") \
    X(CROSS_ORIGIN, 403, "cross-origin requests are not allowed here")                             \
    X(NO_TOKEN, 401,                                                                               \
      "this requires the header 'Authorization: Bearer TOKEN', with a token from web.token_file")  \
    X(NOT_LOCAL, 403,                                                                              \
      "without web.token_file only local programs may read this, and not through a proxy")         \
    X(DISTRUSTED, 403, "trust_loopback is off, so every reader needs a token; set web.token_file") \
    X(PROXY, 403,                                                                                  \
      "your address is in web.proxies, so the request could come from anyone; set web.token_file") \
    /* for pages that open sessions; browsers receive up to 123 bytes: */                          \
    X(UNKNOWN_SITE, 403, "this page's origin is not in the node's web.origins")                    \
    X(UNKNOWN_NAME, 403, "this page's host name is not in the node's web.names")                   \
    X(INSECURE_ORIGIN, 403,                                                                        \
      "this page was loaded over http, but its site uses https; open it over https")

enum access {
#define ACCESS_ENUM(NAME, status, message) ACCESS_##NAME,
    ACCESS_LIST(ACCESS_ENUM)
#undef ACCESS_ENUM
};

struct access_request { /* headers; empty: there is none */
    const char *host, *origin, *authorization;
    const char *scheme; /* http or https, from a trusted proxy; empty: unknown */
    bool is_local;      /* from loopback, without forwarding headers */
    bool is_proxy;      /* from an address of web.proxies */
};

/* Checks by Host and Origin whether a page may open sessions. origins: further allowed sites,
 * comma-separated (web.origins). Clients other than browsers send no Origin. */
enum access access_check_browser(const struct access_request *request, const char *names,
                                 const char *origins);

/* Returns the first entry of web.origins that no browser's Origin can equal; NULL: none. */
const char *access_find_invalid_origin(const char *origins);

/* Returns the first entry of web.origins or web.names that is a valid wildcard, such as
 * *.example.org, or that has an asterisk and is not valid; NULL: none. */
const char *access_find_wildcard(const char *entries, bool is_valid);

/* Authorizes a request for an operator endpoint. names: further host names (web.names). */
enum access access_check_operator(const struct access_request *request, const char *names,
                                  const struct access_tokens *tokens);

int access_status(enum access access);
const char *access_message(enum access access);

#endif
