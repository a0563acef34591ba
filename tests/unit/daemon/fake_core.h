/* fake_core.h - replaces the core, to test sockets without a mesh: keeps all inputs, and gives one
 * frame to write.
 * Memory: static. */
#ifndef WEFT_TESTS_UNIT_DAEMON_FAKE_CORE_H
#define WEFT_TESTS_UNIT_DAEMON_FAKE_CORE_H

#include "mesh/mesh.h"

enum { FAKE_CORE_INPUTS_MAX = 4096 };

struct fake_input {
    struct mesh_input input;
    char text[128]; /* the beginning of its bytes */
    char address[64];
};

extern struct fake_input fake_core_inputs[FAKE_CORE_INPUTS_MAX];
extern unsigned fake_core_count;

/* What mesh_updates_sent returns, and what mesh_hold_updates was told last. */
extern uint64_t fake_core_updates;
extern bool fake_core_holds_updates;

/* How long mesh_receive takes for a frame. It must be less than a second. */
extern long fake_core_frame_ns;

void fake_core_reset(void);

/* Return how often an input came; the sum of a counter's amounts. */
unsigned fake_core_told(enum mesh_input_type fact);
uint64_t fake_core_counted(enum counter counter);

/* Returns the last input of that kind; NULL if there is none. */
const struct fake_input *fake_core_last(enum mesh_input_type fact);

/* Sets what mesh_write_output writes: the text, then zeros, `bytes` in all. */
void fake_core_writes(const char *text, size_t bytes);

#endif
