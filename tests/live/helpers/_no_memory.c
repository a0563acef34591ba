/* _no_memory.c - lets a node find no memory for large blocks. Preloaded by limits/memory.py, which
 * says in a mapped file from which size on. A node that really runs out may lack memory anywhere,
 * for example where libzmq receives a frame. This one lacks it where the test wants it: in the main
 * thread, where libzmq calls malloc for a frame that leaves, or where the core calls calloc. */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { MALLOC, CALLOC, CALLS };

static atomic_ullong none[CALLS] = {UINT64_MAX, UINT64_MAX}; /* until the file is there */
static atomic_ullong *refused_from = none;

/* glibc's own, under names that are not in the way. */
void *__libc_malloc(size_t bytes);
void *__libc_calloc(size_t count, size_t bytes);

__attribute__((constructor)) static void begin(void)
{
    const char *name = getenv("WEFT_NO_MEMORY");
    int file = name == NULL ? -1 : open(name, O_RDWR | O_CLOEXEC);
    void *map = file < 0 ? MAP_FAILED
                         : mmap(NULL, sizeof none, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (map != MAP_FAILED)
        refused_from = map;
    if (file >= 0)
        close(file);
}

static int is_refused(int call, size_t bytes)
{
    if (bytes < atomic_load(&refused_from[call]) || syscall(SYS_gettid) != getpid())
        return 0;
    errno = ENOMEM;
    return 1;
}

void *malloc(size_t bytes)
{
    return is_refused(MALLOC, bytes) ? NULL : __libc_malloc(bytes);
}

void *calloc(size_t number, size_t bytes)
{
    return is_refused(CALLOC, number * bytes) ? NULL : __libc_calloc(number, bytes);
}
