/* launcher.c - the static program bin/NAME of an archive. It runs lib/NAME with the archive's own
 * dynamic loader and libraries.
 *
 * A program cannot name that loader itself, because the kernel needs an absolute path. Starting the
 * loader with execve would make it the process's executable: ps and pgrep would show the loader,
 * and weftd and weftbench could not start programs through /proc/self/exe. The launcher therefore
 * maps the loader into its own process, as the kernel would, and jumps to its entry point. */

#include <alloca.h>
#include <elf.h>
#include <err.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    EXIT_NOT_STARTED = 127, /* as the loader's own failures */
    SEGMENTS_MAX = 32,      /* glibc's loader has about ten */
    STACK_ALIGN_BYTES = 16,
};

/* The program's arguments point to these, so they must outlive the launcher's stack frames. */
static char loader_path[PATH_MAX], program_path[PATH_MAX];

/* Sets both paths from the launcher's own. It uses AT_EXECFN, because /proc may be absent. */
static void find_paths(void)
{
    char folder[PATH_MAX];
    const char *self = (const char *)getauxval(AT_EXECFN);
    if (realpath(self, folder) == NULL)
        err(EXIT_NOT_STARTED, "cannot resolve the path %s", self);
    char *name = strrchr(folder, '/');
    *name++ = '\0';
    if (snprintf(loader_path, PATH_MAX, "%s/../lib/%s", folder, LOADER) >= PATH_MAX ||
        snprintf(program_path, PATH_MAX, "%s/../lib/%s", folder, name) >= PATH_MAX)
        errx(EXIT_NOT_STARTED, "the path %s is too long", folder);
}

/* Maps a PT_LOAD segment into the anonymous memory at `base`, which supplies the rest of .bss. */
static void map_segment(int fd, char *base, const Elf64_Phdr *segment)
{
    size_t page_bytes = getauxval(AT_PAGESZ), lead_bytes = segment->p_vaddr % page_bytes;
    char *start = base + segment->p_vaddr - lead_bytes;
    size_t file_bytes = lead_bytes + segment->p_filesz;
    int protection = (segment->p_flags & PF_R ? PROT_READ : 0) |
                     (segment->p_flags & PF_W ? PROT_WRITE : 0) |
                     (segment->p_flags & PF_X ? PROT_EXEC : 0);
    if (mmap(start, file_bytes, protection, MAP_PRIVATE | MAP_FIXED, fd,
             (off_t)(segment->p_offset - lead_bytes)) == MAP_FAILED)
        err(EXIT_NOT_STARTED, "cannot map %s", loader_path);
    /* Code has no .bss, and systemd's MemoryDenyWriteExecute can refuse any mprotect for it. */
    if (segment->p_memsz <= segment->p_filesz)
        return;
    if (mprotect(start, lead_bytes + segment->p_memsz, protection) != 0)
        err(EXIT_NOT_STARTED, "cannot map %s", loader_path);
    memset(start + file_bytes, 0, -file_bytes % page_bytes);
}

/* Maps the loader. Returns its address, at which its ELF header lies. */
static const Elf64_Ehdr *map_loader(void)
{
    Elf64_Ehdr header;
    Elf64_Phdr segments[SEGMENTS_MAX];
    int fd = open(loader_path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        err(EXIT_NOT_STARTED, "keep this program in its archive, and link to it: cannot open %s",
            loader_path);
    if (read(fd, &header, sizeof header) != sizeof header ||
        memcmp(header.e_ident, ELFMAG, SELFMAG) != 0 || header.e_phnum > SEGMENTS_MAX ||
        pread(fd, segments, sizeof segments, (off_t)header.e_phoff) != sizeof segments)
        errx(EXIT_NOT_STARTED, "%s is damaged; unpack the archive again", loader_path);
    size_t bytes = 0;
    for (size_t i = 0; i < header.e_phnum; i++)
        if (segments[i].p_type == PT_LOAD) /* they are in ascending order */
            bytes = segments[i].p_vaddr + segments[i].p_memsz;
    void *base = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (base == MAP_FAILED)
        err(EXIT_NOT_STARTED, "cannot map %s", loader_path);
    for (size_t i = 0; i < header.e_phnum; i++)
        if (segments[i].p_type == PT_LOAD)
            map_segment(fd, base, &segments[i]);
    close(fd);
    return base;
}

/* Changes the auxiliary vector as if the kernel had started the loader. Returns its end. */
static char *describe_loader(Elf64_auxv_t *entry, const Elf64_Ehdr *loader)
{
    for (; entry->a_type != AT_NULL; entry++) {
        if (entry->a_type == AT_ENTRY)
            entry->a_un.a_val = (uintptr_t)loader + loader->e_entry;
        else if (entry->a_type == AT_PHDR)
            entry->a_un.a_val = (uintptr_t)loader + loader->e_phoff;
        else if (entry->a_type == AT_PHNUM)
            entry->a_un.a_val = loader->e_phnum;
    }
    return (char *)(entry + 1);
}

static _Noreturn void jump(uintptr_t entry, const void *stack)
{
#if defined(__x86_64__)
    __asm__ volatile("mov %0, %%rsp; jmp *%1" : : "r"(stack), "r"(entry) : "memory");
#else /* arm64 */
    __asm__ volatile("mov sp, %0; br %1" : : "r"(stack), "r"(entry) : "memory");
#endif
    __builtin_unreachable();
}

int main(int argc, char **argv, char **envp)
{
    /* Through a link to the launcher, any user could run other code with its privileges. */
    if (getauxval(AT_SECURE) != 0 || argc < 1)
        errx(EXIT_NOT_STARTED, "the archive's programs do not run setuid or with file "
                               "capabilities; use ambient capabilities");
    find_paths();
    const Elf64_Ehdr *loader = map_loader();
    while (*envp != NULL)
        envp++;
    const char *end = describe_loader((Elf64_auxv_t *)(envp + 1), loader);

    /* A new process's stack holds argc, the arguments, the environment and the auxiliary vector in
     * a row. The loader gets a copy with its own options in front. Unlike environment variables,
     * these do not affect child processes. $ORIGIN also works if the path contains a colon. */
    const char *options[] = {loader_path, "--inhibit-cache", "--library-path",
                             "$ORIGIN",   "--preload",       "libweft-preload.so",
                             "--argv0",   argv[0],           program_path};
    size_t count = sizeof options / sizeof options[0] + (size_t)argc - 1;
    size_t rest_bytes = (size_t)(end - (char *)(argv + 1));
    /* cppcheck-suppress allocaCalled ; the process keeps its stack, which only grows downwards */
    char *stack = alloca(STACK_ALIGN_BYTES + sizeof count + sizeof options + rest_bytes);
    stack += -(uintptr_t)stack % STACK_ALIGN_BYTES;
    char *next = mempcpy(stack, &count, sizeof count);
    memcpy(mempcpy(next, options, sizeof options), argv + 1, rest_bytes);
    jump((uintptr_t)loader + loader->e_entry, stack);
}
