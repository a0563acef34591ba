/* caller_filter.c - validates a caller's filter, and narrows that of an HTTP API call. */
#include "mesh/service_base/caller_filter.h"

#include <string.h>

#include "mesh/filter/advice.h"

static enum error parse_or_reject(struct service_env *env, struct session *session,
                                  enum filter_use use, struct span text, uint64_t correlation)
{
    struct diagnostics diagnostics = {.count = 0};
    struct filter *filter;
    enum error error =
        filter_parse_shared(env->filters, env->context->now_ns, text, &filter, &diagnostics);
    if (error == ERROR_OK && use == FILTER_USE_CHANGE &&
        advice_find_negated_typo(text, &diagnostics))
        error = ERROR_INVALID_FILTER;
    if (error == ERROR_INVALID_FILTER) {
        const struct client_error first = filter_diagnostics_first(&diagnostics);
        sessions_send_error_at(env->sessions, session, correlation, &first);
    }
    filter_destroy(&filter);
    return error;
}

/* Many backends share the session of a token, so one call with `all` must not end the others. The
 * exclusion is part of the filter text, so other nodes need nothing else. */
bool caller_filter_narrow(struct service_env *env, const struct session *session, struct span *text)
{
    static const char rest[] =
        ") and not ($Transport is 'http' and $Environment is '" ENVIRONMENT_OF_CALLS "')";
    if (!transport_traits_of(session->transport)->spares_api_sessions)
        return true;
    size_t bytes = 1 + text->bytes + sizeof rest - 1;
    uint8_t *narrowed = arena_new(&env->context->scratch, bytes);
    if (narrowed == NULL)
        return false;
    narrowed[0] = '(';
    memcpy(narrowed + 1, text->data, text->bytes);
    memcpy(narrowed + 1 + text->bytes, rest, sizeof rest - 1);
    *text = span_of(narrowed, bytes);
    return true;
}

enum error caller_filter_validate(struct service_env *env, struct session *session,
                                  enum filter_use use, struct span *text, uint64_t correlation)
{
    enum error error = parse_or_reject(env, session, use, *text, correlation);
    if (error != ERROR_OK || !transport_traits_of(session->transport)->spares_api_sessions)
        return error;
    if (!caller_filter_narrow(env, session, text))
        return ERROR_LIMIT_REACHED;
    /* It may be beyond a limit now. */
    return parse_or_reject(env, session, FILTER_USE_READ, *text, correlation);
}
