#include "mesh/membership/refusal.h"

#include "mesh/membership/internal.h"

static void text_copy(char *to, size_t bytes, struct span from)
{
    size_t max = from.bytes < bytes - 1 ? from.bytes : bytes - 1;
    if (max > 0)
        memcpy(to, from.data, max);
    to[max] = '\0';
}

void refusal_stop(struct membership *membership, enum mesh_notice_code code, struct span by,
                  struct span reason)
{
    struct refusal *refusal = &membership->refusal;
    if (refusal->is_final)
        return;
    refusal->is_final = true;
    refusal->code = code;
    text_copy(refusal->by, sizeof refusal->by, by);
    text_copy(refusal->reason, sizeof refusal->reason, reason);
}
