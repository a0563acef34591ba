/* _allocations.c - counts who allocates in a node. Preloaded by limits/allocations.py: the four
 * calls that take memory are counted in a file that the test maps, by whether the program's own
 * code made them or a library's. */
#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { OWN, OTHERS, COUNTS };

static atomic_ullong fallback[COUNTS]; /* until the file is there */
static atomic_ullong *counts = fallback;
static uintptr_t text_begin, text_end;

/* glibc's own, under names that are not in the way. */
void *__libc_malloc(size_t bytes);
void *__libc_calloc(size_t count, size_t bytes);
void *__libc_realloc(void *block, size_t bytes);
void *__libc_memalign(size_t alignment, size_t bytes);

/* The first object told is the program itself. */
static int find_text(struct dl_phdr_info *info, size_t bytes, void *user)
{
    (void)bytes, (void)user;
    for (int i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *part = &info->dlpi_phdr[i];
        if (part->p_type != PT_LOAD || (part->p_flags & PF_X) == 0)
            continue;
        text_begin = info->dlpi_addr + part->p_vaddr;
        text_end = text_begin + part->p_memsz;
    }
    return 1;
}

__attribute__((constructor)) static void begin(void)
{
    const char *name = getenv("WEFT_ALLOCATIONS");
    int file = name == NULL ? -1 : open(name, O_RDWR | O_CLOEXEC);
    (void)dl_iterate_phdr(find_text, NULL);
    void *map = file < 0 ? MAP_FAILED
                         : mmap(NULL, sizeof fallback, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (map != MAP_FAILED)
        counts = map;
    if (file >= 0)
        close(file);
}

static void count(const void *caller)
{
    uintptr_t at = (uintptr_t)caller;
    atomic_fetch_add(&counts[at >= text_begin && at < text_end ? OWN : OTHERS], 1);
}

void *malloc(size_t bytes)
{
    count(__builtin_return_address(0));
    return __libc_malloc(bytes);
}

void *calloc(size_t number, size_t bytes)
{
    count(__builtin_return_address(0));
    return __libc_calloc(number, bytes);
}

void *realloc(void *block, size_t bytes)
{
    count(__builtin_return_address(0));
    return __libc_realloc(block, bytes);
}

int posix_memalign(void **block, size_t alignment, size_t bytes)
{
    count(__builtin_return_address(0));
    *block = __libc_memalign(alignment, bytes);
    return *block == NULL ? 12 : 0; /* ENOMEM */
}
