#include "tests/sim/workloads/unacked.h"

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"

enum { CAPACITY_FIRST = 64 };

void unacked_keep(struct unacked *unacked, uint64_t asked, struct span message)
{
    if (unacked->count == unacked->capacity) {
        unacked->capacity = unacked->capacity == 0 ? CAPACITY_FIRST : 2 * unacked->capacity;
        unacked->kept = realloc(unacked->kept, unacked->capacity * sizeof *unacked->kept);
        require(unacked->kept != NULL);
    }
    struct unacked_message *letter = &unacked->kept[unacked->count++];
    *letter = (struct unacked_message){
        .asked = asked, .bytes = malloc(message.bytes), .size = message.bytes};
    require(letter->bytes != NULL);
    memcpy(letter->bytes, message.data, message.bytes);
}

bool unacked_acknowledge(struct unacked *unacked, uint64_t received)
{
    if (received < unacked->acknowledged || received - unacked->acknowledged > unacked->count)
        return false;
    uint32_t done = (uint32_t)(received - unacked->acknowledged);
    for (uint32_t i = 0; i < done; i++)
        free(unacked->kept[i].bytes);
    unacked->count -= done;
    unacked->acknowledged = received;
    if (unacked->count > 0) /* else there may be no table yet */
        memmove(unacked->kept, unacked->kept + done, unacked->count * sizeof *unacked->kept);
    return true;
}

void unacked_clear(struct unacked *unacked)
{
    for (uint32_t i = 0; i < unacked->count; i++)
        free(unacked->kept[i].bytes);
    free(unacked->kept);
    *unacked = (struct unacked){0};
}
