/* paths.h - makes random paths and selectors from a small alphabet, so that they often match.
 * Memory: the caller's text. */
#ifndef WEFT_TESTS_UNIT_MESH_PATHS_H
#define WEFT_TESTS_UNIT_MESH_PATHS_H

#include "mesh/base/random.h"

enum { PATHS_TEXT_BYTES = 64 };

/* Makes a path of one to four segments: a, b, a-, a0, +, abc. */
struct span paths_draw(struct random *random, char text[PATHS_TEXT_BYTES]);

/* Makes a selector in the same way; some segments are `+`, and some selectors end in two stars. */
struct span paths_draw_selector(struct random *random, char text[PATHS_TEXT_BYTES]);

#endif
