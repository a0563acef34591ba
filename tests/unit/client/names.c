/* names.c - fake name resolution. The linker takes this getaddrinfo instead of the C library's. */
#include "tests/unit/client/names.h"

#include <dlfcn.h>
#include <netdb.h>
#include <stdatomic.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>

typedef int look_up_fn(const char *host, const char *service, const struct addrinfo *wish,
                       struct addrinfo **found);

static atomic_bool is_released;
static atomic_int asked;

void names_release(void)
{
    atomic_store(&is_released, true);
}

int names_asked(void)
{
    return atomic_load(&asked);
}

int getaddrinfo(const char *host, const char *service, const struct addrinfo *wish,
                struct addrinfo **found)
{
    look_up_fn *system_look_up;
    void *symbol = dlsym(RTLD_NEXT, "getaddrinfo");
    memcpy(&system_look_up, &symbol, sizeof system_look_up);
    const char *ending = host == NULL ? NULL : strrchr(host, '.');
    if (ending == NULL || strcmp(ending, ".test") != 0)
        return system_look_up(host, service, wish, found);
    atomic_fetch_add(&asked, 1);
    if (strcmp(host, "none.test") == 0)
        return EAI_NONAME;
    while (strncmp(host, "slow", 4) == 0 && !atomic_load(&is_released))
        (void)usleep(1000);
    int error = system_look_up("::1", service, wish, found);
    return error != 0 ? error : system_look_up("127.0.0.1", service, wish, &(*found)->ai_next);
}
