/* known_logins.h - recognizes a login that repeats one which has succeeded from the same address.
 * That is no guess, so auth.failures_per_address neither counts nor blocks it. Otherwise a few
 * devices with an outdated password would lock out all others behind their NAT router.
 *
 * A guesser at that address must not get its guesses compared for free. The second distinct wrong
 * one therefore makes the node forget the principal, until its next successful login. The first is
 * tolerated, because devices may share a principal and some of them have its former password.
 *
 * A node knows no login after a restart, nor those of clients that fail over to it. The outdated
 * devices must therefore not take each failure that their address regains: once it has been
 * blocked, logins that repeat a denied one pause, while all others are checked.
 * Memory: up to 6 MiB of MEMORY_TABLES. Only 15 bits of a keyed digest of credentials are kept. */
#ifndef WEFT_MESH_AUTH_KNOWN_LOGINS_H
#define WEFT_MESH_AUTH_KNOWN_LOGINS_H

#include "mesh/auth/pending_logins.h"
#include "mesh/base/hashmap.h"

/* Records a login that was allowed. Without memory, it stays unknown. Returns whether a full
 * table has forgotten another login for it. */
bool known_logins_add(struct hashmap *known, const struct claim *claim);

/* Returns whether the login is a known one, and otherwise records it as a guess. */
bool known_logins_match(struct hashmap *known, const struct claim *claim);

/* Forgets a known login that has been denied. */
void known_logins_remove(struct hashmap *known, const struct claim *claim);

/* Records a login that was denied. Returns the same as known_logins_add. */
bool known_logins_add_denial(struct hashmap *denied, const struct claim *claim);

/* Returns whether a login must be refused unless it is known: its address is blocked, or has just
 * been and the login repeats a denied one. */
bool known_logins_must_wait(struct hashmap *denied, const struct claim *claim, bool is_blocked,
                            uint32_t now_s);

#endif
