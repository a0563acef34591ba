/* test_mqtt_topic.c - names and filters map to paths and selectors, and back. */
#include "daemon/mqtt/mqtt_topic.h"

#include <criterion/criterion.h>

static struct mqtt_topic_buffer buffer, other;

Test(mqtt_topic, names_map_to_paths_and_back)
{
    static const char *const pairs[][2] = {
        {"a/b", "a/b"}, {"50%", "50%"},     {"$x/y", "$x/y"},  {"/a", "#e/a"}, {"a/", "a/#e"},
        {"/", "#e/#e"}, {"a//b", "a/#e/b"}, {"a/b*", "a/b#s"}, {"**", "#s#s"}, {"*e", "#se"},
    };
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        struct span path, name;
        cr_assert_eq(mqtt_topic_to_path(span_text(pairs[i][0]), &buffer, &path), MQTT_TOPIC_OK);
        cr_assert(span_equal(path, span_text(pairs[i][1])), "%s", pairs[i][0]);
        cr_assert(mqtt_topic_of_path(path, &other, &name));
        cr_assert(span_equal(name, span_text(pairs[i][0])), "%s", pairs[i][0]);
    }
}

Test(mqtt_topic, other_paths_are_invisible)
{
    static const char *const paths[] = {"c++", "a*", "a/#", "#e", "a/x#e", "a/#x", "", "a//b"};
    struct span name;
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        cr_assert_not(mqtt_topic_of_path(span_text(paths[i]), &buffer, &name), "%s", paths[i]);
}

Test(mqtt_topic, filters_map_to_selectors_and_groups)
{
    static const char *const rows[][3] = {
        {"#", "**", ""},          {"+/a/#", "+/a/**", ""},       {"/+", "#e/+", ""},
        {"a/**", "a/#s#s", ""},   {"$share/g/a/#", "a/**", "g"}, {"$share/g//", "#e/#e", "g"},
        {"$share", "$share", ""},
    };
    static const char *const invalid[] = {
        "", "a#", "#/a", "a+/b", "$share/", "$share/g", "$share/g/", "$share//a", "$share/+/a"};
    struct span group, selector;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        cr_assert_eq(mqtt_topic_to_selector(span_text(rows[i][0]), &buffer, &group, &selector),
                     MQTT_TOPIC_OK);
        cr_assert(span_equal(selector, span_text(rows[i][1])) &&
                      span_equal(group, span_text(rows[i][2])),
                  "%s", rows[i][0]);
    }
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
        cr_assert_eq(mqtt_topic_to_selector(span_text(invalid[i]), &buffer, &group, &selector),
                     MQTT_TOPIC_INVALID, "%s", invalid[i]);
}

Test(mqtt_topic, limits_apply_after_escaping)
{
    char name[PATH_BYTES_MAX + 1];
    struct span path;
    memset(name, 'a', sizeof(name));
    cr_assert_eq(mqtt_topic_to_path(span_of(name, 255), &buffer, &path), MQTT_TOPIC_OK);
    cr_assert_eq(mqtt_topic_to_path(span_of(name, 256), &buffer, &path), MQTT_TOPIC_TOO_LONG);
    name[0] = '*';
    cr_assert_eq(mqtt_topic_to_path(span_of(name, 255), &buffer, &path), MQTT_TOPIC_TOO_LONG);
    for (size_t i = 0; i < sizeof(name); i++)
        name[i] = i % 100 == 99 ? '/' : 'a';
    cr_assert_eq(mqtt_topic_to_path(span_of(name, 1024), &buffer, &path), MQTT_TOPIC_OK);
    cr_assert_eq(mqtt_topic_to_path(span_of(name, 1025), &buffer, &path), MQTT_TOPIC_TOO_LONG);
    name[1024] = '#';
    cr_assert_eq(mqtt_topic_to_path(span_of(name, 1025), &buffer, &path), MQTT_TOPIC_INVALID);
}
