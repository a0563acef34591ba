/* _slow_dns.c - for LD_PRELOAD: a lookup of slow.invalid never returns, and one of late.invalid
 * yields 127.0.0.1 after 3 s. No query is sent. */
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **found)
{
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    while (name != NULL && strcmp(name, "slow.invalid") == 0)
        pause();
    if (name != NULL && strcmp(name, "late.invalid") == 0) {
        sleep(3);
        name = "127.0.0.1";
    }
    return real(name, service, hints, found);
}
