/* topic_quota.c - accounts for the topics' sizes, and applies the members' smallest limits. */
#include "mesh/topics/store/topic_quota.h"

#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/store/prefix_quota.h"

/* A topic's overhead besides path and value: 128 bytes for its record, 11 on average for skip list
 * links, 3 before the value. If too small, nodes exceed memory.topics; if too large, they refuse
 * what would fit. */
enum { TOPIC_BYTES = 142 };

#define LOG_INTERVAL_NS (UINT64_C(60) * 1000 * 1000 * 1000)

static uint64_t cost(size_t path_bytes, size_t value_bytes)
{
    return TOPIC_BYTES + path_bytes + value_bytes;
}

uint64_t topic_quota_cost(const struct topic *topic)
{
    if (topic->type != TOPIC_ENTRY_SET && topic->type < TOPIC_ENTRY_TYPES)
        return 0; /* history_merge.c counts messages */
    return cost(topic->path_bytes,
                topic_tree_has_value(topic) ? topic_tree_value(topic).bytes : topic->rest_bytes);
}

static void charge_prefixes(struct topics *topics, const struct topic *topic, int64_t bytes)
{
    if (topics->quota.prefixes.rules_hash != 0 && topic_tree_has_value(topic))
        prefix_quota_charge(topics, topic_tree_path(topic), bytes);
}

void topic_quota_charge(struct topics *topics, const struct topic *topic, int sign)
{
    int64_t bytes = sign * (int64_t)topic_quota_cost(topic);
    topics->quota.bytes += (uint64_t)bytes;
    charge_prefixes(topics, topic, bytes);
}

void topic_quota_charge_piece(struct topics *topics, const struct topic *topic, size_t bytes)
{
    topics->quota.bytes += bytes;
    charge_prefixes(topics, topic, (int64_t)bytes);
}

void topic_quota_reconfigured(struct topics *topics)
{
    const struct topic *topic;
    if (!prefix_quota_reconfigured(topics))
        return;
    for (uint32_t number = 0; (topic = slots_next(&topics->tree.slots, &number)) != NULL;)
        charge_prefixes(topics, topic, (int64_t)topic_quota_cost(topic));
}

struct topic_limits topic_quota_own(const struct topics *topics)
{
    const struct mesh_config *config = topics->context->config;
    return (struct topic_limits){.bytes = config->topic_memory_max, .count = config->topics_max};
}

void topic_quota_limits_received(struct topics *topics, struct log_writer *log_writer,
                                 uint64_t bytes_max, uint64_t entries_max)
{
    log_writer->limits = (struct topic_limits){.bytes = bytes_max, .count = entries_max};
    topic_quota_members_changed(topics);
}

/* Empties the ring if it has entries with parts, so that lagging peers get a snapshot. Unlike the
 * ring, that has the true ages of receipts and TTLs, and no text that has been erased since. */
static void drop_logged_parts(struct topics *topics)
{
    if (!topics->has_logged_parts)
        return;
    log_empty_ring(&topics->log);
    topics->has_logged_parts = false;
}

void topic_quota_member_joined(struct topics *topics, const struct log_writer *log_writer)
{
    topic_quota_members_changed(topics);
    if (!log_writer->has_joined || topics->expiry.count > 0)
        drop_logged_parts(topics);
}

void topic_quota_pull_received(struct topics *topics, uint64_t peer)
{
    const struct log_writer *log_writer = log_writers_find(topics, peer);
    if (log_writer == NULL || !log_writer->is_live)
        drop_logged_parts(topics);
}

void topic_quota_members_changed(struct topics *topics)
{
    struct topic_limits smallest = topic_quota_own(topics);
    const struct log_writer *log_writer;
    uint32_t number = 0;
    while ((log_writer = log_writers_next(topics, &number)) != NULL) {
        if (!log_writer->is_live || log_writer->replica.have == 0)
            continue;
        if (log_writer->limits.bytes == 0 || log_writer->limits.count == 0)
            continue;
        if (log_writer->limits.bytes < smallest.bytes)
            smallest.bytes = log_writer->limits.bytes;
        if (log_writer->limits.count < smallest.count)
            smallest.count = log_writer->limits.count;
    }
    topics->quota.limits = smallest;
}

/* Returns the usage. Only topics count, but not histories, tombstones or grants. */
static struct topic_limits used(const struct topics *topics)
{
    uint32_t others = topics->histories.count + topics->histories.entries +
                      topics->tombstones.count + topics->grants.count;
    return (struct topic_limits){.bytes = topics->quota.bytes,
                                 .count = topics->tree.count - others};
}

/* Counts a refused SET, and logs at most once a minute. */
static void report_refusal(struct topics *topics, struct topic_limits now)
{
    struct context *context = topics->context;
    uint64_t since_ns = context->now_ns - topics->quota.logged_ns;
    count(context, COUNTER_topics_refused);
    if (topics->quota.logged_ns != 0 && since_ns < LOG_INTERVAL_NS)
        return;
    topics->quota.logged_ns = context->now_ns;
    const uint64_t values[4] = {now.count, now.bytes, topics->quota.limits.bytes,
                                context->counters[COUNTER_topics_refused]};
    outbox_notice(context->outbox, NOTICE_TOPICS_FULL, values, NULL);
}

const char *topic_quota_admit(struct topics *topics, const struct topic *topic, struct span path,
                              size_t value_bytes)
{
    const struct topic_limits *limits = &topics->quota.limits;
    bool exists = topic_tree_has_value(topic);
    uint64_t before = exists ? topic_quota_cost(topic) : 0;
    uint64_t after = cost(path.bytes, value_bytes);
    struct topic_limits now = used(topics);
    bool are_too_many = !exists && now.count >= limits->count;
    if (after <= before)
        return NULL;
    if (!prefix_quota_admit(topics, path, after - before))
        return "the path's prefix has used up its quota (topics.quotas): remove topics below it";
    if (!are_too_many && now.bytes + (after - before) <= limits->bytes)
        return NULL;
    report_refusal(topics, now);
    return are_too_many ? "the cluster has reached its topic limit: remove some topics"
                        : "topic memory is full: remove some topics, or raise memory.topics on "
                          "every node where it is smallest";
}

static uint64_t percent_of(uint64_t used, uint64_t limit)
{
    return limit == 0 ? 0 : used * 100 / limit;
}

uint32_t topic_quota_percent(const struct topics *topics)
{
    struct topic_limits now = used(topics);
    uint64_t of_bytes = percent_of(now.bytes, topics->quota.limits.bytes);
    uint64_t of_count = percent_of(now.count, topics->quota.limits.count);
    uint64_t higher = of_bytes > of_count ? of_bytes : of_count;
    return higher > UINT32_MAX ? UINT32_MAX : (uint32_t)higher;
}
