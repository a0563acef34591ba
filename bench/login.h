/* login.h - the credentials, keys and certificate authorities that all of a run's clients use. */
#ifndef WEFT_BENCH_LOGIN_H
#define WEFT_BENCH_LOGIN_H

#include "bench/bench.h"

/* Reads the password or token, and validates the keys and --ca. Returns false and prints the reason
 * on stderr if that fails.
 *   password_file  NULL: with --user, the password is in WEFT_PASSWORD
 *   source         the option or variable that has named that file */
bool login_load(struct bench_settings *settings, const char *password_file, const char *source);

/* Like weft_new, with the login added to the options, unless they have a principal. */
struct weft_client *login_new_client(const struct bench_settings *settings,
                                     const struct weft_options *options);

/* Like login_new_client, for a caller or handler that begins at that server. With --failover or
 * --follow it is given the other servers too. Ignores `servers` and `no_reconnect` of the
 * options. */
struct weft_client *login_new_client_at(const struct bench_settings *settings,
                                        const struct weft_options *options, uint32_t server);

/* Prints why a client has no session yet, if that is known. It does so once in a process. */
void login_warn_unreachable(const struct weft_client *client);

/* Records the name of a server's node, unless the session has opened at another address. */
void login_name_node(const struct bench_settings *settings, const struct weft_client *client,
                     uint32_t server, char names[BENCH_NODES_MAX][BENCH_NAME_BYTES]);

#endif
