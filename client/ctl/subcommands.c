#include "client/ctl/subcommands.h"

#include <string.h>

#include "client/ctl/cmd_auth.h"
#include "client/ctl/cmd_backup.h"
#include "client/ctl/cmd_cluster_backup.h"
#include "client/ctl/cmd_cluster_check.h"
#include "client/ctl/cmd_cluster_status.h"
#include "client/ctl/cmd_config.h"
#include "client/ctl/cmd_emit.h"
#include "client/ctl/cmd_events.h"
#include "client/ctl/cmd_expect.h"
#include "client/ctl/cmd_filter.h"
#include "client/ctl/cmd_handler.h"
#include "client/ctl/cmd_handler_list.h"
#include "client/ctl/cmd_history.h"
#include "client/ctl/cmd_hold.h"
#include "client/ctl/cmd_init.h"
#include "client/ctl/cmd_key.h"
#include "client/ctl/cmd_load.h"
#include "client/ctl/cmd_migrate.h"
#include "client/ctl/cmd_node.h"
#include "client/ctl/cmd_node_config.h"
#include "client/ctl/cmd_node_stats.h"
#include "client/ctl/cmd_node_why.h"
#include "client/ctl/cmd_plan.h"
#include "client/ctl/cmd_rebalance.h"
#include "client/ctl/cmd_remove.h"
#include "client/ctl/cmd_req.h"
#include "client/ctl/cmd_room.h"
#include "client/ctl/cmd_session.h"
#include "client/ctl/cmd_session_ls.h"
#include "client/ctl/cmd_subscribe.h"
#include "client/ctl/cmd_topic.h"
#include "client/ctl/cmd_trace.h"

static const struct argp_option status_options[] = {
    {"expect", FLAG_EXPECT, "N", 0, "fail unless N nodes are ready and agree", 0},
    {0},
};

static const struct argp_option check_options[] = {
    {"nodes", FLAG_NODES, "N", 0, "required number of nodes", 0},
    {"storage", FLAG_STORAGE, NULL, 0, "also check disks and evicted history", 0},
    {"strict", FLAG_STRICT, NULL, 0, "also fail on conditions, such as stranded sessions", 0},
    {0},
};

static const struct argp_option node_options[] = {
    {"all", FLAG_ALL, NULL, 0, "include nodes that are dead or have left", 0},
    {0},
};

static const struct argp_option list_options[] = {
    {"filter", 'f', "F", 0, "only sessions that match (default all)", 0},
    {"keys", FLAG_KEYS, "K,..", 0, "show these properties; *F all fixed ones, *U all others", 0},
    {"limit", FLAG_LIMIT, "N", 0, "at most N sessions (default 100; all as csv and jsonl)", 0},
    {"sort", FLAG_SORT, "K", 0,
     "by id, state, node or a property; or, highest first, by $Lag, $Calls, $Inbox, $Received, "
     "$Sent, $Dropped, $InFlight, $LastActivity or $DisconnectReason",
     0},
    {0},
};

static const struct argp_option get_options[] = {
    {"keys", FLAG_KEYS, "K,..", 0, "only these properties; *F all fixed ones, *U all others", 0},
    {0},
};

#define NAME_OPTIONS                                                                               \
    {"name", FLAG_NAME, "NAME", 0, "name the session, replacing this user's session of that name", \
     0},                                                                                           \
        {"expiry",                                                                                 \
         FLAG_EXPIRY,                                                                              \
         "TIME",                                                                                   \
         0,                                                                                        \
         "with --name: keep the session for this long after weftctl exits",                        \
         0},                                                                                       \
        {"fresh", FLAG_FRESH, NULL, 0, "with --name: discard the existing session", 0},            \
    {                                                                                              \
        "will", FLAG_WILL, "PATH=VALUE", 0,                                                        \
            "with --name: a string to emit if the connection is lost", 0                           \
    }

static const struct argp_option open_options[] = {
    {"number", FLAG_NUMBER, "N", 0, "number of sessions (default 1)", 0},
    NAME_OPTIONS,
    {0},
};

/* The options of all subcommands that change sessions by filter. */
#define FILTER_OPTIONS                                                                             \
    {"filter", 'f', "F", 0, "all matching sessions in the cluster, instead of an ID", 0},          \
        {"dry-run", FLAG_DRY_RUN, NULL, 0, "with --filter: only count, change nothing", 0},        \
    {                                                                                              \
        "expect-max", FLAG_EXPECT_MAX, "N", 0,                                                     \
            "with --filter: change nothing anywhere if more match, or a node does not respond", 0  \
    }

#define UNTIL_COMPLETE_OPTION(flags)                                                               \
    {                                                                                              \
        "until-complete", FLAG_UNTIL_COMPLETE, NULL, flags,                                        \
            "with --filter: repeat until every match is reached; exit 4 after --timeout", 0        \
    }

static const struct argp_option close_options[] = {
    FILTER_OPTIONS,
    UNTIL_COMPLETE_OPTION(0),
    {"yes", FLAG_YES, NULL, 0, "with --filter: do not ask for confirmation", 0},
    {"reason", FLAG_REASON, "TEXT", 0, "reason sent to the session's client", 0},
    {0},
};

static const struct argp_option disconnect_options[] = {
    FILTER_OPTIONS,
    UNTIL_COMPLETE_OPTION(OPTION_HIDDEN), /* so that its refusal can give the reason */
    {"yes", FLAG_YES, NULL, 0, "with --filter: do not ask for confirmation", 0},
    {"reason", FLAG_REASON, "TEXT", 0, "reason for the log, and for a named session's client", 0},
    {"will", FLAG_WILL, NULL, 0, "emit the will as if the connection were lost", 0},
    {0},
};

static const struct argp_option rebalance_options[] = {
    {"dry-run", FLAG_DRY_RUN, NULL, 0, "only show each node's excess, move nothing", 0},
    {"rate", FLAG_RATE, "N", 0, "clients per second in the cluster (default rebalance.rate)", 0},
    {"stop", FLAG_STOP, NULL, 0, "stop the running round", 0},
    {0},
};

static const struct argp_option set_options[] = {
    FILTER_OPTIONS,
    UNTIL_COMPLETE_OPTION(0),
    {"unset", FLAG_UNSET, "K,..", 0, "remove these properties", 0},
    {0},
};

static const struct argp_option roles_options[] = {
    FILTER_OPTIONS,
    UNTIL_COMPLETE_OPTION(0),
    {"add", FLAG_ADD, "R,..", 0, "roles to add", 0},
    {"remove", FLAG_REMOVE, "R,..", 0, "roles to remove", 0},
    {0},
};

static const struct argp_option conflate_options[] = {
    FILTER_OPTIONS,
    UNTIL_COMPLETE_OPTION(0),
    {0},
};

#define RETRY_OPTION                                                                               \
    {                                                                                              \
        "retry", FLAG_RETRY, NULL, 0, "retry until --timeout, without duplicates", 0               \
    }

static const struct argp_option auth_options[] = {
    {"allow", FLAG_ALLOW, NULL, 0, "accept all clients, with the principal they claim", 0},
    {"deny", FLAG_DENY, NULL, 0, "reject all clients", 0},
    {"abstain", FLAG_ABSTAIN, NULL, 0, "defer to the next step of the chain", 0},
    {"role", FLAG_ROLE, "R,..", 0, "with --allow: roles to assign", 0},
    {"claim", FLAG_CLAIM, "K=V,..", 0, "with --allow: a claim to assign; may be repeated", 0},
    {"lasts", FLAG_LASTS, "TIME", 0,
     "with --allow: login lifetime, such as 1h; clients renew it (default: unlimited)", 0},
    {"concurrency", FLAG_CONCURRENCY, "N", 0, "decide at most N logins at a time", 0},
    {0},
};

static const struct argp_option can_i_options[] = {
    {"session", FLAG_SESSION, "ID", 0, "ask about this session", 0},
    {"as", FLAG_AS, "NAME", 0, "ask about a hypothetical login of this principal, with its grants",
     0},
    {"claim", FLAG_CLAIM, "K=V,..", 0, "a claim of that login; may be repeated", 0},
    {"role", FLAG_ROLE, "R,..", 0, "its roles (default: those stored with its password or key)", 0},
    {0},
};

static const struct argp_option grant_set_options[] = {
    {"revision", FLAG_REVISION, "N", 0, "the record's revision (default: the stored one plus 1)",
     0},
    RETRY_OPTION,
    {0},
};

static const struct argp_option grant_ls_options[] = {
    {"limit", FLAG_LIMIT, "N", 0, "at most N records (default 100; all as csv and jsonl)", 0},
    {0},
};

static const struct argp_option passwd_options[] = {
    {"role", FLAG_ROLE, "R,..", 0, "the roles of the principal", 0},
    {0},
};

static const struct argp_option select_options[] = {
    FILTER_OPTIONS,
    UNTIL_COMPLETE_OPTION(0),
    {0},
};

static const struct argp_option topics_options[] = {
    {"limit", FLAG_LIMIT, "N", 0, "at most N topics (default 1000; all as csv and jsonl)", 0},
    {0},
};

static const struct argp_option topic_rm_options[] = {
    {"dry-run", FLAG_DRY_RUN, NULL, 0, "only count, remove nothing", 0},
    {"yes", FLAG_YES, NULL, 0, "do not ask for confirmation", 0},
    {0},
};

static const struct argp_option topic_set_options[] = {
    {"type", FLAG_TYPE, "TYPE", 0,
     "type of VALUE: string, json, int64, double, binary (default the topic's own; string for a "
     "new one)",
     0},
    {"policy", FLAG_POLICY, "P", 0,
     "slow consumer policy of a new topic: conflate (default), always, off, unsubscribe", 0},
    {"if-value", FLAG_IF_VALUE, "V", 0, "only if the topic has this value", 0},
    {"if-version", FLAG_IF_VERSION, "V", 0, "only if the topic has this version", 0},
    {"if-absent", FLAG_IF_ABSENT, NULL, 0, "only if the topic does not exist", 0},
    {"ttl", FLAG_TTL, "TIME", 0, "remove the topic after this time, such as 30s (default: never)",
     0},
    RETRY_OPTION,
    {0},
};

static const struct argp_option topic_append_options[] = {
    {"type", FLAG_TYPE, "TYPE", 0, "type of VALUE: string (default) or binary", 0},
    {"if-version", FLAG_IF_VERSION, "V", 0, "only if the topic has this version", 0},
    {"ttl", FLAG_TTL, "TIME", 0, "if this creates the topic: remove it after this time", 0},
    RETRY_OPTION,
    {0},
};

static const struct argp_option topic_publish_options[] = {
    {"author", FLAG_AUTHOR, "NAME", 0, "publish on behalf of this user; needs publish_as", 0},
    {"type", FLAG_TYPE, "TYPE", 0, "type of VALUE: string (default), json, int64, double, binary",
     0},
    RETRY_OPTION,
    {0},
};

static const struct argp_option topic_emit_options[] = {
    {"type", FLAG_TYPE, "TYPE", 0, "type of VALUE: string (default), json, int64, double, binary",
     0},
    {"header", 'H', "NAME=VALUE", 0, "add a header; may be repeated", 0},
    {"delivery", FLAG_DELIVERY, "N", 0, "0 at most once (default), 1 at least once, 2 exactly once",
     0},
    {"with-sender", FLAG_WITH_SENDER, NULL, 0, "subscribers receive your principal", 0},
    {"retain", FLAG_RETAIN, NULL, 0,
     "also store it as the topic's value; without VALUE, remove that", 0},
    {"ttl", FLAG_TTL, "TIME", 0, "discard it after this time, at least 1s", 0},
    {"retry", FLAG_RETRY, NULL, 0, "retry until --timeout; --delivery 1 may then arrive twice", 0},
    {0},
};

static const struct argp_option topic_replace_options[] = {
    {"type", FLAG_TYPE, "TYPE", 0, "type of VALUE: string (default), json, int64, double, binary",
     0},
    {"notify", FLAG_NOTIFY, NULL, 0, "notify subscribers even if it is no longer retained", 0},
    RETRY_OPTION,
    {0},
};

static const struct argp_option topic_erase_options[] = {
    {"notify", FLAG_NOTIFY, NULL, 0, "notify subscribers even if it is no longer retained", 0},
    RETRY_OPTION,
    {0},
};

static const struct argp_option topic_keep_options[] = {
    {"last", FLAG_LAST, "N", 0, "keep the last N messages per path, at most 10000; 0: none", 0},
    {"age", FLAG_AGE, "TIME", 0, "keep messages up to this age, such as 1d", 0},
    {"authors", FLAG_AUTHORS, NULL, 0,
     "record each message's publisher, visible to all its readers", 0},
    {0},
};

static const struct argp_option topic_history_options[] = {
    {"before", FLAG_BEFORE, "V", 0, "only messages before the one with this version", 0},
    {"limit", FLAG_LIMIT, "N", 0, "the newest N (default 100; all as csv and jsonl)", 0},
    {0},
};

static const struct argp_option topic_import_options[] = {
    {"if-absent", FLAG_IF_ABSENT, NULL, 0, "leave existing topics and rules unchanged", 0},
    {"dry-run", FLAG_DRY_RUN, NULL, 0, "only validate the file, without contacting a node", 0},
    RETRY_OPTION,
    {0},
};

static const struct argp_option topic_sub_options[] = {
    {"last", FLAG_LAST, "N", 0,
     "start with the last N messages of each path, and show their publishers and `missed`", 0},
    {"late", FLAG_LATE, NULL, 0,
     "also print messages from the other side of a healed partition (`late` in JSON); implies "
     "--last 0",
     0},
    {"amendments", FLAG_AMENDMENTS, NULL, 0,
     "also print the events `erased` and `replaced`, with the message's version in `amends`; "
     "implies --last 0",
     0},
    {"emitted", FLAG_EMITTED, NULL, 0, "also print emitted messages, as the event `emitted`", 0},
    {"group", FLAG_GROUP, "GROUP", 0,
     "share emitted messages with the group's other members; implies --emitted", 0},
    {"delivery", FLAG_DELIVERY, "N", 0,
     "highest level, 0 to 2 (default: 1 with --expiry or --group); implies --emitted", 0},
    NAME_OPTIONS,
    {0},
};

static const struct argp_option room_ls_options[] = {
    {"limit", FLAG_LIMIT, "N", 0, "at most N rooms (default 100; all as csv and jsonl)", 0},
    {0},
};

static const struct argp_option room_watch_options[] = {
    {"settle", FLAG_SETTLE, "TIME", 0, "delay `left` by this time, and omit it if the user returns",
     0},
    {0},
};

static const struct argp_option events_options[] = {
    {"past", FLAG_PAST, NULL, 0, "show what all nodes have logged so far, and exit", 0},
    {"kind", FLAG_KIND, "KIND,..", 0,
     "session, member, log; default: all, but without log in machine-readable formats", 0},
    {"filter", 'f', "F", 0, "only sessions that match (default all)", 0},
    {"keys", FLAG_KEYS, "K,..", 0,
     "show these properties of sessions; *F all fixed ones, *U all others", 0},
    {0},
};

/* Of subcommands that change the shared configuration. */
#define MESSAGE_OPTION                                                                             \
    {                                                                                              \
        "message", 'm', "TEXT", 0, "reason, shown by `config log`", 0                              \
    }

static const struct argp_option config_push_options[] = {
    MESSAGE_OPTION,
    {"force", FLAG_FORCE, NULL, 0, "replace any version, regardless of the one FILE is based on",
     0},
    {0},
};

static const struct argp_option config_set_options[] = {
    MESSAGE_OPTION,
    {0},
};

static const struct argp_option config_import_options[] = {
    MESSAGE_OPTION,
    {"users", FLAG_USERS, "FILE", 0, "the users file (default: the node's setting)", 0},
    {"clients", FLAG_CLIENTS, "FOLDER", 0, "the clients' keys (default: the node's setting)", 0},
    {"dry-run", FLAG_DRY_RUN, NULL, 0, "only show what would be added", 0},
    {"yes", FLAG_YES, NULL, 0, "do not ask for confirmation", 0},
    {0},
};

static const struct argp_option match_options[] = {
    {"sessions", FLAG_SESSIONS, "FILE", 0, "one session per line, as JSON; - is standard input", 0},
    {0},
};

static const struct argp_option backup_options[] = {
    {"nodes", FLAG_NODES, "N", 0,
     "accept N nodes or more, even if others are unreachable (default: all, and `expect`)", 0},
    {0},
};

static const struct argp_option init_options[] = {
    {"hosts", FLAG_HOSTS, "HOST,..", 0, "names or addresses of the first nodes", 0},
    {"helm", FLAG_HELM, "[NAMESPACE/]RELEASE", 0, "write files for the Helm chart instead", 0},
    {"dns-name", FLAG_DNS_NAME, "NAME", 0, "under which clients reach the cluster", 0},
    {"min-members", FLAG_MIN_MEMBERS, "N", 0, "set writes.min_members", 0},
    {"safety", FLAG_SAFETY, "MODE", 0,
     "available (default), or majority: acknowledge only what most of 3 to 7 nodes have on disk",
     0},
    {"data-dir", FLAG_DATA_DIR, "PATH", 0, "for the nodes' data (default /var/lib/weft)", 0},
    {0},
};

static const struct argp_option migrate_options[] = {
    {"out", FLAG_FOLDER, "DIR", 0, "a new or empty directory for the result", 0},
    {"cluster", FLAG_CLUSTER_FOLDER, "DIR", 0, "extend this node directory of `weftctl init`", 0},
    {0},
};

static const struct argp_option key_options[] = {
    {"folder", FLAG_FOLDER, "PATH", 0, "output directory (default: the current one)", 0},
    {"roles", FLAG_ROLES, "R,..", 0, "the roles of a client with this key (auth step `curve`)", 0},
    {0},
};

static const struct subcommand subcommands[] = {
    {"cluster", "status", NULL, 0, 0, SUBCOMMAND_LISTING,
     "show whether every node is ready and all agree",
     "  weftctl cluster status\n"
     "  weftctl cluster status --expect 3 && echo all there\n\n"
     "Nodes agree if their hashes of members, sessions, handlers and topics are equal.\n",
     status_options, cmd_cluster_status},
    {"cluster", "plan", NULL, 0, 0, SUBCOMMAND_ACTION,
     "print the remaining steps to grow or shrink the cluster to N nodes", cmd_plan_help,
     cmd_plan_options, cmd_plan_run},
    {"cluster", "expect", "N", 1, 1, SUBCOMMAND_ACTION,
     "set the expected number of nodes on all of them, after a resize", cmd_expect_help, NULL,
     cmd_expect_run},
    {"cluster", "backup", "FILE", 1, 1, SUBCOMMAND_ACTION,
     "save all topics, durable sessions and the shared configuration",
     "  weftctl cluster backup weft.backup --nodes 3\n"
     "  weftd -c weft.json --restore weft.backup --shard 0/3\n\n"
     "Requires the permissions configure and view_mesh. FILE - is standard output. --timeout "
     "applies to each request. Exit 1: the backup would be incomplete, and FILE is unchanged.\n",
     backup_options, cmd_cluster_backup_run},
    {"check", "cluster", NULL, 0, 0, SUBCOMMAND_ACTION,
     "wait until N nodes are ready and agree; for scripts and Nagios",
     "  weftctl check cluster --nodes 3\n"
     "  weftctl -t 60s check cluster --nodes 3\n"
     "  weftctl -t 60s check cluster --nodes 3 --strict --storage\n\n"
     "Waits at most --timeout. If --servers names one node, that node must be ready itself. Exit "
     "codes are those of Nagios: 0 OK; 1 WARNING: all are ready but do not agree, there are "
     "more, or sessions await replicas; 2 CRITICAL: nodes are missing or not ready, or a link "
     "between two has failed; 3 UNKNOWN: the check itself failed, such as on a wrong command line, "
     "login or permission.\n\n"
     "The nodes' conditions, such as a nearly full inbox or stranded sessions, are printed to "
     "standard error with their remedies. With --strict, the check also waits for them to clear, "
     "and any that remain are a WARNING. Use it before you delete a machine or a volume.\n\n"
     "With --storage, unsaved topics, an unsaved shared configuration, files set aside and history "
     "evicted within the last hour are a WARNING, and 60 s without saving topics are CRITICAL.\n",
     check_options, cmd_cluster_check},
    {"node", "ls", NULL, 0, 0, SUBCOMMAND_LISTING, "list the members as seen by the connected node",
     "  weftctl node ls\n"
     "  weftctl node ls --all -o wide\n"
     "  weftctl node ls -w\n\n"
     "An asterisk marks the connected node.\n",
     node_options, cmd_node_ls},
    {"node", "stats", "[NAME]", 0, 1, SUBCOMMAND_LISTING,
     "show the counters of all nodes, or of one",
     "  weftctl node stats\n"
     "  weftctl node stats eu-b -w\n"
     "  weftctl node stats -o json | jq '.nodes[].counters.requests_ok'\n\n"
     "Process statistics come first: memory, file descriptors, CPU time and uptime. The table of "
     "all nodes omits counters that are 0 everywhere; -o wide shows them.\n",
     NULL, cmd_node_stats},
    {"node", "config", "NAME", 1, 1, SUBCOMMAND_LISTING, "show the settings of a running node",
     "  weftctl node config eu-b\n"
     "  weftctl node config eu-b | grep -v ' default$'     what was set\n"
     "  diff <(weftctl -o csv node config eu-a) <(weftctl -o csv node config eu-b)\n\n"
     "FROM shows where a value was set: default, file, env or flag. Secrets are omitted, and files "
     "appear by name only. Exit 3: no such member.\n",
     NULL, cmd_node_config},
    {"node", "why", "NAME", 1, 1, SUBCOMMAND_LISTING,
     "show why a member is considered alive, suspect or dead",
     "  weftctl node why eu-c\n"
     "  weftctl node why eu-c -o json | jq '.verdicts[-1]'\n\n"
     "Shows the last 64 observations known to the connected node, oldest first: which node made "
     "them, and which nodes helped. Exit 3: no such member.\n",
     NULL, cmd_node_why},
    {"node", "rebalance", NULL, 0, 0, SUBCOMMAND_ACTION,
     "spread clients and offline sessions evenly",
     "  weftctl node rebalance --dry-run\n"
     "  weftctl node rebalance --rate 500\n\n"
     "Starts a round and waits for its end; the round continues if weftctl is interrupted. Exit 1: "
     "the cluster stays unbalanced.\n",
     rebalance_options, cmd_rebalance_run},
    {"node", "remove", "NAME", 1, 1, SUBCOMMAND_ACTION, "declare that a dead node will not return",
     "  weftctl node remove eu-c\n\n"
     "Expiry, alerts, config push and backups no longer wait for it. A node that is only cut off "
     "looks dead too, so check its machine first. If it returns, it is a member again. Needs the "
     "permission configure. Exit 1: a member sees it alive. Exit 3: no such lost node.\n",
     NULL, cmd_remove_run},
    {"session", "ls", NULL, 0, 0, SUBCOMMAND_LISTING, "list the sessions of all nodes",
     "  weftctl session ls\n"
     "  weftctl session ls -f \"tier is 'trial' and not has desk\" --keys '*U'\n"
     "  weftctl session ls --keys '$Principal,tier' --sort tier --limit 1000\n"
     "  weftctl session ls -o wide --sort '$Lag' --limit 5\n"
     "  weftctl session ls -o wide -f '$Name is \"pump-7\"'\n\n"
     "On a terminal, the table also shows the principal.\n",
     list_options, cmd_session_ls},
    {"session", "get", "ID", 1, 1, SUBCOMMAND_LISTING, "show a session and its properties",
     "  weftctl session get 6731a0c19e02b7d4-99c2f3a1b2c3d4e5\n"
     "  weftctl session get 6731a0c19e02b7d4-99c2f3a1b2c3d4e5 --keys '*U' -o json\n",
     get_options, cmd_session_get},
    {"session", "open", NULL, 0, 0, SUBCOMMAND_STREAM, "open sessions and hold them",
     "  weftctl session open\n"
     "  weftctl session open --number 100 --prop tier=trial -o jsonl\n\n"
     "Exits on SIGINT, after --for, or when all sessions were closed (exit 1).\n",
     open_options, cmd_hold_open},
    {"session", "close", "ID | -f F", 0, 1, SUBCOMMAND_ACTION, "close a session, or all that match",
     "  weftctl session close 6731a0c19e02b7d4-99c2f3a1b2c3d4e5 --reason 'see you'\n"
     "  weftctl session close -f \"tier is 'trial'\" --dry-run\n"
     "  weftctl session close -f \"tier is 'trial'\" --expect-max 50 --yes\n\n"
     "On a terminal, --filter shows how many would be closed, and asks for confirmation. Exit 3: "
     "nothing matched.\n",
     close_options, cmd_session_close},
    {"session", "disconnect", "ID | -f F", 0, 1, SUBCOMMAND_ACTION,
     "end a connection, but keep the session",
     "  weftctl session disconnect 6731a0c19e02b7d4-99c2f3a1b2c3d4e5\n"
     "  weftctl session disconnect -f '$ServerName is \"eu-a\"' --yes\n\n"
     "A session that would not outlive a lost connection ends. Its will is withheld for at least "
     "two minutes, and discarded if the client returns. Exit 3: nothing matched.\n",
     disconnect_options, cmd_session_disconnect},
    {"session", "set", "[ID | -f F] KEY=VALUE..", 0, CTL_WORDS_MAX - 1, SUBCOMMAND_ACTION,
     "set and remove session properties",
     "  weftctl session set 6731a0c19e02b7d4-99c2f3a1b2c3d4e5 tier=gold --unset desk\n"
     "  weftctl session set -f \"desk is '7'\" tier=gold '$Country=CH'\n\n"
     "Of keys with $, only $Country, $Language, $Latitude and $Longitude can be set; others are "
     "ignored. With an ID, the previous values are printed.\n",
     set_options, cmd_session_set},
    {"session", "roles", "ID | -f F", 0, 1, SUBCOMMAND_ACTION, "add and remove session roles",
     "  weftctl session roles 6731a0c19e02b7d4-99c2f3a1b2c3d4e5 --add trader --remove guest,trial\n"
     "  weftctl session roles -f \"hasRoles 'guest'\" --remove guest\n",
     roles_options, cmd_session_roles},
    {"session", "conflate", "[ID | -f F] on|off", 0, 2, SUBCOMMAND_ACTION,
     "enable or disable conflation of a session's queued updates",
     "  weftctl session conflate 6731a0c19e02b7d4-99c2f3a1b2c3d4e5 on\n"
     "  weftctl session conflate -f \"\\$ClientType is 'javascript'\" on\n",
     conflate_options, cmd_session_conflate},
    {"session", "subscribe", "[ID | -f F] SELECTOR", 0, 2, SUBCOMMAND_ACTION,
     "subscribe sessions to topics on their behalf",
     "  weftctl session subscribe 6731a0c19e02b7d4-99c2f3a1b2c3d4e5 'prices/**'\n"
     "  weftctl session subscribe -f \"tier is 'gold'\" news/gold\n\n"
     "Each session receives only what its own permissions allow.\n"
     "An MQTT session is subscribed as by its own SUBSCRIBE at QoS 1.\n"
     "Others receive topic values, but no emitted messages.\n",
     select_options, cmd_session_subscribe},
    {"session", "unsubscribe", "[ID | -f F] SELECTOR", 0, 2, SUBCOMMAND_ACTION,
     "unsubscribe sessions from topics",
     "  weftctl session unsubscribe -f \"tier is 'trial'\" 'prices/**'\n\n"
     "SELECTOR must equal a subscribed selector. Clients are notified, except over MQTT.\n",
     select_options, cmd_session_unsubscribe},
    {"handler", "ls", NULL, 0, 0, SUBCOMMAND_LISTING,
     "list the handlers known to the connected node",
     "  weftctl handler ls\n"
     "  weftctl handler ls -o json | jq .synced\n\n"
     "synced: the node has all handlers that other nodes have announced. VERSION, PRINCIPAL "
     "and ADDRESS come from each worker's node, if it answers within 0.5 s. The last two need "
     "view_session.\n",
     NULL, cmd_handler_list_run},
    {"handler", "stats", NULL, 0, 0, SUBCOMMAND_LISTING, "show handler statistics from every node",
     "  weftctl handler stats\n"
     "  weftctl handler stats -w\n\n"
     "Also lists handlers of kind direct. AVG and P99 (accurate to one eighth) measure the time "
     "from delivery to the outcome. ERRORS are outcomes other than OK. PRINCIPAL and ADDRESS need "
     "view_session.\n",
     NULL, cmd_handler_list_stats},
    {"handler", "load", NULL, 0, 0, SUBCOMMAND_LISTING,
     "show each path's workers, waiting requests and refusals", cmd_load_help, NULL, cmd_load_run},
    {"handler", "auth", "NAME", 1, 1, SUBCOMMAND_STREAM,
     "decide all logins at the step handler:NAME of auth.chain",
     "  weftctl handler auth corporate --allow --role desk --claim team=acme\n"
     "  weftctl handler auth corporate --allow --lasts 1h\n"
     "  weftctl handler auth corporate --deny\n\n"
     "For testing a chain, and for emergencies: no credentials are checked.\n",
     auth_options, cmd_handler_run_auth},
    {"handler", "missing", "PATH", 1, 1, SUBCOMMAND_STREAM,
     "show subscriptions at or below the path that match no topic",
     "  weftctl handler missing prices\n", NULL, cmd_handler_run_missing},
    {"req", NULL, "PATH [VALUE]", 1, 2, SUBCOMMAND_ACTION,
     "send a request to the path and print the response",
     "  weftctl req greet Ada\n"
     "  weftctl req --wait 5s greet Ada\n"
     "  weftctl req --type json orders/new '{\"item\": \"tea\"}'\n"
     "  weftctl req store - <file\n"
     "  weftctl req --affinity customer-7 -H tenant=acme cart/add tea -o json\n"
     "  weftctl req --to 6731a0c19e02b7d4-99c2f3a1b2c3d4e5 chat hello\n"
     "  weftctl req -f \"tier is 'gold'\" chat hello -o jsonl\n"
     "  weftctl req --raw logo.png >logo.png\n\n"
     "VALUE - is standard input, unmodified. Without --raw, binary responses are printed as "
     "base64. JSON output has any `headers` and `app_code` of the response. Put -- before a VALUE "
     "that begins "
     "with -. A streamed response is printed as it arrives, one line per piece, or with --raw only "
     "its bytes; JSON output has {index,type,value} for each, then {end:true,..}. An incomplete "
     "stream exits with 1. With -f: one line per session, then "
     "{end:true,..}; exit 3: nothing matched; 4: some sessions have no outcome.\n",
     cmd_req_options, cmd_req_run},
    {"reply", NULL, "PATH VALUE | PATH --echo | PATH --command CMD", 1, 2, SUBCOMMAND_STREAM,
     "serve a path: respond to requests from the whole cluster",
     "  weftctl reply greet 'hello to you'\n"
     "  weftctl reply echo --echo\n"
     "  weftctl reply shout --command 'tr a-z A-Z'\n"
     "  weftctl reply time --command date --count 1\n"
     "  weftctl reply resize --command ./resize.sh --concurrency 4\n"
     "  weftctl reply resize --command ./resize-2.sh --share 10% --version 2.0\n"
     "  weftctl reply orders 'no tea left' --error REJECTED --app-code OUT_OF_STOCK\n"
     "  weftctl reply chat --direct hello\n\n"
     "A command receives the request on standard input, and WEFT_PATH, WEFT_SENDER, WEFT_TYPE, "
     "WEFT_AFFINITY and WEFT_HEADERS (JSON pairs) in its environment. Commands run concurrently; "
     "--jobs and --queue apply to the requests that --concurrency admits. "
     "If a command does not exit with 0, the response is "
     "HANDLER_ERROR. The last newline of its output is removed, except with --type binary. At its "
     "request's deadline a command receives SIGTERM, then SIGKILL. On SIGINT or SIGTERM, weftctl "
     "stops accepting requests and exits once those in flight are complete; a second signal stops "
     "it immediately.\n",
     cmd_handler_reply_options, cmd_handler_reply},
    {"topic", "ls", "[SELECTOR]", 0, 1, SUBCOMMAND_LISTING, "list topics",
     "  weftctl topic ls\n"
     "  weftctl topic ls 'prices/**' -o wide\n"
     "  weftctl topic ls 'prices/+' -o json | jq -r '.topics[].path'\n\n"
     "SEQUENCER is the node that orders the topic's updates. In a selector, `+` matches one "
     "segment, and a final `**` matches the path and everything below it. TTL (`ttl_ms` in JSON) "
     "is the time until a topic expires. Exit 3: no topic matches.\n",
     topics_options, cmd_topic_ls},
    {"topic", "get", "PATH", 1, 1, SUBCOMMAND_LISTING, "print a topic's value",
     "  weftctl topic get prices/tea\n"
     "  weftctl topic get prices/tea -o json | jq -r .version\n"
     "  weftctl topic get logo --raw >logo.png\n\n"
     "Without --raw, a binary value is printed as base64. Exit 3: no such topic.\n",
     NULL, cmd_topic_get},
    {"topic", "set", "PATH VALUE", 2, 2, SUBCOMMAND_ACTION,
     "set a topic, creating it if it does not exist",
     "  weftctl topic set prices/tea 4.20 --type double\n"
     "  weftctl topic set config - --type json <config.json\n"
     "  weftctl topic set leader me --if-absent --ttl 30s\n"
     "  weftctl topic set leader you --if-version 3-6731a0c19e02b7d4-17\n\n"
     "VALUE - is standard input, unmodified. Put -- before a VALUE that begins with -. A topic "
     "keeps the type of its first value. Each set replaces the TTL.\n",
     topic_set_options, cmd_topic_set},
    {"topic", "append", "PATH VALUE", 2, 2, SUBCOMMAND_ACTION, "append to a topic's value",
     "  weftctl topic append answers/7 ' and so on'\n"
     "  weftctl topic append log - <lines\n\n"
     "Creates a missing topic. Subscribers receive only the appended part. VALUE - is standard "
     "input, unmodified. Put -- before a VALUE that begins with -.\n",
     topic_append_options, cmd_topic_append},
    {"topic", "rm", "SELECTOR", 1, 1, SUBCOMMAND_ACTION, "remove topics",
     "  weftctl topic rm prices/tea\n"
     "  weftctl topic rm 'prices/**' --dry-run\n"
     "  weftctl topic rm 'prices/**' --yes\n\n"
     "On a terminal, a wildcard selector shows how many would be removed, and asks for "
     "confirmation. Exit 3: no topic matches.\n",
     topic_rm_options, cmd_topic_rm},
    {"topic", "sub", "SELECTOR..", 1, CTL_WORDS_MAX, SUBCOMMAND_STREAM,
     "print each topic's value, then each change",
     "  weftctl topic sub 'prices/**'\n"
     "  weftctl topic sub news status -o jsonl --for 60s\n"
     "  weftctl topic sub 'chat/**' --last 20\n"
     "  weftctl topic sub 'jobs/+' --group workers --delivery 1 --name w1 --expiry 1h\n\n"
     "Prints each topic's value (`snapshot` in JSON), then each event: value, removed, or "
     "unsubscribed with a reason. `resync` in JSON: values before this one may be missing. With "
     "--last, history entries are recovered after a reconnection or failover. The event `missed` "
     "reports how many were no longer retained.\n",
     topic_sub_options, cmd_subscribe_topics},
    {"topic", "subscribers", "PATH", 1, 1, SUBCOMMAND_LISTING, "list who would receive a message",
     "  weftctl topic subscribers plant/pump-7/command\n"
     "  weftctl topic subscribers plant/pump-7/command --client pump-7\n\n"
     "Verdicts: receives, shared, offline, unacknowledged, slow, inbox_full, not_permitted, and "
     "with --client or --address also no_match. Needs view_session. Exit 3: nothing matched.\n",
     cmd_trace_subscribers_options, cmd_trace_subscribers},
    {"topic", "top", "[SELECTOR]", 0, 1, SUBCOMMAND_LISTING, "find the busiest topics and clients",
     "  weftctl topic top\n"
     "  weftctl topic top 'plant/#' --sample 10s --limit 20\n\n"
     "Counts what clients publish on all nodes, including refused messages. Needs view_session.\n",
     cmd_trace_top_options, cmd_trace_top},
    {"topic", "publish", "PATH VALUE", 2, 2, SUBCOMMAND_ACTION, "publish a message",
     "  weftctl topic publish chat/7 hello\n"
     "  weftctl topic publish orders/new - --type json <order.json\n\n"
     "Delivery is ordered and at most once. With a retention rule (`topic keep`), subscribers that "
     "use --last also receive earlier messages. VALUE - is standard input, unmodified. Put -- "
     "before a VALUE that begins with -.\n",
     topic_publish_options, cmd_history_publish},
    {"topic", "emit", "PATH [VALUE]", 1, 2, SUBCOMMAND_ACTION,
     "emit a message to the current subscribers",
     "  weftctl topic emit sensors/7 21.5 --type double --retain\n"
     "  weftctl topic emit jobs/resize - --delivery 1 -H trace=a7 <job\n\n"
     "It travels only to nodes with subscribers (`topic sub --emitted`). VALUE - is standard "
     "input, unmodified. Exit 4: a subscriber's inbox was full.\n",
     topic_emit_options, cmd_emit_run},
    {"topic", "erase", "PATH VERSION", 2, 2, SUBCOMMAND_ACTION, "erase a history entry",
     "  weftctl topic erase chat/7 3-6731a0c19e02b7d4-17\n\n"
     "`topic history -o wide` shows the versions. Erasure is final. Exit 3: the message is erased "
     "or not retained.\n",
     topic_erase_options, cmd_history_amend},
    {"topic", "replace", "PATH VERSION VALUE", 3, 3, SUBCOMMAND_ACTION,
     "replace the value of a history entry",
     "  weftctl topic replace chat/7 3-6731a0c19e02b7d4-17 'hello, world'\n\n"
     "The message keeps its version, number, time and author. VALUE - is standard input, "
     "unmodified. Exit 3: the message is erased or not retained.\n",
     topic_replace_options, cmd_history_amend},
    {"topic", "keep", "SELECTOR", 1, 1, SUBCOMMAND_ACTION, "set a message retention rule",
     "  weftctl topic keep 'chat/**' --last 1000 --age 1d --authors\n"
     "  weftctl topic keep 'chat/test/**' --last 0\n\n"
     "If several rules match a path, the one with the longest selector applies.\n",
     topic_keep_options, cmd_history_keep},
    {"topic", "unkeep", "SELECTOR", 1, 1, SUBCOMMAND_ACTION, "remove a retention rule",
     "  weftctl topic unkeep 'chat/**'\n", NULL, cmd_history_unkeep},
    {"topic", "rules", NULL, 0, 0, SUBCOMMAND_LISTING, "list the retention rules",
     "  weftctl topic rules\n", NULL, cmd_history_rules},
    {"topic", "history", "PATH", 1, 1, SUBCOMMAND_LISTING, "print the message history of a path",
     "  weftctl topic history chat/7\n"
     "  weftctl topic history chat/7 --limit 20 --before 3-6731a0c19e02b7d4-17\n"
     "  weftctl topic history chat/7 -o jsonl >chat\n\n"
     "The newest comes last. Erased messages are omitted; AMENDED is when a value was last "
     "replaced. Exit 3: no messages.\n",
     topic_history_options, cmd_history_list},
    {"topic", "export", "[SELECTOR]", 0, 1, SUBCOMMAND_ACTION,
     "export topics and retention rules as JSON lines",
     "  weftctl topic export >topics\n"
     "  weftctl topic export 'prices/**' | weftctl -s other-node topic import -\n\n"
     "Copies values and rules to another cluster. It skips message histories, grants, the "
     "shared configuration, and topics that are removed with the session that created them. For a "
     "backup, use `weftd --backup`. Exit 3: no topic matches.\n",
     NULL, cmd_backup_export},
    {"topic", "import", "FILE", 1, 1, SUBCOMMAND_ACTION,
     "import the topics and rules from `topic export`",
     "  weftctl topic import topics\n"
     "  weftctl topic import topics --if-absent\n\n"
     "FILE - is standard input. Other topics are unchanged. Exit 4: some lines were rejected, with "
     "the reasons on stderr; the others are set. Exit 3: the file has none.\n",
     topic_import_options, cmd_backup_import},
    {"room", "ls", "[SELECTOR]", 0, 1, SUBCOMMAND_LISTING, "list occupied rooms",
     "  weftctl room ls\n"
     "  weftctl room ls 'chat/**'\n\n"
     "Sorted by number of users, largest first. Exit 3: no rooms.\n",
     room_ls_options, cmd_room_ls},
    {"room", "users", "ROOM", 1, 1, SUBCOMMAND_LISTING, "list the users in a room",
     "  weftctl room users chat/7\n\n"
     "A user with several sessions counts once. Exit 3: the room is empty.\n",
     NULL, cmd_room_users},
    {"room", "count", "ROOM", 1, 1, SUBCOMMAND_LISTING, "count the users in a room",
     "  weftctl room count chat/7\n", NULL, cmd_room_count},
    {"room", "watch", "ROOM", 1, 1, SUBCOMMAND_STREAM, "show users entering and leaving a room",
     "  weftctl room watch chat/7\n"
     "  weftctl room watch online --settle 15s -o jsonl\n\n"
     "Prints `list` for each current user, then the events entered, updated and left.\n",
     room_watch_options, cmd_room_watch},
    {"room", "enter", "ROOM [DATA]", 1, 2, SUBCOMMAND_STREAM, "join a room until interrupted",
     "  weftctl room enter chat/7 '{\"mood\": \"busy\"}'\n"
     "  tail -f moods | weftctl room enter chat/7 -\n\n"
     "DATA is visible to others: JSON, or any text. DATA - reads it from standard input, one "
     "update per line.\n",
     NULL, cmd_room_enter},
    {"events", NULL, NULL, 0, 0, SUBCOMMAND_STREAM, "show session, member and log events",
     "  weftctl events\n"
     "  weftctl events --kind session -f \"tier is 'gold'\" --keys tier,desk\n"
     "  weftctl events --kind member -o jsonl --for 60s\n"
     "  weftctl events --past            what happened on all nodes, and who did it\n\n"
     "Starts with `opened` for each matching session in the cluster and `joined` for each live "
     "member. Session events: opened, updated, disconnected, reconnected, closed, entered and left "
     "(the filter), unreachable, reachable, gone (its node was lost). `resync` in JSON: events "
     "before this one may be missing. Member events, as seen by the connected node: joined, "
     "suspected, refuted, failed, left, replaced. `log` events are the nodes' log lines: who "
     "closed sessions or changed roles, full queues, failed logins, new settings, and more. --kind "
     "log starts with up to 256 recent lines per node; --past shows them and exits.\n",
     events_options, cmd_events_run},
    {"trace", NULL, NULL, 0, 0, SUBCOMMAND_STREAM,
     "follow what happens to clients, messages and requests",
     "  weftctl trace --client pump-7\n"
     "  weftctl trace --topic 'plant/#' -o jsonl --for 60s\n"
     "  weftctl trace --past --address 10.1.4.17\n"
     "  weftctl trace --past --failed --path 'orders/#'\n"
     "  weftctl trace --slow 500ms\n\n"
     "Shows connects, subscriptions, publishes, deliveries, acknowledgements, refusals and drops "
     "on all nodes. A request ends with response or call_failed, which show its worker, and how "
     "long it waited, travelled and ran. "
     "Needs the permission trace, and read_topic for payloads; --past needs "
     "view_session.\n",
     cmd_trace_options, cmd_trace_run},
    {"grant", "set", "NAME KEY=VALUE,..", 1, CTL_WORDS_MAX, SUBCOMMAND_ACTION,
     "replace all grants of a principal",
     "  weftctl grant set ada channel=7,9 project=apollo\n"
     "  weftctl grant set ada channel=                 revoke all of ada's grants\n\n"
     "Grants are the values of *{grant.KEY} in permissions, and apply to open sessions. The record "
     "with the highest revision wins. Needs modify_grants, and without --revision also "
     "view_session.\n",
     grant_set_options, cmd_auth_grant_set},
    {"grant", "ls", "[NAME]", 0, 1, SUBCOMMAND_LISTING,
     "list the grants of all principals, or of one",
     "  weftctl grant ls\n"
     "  weftctl grant ls ada -o json | jq '.records[0].grants.channel'\n\n"
     "Exit 3: NAME has no record.\n",
     grant_ls_options, cmd_auth_grant_ls},
    {"auth", "can-i", "PERMISSION [PATH]", 1, 2, SUBCOMMAND_ACTION,
     "show whether a session has a permission, and why",
     "  weftctl auth can-i update prices/tea\n"
     "  weftctl auth can-i read teams/acme/ch/9 --session 6731a0c19e02b7d4-99c2f3a1b2c3d4e5\n"
     "  weftctl auth can-i read teams/acme/ch/9 --as ada --role member --claim team=acme\n\n"
     "Without options, it asks about your own login. Explanations, and questions about others, "
     "need view_session and view_mesh. Exit 0: yes; 1: no, or an error; 3: no such session.\n",
     can_i_options, cmd_auth_can_i},
    {"config", "pull", NULL, 0, 0, SUBCOMMAND_LISTING,
     "show the shared configuration: roles, users, client keys",
     "  weftctl config pull >f && vi f && weftctl config push f\n"
     "  weftctl config pull -o json | jq -r '.versions[0]'\n\n"
     "Passwords are shown as =. If two pushes conflict, lines that differ begin with !VERSION, and "
     "only what both grant applies: keep the correct ones, remove the mark, then push.\n",
     NULL, cmd_config_pull},
    {"config", "push", "FILE", 1, 1, SUBCOMMAND_ACTION, "apply a configuration on all nodes",
     "  weftctl config push f -m 'stolen laptop'\n"
     "  weftctl config push --force mesh.conf          for files in git\n\n"
     "FILE - is standard input. Its line `# version V`, from `config pull`, identifies the version "
     "that it replaces: if another push came first, nothing changes. Exit 1: rejected, or outcome "
     "unknown; 4: applied, but not on all nodes, or in conflict with another push.\n",
     config_push_options, cmd_config_push},
    {"config", "set", "LINE | -", 1, CTL_WORDS_MAX, SUBCOMMAND_ACTION,
     "replace or add one line of the shared configuration",
     "  weftctl config set 'user ada = desk,eu'        other roles, the same password\n"
     "  weftctl config set 'user ada'                  revoke the login\n"
     "  (printf 'user '; weftctl passwd ada --role desk) | weftctl config set -\n"
     "  weftctl config set '#+ jwt k1 MCowBQYDK2Vw..'  a public key that verifies tokens\n"
     "  weftctl config set '#+ keep chat/** last=100'  as `topic keep` does\n\n"
     "The second one also closes ada's open sessions. Exit codes are those of `config push`.\n",
     config_set_options, cmd_config_set},
    {"config", "log", NULL, 0, 0, SUBCOMMAND_LISTING,
     "show who changed the shared configuration, and what",
     "  weftctl config log\n"
     "  weftctl config log -o json | jq '.changes[0]'\n\n"
     "The newest comes first. In CHANGE, - marks what was removed and + what was added.\n",
     NULL, cmd_config_log},
    {"config", "revert", "VERSION", 1, 1, SUBCOMMAND_ACTION,
     "revert one push of the shared configuration",
     "  weftctl config log\n"
     "  weftctl config revert 17-9c41aa02 -m 'too early'\n\n"
     "Later pushes are kept. Exit 1: a line has changed since, or the push removed a key or "
     "replaced a password: the log does not store them. Other exit codes are those of `config "
     "push`.\n",
     config_set_options, cmd_config_revert},
    {"config", "import", NULL, 0, 0, SUBCOMMAND_ACTION,
     "create the shared configuration from a node's local files",
     "  weftctl config import --dry-run\n"
     "  weftctl -s eu-a config import --users eu-a/users --clients eu-a/clients\n\n"
     "Takes the connected node's `permissions`, and reads its users and its clients' keys on this "
     "machine. Shows what would be added, and asks for confirmation on a terminal. Names already "
     "in the shared configuration are left unchanged.\n",
     config_import_options, cmd_config_import},
    {"filter", "check", "FILTER", 1, 1, SUBCOMMAND_ACTION,
     "print a filter's canonical form, or its errors",
     "  weftctl filter check \"tier IN ['gold','staff'] AND NOT hasRoles 'operator'\"\n\n"
     "Warns on standard error of likely mistakes, such as an unknown $ key. No node is "
     "contacted.\n",
     NULL, cmd_filter_check},
    {"filter", "match", "FILTER", 1, 1, SUBCOMMAND_ACTION,
     "print the sessions in a file that match a filter",
     "  weftctl session ls --keys '*F,*U' --limit 1000 -o jsonl >sessions\n"
     "  weftctl filter match \"tier is 'gold'\" --sessions sessions\n\n"
     "A line of the file is an object of properties with $SessionId, or a line of `session ls -o "
     "jsonl`. Prints the ids, one per line. No node is contacted. Exit 3: none matches.\n",
     match_options, cmd_filter_match},
    {"init", NULL, "DIR", 1, 1, SUBCOMMAND_ACTION,
     "write the configuration and secrets of a secure cluster",
     "  weftctl init prod --hosts 10.0.0.11,10.0.0.12,10.0.0.13 --dns-name live.example.org\n"
     "  weftctl init prod --helm weft --dns-name live.example.org\n\n"
     "DIR/node is the same for all nodes; with --helm, secrets.yaml and values.yaml replace it. "
     "DIR/admin has the password, the public keys and the certificate authority. DIR must be new "
     "or empty. No node is contacted.\n",
     init_options, cmd_init_run},
    {"migrate", "mosquitto", "FILE", 1, 1, SUBCOMMAND_ACTION, "convert a mosquitto configuration",
     "  weftctl migrate mosquitto /etc/mosquitto/mosquitto.conf --out node\n\n"
     "Writes weft.json, the users and the certificates, and lists what it could not translate. "
     "The result never permits more than the original. No node is contacted.\n",
     migrate_options, cmd_migrate_mosquitto},
    {"key", "new", "NAME", 1, 1, SUBCOMMAND_ACTION, "create a key pair for a node or a client",
     "  weftctl key new eu-a                     for a node: NAME is the node's name\n"
     "  weftctl key new ana --roles trader       for a client: NAME is its principal\n\n"
     "Writes NAME.key_secret, which only you can read, and NAME.key. Copy NAME.key into the "
     "directory curve.peers of all nodes (node key) or curve.clients (client key). Never "
     "overwrites a file. No node is contacted.\n",
     key_options, cmd_key_new},
    {"passwd", NULL, "NAME", 1, 1, SUBCOMMAND_ACTION, "print a line for a node's users file",
     "  weftctl passwd ada --role desk,eu >>users\n"
     "  kill -HUP $(pidof weftd)                     the node reloads its users\n\n"
     "The password is the first line of standard input; it is not echoed on a terminal.\n",
     passwd_options, cmd_key_passwd},
    {"apikey", NULL, "NAME", 1, 1, SUBCOMMAND_ACTION,
     "create an API key and print its line for the users file",
     "  weftctl apikey shop --role shop >>users\n"
     "  (printf 'user '; weftctl apikey shop --role shop) | weftctl config set -\n"
     "  curl -H \"Authorization: Bearer KEY\" ..       calls a node's HTTP API with it\n\n"
     "The key is printed only once, on stderr.\n",
     passwd_options, cmd_key_apikey},
};

const struct subcommand *subcommands_list(size_t *count)
{
    *count = sizeof subcommands / sizeof subcommands[0];
    return subcommands;
}

const struct subcommand *subcommands_find(char **words, size_t count, size_t *used)
{
    for (size_t i = 0; count > 0 && i < sizeof subcommands / sizeof subcommands[0]; i++) {
        const struct subcommand *subcommand = &subcommands[i];
        *used = subcommand->name == NULL ? 1 : 2;
        if (count >= *used && strcmp(words[0], subcommand->noun) == 0 &&
            (subcommand->name == NULL || strcmp(words[1], subcommand->name) == 0))
            return subcommand;
    }
    return NULL;
}

bool subcommands_is_noun(const char *word)
{
    for (size_t i = 0; i < sizeof subcommands / sizeof subcommands[0]; i++)
        if (strcmp(word, subcommands[i].noun) == 0)
            return true;
    return false;
}
