/* fuzz_role_limits.c - parses any text as `limits`, `quotas` and `topics.quotas`. */
#include <stdlib.h>

#include "daemon/config/role_limits.h"
#include "mesh/base/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct role_limits limits;
    struct mesh_prefix_quota rules[MESH_PREFIX_QUOTAS_MAX];
    char errmsg[MESH_CONFIG_ERRMSG_BYTES], *text = calloc(1, size + 1);
    uint32_t count;
    require(text != NULL);
    if (size > 0)
        memcpy(text, data, size);
    for (int are_quotas = 0; are_quotas <= 1; are_quotas++) {
        /* A reload parses the printed form again. */
        if (role_limits_read(&limits, are_quotas, text, errmsg))
            require(role_limits_read(&limits, are_quotas, limits.text, errmsg));
    }
    (void)role_limits_parse_prefixes(text, rules, &count);
    for (uint32_t i = 0; i < count; i++)
        require(rules[i].prefix.bytes > 0);
    free(text);
    return 0;
}
