/* jwks.h - caches the keys at jwt.jwks_url, and schedules their fetches on a worker thread.
 *
 *     every 10 minutes        to notice withdrawn keys
 *     on demand               for a token that no key verifies; at most once in 10 seconds
 *     after a failure         with exponential backoff; the old keys stay valid for 24 hours
 *
 * Memory: a key set is immutable and reference-counted by the loop alone, like struct
 * jwt_policy. */
#ifndef WEFT_DAEMON_AUTH_JWKS_H
#define WEFT_DAEMON_AUTH_JWKS_H

#include "daemon/auth/jwks_fetch.h"
#include "daemon/base/clock.h"
#include "daemon/base/core_input.h"
#include "daemon/base/logger.h"
#include "daemon/base/worker.h"

#define JWKS_REFRESH_NS (600 * CLOCK_S_NS)
#define JWKS_DEMAND_NS (10 * CLOCK_S_NS) /* anyone can send tokens with unknown keys */
#define JWKS_VALID_NS (86400 * CLOCK_S_NS)

struct jwks_set {
    uint32_t references;
    uint64_t fetch; /* the number of the fetch that returned it */
    struct jwt_keys keys;
};

struct jwks {
    struct worker worker;
    struct logger *logger;
    struct jwks_source source;
    uint32_t algorithms;
    /* The last set that was fetched; NULL: none. It stays after it expires or the URL changes, so
     * that only a successful fetch revokes keys. */
    struct jwks_set *set;
    uint64_t fetches;    /* started so far */
    uint64_t fetched_ns; /* the last success, or when the URL was set; 0: not polled since */
    uint64_t expires_ns; /* of `set` */
    uint64_t due_ns;     /* the next scheduled fetch */
    uint64_t demand_ns;  /* the earliest next fetch on demand */
    uint64_t backoff_ns; /* 0: the last fetch did not fail */
    uint64_t log_ns;     /* the earliest next warning */
    uint64_t reported_age_s;
    bool is_fetching;
    bool has_changed; /* the keys differ from the previous ones; the caller resets it */
};

/* Starts the thread: see worker_open. The struct is initially zeroed. */
bool jwks_open(struct jwks *jwks, struct poller *poller, struct logger *logger);

/* Stops the thread and frees the keys. Returns false instead if a fetch is in progress. */
bool jwks_clear(struct jwks *jwks);

/* Sets the source and the accepted algorithms, and schedules a fetch. Without a URL, the keys are
 * withdrawn. */
void jwks_configure(struct jwks *jwks, const struct jwks_source *source, uint32_t algorithms);

/* Starts a fetch if one is due, applies a finished one, and updates the metrics. Call it every
 * second, on POLLER_JWT, and after jwks_demand. Returns whether a fetch has ended. */
bool jwks_poll(struct jwks *jwks, struct core_input *core);

/* Starts a fetch for an unknown key, unless throttled. Returns whether one is in progress. */
bool jwks_demand(struct jwks *jwks, struct core_input *core);

/* Returns the set that may verify tokens, without a new reference; NULL: none. */
struct jwks_set *jwks_valid_set(const struct jwks *jwks, uint64_t now_ns);

/* Releases one reference, and frees the set with the last. Accepts NULL. */
void jwks_release(struct jwks_set *set);

#endif
