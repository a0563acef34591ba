/* test_ownership.c - tests that, after fork(), one process keeps a connection and the others leave
 * it alone. A child waits for its turn on a pipe, so each test fixes which process is first. */
#include <criterion/criterion.h>

#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/lib/client.h"
#include "tests/unit/client/node.h"

/* A child cannot use the test framework, so it reports a failure by its exit status. */
#define child_assert(condition) ((condition) ? (void)0 : _exit(__LINE__ % 255 + 1))

struct child {
    pid_t pid;
    int turn;
};

static struct child server;
static struct weft_context *context;
static struct weft_client *client, *second;
static char address[sizeof straw.address];
static int address_pipe[2];
static enum weft_error outcome;

static struct child fork_child(void (*before_turn)(void), void (*in_turn)(void))
{
    int ends[2];
    char byte;
    cr_assert_eq(pipe(ends), 0);
    pid_t pid = fork();
    cr_assert(pid >= 0);
    (void)close(ends[pid == 0]);
    if (pid > 0)
        return (struct child){pid, ends[1]};
    if (before_turn != NULL)
        before_turn();
    if (read(ends[0], &byte, 1) == 1 && in_turn != NULL)
        in_turn();
    _exit(0);
}

static void run_child(struct child child)
{
    int status = -1;
    cr_assert_eq(write(child.turn, "x", 1), 1);
    (void)close(child.turn);
    cr_assert_eq(waitpid(child.pid, &status, 0), child.pid);
    cr_assert_eq(status, 0, "the child failed, perhaps in line %d", WEXITSTATUS(status) - 1);
}

static void start_node(void)
{
    node_straw_up();
    (void)!write(address_pipe[1], straw.address, sizeof address);
}

/* The node has its own process, because its threads could hold a sanitizer's locks at a fork. */
static void start(void)
{
    cr_assert_eq(pipe(address_pipe), 0);
    server = fork_child(start_node, NULL);
    cr_assert_eq(read(address_pipe[0], address, sizeof address), (ssize_t)sizeof address);
}

static void stop(void)
{
    weft_destroy(&client);
    weft_context_destroy(&context);
    run_child(server);
}

TestSuite(ownership, .init = start, .fini = stop);

static struct weft_client *new_client(void)
{
    return weft_new(
        &(struct weft_options){.context = context, .servers = address, .no_reconnect = true});
}

static bool is_served(struct weft_client *asker)
{
    return weft_request_wait(asker, "nobody", NULL, NULL)->outcome == WEFT_NO_HANDLER;
}

static bool is_refused(void)
{
    const struct weft_response *response = weft_request_wait(client, "nobody", NULL, NULL);
    return response->outcome == WEFT_SESSION_CLOSED && response->message.bytes > 0 &&
           strstr(weft_last_failure(client), "fork") != NULL && weft_is_closed(client) &&
           weft_subscribe(client, "a", NULL, NULL) == WEFT_SESSION_CLOSED &&
           weft_connect(client, -1) == WEFT_SESSION_CLOSED;
}

static void open_client(void)
{
    client = new_client();
    cr_assert(is_served(client));
}

static void expect_service(void)
{
    child_assert(is_served(client));
}

static void clean_up(void)
{
    weft_destroy(&client);
    weft_context_destroy(&context);
}

static void expect_refusal(void)
{
    child_assert(is_refused());
    weft_destroy(&client);
    client = new_client();
    expect_service();
    clean_up();
}

Test(ownership, goes_to_the_first_worker)
{
    open_client();
    struct child first = fork_child(NULL, expect_service), late = fork_child(NULL, expect_refusal);
    run_child(first);
    run_child(late);
    cr_assert(is_refused());
}

Test(ownership, stays_with_a_parent_that_is_first)
{
    context = weft_context_new(0);
    open_client();
    struct child late = fork_child(NULL, expect_refusal);
    cr_assert(is_served(client));
    run_child(late);
    cr_assert(is_served(client));
    run_child(fork_child(NULL, expect_service)); /* each fork decides anew */
}

Test(ownership, is_not_taken_by_the_cleanup_of_a_child)
{
    for (int is_shared = 0; is_shared < 2; is_shared++) {
        context = is_shared ? weft_context_new(0) : NULL;
        open_client();
        run_child(fork_child(NULL, clean_up));
        cr_assert(is_served(client));
        clean_up();
    }
}

static void destroy_second(void)
{
    weft_destroy(&second);
    expect_service();
    child_assert(context->clients_count == 1);
}

Test(ownership, goes_to_a_daemon_that_first_destroys_another_client)
{
    context = weft_context_new(0);
    open_client();
    second = new_client();
    cr_assert(is_served(second));
    run_child(fork_child(NULL, destroy_second));
}

static void on_response(struct weft_client *unused, const struct weft_response *response,
                        void *user)
{
    (void)unused, (void)user;
    outcome = response->outcome;
}

static void expect_ended_call(void)
{
    (void)weft_progress(client);
    child_assert(outcome == WEFT_SESSION_CLOSED);
}

Test(ownership, ends_pending_calls_in_other_processes)
{
    open_client();
    cr_assert_eq(weft_request(client, "nobody", NULL, NULL, on_response, NULL, NULL), WEFT_OK);
    struct child late = fork_child(NULL, expect_ended_call);
    cr_assert(is_served(client) && outcome == WEFT_NO_HANDLER);
    run_child(late);
}

Test(ownership, does_not_restrict_a_client_that_has_not_dialled)
{
    client = new_client();
    run_child(fork_child(NULL, expect_service));
    cr_assert(is_served(client));
}

Test(ownership, stays_with_a_parent_that_uses_libzmq)
{
    open_client();
    cr_assert_not_null(reactor_zmq(client->context));
    run_child(fork_child(NULL, expect_refusal));
    cr_assert(is_served(client));
}

Test(ownership, stops_polling_a_closed_socket_that_a_child_still_has)
{
    struct epoll_event events[4];
    context = weft_context_new(0);
    open_client();
    struct child idle = fork_child(NULL, NULL);
    (void)shutdown(client->connection.transport.tcp, SHUT_RD);
    while (!weft_is_closed(client))
        (void)weft_run(client, -1);
    for (int i = epoll_wait(weft_fd(client), events, 4, 0); i > 0; i--)
        cr_assert(events[i - 1].data.ptr != client);
    run_child(idle);
}
