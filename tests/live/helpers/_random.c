/* _random.c - shows the numbers that a node draws from rand(). Preloaded by
 * security/connection_numbers.py. Its clock of seconds stands still, as if all nodes had started
 * within the same one. */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

time_t time(time_t *now)
{
    if (now != NULL)
        *now = 1000000000;
    return 1000000000;
}

/* Replaces libc's function of that name. */
int draw(void) __asm__("rand");

int draw(void)
{
    int (*next)(void) = (int (*)(void))dlsym(RTLD_NEXT, "rand");
    int drawn = next();
    fprintf(stderr, "rand %d\n", drawn);
    return drawn;
}
