/* test_durable_roles.c - messages for a durable session whose role its node does not define. */
#include "tests/unit/mesh/durable/devices.h"

static struct mesh_permission permissions[] = {
    {"*", "update"}, {"*", "view_stats"}, {"scanner", "read:jobs/**"}};

TestSuite(durable_roles, .fini = cluster_end);

/* Emits to an offline device while the role's entry is another one, and then restores that. Returns
 * the device after its next login. */
static uint32_t emit_during(struct mesh_permission mistake, const char *for_all)
{
    const struct mesh_permission original = permissions[2];
    permissions[1].entry = for_all;
    devices_begin();
    cluster_nodes[0].config.anonymous_roles = "scanner";
    cluster_nodes[0].config.permissions = permissions;
    cluster_nodes[0].config.permissions_count = sizeof permissions / sizeof permissions[0];
    devices_start(1);
    uint32_t backend = devices_open(0, (struct device){.name = "backend"});
    cluster_disconnect(devices_subscriber(0, 1));
    permissions[2] = mistake;
    cluster_tell(backend, MESH_RECONFIGURED);
    cluster_wait_ms(100);
    devices_emit(backend, 1, "meanwhile");
    permissions[2] = original;
    cluster_tell(backend, MESH_RECONFIGURED);
    uint32_t device = devices_resume(0, DURABLE(.name = "pump"));
    cluster_wait_ms(100);
    return device;
}

Test(durable_roles, an_inbox_keeps_messages_while_the_role_is_undefined)
{
    uint32_t device =
        emit_during((struct mesh_permission){"renamed", "read:jobs/**"}, "view_stats");
    EXPECT_VALUES(device, "meanwhile");
    cr_assert_not(cluster_heard(0, NOTICE_MESSAGES_DENIED));
}

Test(durable_roles, a_discard_is_logged_if_the_inbox_is_needed_for_other_paths)
{
    uint32_t device = emit_during((struct mesh_permission){"renamed", "read:jobs/**"}, "read:news");
    EXPECT_VALUES(device, "");
    cr_assert(cluster_heard(0, NOTICE_MESSAGES_DENIED));
}

Test(durable_roles, messages_pass_by_a_role_that_was_restricted)
{
    uint32_t device = emit_during((struct mesh_permission){"scanner", "view_mesh"}, "view_stats");
    EXPECT_VALUES(device, "");
    cr_assert_not(cluster_heard(0, NOTICE_MESSAGES_DENIED));
}
