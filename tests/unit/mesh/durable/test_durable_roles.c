/* test_durable_roles.c - messages for a durable session with a role that appears in no permission.
 * The device is anonymous, and has the role `scanner`. */
#include "proto/command.h"
#include "tests/unit/mesh/durable/devices.h"

static struct mesh_permission permissions[] = {{"*", "update"},
                                               {"*", "modify_session"},
                                               {"*", "read:news"},
                                               {"scanner", "read:jobs/**"},
                                               {"helper", "read:jobs/**"}};
static uint32_t backend, device;

static void set_up(void)
{
    devices_begin();
    permissions[2].entry = "read:news";
    permissions[3] = (struct mesh_permission){"scanner", "read:jobs/**"};
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.anonymous_roles = "scanner";
        cluster_nodes[node].config.permissions = permissions;
        cluster_nodes[node].config.permissions_count = sizeof permissions / sizeof permissions[0];
    }
}

TestSuite(durable_roles, .init = set_up, .fini = cluster_end);

/* The backend is on node 0, and the device on the last one. */
static void begin(uint32_t nodes, const char *selector, const char *group)
{
    devices_start(nodes);
    backend = emitters_open(0);
    device = devices_open(nodes - 1, DURABLE(.window = 2));
    SUBSCRIBE(device, selector, .delivery = 2, .group = span_text(group));
    SUBSCRIBE(device, "news", .delivery = 1);
}

static void define(const char *role, const char *entry)
{
    permissions[3] = (struct mesh_permission){role, entry};
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        if (cluster_nodes[node].mesh != nullptr)
            cluster_tell(cluster_connect(node), MESH_RECONFIGURED);
    }
    cluster_wait_ms(100);
}

static void misspell(void)
{
    define("scaner", "read:jobs/**");
}

static void correct(void)
{
    define("scanner", "read:jobs/**");
}

static void restrict_role(void)
{
    define("scanner", "view_mesh");
}

static void give_logins(const char *role)
{
    cluster_nodes[0].config.anonymous_roles = role;
    cluster_tell(backend, MESH_RECONFIGURED);
}

static void emit_at(const char *path, const char *value)
{
    EMIT(backend, path, value, .delivery = 1);
    cluster_wait_ms(100);
    cluster_forget(backend);
}

static void resume(uint32_t node)
{
    device = devices_resume(node, DURABLE(.window = 2));
    cluster_wait_ms(100);
}

static void acknowledge(uint64_t position)
{
    emitters_ack(device, (struct emit_ack){.position = position});
    cluster_wait_ms(100);
}

static void change_roles(uint32_t client, const char *from, const char *to)
{
    uint8_t groups[2][32];
    struct command command = {.verb = COMMAND_CHANGE_ROLES,
                              .session = cluster_clients[client].session};
    for (int i = 0; i < 2; i++) {
        struct writer writer;
        writer_init(&writer, groups[i], sizeof groups[i]);
        schema_group_encode(&role_schema, &(struct role){span_text(i == 0 ? from : to)}, &writer);
        *(i == 0 ? &command.remove_roles : &command.add_roles) =
            span_of(groups[i], sizeof groups[i] - writer.left);
    }
    cluster_say(backend, KIND_COMMAND, 1, &command_schema, &command, (struct span){});
    devices_await(backend, KIND_RESULT);
    cluster_forget(backend);
    cluster_wait_ms(100);
}

Test(durable_roles, a_login_with_a_misspelled_role_gets_only_what_it_may_read)
{
    begin(1, "jobs/+", "");
    cluster_disconnect(device);
    for (const char *const *value = (const char *[]){"1", "2", "3", nullptr}; *value; value++)
        emit_at("jobs/a", *value);
    emit_at("news", "4");
    give_logins("scaner");
    resume(0);
    EXPECT(device, "news=4/1@4");
    cr_assert(cluster_heard(0, NOTICE_MESSAGES_WITHHELD));
    acknowledge(4);
    cluster_disconnect(device);
    give_logins("scanner");
    resume(0);
    EXPECT(device, "jobs/a=1/1@1 jobs/a=2/1@2");
    acknowledge(1);
    EXPECT(device, "jobs/a=3/1@3");
}

Test(durable_roles, an_offline_inbox_accepts_messages_meanwhile)
{
    for (int reads_news = 0; reads_news < 2; reads_news++) {
        cluster_end();
        set_up();
        begin(1, "jobs/+", "");
        cluster_disconnect(device);
        permissions[2].entry = reads_news ? "read:news" : "view_stats";
        misspell();
        emit_at("jobs/a", "1");
        correct();
        resume(0);
        EXPECT(device, "jobs/a=1/1@1");
    }
}

Test(durable_roles, a_controller_can_misspell_and_correct_a_role)
{
    begin(1, "jobs/+", "");
    change_roles(device, "scanner", "scaner");
    emit_at("jobs/a", "1");
    EMIT(backend, "news", "at level 0");
    EXPECT(device, "news=at level 0");
    change_roles(device, "scaner", "scanner");
    EXPECT(device, "jobs/a=1/1@1");
}

Test(durable_roles, a_correction_repeats_nothing_in_flight_and_keeps_the_order)
{
    begin(1, "jobs/+", "");
    misspell();
    emit_at("jobs/a", "1");
    emit_at("news", "2");
    emit_at("news", "3");
    emit_at("jobs/a", "4");
    EXPECT(device, "news=2/1@2 news=3/1@3");
    correct();
    EXPECT(device, "");
    acknowledge(2);
    acknowledge(3);
    EXPECT_VALUES(device, "1 4");
}

Test(durable_roles, withheld_messages_outlast_a_handover_and_a_crash)
{
    begin(3, "jobs/+", "");
    misspell();
    devices_emit(backend, 2, "1");
    cluster_disconnect(device);
    resume(1);
    EXPECT_VALUES(device, "");
    devices_await_replicas();
    cluster_crash(1);
    devices_await_adoption(1);
    devices_emit(backend, 2, "2");
    resume(0);
    EXPECT_VALUES(device, "");
    correct();
    EXPECT_VALUES(device, "1 2");
}

Test(durable_roles, a_real_denial_reports_the_queued_messages_as_missed)
{
    begin(1, "jobs/a", "");
    cluster_disconnect(device);
    emit_at("jobs/a", "1");
    emit_at("jobs/a", "2");
    restrict_role();
    resume(0);
    EXPECT(device, "jobs/a-2");
    cr_assert(cluster_heard(0, NOTICE_MESSAGES_DENIED));
}

Test(durable_roles, a_denial_that_becomes_real_does_not_reveal_the_paths)
{
    begin(1, "jobs/+", "");
    misspell();
    emit_at("jobs/secret", "1");
    restrict_role();
    EXPECT(device, "jobs/+-1");
    correct();
    EXPECT_VALUES(device, "");
}

Test(durable_roles, messages_pass_by_a_role_that_was_restricted)
{
    begin(1, "jobs/+", "");
    restrict_role();
    emit_at("jobs/a", "1");
    correct();
    EXPECT(device, "jobs/+-1");
    cr_assert_not(cluster_heard(0, NOTICE_MESSAGES_DENIED));
}

Test(durable_roles, a_full_inbox_drops_withheld_messages_first)
{
    cluster_nodes[0].config.inbox_messages = 4;
    begin(1, "jobs/+", "");
    misspell();
    for (const char *const *value = (const char *[]){"1", "2", "3", "4", "5", nullptr}; *value;
         value++)
        emit_at("jobs/secret", *value);
    EXPECT(device, "jobs/+-1");
    emit_at("news", "6");
    EXPECT(device, "jobs/+-1 news=6/1@5");
    acknowledge(5);
    correct();
    EXPECT_VALUES(device, "2 3");
}

/* Forgets the client's messages, and gives the node credit for further ones. */
static void consume(uint32_t client, uint64_t *received_seq)
{
    for (size_t i = 0; i < cluster_clients[client].unacked_count; i++)
        *received_seq += kind_is_numbered(cluster_clients[client].letters[i].message.kind);
    cluster_forget(client);
    const struct client_grant grant = {
        .received_seq = *received_seq, .messages_limit = UINT32_MAX, .bytes_limit = UINT32_MAX};
    cluster_say(client, KIND_GRANT, 0, &client_grant_schema, &grant, (struct span){});
}

Test(durable_roles, a_withheld_message_outlasts_all_packet_identifiers)
{
    enum { BURST = 50, BURSTS = EMIT_POSITIONS_SPAN / BURST + 2 };
    begin(1, "jobs/+", "");
    cluster_disconnect(device);
    device = devices_resume(0, DURABLE());
    misspell();
    emit_at("jobs/a", "1");
    uint64_t of_backend = 0, of_device = 0;
    for (int burst = 0; burst < BURSTS; burst++) {
        struct emit_delivery fields;
        for (int i = 0; i < BURST; i++)
            EMIT(backend, "news", "n", .delivery = 1);
        cluster_wait_ms(30);
        cr_assert_eq(cluster_letters(device, KIND_DELIVER), BURST, "burst %d", burst);
        for (size_t i = 0; i < cluster_clients[device].unacked_count; i++) {
            const struct message *message = &cluster_clients[device].letters[i].message;
            if (message->kind != KIND_DELIVER)
                continue;
            cr_assert_eq(schema_decode(&emit_delivery_schema, message->fields, &fields), ERROR_OK);
            emitters_ack(device, (struct emit_ack){.position = fields.position});
        }
        consume(device, &of_device);
        consume(backend, &of_backend);
    }
    correct();
    EXPECT_VALUES(device, "1");
}

Test(durable_roles, a_label_does_not_make_a_device_store_the_messages_of_others)
{
    permissions[2].entry = "read:*{name}";
    cluster_nodes[0].config.anonymous_roles = "label";
    devices_start(1);
    backend = emitters_open(0);
    device = devices_open(0, DURABLE());
    SUBSCRIBE(device, "+", .delivery = 1);
    emit_at("valve", "1");
    emit_at("pump", "2");
    EXPECT(device, "pump=2/1@1");
}

Test(durable_roles, the_only_member_of_a_group_keeps_its_jobs)
{
    begin(2, "jobs/+", "workers");
    cluster_disconnect(device);
    emit_at("jobs/a", "1");
    misspell();
    resume(1);
    emit_at("jobs/a", "2");
    cluster_wait_ms(1000);
    EXPECT(device, "");
    correct();
    EXPECT_VALUES(device, "1 2");
}

Test(durable_roles, other_members_of_a_group_get_the_jobs)
{
    begin(2, "jobs/+", "workers");
    misspell();
    emit_at("jobs/a", "1");
    give_logins("helper");
    uint32_t helper = emitters_open(0);
    emitters_request(helper, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+"),
                                           .delivery = 1,
                                           .group = span_text("workers")});
    cluster_wait_ms(1000);
    EXPECT_VALUES(helper, "1");
    emitters_ack(helper, (struct emit_ack){.position = 1});
    cluster_wait_ms(1000); /* until it no longer counts as busy */
    emit_at("jobs/a", "2");
    emit_at("jobs/a", "3");
    EXPECT_VALUES(helper, "2 3");
    correct();
    EXPECT_VALUES(device, "");
}
