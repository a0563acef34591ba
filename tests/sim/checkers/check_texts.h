/* check_texts.h - checks that all readers of a value that grows have the same text, and all that
 * was added to it (I53), and that deltas yield exactly the value that was set.
 * Readers do what client libraries do: they join pieces, apply deltas, and forget what they had
 * when messages are lost. Some read neither, as released clients.
 * A piece is its number here and a semicolon. On the path CHECK_TEXTS_EDITED, a value that is set
 * continues with a document that follows from that number.
 * Memory: check_texts_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_TEXTS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_TEXTS_H

#include "proto/topic.h"
#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_TEXTS_PATHS = 4, CHECK_TEXTS_EDITED = 3, CHECK_TEXTS_BYTES = 64 * 1024 };

enum text_way { TEXT_GROWS, TEXT_BEGINS_ANEW, TEXT_REMOVED };

/* A piece that a client added, or a value that it set. */
struct text_change {
    uint32_t client, visit, path;
    enum text_way way;
    bool is_told;
    enum error code;
    uint64_t sent_ns, told_ns;
    struct topic_version version; /* as acknowledged */
};

struct reader_text {
    struct topic_version version; /* term 0: it has none */
    uint32_t bytes;
    char text[CHECK_TEXTS_BYTES];
};

struct text_reader {
    bool takes_pieces, takes_deltas;
    bool must_subscribe; /* its session is new, or may have lost messages */
    uint32_t asked;      /* number of the SUBSCRIBE under way; 0: none */
    struct reader_text texts[CHECK_TEXTS_PATHS];
};

/* What a reader had at a version. All others must have the same. */
struct text_seen {
    uint32_t path;
    struct topic_version version;
    uint64_t hash;
};

struct check_texts {
    const struct faults *faults;
    struct sim_clients *clients;
    struct text_reader *readers; /* by client */
    struct text_change *changes; /* [number - 1] */
    uint32_t changes_count, changes_room;
    struct text_seen *seen;
    uint32_t seen_count, seen_room;
    uint32_t numbers;
    uint32_t counted; /* changes that were judged for the last time */
    uint32_t strict;  /* nothing has disturbed the mesh since this change; 0: it is disturbed */
};

void check_texts_init(struct check_texts *check, struct world *world, const struct faults *faults,
                      struct sim_clients *clients);
void check_texts_clear(struct check_texts *check);

/* Adds a piece, sets the value anew, or removes the topic. */
void check_texts_change(struct check_texts *check, struct world *world, uint32_t client,
                        uint32_t path, enum text_way way);

/* Returns how many changes of the client's session have no answer. */
uint32_t check_texts_open(const struct check_texts *check, uint32_t client);

/* In quiet: says what a present reader lacks, or NULL. state: the struct check_texts. */
const char *check_texts_lacks(const void *state, const struct world *world);

/* Counts the acknowledged changes since the last call. To be called when no reader lacks any. */
void check_texts_count(struct check_texts *check, const struct world *world);

#endif
