/* reader.c - the reader's out-of-line functions. */
#include "proto/reader.h"

struct span reader_rest(const struct reader *reader)
{
    return span_of(reader->next, reader->is_bad ? 0 : reader->left);
}
