/* caller_filter.c - validates a caller's filter, and adapts it for all members. */
#include "mesh/service_base/caller_filter.h"

#include <string.h>

#include "mesh/directory/directory_shard.h"
#include "mesh/filter/advice.h"

/* The steps that nodes before 0.8.0 allow the regular expressions of one command. */
enum { OLDER_BUDGET_STEPS = 6 << 20 };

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
 * exclusion is part of the filter text, which nodes of all releases understand. */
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

/* Returns whether the member can afford the new patterns for all its sessions. Half of its budget
 * is left to the filter's own patterns, if it has any. */
static bool is_affordable(const struct service_env *env, uint64_t instance,
                          const struct rewrite *rewrite)
{
    const struct directory_shard *shard = directory_find_shard(env->directory, instance);
    uint64_t budget = rewrite->has_own_patterns ? OLDER_BUDGET_STEPS / 2 : OLDER_BUDGET_STEPS;
    return shard == NULL || rewrite->steps * shard->totals.sessions <= budget;
}

struct span caller_filter_for_member(struct service_env *env, uint64_t instance, struct span text,
                                     struct older_filter *older)
{
    struct context *context = env->context;
    if (instance == context->instance ||
        features_of_peer(&context->features, instance, FEATURE_ANY_PORT))
        return text;
    if (older->state == OLDER_FILTER_UNKNOWN)
        older->state = rewrite_client_ip(env->filters, &context->scratch, text, &older->rewrite)
                           ? OLDER_FILTER_READY
                           : OLDER_FILTER_IMPOSSIBLE;
    if (older->state == OLDER_FILTER_READY && is_affordable(env, instance, &older->rewrite))
        return older->rewrite.text;
    const struct node *node = peers_find(env->peers, instance);
    count(context, COUNTER_filter_rewrites_skipped);
    outbox_notice(context->outbox, NOTICE_FILTER_NOT_REWRITTEN, NULL,
                  (struct span[3]){node != NULL ? peers_name(node) : span_text("?"), text});
    return text;
}
