/* entry_letters.h - the types of directory entries of OWNERSHIP_KIND_NAME.
 *
 * That kind is a key-value store that the directory replicates without interpreting it. The first
 * byte of a path is a letter for the entry's type, and decides how the rest and the value are
 * encoded. A node stores and forwards entries whose letter it does not know, so a new type needs
 * no new protocol version. All letters are listed here because they share one namespace.
 * Memory: none. */
#ifndef WEFT_PROTO_ENTRY_LETTERS_H
#define WEFT_PROTO_ENTRY_LETTERS_H

/* Each comment names the module in mesh/ that writes such entries. */
enum entry_letter {
    /* Followed by a digest of 16 bytes. */
    DURABLE_LETTER_NAME = 'n',      /* the writer hosts the session of that name: name_index.h */
    DURABLE_LETTER_TOMBSTONE = 'd', /* logins with that name have ended: name_tombstones.h */
    LETTER_WILL = 'w',              /* a session has that will: name_index.h */
    LETTER_GRACE = 'g',             /* likewise, during a grace period: name_index.h */

    /* Followed by the whole path of a name; see enum session_stub. */
    LETTER_UNHOSTED = 'u', /* unhosted.h */
    LETTER_MOVED = 'm',    /* name_index.h */
    LETTER_RESERVED = 'r', /* name_reservation.h */

    /* Followed by a session's id. */
    LETTER_CLOSED = 'c',        /* a controller closed the session: tombstones.h */
    LETTER_ENDED = 'e',         /* its own client ended it; there is no value: tombstones.h */
    DURABLE_LETTER_QUEUE = 'q', /* the key of a hint queue's record, never in the directory */

    /* Followed by a node's instance; see session_names_node_entry. */
    LETTER_STATUS = 's',  /* the node's load and stage: member_status.h */
    LETTER_FAILING = 'f', /* the node's disk fails: minority.h */
    LETTER_LOST = 'l',    /* the node is a lost host: lost_hosts.h */
    LETTER_HOST = 'h',    /* what the writer took over from that lost host: survivors.h */
    LETTER_ORIGIN = 'o',  /* the writer pins the marks of that origin: mark_expiry.h */

    /* Followed by eight zero bytes. */
    LETTER_ABSENT = 'x', /* a report of absent nodes: lost_reports.h */
};

#endif
