/* _forks.c SERVER stay|exec - connects, forks, and prints the process ID of its idle child. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <weft.h>

int main(int count, char **words)
{
    if (count != 3)
        return 2;
    struct weft_client *client =
        weft_new(&(struct weft_options){.servers = words[1],
                                        .key_file = getenv("WEFT_KEY"),
                                        .server_keys = getenv("WEFT_SERVER_KEY")});
    if (weft_connect(client, -1) != WEFT_OK)
        return 1;
    pid_t child = fork();
    if (child == 0 && strcmp(words[2], "exec") == 0)
        execlp("sleep", "sleep", "120", (char *)nullptr);
    if (child == 0)
        _exit((int)sleep(120));
    if (weft_request_wait(client, "nobody", nullptr, nullptr)->outcome != WEFT_NO_HANDLER)
        return 1;
    fprintf(stderr, "child %d\n", (int)child);
    for (;;)
        (void)weft_run(client, 1000);
}
