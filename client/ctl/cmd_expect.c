/* cmd_expect.c - implements `weftctl cluster expect`. A push is in force even on a node that
 * ignores its `expect`, so the command reads the members' settings afterwards. */
#include "client/ctl/cmd_expect.h"

#include <stdio.h>

#include "client/ctl/cmd_config.h"
#include "client/ctl/coverage.h"
#include "client/ctl/resize.h"
#include "client/ctl/setting_rows.h"
#include "client/ctl/values.h"

const char cmd_expect_help[] =
    "  weftctl cluster expect 5\n\n"
    "Stores N in the shared configuration, where it overrides `expect` in the nodes' files, also "
    "after restarts and on nodes that join later. Requires the permissions configure and "
    "view_mesh. Exit 4: a node does not use the value.\n";

/* Returns why a node may have another value. */
static const char *explain_difference(struct weft_rows settings)
{
    const struct weft_setting_row expect = setting_rows_find(settings, "expect");
    if (setting_rows_is_pinned(&expect))
        return "a flag or an environment variable sets it; restart the node without that";
    if (setting_rows_find(settings, "shared.file").value.bytes == 0)
        return "it has no shared.file; edit its file and reload";
    if (setting_rows_is_from(&expect, "shared"))
        return "another version of the shared configuration, or gossip.members_max, sets it";
    return "it has not applied the shared configuration; see `weftctl cluster status`";
}

/* Names the members that keep another value. Returns the exit code. */
static int verify_members(const struct ctl *ctl, uint32_t expect)
{
    const struct weft_result *result = weft_settings_wait(ctl->client, NULL, ctl->timeout_ms);
    struct weft_node_answer answer = {0};
    uint32_t members = 0;
    bool uses_majority = false;
    if (result->error != WEFT_OK) {
        output_error_note("PARTIAL", "the value is stored, but the nodes' settings are unknown: %s",
                          weft_error_name(result->error));
        return EXIT_PARTIAL;
    }
    int code = coverage_check(result);
    for (; coverage_next(result, &answer); members++) {
        uint32_t value = setting_rows_number(answer.rows, "expect");
        uses_majority |= setting_rows_number(answer.rows, "writes.min_members") > 1;
        if (answer.error != WEFT_OK || value == expect)
            continue;
        output_error_note("PARTIAL", "%.*s keeps expect %u: %s", (int)answer.node.bytes,
                          answer.node.data, value, explain_difference(answer.rows));
        code = EXIT_PARTIAL;
    }
    if (members != expect)
        output_error_note("NOTE", "expect is now %u, and the cluster has %u node%s", expect,
                          members, members == 1 ? "" : "s");
    if (uses_majority)
        output_error_note("NOTE",
                          "this does not change writes.min_members; see `weftctl cluster plan "
                          "--nodes %u`",
                          expect);
    return code;
}

int cmd_expect_run(struct ctl *ctl)
{
    char line[32];
    uint64_t expect = 0;
    if (!values_parse_count(ctl->words[0], 1, RESIZE_NODES_MAX, &expect))
        return output_error_usage("cluster expect takes a number of nodes from 1 to %d, not '%s'",
                                  RESIZE_NODES_MAX, ctl->words[0]);
    (void)snprintf(line, sizeof line, "#+ set expect %u\n", (unsigned)expect);
    int code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = cmd_config_set_lines(ctl, line);
    if (code != EXIT_COMPLETE && code != EXIT_PARTIAL)
        return code;
    return verify_members(ctl, (uint32_t)expect) == EXIT_COMPLETE ? code : EXIT_PARTIAL;
}
