/* cluster_backup.h - this node's part of `weftctl cluster backup`, which drives all members through
 * the steps of proto/backup.h. One backup runs at a time.
 * Memory: 3 MiB of MEMORY_TABLES during a backup, and see session_backup.h. */
#ifndef WEFT_MESH_CLUSTER_BACKUP_H
#define WEFT_MESH_CLUSTER_BACKUP_H

struct mesh;

/* Registers the handler of COMMAND_BACKUP. */
void cluster_backup_init(struct mesh *mesh);

/* Ends the running backup, if there is one. */
void cluster_backup_clear(struct mesh *mesh);

#endif
