/* fuzz_overrides.c - a session takes any bytes as its overrides, merges others, and logs in again.
 * Its principal never changes. The first byte of the input says how long the first list is. */
#include <stdlib.h>

#include "mesh/loop/core.h"
#include "mesh/sessions/session_named.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_table.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct mesh *new_node(void)
{
    static struct mesh_config config;
    mesh_config_defaults(&config);
    config.name = "a";
    config.client_address = "127.0.0.1:1";
    config.gossip_address = "127.0.0.1:2";
    config.forward_address = "127.0.0.1:3";
    config.sessions_max = config.requests_in_flight_max = config.gossip.members_max = 4;
    struct mesh *mesh = mesh_new(&config);
    if (mesh == NULL)
        abort();
    return mesh;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0 || data[0] >= size)
        return 0;
    struct mesh *mesh = new_node();
    struct property_set set = {.count = 0};
    struct properties login = {0};
    struct roles roles = {.count = 0};
    struct writer writer;
    uint8_t groups[256];
    properties_set_put(&set, "$Principal", span_text("ada"));
    properties_set_put(&set, "$Roles", span_text("\"w\""));
    properties_set_put(&set, "site", span_text("north"));
    writer_init(&writer, groups, sizeof groups);
    properties_set_encode(&set, &writer);
    const struct durable_record record = {.session = {1, 1},
                                          .properties =
                                              span_of(groups, sizeof groups - writer.left),
                                          .overrides = span_of(data + 1, data[0])};
    struct session *session =
        session_named_restore(mesh->sessions, &record, &(struct client_hello){.expiry_s = 1});
    if (session == NULL || properties_store(&login, &mesh->context.memory, &set) != ERROR_OK)
        abort();
    (void)session_overrides_merge(mesh->sessions, session,
                                  span_of(data + 1 + data[0], size - 1 - data[0]), &login);
    (void)session_overrides_carry(mesh->sessions, session, &login);
    (void)session_overrides_adjust_roles(session, &roles);
    session_overrides_forget_roles(mesh->sessions, session);
    if (!span_equal(session_table_principal(session), span_text("ada")))
        abort();
    properties_clear(&login, &mesh->context.memory);
    mesh_destroy(&mesh);
    return 0;
}
