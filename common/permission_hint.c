#include "common/permission_hint.h"

#include <stdio.h>

#include "proto/emit.h"
#include "proto/span.h"

enum { SHOWN_BYTES = 110 }; /* of a selector, so that two fit into a hint */

static const struct {
    const char *foreign, *own;
} levels[] = {
    {"#", "**"},       {"%u", "$Principal"},       {"${username}", "$Principal"},
    {"%c", "*{name}"}, {"${clientid}", "*{name}"},
};

static const struct {
    const char *prefix, *advice;
} prefixes[] = {
    {"$queue/", "EMQX's $queue/ is an ordinary level here; permit the topic without it, and "
                "subscribe to $share/GROUP/TOPIC"},
    {"$delayed/", "EMQX's $delayed/ is an ordinary level here, and delays nothing; permit and "
                  "publish to the topic itself"},
    {"$share/", "a shared subscription needs the permission for its topic, without $share/GROUP/"},
    {"$SYS/", "under $SYS, statistics need the permission view_stats, and events view_session"},
};

/* Writes the selector in weft's syntax. Returns whether that differs. */
static bool rewrite_selector(const char *selector, bool has_mqtt, char text[SHOWN_BYTES])
{
    bool is_changed = false;
    text[0] = '\0';
    for (const char *at = selector;; at++) {
        struct span level = span_of(at, strcspn(at, "/")), own = level;
        size_t used = strlen(text);
        if (level.bytes == 0 && has_mqtt)
            own = span_text("#e");
        for (size_t i = 0; i < sizeof levels / sizeof levels[0]; i++) {
            if (span_equal(level, span_text(levels[i].foreign)))
                own = span_text(levels[i].own);
        }
        is_changed = is_changed || own.data != level.data;
        (void)snprintf(text + used, SHOWN_BYTES - used, "%s%.*s", at == selector ? "" : "/",
                       (int)own.bytes, (const char *)own.data);
        at += level.bytes;
        if (*at == '\0')
            return is_changed;
    }
}

/* Returns the first segment that looks like a variable but is a literal, such as $team. */
static struct span find_false_variable(struct span rest)
{
    while (rest.bytes > 0) {
        struct span segment = span_split(&rest, '/');
        if (segment.bytes >= 2 && !span_equal(segment, span_text("$Principal")) &&
            (segment.data[0] == '$' ||
             (segment.data[0] == '{' && segment.data[segment.bytes - 1] == '}')))
            return segment;
    }
    return (struct span){0};
}

bool permission_hint_format(const char *role, const char *entry, bool has_mqtt,
                            char hint[PERMISSION_HINT_BYTES])
{
    char own[SHOWN_BYTES], text[SHOWN_BYTES + 80];
    const char *colon = strchr(entry, ':'), *advice = NULL;
    if (colon == NULL)
        return false;
    if (rewrite_selector(colon + 1, has_mqtt, own)) {
        (void)snprintf(text, sizeof text, "this is not read as an MQTT filter; write %.*s:%s",
                       colon - entry < 20 ? (int)(colon - entry) : 20, entry, own);
        advice = text;
    } else if (strstr(colon, "%u") != NULL || strstr(colon, "%c") != NULL) {
        advice = "%u and %c are literal text; write $Principal or *{name}, as a whole segment";
    }
    /* The states of bridges are ordinary topics, so their prefix is no mistake. */
    size_t bytes = strcspn(EMIT_BRIDGE_STATES, "+");
    const char *rest = colon + 1 + (strncmp(colon + 1, EMIT_BRIDGE_STATES, bytes) == 0 ? bytes : 0);
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        if (strncmp(rest, prefixes[i].prefix, strlen(prefixes[i].prefix)) == 0)
            advice = prefixes[i].advice;
    }
    struct span literal = find_false_variable(span_text(rest));
    if (advice != NULL)
        (void)snprintf(hint, PERMISSION_HINT_BYTES, "permissions: role %.64s, entry %.110s: %.190s",
                       role, entry, advice);
    else if (literal.bytes > 0)
        (void)snprintf(hint, PERMISSION_HINT_BYTES,
                       "permissions: role %.64s has the literal segment %.*s; variables are "
                       "$Principal, *{claim.NAME} and *{grant.NAME}",
                       role, (int)literal.bytes, (const char *)literal.data);
    return advice != NULL || literal.bytes > 0;
}
