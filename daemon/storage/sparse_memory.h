/* sparse_memory.h - zeroed memory whose pages cost nothing until they are used. Buffers have space
 * for the largest block, which few files have, and calloc may write all of it. */
#ifndef WEFT_DAEMON_STORAGE_SPARSE_MEMORY_H
#define WEFT_DAEMON_STORAGE_SPARSE_MEMORY_H

#include <stddef.h>
#include <sys/mman.h>

/* Returns NULL without memory. */
static inline void *sparse_memory_new(size_t bytes)
{
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return memory == MAP_FAILED ? NULL : memory;
}

static inline void sparse_memory_free(void *memory, size_t bytes)
{
    if (memory != NULL)
        (void)munmap(memory, bytes);
}

#endif
