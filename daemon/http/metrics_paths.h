/* metrics_paths.h - renders the metrics that have a handler's path as a label. */
#ifndef WEFT_DAEMON_HTTP_METRICS_PATHS_H
#define WEFT_DAEMON_HTTP_METRICS_PATHS_H

#include "daemon/base/bytebuf.h"
#include "mesh/mesh.h"

/* Writes them. Without names_paths, all paths and versions are summed up as /other. */
void metrics_paths_write(struct bytebuf *out, const struct mesh_stats *mesh, bool names_paths);

#endif
