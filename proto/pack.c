/* pack.c - validates packs and iterates over their messages. */
#include "proto/pack.h"

#include "proto/kind.h"

/* Returns how many messages a pack with paths or numbers has, or 0 if they are malformed. */
static uint32_t count_labelled(const struct message *pack)
{
    uint8_t labels = pack->flags & (MESSAGE_HAS_PATHS | MESSAGE_HAS_NUMBERS);
    struct reader values;
    uint32_t count = 0;
    if (labels != (pack->kind == KIND_REQUESTS ? MESSAGE_HAS_PATHS : MESSAGE_HAS_NUMBERS))
        return 0;
    reader_init(&values, pack->body);
    while (values.left > 0 && !values.is_bad && count <= PACK_MESSAGES_MAX) {
        uint32_t bytes = reader_u32(&values);
        if (labels == MESSAGE_HAS_PATHS ? bytes == 0 : bytes != PACK_NUMBER_BYTES)
            return 0;
        (void)reader_span(&values, bytes);
        (void)reader_span(&values, reader_u32(&values));
        count++;
    }
    return values.is_bad ? 0 : count;
}

static uint32_t count_values(const struct message *pack)
{
    struct reader values;
    uint32_t count = 0;
    reader_init(&values, pack->body);
    while (values.left > 0 && !values.is_bad && count <= PACK_MESSAGES_MAX) {
        (void)reader_span(&values, reader_u32(&values));
        count++;
    }
    return values.is_bad ? 0 : count;
}

uint32_t pack_count(const struct message *pack)
{
    uint32_t count = pack_is_uniform(pack) ? count_values(pack) : count_labelled(pack);
    uint64_t first = (pack->flags & MESSAGE_HAS_NUMBERS) != 0 ? 0 : pack->correlation;
    bool has_numbers = first % PACK_MESSAGES_MAX + count <= PACK_MESSAGES_MAX;
    return !has_numbers || pack->fields.bytes > PACK_FIELDS_BYTES_MAX ? 0 : count;
}

bool pack_next(struct message *pack, uint8_t kind, struct message *first)
{
    struct reader values;
    if (pack->body.bytes == 0)
        return false;
    reader_init(&values, pack->body);
    *first = *pack;
    first->kind = kind;
    if (!pack_is_uniform(pack)) {
        first->flags &= (uint8_t) ~(MESSAGE_HAS_PATHS | MESSAGE_HAS_NUMBERS);
        uint32_t bytes = reader_u32(&values);
        if ((pack->flags & MESSAGE_HAS_PATHS) != 0)
            first->path = reader_span(&values, bytes);
        else
            first->correlation = reader_u64(&values);
    }
    first->body = reader_span(&values, reader_u32(&values));
    pack->correlation++;
    pack->body = reader_rest(&values);
    return true;
}
