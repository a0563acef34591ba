/* metrics.h - renders /metrics in Prometheus' text format 0.0.4. Names and units follow its
 * conventions: seconds, bytes, and _total for counters. Clients choose only the paths of handlers,
 * of which STATS_PATHS_MAX become labels, so the number of series is bounded. */
#ifndef WEFT_DAEMON_HTTP_METRICS_H
#define WEFT_DAEMON_HTTP_METRICS_H

#include "daemon/base/bytebuf.h"
#include "daemon/http/node_stats.h"

/* Writes the page. A request from loopback may have come through a proxy, so paths are named only
 * to a reader with a token, or if clients could list them without a login. */
void metrics_write(struct bytebuf *out, const struct node_identity *identity,
                   const struct node_stats *stats, uint64_t now_ns, bool has_token);

#endif
