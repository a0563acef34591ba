/* prefix_quota.c - usage is found by a salted digest of the prefix. */
#include "mesh/topics/store/prefix_quota.h"

#include "proto/selector.h"

/* The limited prefixes of one path. */
struct prefixes {
    uint32_t count;
    struct prefix {
        struct span text;
        uint32_t wildcards; /* in its rule */
        uint64_t bytes_max;
    } list[MESH_PREFIX_QUOTAS_MAX];
};

static bool match_rule(const struct mesh_prefix_quota *rule, struct span path, struct prefix *found)
{
    *found = (struct prefix){.text = span_of(path.data, 0), .bytes_max = rule->bytes};
    for (struct span pattern = rule->prefix; pattern.bytes > 0;) {
        if (path.bytes == 0)
            return false;
        struct span wanted = selector_segment(&pattern), segment = selector_segment(&path);
        if (!selector_is_any(wanted) && !span_equal(wanted, segment))
            return false;
        found->wildcards += selector_is_any(wanted);
        found->text.bytes = (size_t)(segment.data - found->text.data) + segment.bytes;
    }
    return true;
}

/* Of the rules for one prefix, that with the fewest `+` applies, so one tenant can get more. */
static void find_prefixes(const struct topics *topics, struct span path, struct prefixes *all)
{
    const struct mesh_config *config = topics->context->config;
    all->count = 0;
    for (uint32_t i = 0; i < config->prefix_quotas_count; i++) {
        struct prefix found;
        uint32_t at = 0;
        if (!match_rule(&config->prefix_quotas[i], path, &found))
            continue;
        while (at < all->count && all->list[at].text.bytes != found.text.bytes)
            at++;
        if (at == all->count)
            all->list[all->count++] = found;
        else if (found.wildcards < all->list[at].wildcards)
            all->list[at] = found;
    }
}

void prefix_quota_clear(struct topics *topics)
{
    struct prefix_usage *usage = &topics->quota.prefixes;
    uint64_t *bytes;
    if (usage->rules_hash == 0)
        return;
    for (uint32_t number = 0; (bytes = slots_next(&usage->counters, &number)) != NULL;)
        memory_free(&topics->context->memory, MEMORY_TOPICS, bytes, sizeof *bytes);
    slots_clear(&usage->counters);
    hashmap_clear(&usage->by_prefix);
    usage->rules_hash = 0;
}

bool prefix_quota_reconfigured(struct topics *topics)
{
    struct context *context = topics->context;
    struct prefix_usage *usage = &topics->quota.prefixes;
    uint64_t hash = 0;
    for (uint32_t i = 0; i < context->config->prefix_quotas_count; i++)
        hash = hashmap_digest(hash, context->config->prefix_quotas[i].prefix).low | 1;
    if (hash == usage->rules_hash)
        return false;
    prefix_quota_clear(topics);
    usage->rules_hash = hash;
    slots_init(&usage->counters, &context->memory);
    hashmap_init_trusted(&usage->by_prefix, &context->memory, MEMORY_TOPICS,
                         random_u64(&context->random));
    return true;
}

static void charge_prefix(struct topics *topics, struct span prefix, int64_t change)
{
    struct memory *memory = &topics->context->memory;
    struct prefix_usage *usage = &topics->quota.prefixes;
    struct hashmap_key key = hashmap_key_of_bytes(&usage->by_prefix, prefix);
    uint32_t number = hashmap_get(&usage->by_prefix, key);
    if (number == HASHMAP_NONE) {
        uint64_t *added = memory_new(memory, MEMORY_TOPICS, sizeof *added);
        if (added == NULL || !slots_add(&usage->counters, added, &number) ||
            !hashmap_put(&usage->by_prefix, key, number))
            require_memory_failed();
    }
    uint64_t *bytes = slots_get(&usage->counters, number);
    *bytes += (uint64_t)change;
    if (*bytes > 0)
        return;
    hashmap_remove(&usage->by_prefix, key);
    slots_remove(&usage->counters, number);
    memory_free(memory, MEMORY_TOPICS, bytes, sizeof *bytes);
}

void prefix_quota_charge(struct topics *topics, struct span path, int64_t bytes)
{
    struct prefixes all MEMORY_UNINITIALIZED;
    find_prefixes(topics, path, &all);
    for (uint32_t i = 0; i < all.count; i++)
        charge_prefix(topics, all.list[i].text, bytes);
}

bool prefix_quota_admit(struct topics *topics, struct span path, uint64_t bytes)
{
    struct context *context = topics->context;
    struct prefix_usage *usage = &topics->quota.prefixes;
    struct prefixes all MEMORY_UNINITIALIZED;
    find_prefixes(topics, path, &all);
    for (uint32_t i = 0; i < all.count; i++) {
        const struct prefix *prefix = &all.list[i];
        struct hashmap_key key = hashmap_key_of_bytes(&usage->by_prefix, prefix->text);
        uint32_t number = hashmap_get(&usage->by_prefix, key);
        uint64_t used =
            number == HASHMAP_NONE ? 0 : *(uint64_t *)slots_get(&usage->counters, number);
        if (prefix->bytes_max == 0 || used + bytes <= prefix->bytes_max)
            continue;
        count(context, COUNTER_quota_refusals);
        if (log_limiter_admit(&usage->logged, key.low | 1, context->now_ns))
            outbox_notice(context->outbox, NOTICE_PREFIX_FULL,
                          (uint64_t[4]){used, prefix->bytes_max}, (struct span[3]){prefix->text});
        return false;
    }
    return true;
}
