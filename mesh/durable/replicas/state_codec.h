/* state_codec.h - writes a session, or what has changed since a cursor, as one STATE operation, and
 * applies that to a replica. Settled entries are not listed: STATE describes those that remain, so
 * applying it twice, or to a newer state, does no harm. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_STATE_CODEC_H
#define WEFT_MESH_DURABLE_REPLICAS_STATE_CODEC_H

#include "mesh/durable/durable_state.h"

/* Returns the cursor of a stream that has all of the session. */
struct state_cursor state_codec_cursor(const struct durable *durable, struct named *named);

/* Writes the changes since the cursor, preceded by their messages. O(changes + entries in flight).
 *   rank  the reader's among the nodes that may adopt the session */
void state_codec_write(struct durable *durable, struct named *named, struct op_writer *writer,
                       const struct state_cursor *since, uint8_t rank,
                       enum durable_transfer transfer);

/* Where the entries before a cursor's position are, if the reader's copy lacks them. */
struct state_prefix {
    uint64_t stage, kept_stage; /* as in struct durable_op */
    struct op_writer *rows;     /* of a draft, which has all entries; NULL: none */
};

/* Like state_codec_write, for a session whose inbox was written in slices. */
void state_codec_write_rest(struct durable *durable, struct named *named, struct op_writer *writer,
                            const struct state_cursor *since, uint8_t rank,
                            enum durable_transfer transfer, struct state_prefix prefix);

/* Packs the entries from `from` to before `end`, and defines their messages in the stream. */
struct span state_codec_write_entries(struct durable *durable, struct named *named, uint64_t from,
                                      uint64_t end, struct op_writer *stream,
                                      struct writer *writer);

/* Applies SLICE. A stage that does not fit is dropped, so that its STATE will be refused. Returns
 * false if the operation is malformed. */
bool state_codec_apply_slice(struct durable *durable, const struct durable_peer *peer,
                             const struct durable_op *op);

/* Encodes a hosted session's record in scratch memory. Empty without memory. */
struct span state_codec_encode_record(const struct durable *durable, const struct named *named);

/* Returns whether a STATE operation is well-formed. */
bool state_codec_is_valid(const struct durable_op *op);

/* Returns whether a valid STATE lists entries or messages that an earlier, missing operation has
 * carried. `named` is the replica that it changes, and may be NULL if the STATE is whole. */
bool state_codec_lacks_entries(const struct named *named, const struct op_reader *stream,
                               const struct durable_op *op);

/* Returns whether a member without space for large inboxes still replicates one of this size. */
bool state_codec_is_small(const struct durable *durable, uint64_t bytes);

/* Applies a valid STATE to a replica. Returns how many entries were left out, because their message
 * is not defined or memory.inboxes is exceeded too far. */
uint32_t state_codec_apply(struct durable *durable, struct named *named,
                           const struct op_reader *reader, const struct durable_op *op);

/* Decodes a replica's record, with the times that are left now. */
struct durable_record state_codec_record(const struct durable *durable, const struct named *named);

/* Gives a session the keys of its replica. Unless it was handed over, they may be outdated. */
void state_codec_restore_intents(struct durable *durable, struct recipient *recipient,
                                 struct span intents, bool is_handover);

/* Returns the instance that has written a record as the session's host, or 0. */
static inline uint64_t state_codec_host(const struct durable_record *record)
{
    struct reader reader;
    reader_init(&reader, record->nodes);
    return reader_u64(&reader);
}

#endif
