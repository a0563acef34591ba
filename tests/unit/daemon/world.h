/* world.h - opens the daemon's real sockets on loopback, with a fake core. Tests run each turn of
 * the loop themselves.
 * Memory: static. */
#ifndef WEFT_TESTS_UNIT_DAEMON_WORLD_H
#define WEFT_TESTS_UNIT_DAEMON_WORLD_H

#include "daemon/auth/jwt_verifier.h"
#include "daemon/auth/keyring.h"
#include "daemon/auth/password_hasher.h"
#include "daemon/base/port_probe.h"
#include "daemon/base/resolver.h"
#include "daemon/storage/shared_file.h"
#include "daemon/zmq/dealers.h"
#include "daemon/zmq/guard.h"
#include "daemon/zmq/ports.h"
#include "daemon/zmq/router.h"
#include "daemon/zmq/zap.h"
#include "tests/unit/daemon/fake_core.h"

struct world {
    void *context;
    struct poller poller;
    struct guard guard;
    struct router routers[GUARD_CHANNELS];
    struct ports ports;
    struct logger logger;
    struct dealers dealers;
    struct port_probe port_probe;
    struct resolver resolver;
    struct password_hasher hasher;
    struct shared_writer shared_writer; /* the test opens and clears it, and also the next one */
    struct jwt_verifier jwt;
    struct jwt_local_principals jwt_others;
    struct core_input core;
    struct input_batch batch;
    void *others[16]; /* sockets of world_socket */
    struct keyring *keyring;
    struct zap zap;
};

extern struct world world;

/* Open all sockets on free ports, and close them: a suite's .init and .fini. */
void world_open(void);
void world_close(void);

/* Does the same with two I/O threads each for clients and peers. */
void world_open_threads(void);

/* Adds keys to that: this node is "a", its peers are a and b, its client is ana, a trader. */
void world_open_keys(void);

/* Return the pair of that name, created at its first use; a new keyring of node a with these peers
 * and the client ana. */
const struct keyfile *world_pair(const char *name);
struct keyring *world_keyring(const char *peer, ...);

/* Frees a keyring in world_close. */
void world_take(struct keyring **keyring);

/* Returns a DEALER that connects to node a with that pair. */
void *world_dial_as(enum channel channel, const char *name);

/* Runs one turn of the loop, as the daemon does. */
void world_turn(void);

/* Returns whether a test has waited too long, since the first call with *until_ns 0. The time is so
 * long that only a hang takes it, however busy the machine is. */
bool world_patience_is_over(uint64_t *until_ns);

/* Run turns until the input came so often, or the counter has that value. Return false if patience
 * ends before. */
bool world_until_told(enum mesh_input_type fact, unsigned times);
bool world_until_counted(enum counter counter, uint64_t amount);

/* Runs turns for so long, to check that something does not happen. */
void world_turn_for(unsigned ms);

/* Returns a socket of another program. world_close closes it, because an open socket would hang a
 * failed test. */
void *world_socket(int type);

/* Returns a DEALER of another program, connected to that inbox. identity may be NULL. */
void *world_dial(enum channel channel, const char *identity);
void world_hang_up(void **socket);

/* Opens a plain TCP connection to that inbox. */
int world_connect(enum channel channel);

/* Sends text as one frame, with ZMQ_SNDMORE or without. */
void world_send(void *socket, const char *text, int flags);

/* Runs turns until the socket has a frame. Returns its text; "" if patience ends before. */
const char *world_receive(void *socket);

#endif
