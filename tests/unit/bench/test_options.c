#include "bench/options.h"

#include "bench/bench.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WORDS_MAX = 24 };

static struct bench_settings settings;

/* The words behind the program's name, as main gets them. */
static void parse(const char *line)
{
    static char text[256], program[] = "weftbench";
    char *words[WORDS_MAX + 1] = {program}, *rest = NULL;
    int count = 1;
    snprintf(text, sizeof text, "%s", line);
    for (char *word = strtok_r(text, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest))
        words[count++] = word;
    options_parse(count, words, &settings);
}

Test(options, req_calls_and_answers_in_two_processes_for_ten_seconds)
{
    parse("req");
    cr_assert_eq(settings.procs, 2);
    cr_assert_eq(settings.duration_ns, 10000000000u);
    cr_assert_eq(settings.servers_count, 1);
    cr_assert_str_eq(settings.servers[0], "127.0.0.1:7310");
    cr_assert_eq(settings.route, ROUTE_MIXED);
}

Test(options, pubsub_publishes_one_topic_in_a_process_of_its_own)
{
    parse("pubsub -c 300 --conflate");
    cr_assert_eq(settings.procs, 2);
    cr_assert_eq(settings.publishers, 1);
    cr_assert_eq(settings.topics, 1);
    cr_assert(settings.conflates);
    cr_assert_eq(settings.duration_ns, 10000000000u);
}

Test(options, pubsub_needs_room_for_the_time_in_a_value, .exit_code = BENCH_USAGE)
{
    parse("pubsub -z 39");
}

Test(options, pubsub_has_a_topic_for_each_publisher, .exit_code = BENCH_USAGE)
{
    parse("pubsub --publishers 3 --topics 2");
}

Test(options, conn_opens_in_one_process_and_gives_up_after_two_minutes)
{
    parse("conn -c 20");
    cr_assert_eq(settings.procs, 1);
    cr_assert_eq(settings.opening_ns, 120000000000u);
}

Test(options, servers_without_a_host_or_a_port_get_one)
{
    parse("req -s :7320,node --route remote");
    cr_assert_eq(settings.servers_count, 2);
    cr_assert_str_eq(settings.servers[0], "127.0.0.1:7320");
    cr_assert_str_eq(settings.servers[1], "node:7310");
}

Test(options, a_server_may_begin_with_tcp)
{
    parse("req -s tcp://a:7320,tcp://node --route remote");
    cr_assert_neq(settings.transport, TRANSPORT_WEBSOCKET);
    cr_assert_str_eq(settings.servers[0], "a:7320");
    cr_assert_str_eq(settings.servers[1], "node:7310");
}

Test(options, churn_opens_rate_times_duration_sessions)
{
    parse("churn -r 40 -d 2500ms -c 7");
    cr_assert_eq(settings.number, 100);
    cr_assert_eq(settings.clients, 7);
    cr_assert_gt(settings.opening_ns, settings.duration_ns, "the last ones may be late");
}

Test(options, durations_are_floats_truncated_to_nanoseconds)
{
    static const struct {
        const char *line;
        uint64_t ns;
    } cases[] = {{"req -d 1.5m", 90000000000},
                 {"req -d +1e3ms", 1000000000},
                 {"req -d 0x10s", 16000000000},
                 {"req -d 1.0000019ms", 1000001},
                 {"req -d 277h", 997200000000000}};
    static struct bench_settings parsed[sizeof cases / sizeof cases[0]]; /* they own addresses */
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        parse(cases[i].line);
        parsed[i] = settings;
        cr_assert_eq(parsed[i].duration_ns, cases[i].ns, "%s", cases[i].line);
    }
}

Test(options, a_duration_has_no_days, .exit_code = BENCH_USAGE)
{
    parse("req --warmup 1d");
}

Test(options, a_duration_needs_a_unit, .exit_code = BENCH_USAGE)
{
    parse("req --warmup 0");
}

Test(options, a_duration_is_not_negative, .exit_code = BENCH_USAGE)
{
    parse("req --warmup -1s");
}

Test(options, a_duration_is_below_a_million_seconds, .exit_code = BENCH_USAGE)
{
    parse("req --warmup 1000000s");
}

Test(options, churn_has_a_rate_of_its_own)
{
    parse("churn -d 1s");
    cr_assert_float_eq(settings.rate, 100, 1e-9);
    cr_assert_eq(settings.number, 100);
}

Test(options, one_node_has_no_remote_route, .exit_code = BENCH_USAGE)
{
    parse("req -s :7310 --route remote");
}

Test(options, a_port_is_a_number_that_ports_have, .exit_code = BENCH_USAGE)
{
    parse("req -s :7310,:99999");
}

Test(options, a_host_alone_with_a_bad_port_is_refused, .exit_code = BENCH_USAGE)
{
    parse("req -s node:7310x");
}

Test(options, a_verb_is_needed, .exit_code = BENCH_USAGE)
{
    parse("-c 5");
}

Test(options, nonsense_is_refused, .exit_code = BENCH_USAGE)
{
    parse("req -d 5parsecs");
}

Test(options, too_many_sessions_for_the_processes_are_refused, .exit_code = BENCH_USAGE)
{
    parse("conn -c 9000 --procs 2");
}

Test(options, an_old_result_that_is_none_is_refused_before_the_run, .exit_code = BENCH_USAGE)
{
    parse("req --compare /nowhere/at/all.json");
}

Test(options, websockets_go_to_the_web_port)
{
    parse("req --transport websocket");
    cr_assert_eq(settings.transport, TRANSPORT_WEBSOCKET);
    cr_assert_str_eq(settings.servers[0], "ws://127.0.0.1:8310");
}

Test(options, servers_may_say_that_they_are_web_ports)
{
    parse("req -s wss://node,other");
    cr_assert_eq(settings.transport, TRANSPORT_WEBSOCKET);
    cr_assert_str_eq(settings.servers[0], "wss://node");
    cr_assert_str_eq(settings.servers[1], "ws://other:8310");
}

Test(options, a_process_holds_more_websockets)
{
    parse("conn -c 10000 --transport websocket");
    cr_assert_eq(settings.procs, 1);
}

Test(options, mqtt_runs_pairs_on_its_own_port)
{
    parse("mqtt -c 5000 --qos 2 --mqtt-version 3.1.1");
    cr_assert(settings.publishers == 5000 && settings.level == 2 && settings.mqtt_version == 3);
    cr_assert_str_eq(settings.servers[0], "127.0.0.1:1883");
}

Test(options, pairs_have_as_many_publishers_as_subscribers, .exit_code = BENCH_USAGE)
{
    parse("emit -c 5 --publishers 3");
}

Test(options, spare_nodes_leave_two_for_a_remote_route, .exit_code = BENCH_USAGE)
{
    parse("emit --spawn 2 --spare 1 --route remote");
}

Test(options, nats_has_no_qos, .exit_code = BENCH_USAGE)
{
    parse("nats --qos 1");
}

Test(options, there_are_two_transports, .exit_code = BENCH_USAGE)
{
    parse("req --transport tcp");
}

Test(options, websockets_have_no_keys, .exit_code = BENCH_USAGE)
{
    parse("req --transport websocket --server-key keys");
}

Test(options, the_phases_of_a_pool_make_up_its_duration)
{
    parse("req --pool 12 --service-time exp:50ms --phases 480:30s,120:500ms --failing 2:50");
    cr_assert_eq(settings.pool.service_ns, 50000000);
    cr_assert(settings.pool.is_exponential);
    cr_assert_eq(settings.pool.jobs, 1);
    cr_assert_eq(settings.pool.phases_count, 2);
    cr_assert_eq(settings.duration_ns, 30500000000u);
    cr_assert_eq(settings.pool.failing, 2);
    cr_assert_eq((int)(100 * settings.pool.failure_share), 50);
}

static void parse_in_environment(const char *line)
{
    setenv("WEFT_SERVER", "127.0.0.2:1,127.0.0.3:1", 1);
    setenv("WEFT_USER", "admin", 1);
    setenv("WEFT_PASSWORD_FILE", "/dev/null", 1);
    parse(line);
}

Test(options, the_variables_of_weftctl_apply_without_servers)
{
    parse_in_environment("pubsub");
    cr_assert_eq(settings.servers_count, 2);
    cr_assert_str_eq(settings.user, "admin");
    cr_assert_str_eq(settings.password, "");
}

Test(options, another_user_does_not_get_the_password_of_the_environment)
{
    parse_in_environment("req --user ana");
    cr_assert_null(settings.password);
}

Test(options, capacity_and_other_ports_ignore_the_variables)
{
    const char *lines[] = {"capacity req --p99 5ms", "mqtt", "req --transport websocket"};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        parse_in_environment(lines[i]);
        cr_assert_not_null(strstr(settings.servers[0], "127.0.0.1:"), "%s", lines[i]);
        cr_assert(settings.user == NULL && settings.password == NULL, "%s", lines[i]);
        free((void *)(uintptr_t)settings.servers[0]); /* the next line overwrites it */
    }
}

Test(options, follow_needs_the_addresses_that_only_zmq_provides, .exit_code = BENCH_USAGE)
{
    parse("req --follow --transport websocket");
}
