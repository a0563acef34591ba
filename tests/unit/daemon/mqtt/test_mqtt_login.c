/* test_mqtt_login.c - CONNECT becomes HELLO, and each way to end a connection has its code. */
#include "tests/unit/daemon/mqtt/peers.h"

#include <criterion/criterion.h>

TestSuite(mqtt_login, .init = mqtt_peers_init, .fini = mqtt_peers_clear);

static void welcome(struct client_welcome fields)
{
    peers_answer(KIND_WELCOME, 0, &client_welcome_schema, &fields, "");
    (void)peers_take(KIND_GRANT, NULL, NULL);
}

Test(mqtt_login, connect_carries_name_credentials_will_and_window)
{
    struct client_hello hello;
    struct emit will;
    enum error error;
    mqtt_peers_send("10 \"MQTT\" 05 f4 003c 08 11 00000064 21 0005 \"dev\" "
                    "0a 18 00000007 02 00000009 \"/gone\" \"1\" \"ann\" \"pw\"");
    (void)peers_take(KIND_HELLO, &client_hello_schema, &hello);
    cr_assert(span_equal(hello.name, span_text("dev")) && !hello.is_fresh);
    cr_assert(span_equal(hello.principal, span_text("ann")));
    cr_assert(span_equal(hello.credentials, span_text("pw")));
    cr_assert(hello.expiry_s == 100 && hello.window == 5 && hello.will_delay_s == 7);
    cr_assert(schema_group_next(&emit_schema, &hello.will, &will, &error));
    cr_assert(span_equal(will.path, span_text("#e/gone")) && will.retain && will.delivery == 2);
    cr_assert(will.ttl_ms == 9000 && will.type == VALUE_JSON);
    cr_assert(span_equal(hello.will_value, span_text("1")));
    welcome((struct client_welcome){.is_resumed = true, .expiry_s = 50});
    peers_expect("20 01 00 10 22 0020 21 0400 27 000fe000 11 00000032");
}

Test(mqtt_login, connack_announces_the_assigned_identifier_and_keepalive)
{
    peers_context.settings.keepalive_max_s = 30;
    peers_restart();
    mqtt_peers_send("10 \"MQTT\" 05 00 0000 00 \"\"");
    (void)peers_take(KIND_HELLO, NULL, NULL);
    welcome((struct client_welcome){.version = 1});
    peers_expect("20 00 00 36 22 0020 21 0400 27 000fe000 13 001e "
                 "12 \"auto-00000000000000010000000000000002\"");
    cr_assert_eq(peers_session->keepalive_s, 30);
    peers_open(PEERS_V311); /* it cannot be informed */
    cr_assert_eq(peers_session->keepalive_s, 60);
}

Test(mqtt_login, a_will_under_sys_is_dropped)
{
    struct client_hello hello;
    mqtt_peers_send("10 \"MQTT\" 84 2c 003c \"id\" \"$SYS/broker/uptime\" \"0\"");
    (void)peers_take(KIND_HELLO, &client_hello_schema, &hello);
    cr_assert(hello.will.bytes == 0 && hello.will_value.bytes == 0);
}

Test(mqtt_login, version_3_1_has_no_session_present)
{
    struct client_hello hello;
    mqtt_peers_send("10 \"MQIsdp\" 03 00 003c \"id\"");
    (void)peers_take(KIND_HELLO, &client_hello_schema, &hello);
    cr_assert(hello.expiry_s == UINT32_MAX && hello.window == 1024);
    welcome((struct client_welcome){.is_resumed = true});
    peers_expect("20 00 00");
}

Test(mqtt_login, an_invalid_connect_is_refused_without_the_core)
{
    static const struct {
        const char *packet;
        unsigned code; /* 0: closed without CONNACK */
    } rows[] = {
        {"c0", 0},
        {"10 \"HTTP\" 04 02 003c \"id\"", 0},
        {"10 \"MQTT\" 04 03 003c \"id\"", 0},
        {"10 \"MQTT\" 04 42 003c \"id\" \"pw\"", 0},
        {"10 \"MQTT\" 04 0a 003c \"id\"", 0},
        {"10 \"MQTT\" 04 02 003c \"id\" 00", 0},
        {"10 \"MQTT\" 06 02 003c \"id\"", 1},
        {"10 \"MQIsdp\" 04 02 003c \"id\"", 1},
        {"10 \"MQTT\" 04 00 003c \"\"", 2},
        {"11 \"MQTT\" 05 02 003c 00 \"id\"", MQTT_MALFORMED_PACKET},
        {"10 \"MQTT\" 05 02 003c 03 21 0000 \"id\"", MQTT_PROTOCOL_ERROR},
        {"10 \"MQTT\" 05 06 003c 00 \"id\" 00 \"a/#\" \"\"", MQTT_PROTOCOL_ERROR},
        {"10 \"MQTT\" 05 02 003c 04 15 \"x\" \"id\"", MQTT_BAD_AUTH_METHOD},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        peers_restart();
        mqtt_peers_send(rows[i].packet);
        cr_assert(peers_session->state == MQTT_ENDED && peers_core_is_idle(), "%s", rows[i].packet);
        if (rows[i].code != 0)
            peers_expect_end(MQTT_CONNACK, (enum mqtt_reason)rows[i].code);
        cr_assert(peers_client_is_idle(), "%s", rows[i].packet);
        cr_assert_eq(peers_context.counters[MQTT_COUNT_REFUSED], i + 1);
    }
}

Test(mqtt_login, a_refusal_has_the_code_of_its_version)
{
    static const unsigned rows[][3] = {{ERROR_ACCESS_DENIED, MQTT_BAD_CREDENTIALS, 5},
                                       {ERROR_LIMIT_REACHED, MQTT_QUOTA_EXCEEDED, 3},
                                       {ERROR_NOT_READY, MQTT_SERVER_UNAVAILABLE, 3}};
    for (size_t i = 0; i < 6; i++) {
        peers_restart();
        mqtt_peers_send(i % 2 == 0 ? PEERS_V5 : PEERS_V311);
        mqtt_peers_send("30 \"early\" 00");
        (void)peers_take(KIND_HELLO, NULL, NULL);
        peers_answer(KIND_REFUSED, 0, &client_refused_schema,
                     &(struct client_refused){.code = (uint16_t)rows[i / 2][0]}, "");
        peers_expect_end(MQTT_CONNACK, (enum mqtt_reason)rows[i / 2][1 + i % 2]);
        cr_assert(peers_core_is_idle());
    }
}

Test(mqtt_login, packets_before_connack_take_effect_in_order_however_they_are_split)
{
    struct span input = peers_bytes("10 0e \"MQTT\" 04 02 003c \"id\" 30 04 \"a\" 'x' e0 00");
    struct client_goodbye goodbye;
    for (size_t i = 0; i < input.bytes; i++)
        peers_write(span_of(input.data + i, 1));
    (void)peers_take(KIND_HELLO, NULL, NULL);
    cr_assert(peers_core_is_idle() && !mqtt_session_wants_input(peers_session));
    welcome((struct client_welcome){.version = 1});
    (void)peers_take(KIND_EMIT, NULL, NULL);
    (void)peers_take(KIND_GOODBYE, &client_goodbye_schema, &goodbye);
    cr_assert(!goodbye.detach && !goodbye.fire_will && peers_session->state == MQTT_ENDED);
}

Test(mqtt_login, disconnect_decides_on_the_will_and_the_expiry)
{
    static const struct {
        const char *packet;
        bool detach, fire_will;
        uint32_t expiry_s;
    } rows[] = {{"e0", true, false, 0},
                {"e0 04", true, true, 0},
                {"e0 00 05 11 00000007", true, false, 7},
                {"e0 00 05 11 00000000", false, false, 0}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct client_goodbye goodbye;
        peers_open("10 \"MQTT\" 05 02 003c 05 11 00000064 \"id\"");
        mqtt_peers_send(rows[i].packet);
        (void)peers_take(KIND_GOODBYE, &client_goodbye_schema, &goodbye);
        cr_assert(goodbye.detach == rows[i].detach && goodbye.fire_will == rows[i].fire_will &&
                      goodbye.expiry_s == rows[i].expiry_s && peers_client_is_idle(),
                  "%s", rows[i].packet);
    }
}

Test(mqtt_login, goodbye_becomes_disconnect_with_its_text_if_that_fits)
{
    const struct client_goodbye replaced = {.reason = CLOSE_REASON_REPLACED,
                                            .text = span_text("why")};
    const struct client_goodbye stopping = {.reason = CLOSE_REASON_NODE_STOPPING,
                                            .text = span_text("more than twenty bytes")};
    peers_open(PEERS_V5);
    peers_answer(KIND_GOODBYE, 0, &client_goodbye_schema, &replaced, "");
    peers_expect("e0 8e 06 1f \"why\"");
    peers_open("10 \"MQTT\" 05 02 003c 05 27 00000014 \"id\"");
    peers_answer(KIND_GOODBYE, 0, &client_goodbye_schema, &stopping, "");
    peers_expect("e0 8b 00");
}
