#include "tests/sim/checkers/check_acknowledged.h"

/* A value is a list of write numbers: at most one set, and then appends. One write follows another
 * if it was invoked after the other was acknowledged. The rules are:
 *
 *   1. No acknowledged write follows the last write of a value. For an absent topic, that holds for
 *      one of its removals, or it has no acknowledged write.
 *   2. A value has each acknowledged append that follows its set, and no append twice.
 *   3. Each acknowledged compare-and-set is an ancestor of the value, so no two have one base.
 *   4. The durable session receives each acknowledged message.
 *   5. A refused write is nowhere. */

#include <stdio.h>
#include <string.h>

#include "mesh/base/timer_wheel.h"
#include "proto/topic.h"

/* The sides of a partition can order their writes only by wall clocks, which count milliseconds. */
static constexpr uint64_t RESOLUTION_NS = MS_NS;

static const char *const family_names[FAMILIES] = {"register", "log", "mixed", "chain", "inbox"};

struct span check_acknowledged_path(const struct recorded_write *write,
                                    char text[ACKNOWLEDGED_PATH_BYTES])
{
    snprintf(text, ACKNOWLEDGED_PATH_BYTES, "%s/%s/%u", write->family == FAMILY_INBOX ? "m" : "d",
             family_names[write->family], write->topic);
    return span_text(text);
}

static void fail_write(const struct check_acknowledged *check, struct world *world,
                       const char *name, uint32_t number, const char *what, uint32_t other)
{
    const struct recorded_write *write = &check->writes[number];
    char path[ACKNOWLEDGED_PATH_BYTES];
    check_acknowledged_path(write, path);
    world_fail(world, name, "write %u to %s at %s (%.3f to %.3f s) %s %u", number, path,
               world->nodes[write->node].name, (double)write->invoked_ns / 1e9,
               (double)write->ended_ns / 1e9, what, other);
}

static uint32_t count_numbers(struct span value)
{
    return (uint32_t)(value.bytes / sizeof(uint32_t));
}

/* Returns 0 beyond the value's end. */
static uint32_t number_at(struct span value, uint32_t index)
{
    uint32_t number = 0;
    if (index < count_numbers(value))
        memcpy(&number, value.data + index * sizeof number, sizeof number);
    return number;
}

static bool follows(const struct check_acknowledged *check, uint32_t later, uint32_t earlier)
{
    const struct recorded_write *write = &check->writes[earlier];
    return earlier == 0 || (write->outcome == WRITE_ACKNOWLEDGED &&
                            check->writes[later].invoked_ns > write->ended_ns + RESOLUTION_NS);
}

/* Marks a write that has taken effect on a topic. Returns false if it must not be there. */
static bool mark_write(struct check_acknowledged *check, struct world *world,
                       const struct recorded_write *topic, uint32_t number)
{
    if (number == 0 || number > check->count || check->writes[number].family != topic->family ||
        check->writes[number].topic != topic->topic) {
        world_fail(world, "phantom", "%s %u has write %u, which nobody sent there",
                   family_names[topic->family], topic->topic, number);
        return false;
    }
    struct recorded_write *write = &check->writes[number];
    if (write->outcome == WRITE_REFUSED)
        fail_write(check, world, "phantom", number, "took effect despite error", write->code);
    else if (write->seen == check->inspection)
        fail_write(check, world, "append", number, "is there twice in inspection", write->seen);
    write->seen = check->inspection;
    return !world_has_failed(world);
}

static void read_row(struct check_acknowledged *check, struct world *world,
                     const struct topic_row *row)
{
    struct span rest = row->path;
    struct recorded_write topic = {};
    (void)span_split(&rest, '/');
    struct span family = span_split(&rest, '/');
    while (topic.family < FAMILY_CHAIN &&
           !span_equal(family, span_text(family_names[topic.family])))
        topic.family++;
    for (size_t i = 0; i < rest.bytes; i++)
        topic.topic = (10 * topic.topic + rest.data[i] - '0') % ACKNOWLEDGED_TOPICS_MAX;
    check->values[topic.family][topic.topic] = row->value;
    for (uint32_t i = 0; i == 0 || i < count_numbers(row->value); i++) {
        uint32_t number = number_at(row->value, i);
        while (mark_write(check, world, &topic, number) && check->writes[number].base != 0)
            number = check->writes[number].base;
    }
}

static bool is_same_topic(const struct recorded_write *one, const struct recorded_write *other)
{
    return one->family == other->family && one->topic == other->topic;
}

/* Returns whether a removal may have come after the write. */
static bool may_be_removed(const struct check_acknowledged *check, uint32_t number)
{
    for (uint32_t other = check->count; other > 0; other--) {
        const struct recorded_write *removal = &check->writes[other];
        if (removal->kind == WRITE_REMOVE && removal->outcome != WRITE_REFUSED &&
            is_same_topic(removal, &check->writes[number]) && !follows(check, number, other))
            return true;
    }
    return false;
}

static void check_swap(const struct check_acknowledged *check, struct world *world, uint32_t number,
                       uint32_t last)
{
    const struct recorded_write *write = &check->writes[number];
    if (write->seen == check->inspection)
        return; /* two with one base cannot both be ancestors */
    for (uint32_t other = 1; other <= check->count; other++) {
        const struct recorded_write *rival = &check->writes[other];
        if (other != number && rival->outcome == WRITE_ACKNOWLEDGED &&
            is_same_topic(rival, write) && rival->base == write->base)
            fail_write(check, world, "condition", number, "met the same condition as write", other);
    }
    fail_write(check, world, "condition", number, "is no ancestor of the final write", last);
}

static void check_write(struct check_acknowledged *check, struct world *world, uint32_t number)
{
    const struct recorded_write *write = &check->writes[number];
    struct span value = check->values[write->family][write->topic];
    uint32_t first = number_at(value, 0), last = number_at(value, count_numbers(value) - 1);
    uint32_t set = check->writes[first].kind == WRITE_SET ? first : 0;
    if (write->kind == WRITE_SWAP)
        check_swap(check, world, number, last);
    else if (write->kind == WRITE_APPEND && write->seen != check->inspection &&
             follows(check, number, set))
        fail_write(check, world, "append", number, "is not in the value that ends with", last);
    else if (last == 0 ? !may_be_removed(check, number) : follows(check, number, last))
        fail_write(check, world, "later", number, "has lost to the earlier write", last);
}

static void count_obligation(struct check_acknowledged *check, struct recorded_write *write)
{
    static const enum promise promises[] = {[WRITE_SET] = PROMISE_WRITE,
                                            [WRITE_REMOVE] = PROMISE_WRITE,
                                            [WRITE_APPEND] = PROMISE_APPEND,
                                            [WRITE_SWAP] = PROMISE_CONDITION,
                                            [WRITE_EMIT] = PROMISE_DURABLE};
    if (!write->is_counted && write->outcome == WRITE_ACKNOWLEDGED)
        check->promises->checked[promises[write->kind]]++;
    else if (!write->is_counted && write->outcome == WRITE_REFUSED && write->kind != WRITE_EMIT)
        check->promises->checked[PROMISE_REFUSED]++;
    write->is_counted = true;
}

void check_acknowledged_topics(struct check_acknowledged *check, struct world *world,
                               struct span rows)
{
    struct topic_row row;
    enum error error;
    check->inspection++;
    memset(check->values, 0, sizeof check->values);
    while (schema_group_next(&topic_row_schema, &rows, &row, &error))
        read_row(check, world, &row);
    for (uint32_t number = 1; number <= check->count && !world_has_failed(world); number++) {
        struct recorded_write *write = &check->writes[number];
        if (write->kind == WRITE_EMIT)
            continue;
        count_obligation(check, write);
        if (write->outcome == WRITE_ACKNOWLEDGED)
            check_write(check, world, number);
    }
}

void check_acknowledged_delivery(struct check_acknowledged *check, struct world *world,
                                 struct span value)
{
    uint32_t number = number_at(value, 0);
    if (number == 0 || number > check->count || check->writes[number].kind != WRITE_EMIT)
        world_fail(world, "phantom", "message %u arrives, which nobody has sent", number);
    else
        check->writes[number].is_delivered = true;
}

uint32_t check_acknowledged_missing(const struct check_acknowledged *check)
{
    for (uint32_t number = 1; number <= check->count; number++) {
        const struct recorded_write *write = &check->writes[number];
        if (write->kind == WRITE_EMIT && write->outcome == WRITE_ACKNOWLEDGED &&
            !write->is_delivered)
            return number;
    }
    return 0;
}

void check_acknowledged_inbox(struct check_acknowledged *check, struct world *world)
{
    uint32_t missing = check_acknowledged_missing(check);
    if (missing != 0)
        fail_write(check, world, "inbox", missing, "has not arrived by inspection",
                   check->inspection);
    for (uint32_t number = 1; number <= check->count; number++)
        if (check->writes[number].kind == WRITE_EMIT)
            count_obligation(check, &check->writes[number]);
}
