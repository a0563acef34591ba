/* refusal.h - the verdict that this node cannot be a member, and must stop.
 * Memory: fixed size, in struct membership. */
#ifndef WEFT_MESH_MEMBERSHIP_REFUSAL_H
#define WEFT_MESH_MEMBERSHIP_REFUSAL_H

#include "mesh/output.h"
#include "proto/client.h"

struct membership;

struct refusal {
    bool is_final; /* this node must stop */
    enum mesh_notice_code code;
    char by[NAME_BYTES_MAX + ADDRESS_BYTES_MAX];
    char reason[TEXT_BYTES_MAX + 1];
};

/* Makes this node stop with that notice. The first reason stands. */
void refusal_stop(struct membership *membership, enum mesh_notice_code code, struct span by,
                  struct span reason);

#endif
