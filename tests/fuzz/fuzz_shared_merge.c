/* fuzz_shared_merge.c - reads the texts and change logs of two documents, separated by `|`, as
 * peers might send them. A merge must replace both, and leak nothing. */
#include "mesh/base/require.h"
#include "mesh/shared_config/shared_history.h"
#include "mesh/shared_config/shared_merge.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct mesh_config config = {.name = "a"};
    static struct context context = {
        .config = &config, .memory.limit = {[MEMORY_TABLES] = 1 << 26, [MEMORY_QUEUES] = 1 << 26}};
    struct shared_documents documents = {.memory = &context.memory};
    struct span rest = span_of(data, size);
    bool is_forced;
    if (size > SHARED_LINES_BYTES_MAX || !span_is_text(rest))
        return 0;
    for (int i = 0; i < 2; i++) {
        const struct shared_draft draft = {.text = span_split(&rest, '|')};
        const struct shared_change change = {.lines = span_split(&rest, '|')};
        shared_documents_take(&documents, shared_history_extend(&context.memory, &draft, change));
    }
    struct shared_held *merged = shared_merge_next(&context, &documents, &is_forced);
    if (merged != NULL) {
        shared_documents_take(&documents, merged);
        require(documents.count == 1 && !is_forced);
    }
    shared_documents_clear(&documents);
    require(context.memory.used[MEMORY_TABLES] + context.memory.used[MEMORY_QUEUES] == 0);
    return 0;
}
