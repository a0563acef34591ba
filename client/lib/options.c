/* options.c - option validation, with messages for weft_check_options and weft_check_keys. */
#include "client/lib/options.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/net/comma_list.h"
#include "client/lib/net/servers.h"
#include "proto/request.h"

static bool validate_server(const char *entry, char errmsg[ARGUMENTS_ERRMSG_BYTES])
{
    struct servers servers;
    if (servers_init(&servers, entry)) {
        servers_clear(&servers);
        return true;
    }
    if (*entry == '\0')
        return arguments_reject(errmsg, "the list of servers is empty, or has an extra comma");
    const char *scheme = strstr(entry, "://");
    bool is_web = strncasecmp(entry, "ws://", 5) == 0 || strncasecmp(entry, "wss://", 6) == 0;
    if (scheme != NULL && !is_web && strncasecmp(entry, "tcp://", 6) != 0)
        return arguments_reject(
            errmsg,
            "the server '%.200s' must be HOST:PORT, without '%.*s'; or ws:// or wss:// for "
            "a web port",
            entry, (int)(scheme + 3 - entry), entry);
    if (entry[strcspn(entry, " \t\r\n")] != '\0')
        return arguments_reject(errmsg, "the server '%.200s' contains a space: remove it", entry);
    return arguments_reject(errmsg, "the server '%.200s' is not %s with a port from 1 to 65535",
                            entry, is_web ? "ws[s]://HOST:PORT/PATH" : "HOST:PORT");
}

static bool validate_servers(const char *list, bool has_keys, char errmsg[ARGUMENTS_ERRMSG_BYTES])
{
    uint32_t count = 0;
    while (list != NULL) {
        struct span text = comma_list_next(&list);
        char *entry = strndup((const char *)text.data, text.bytes);
        if (entry == NULL)
            return arguments_reject(errmsg, "out of memory");
        bool is_valid = validate_server(entry, errmsg);
        if (is_valid && has_keys && strncasecmp(entry, "ws://", 5) == 0)
            is_valid = arguments_reject(errmsg,
                                        "the server '%.200s' is not encrypted, but keys were "
                                        "given: use wss://, or omit the keys",
                                        entry);
        free(entry);
        if (!is_valid)
            return false;
        if (++count > SERVERS_MAX)
            return arguments_reject(errmsg, "the list has more than %d servers", SERVERS_MAX);
    }
    return true;
}

static bool validate_text(const char *name, const char *text, size_t bytes_max,
                          char errmsg[ARGUMENTS_ERRMSG_BYTES])
{
    if (span_text(text).bytes > bytes_max)
        return arguments_reject(errmsg, "the %s has more than %zu bytes", name, bytes_max);
    if (!span_is_text(span_text(text)))
        return arguments_reject(errmsg, "the %s is not valid UTF-8", name);
    return true;
}

bool options_validate(const struct weft_options *options, char errmsg[ARGUMENTS_ERRMSG_BYTES])
{
    if (options == NULL)
        return arguments_reject(errmsg, "the options are NULL");
    if (options->credentials == NULL && options->credentials_bytes > 0)
        return arguments_reject(errmsg, "`credentials` is NULL, but its size is not 0");
    if (options->properties == NULL && options->properties_count > 0)
        return arguments_reject(errmsg, "`properties` is NULL, but its size is not 0");
    if (!validate_text("cluster name", options->mesh, NAME_BYTES_MAX, errmsg) ||
        !validate_text("principal", options->principal, PRINCIPAL_BYTES_MAX, errmsg) ||
        !validate_text("client type", options->client_type, NAME_BYTES_MAX, errmsg) ||
        !validate_text("environment", options->environment, TEXT_BYTES_MAX, errmsg))
        return false;
    if (options->credentials_bytes > CREDENTIALS_BYTES_MAX)
        return arguments_reject(errmsg, "the credentials have more than %d bytes",
                                CREDENTIALS_BYTES_MAX);
    if (options->request_timeout_ms > REQUEST_TIMEOUT_MS_MAX)
        return arguments_reject(errmsg, "request_timeout_ms is %u; the maximum is %d",
                                options->request_timeout_ms, REQUEST_TIMEOUT_MS_MAX);
    if (options->properties_count > PROPERTIES_MAX)
        return arguments_reject(errmsg, "there are %zu properties; the maximum is %d",
                                options->properties_count, PROPERTIES_MAX);
    for (size_t i = 0; i < options->properties_count; i++) {
        if (!arguments_property_is_valid(&options->properties[i], false, errmsg))
            return false;
    }
    return validate_servers(options->servers, options->server_keys != NULL, errmsg);
}

bool weft_check_options(const struct weft_options *options, char *errmsg, size_t why_bytes)
{
    char message[ARGUMENTS_ERRMSG_BYTES];
    if (options_validate(options, message))
        return weft_check_keys(options, errmsg, why_bytes);
    (void)snprintf(errmsg, why_bytes, "%s", message);
    return false;
}

bool weft_check_keys(const struct weft_options *options, char *errmsg, size_t why_bytes)
{
    struct keys keys;
    char message[KEYSTORE_ERRMSG_BYTES] = "the options are NULL";
    bool is_valid = options != NULL && servers_keys_init(&keys, options, message);
    if (is_valid)
        servers_keys_clear(&keys);
    else
        (void)snprintf(errmsg, why_bytes, "%s", message);
    return is_valid;
}
