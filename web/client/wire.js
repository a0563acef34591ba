// wire.js - the tables in docs/reference/. Made by make_wire.mjs, not to be edited.

/** Kinds of messages: their numbers, and the tables of their fields. */
export const KINDS = {
    HELLO: [1, 'client_hello'],
    WELCOME: [2, 'client_welcome'],
    REFUSED: [3, 'client_refused'],
    GRANT: [6, 'client_grant'],
    PING: [4],
    PONG: [5, 'client_pong'],
    GOODBYE: [7, 'client_goodbye'],
    DONE: [8],
    ERROR: [9, 'client_error'],
    MOVE: [12, 'client_move'],
    REQUEST: [16, 'request'],
    RESPONSE: [17, 'response'],
    CANCEL: [18, 'cancel'],
    STREAM_DATA: [92, 'stream_data'],
    STREAM_ACK: [93, 'stream_ack'],
    REGISTER: [19, 'registration'],
    UNREGISTER: [20, 'registration'],
    SPREAD: [26, 'spread'],
    PART: [27, 'part'],
    REQUESTS: [10, 'request'],
    RESPONSES: [11, 'response'],
    SUBSCRIBE: [64, 'subscription'],
    UNSUBSCRIBE: [65, 'subscription'],
    UPDATE: [66, 'topic_update'],
    UNSUBSCRIBED: [67, 'unsubscribed'],
    SNAPSHOTS_SENT: [73],
    DELTAS_OFF: [81],
    SET: [68, 'topic_set'],
    REMOVE: [69, 'topic_remove'],
    TOPIC: [71, 'topic_result'],
    FETCH: [70, 'topic_fetch'],
    TOPICS: [72, 'topic_rows'],
    MISSED: [74, 'topic_missed'],
    KEEP: [75, 'topic_rule'],
    MISSING_TOPIC: [31, 'missing_topic'],
    EMIT: [76, 'emit'],
    EMITTED: [77, 'emit_result'],
    DELIVER: [78, 'emit_delivery'],
    ACK: [79, 'emit_ack'],
    SUBSCRIPTIONS: [80],
    RENEW: [13],
    PERMISSIONS_CHANGED: [14],
    REAUTHENTICATE: [30, 'reauthenticate'],
    AUTHENTICATE: [28, 'authenticate'],
    DECISION: [29, 'decision'],
    COMMAND: [24, 'command'],
    RESULT: [25, 'result'],
    LISTEN: [21, 'listen'],
    UNLISTEN: [22, 'listen'],
    EVENT: [23, 'event'],
};

/** A field per line: [tag] name type[bits of its limit] [limit]. The tag defaults to the next one.
 *  !: required; ?: must be understood.
 *  u: integer; f: flag; i: id; t: text; b: bytes or groups. */
export const TABLES = {
    client_hello: `\
version_min! u8
version_max! u8
mesh t 128
client_type t 128
environment t 1024
principal t 256
credentials b 16384
reconnect_ms u32
session i
token b 32
received_seq u
takes_packs f
can_move f
epoch u32
returns_at_once f
takes_pieces f
takes_deltas f
name? t 256
is_fresh f
expiry_s? u32
will? b 8192
will_value b 32768
will_delay_s u32
window u16
closes_at_limit f
previous i
28 takes_addresses f
34 keepalive_s u16
takes_rechecks f
40 takes_large f
mqtt_version u8
resends_calls f
takes_mergeable f
takes_progress f
takes_any_node f
nodes t 2048
ping_interval_s u16
takes_paths f`,
    client_welcome: `\
version! u8
session! i
token b 32
node! t 128
mesh t 128
instance u
reconnect_ms u32
message_bytes_max u32
recovered f
received_seq u
resumed_seq u
takes_packs f
epoch u32
dropped b 16
takes_deltas f
takes_emit f
is_resumed f
expiry_s u32
principal t 256
acknowledges f
sends_progress f
takes_paths f`,
    client_refused: `\
code! u16
text t 1024
retry_after_ms u32
reason u8`,
    property: `\
key! t 128
value t 4096
is_absent f`,
    client_grant: `\
received_seq u
messages_limit! u32
bytes_limit! u32`,
    client_pong: `\
next_bytes u32`,
    client_goodbye: `\
reason! u8
text t 1024
received_seq u
detach f
fire_will f
expiry_s u32
cause u8
is_drained f`,
    client_error: `\
code! u16
text t 1024
line u32
column u32
retry_after_ms u32`,
    client_move: `\
nodes t 2048
is_optional f`,
    request: `\
path! t 1024
type! u8
timeout_ms u 300000
is_idempotent f
sender i
7 to? i
filter? t 16384
properties b 32768
13 affinity? t 256
affinity_used t 256
headers b16
parent u
may_hand_back f
21 window u 4194304
gap_ms u 300000
total_ms u32`,
    response: `\
outcome! u16
type u8
message t 1024
5 sent u32
answered u32
nodes_asked u32
nodes_answered u32
10 headers b16
12 silent_nodes t 4096
stranded_nodes t 4096
stranded_sessions u32
run_us u32
wait_us u32
is_stream f
offset u
app_code t 64
is_overloaded f`,
    cancel: `\
is_recall f`,
    stream_data: `\
type! u8
offset u
headers b16`,
    stream_ack: `\
consumed u`,
    registration: `\
kind! u8
path! t 1024
keys t 512
is_shared f
type u8
concurrency u16
is_sticky f
hands_back f
occupied u16
is_update f
has_share f
share u 10000
version t 64`,
    spread: `\
3 sent u32
5 nodes_asked u32
nodes_answered u32`,
    part: `\
session! i
outcome! u16
type u8
message t 1024
6 name t 256
headers b16
principal t 256
app_code t 64`,
    subscription: `\
selector! t 1024
wants_end f
last u32
late f
amendments f
emitted? f
delivery u8
group t 1024
skip_own f
replay u8
tag u
restores f
only_end? f
keeps_pushed f`,
    topic_update: `\
path! t 1024
type! u8
term! u
instance! u
n! u
is_snapshot f
is_resync f
number u
at_ms u
principal t 256
session i
from u32
grows f
is_late f
amends_term u
amends_instance u
amends_n u
is_erased f
base_term u
base_instance u
base_n u
is_emitted f`,
    unsubscribed: `\
path t 1024
selector t 1024
reason! u8
term u
instance u
n u`,
    topic_set: `\
path! t 1024
type! u8
policy u8
mode u8
constraint u8
term u
instance u
n u
expected_bytes u32
remove_with_session f
16 producer i
seq u
after u
settled u
age_ms? u
key? t8
ttl_ms? u
amends? f
is_erased f
is_emitted f
delivery u8
headers b 3072
30 notify f
author? t 256
published_ms u`,
    topic_remove: `\
selector t 1024`,
    topic_result: `\
code! u16
text t 1024
term u
instance u
n u
count u32
10 number u
is_final f`,
    topic_fetch: `\
selector! t 1024
limit u32
after t 1024
without_values f
history? f
term u
instance u
n u
rules? f
depth? u16`,
    topic_rows: `\
code! u16
text t 1024
total u32`,
    topic_row: `\
path! t
type! u
policy u
term! u
instance! u
n! u
value b
value_bytes u
creator i
number u
at_ms u
principal t
session i
last u
age_ms u
authors f
amended_ms u
ttl_ms u`,
    topic_missed: `\
path! t 1024
count u
term u
instance u
n u
number u
is_unknown f
is_selector f`,
    topic_place: `\
path! t 1024
term! u
instance! u
n! u
number u`,
    topic_rule: `\
selector! t 1024
last u32
age_ms u
authors f
is_removed f`,
    missing_topic: `\
selector! t 1024
session! i
nodes t 512
coalesced u32`,
    emit: `\
path! t 1024
type! u8
headers b16
delivery u8
key u
ttl_ms u
retain f
clears f
is_first f
12 with_sender f
seq u
after u`,
    emit_header: `\
name t 32768
value b 32768`,
    emit_result: `\
dropped u32`,
    emit_delivery: `\
path t 1024
type u8
headers b16
origin u
seq u
ttl_ms u
is_retained f
clears f
12 principal t 256
is_event f
16 position u
delivery u8
age_ms u
is_replay f
is_redelivery f
is_stub f
is_group f
tag u`,
    emit_ack: `\
position u
more u16
is_received f
key u
is_declined f
unread_from u`,
    reauthenticate: `\
principal t 256
credentials b 16384
is_renewal f`,
    authenticate: `\
name! t 128
principal t 256
credentials b 4096
timeout_ms! u 300000
session i`,
    decision: `\
code! u8
lasts_ms u
claims b 65536
retry u8`,
    command: `\
verb! u8
session i
filter t 16384
text t 1024
keys t 16512
node t 128
limit u32
timeout_ms u 300000
includes_gone f
12 add_roles b 2304
remove_roles b 2304
is_conflated f
dry_run? f
expect_max? u32
sort t 128
19 selector t 1024
21 principal t 256
age_ms u
versions b 64
room t 1024
permission t 128
is_hypothetical f
is_paged? f
after i
40 action u8
fire_will f
48 backup u
backup_step u8
52 name t 256
address t8
trace u
with_details f
reason? t 128
request? u
trace_id? t 32
only_failed? f
61 took_us? u`,
    result: `\
code! u16
text t 1024
session i
node t 128
matched u32
applied u32
failed u32
total u32
nodes_asked u32
nodes_answered u32
is_complete f
took_us u
14 state u8
removed u32
id b 16
versions b 64
ended u32
presumed_crashed t 4096
23 silent_nodes t 4096
is_gone f`,
    node_answer: `\
node! t 128
instance u
code! u16
text t 1024
matched u32
applied u32
failed u32
total u32
took_us u
rows b 1048576
removed u32
has_changed_replicas f`,
    role: `\
name! t 64`,
    session_row: `\
id! i
state! u
node t
properties b
is_conflated f
queue_messages u
queue_bytes u
conflated_total u
lag_ms u
epoch u
copies u
selectors b
selectors_total u
rooms b
peak_calls u
peak_bytes u
inbox_messages u
inbox_bytes u
expiry_s u
24 has_stats f
calls u
received u
sent u
dropped u
in_flight u
active_ms u
disconnect_reason t
oldest_ms u
keepalive_s u
will_path t
will_value b
will_type u
will_delivery u
will_retain f
will_delay_s u
grants b
grants_total u
inbox_messages_max u
inbox_bytes_max u
is_dormant f`,
    member_row: `\
name! t
zone t
version t
address t
instance u
incarnation u
state! u
sessions u
lag_us u
rtt_us u
is_self f
is_link_failed f`,
    handler_row: `\
kind! u
path! t
node t
session! i
state u
in_flight u
requests u
errors u
mean_us u
p99_us u
last_error t
concurrency u
reserved u
refused u
subject u
waiting u
queued u
is_silent f
has_share f
share u
version t
principal t
address t`,
    status_row: `\
is_ready f
members u
sessions u
handlers u
sessions_here u
members_hash u
directory_hash u
topics_hash u
behind u
topics u
topics_full u
rights_hash u
copies_due u
shared_versions b
shared_is_refused f
wall_ms u
everyone t
named_due u
min_members u
24 hints u
syncs_always f
overdue u
expected t
links_failed u
reports_conditions f
conditions b
33 uneven t
uneven_remedy t`,
    condition_row: `\
name! t
summary t
detail t
remedy t
is_critical f
is_pending f`,
    counter_row: `\
name! t
value u`,
    log_line_row: `\
number! u
at_ms u
level u
event! t
fields t`,
    trace_row: `\
event! t
at_ms u
session i
principal t
name t
address t
transport t
path t
reason t
detail t
group t
delivery u
position u
count u
bytes u
type u
payload b
cause u
request u
traceparent t
worker i
worker_principal t
worker_name t
worker_node t
took_us u
waited_us u
travelled_us u
ran_us u
is_timed f
ahead u
retries u`,
    listen: `\
what! u8
filter t 16384
keys t 16512
9 room t 1024`,
    event: `\
what! u8
event! u8
node t 128
zone t 128
instance u
sequence u
session i
state u8
reason u8
is_resync f
14 is_last f
16 room t 1024
users u32
grace_ms u32`,
    room_user: `\
principal t 256
session i
sessions u32
type u8
data b 512`,
    room_row: `\
room! t
users u`,
    grant_record: `\
principal t 1048576
revision u
grants b 1048576`,
    grant_list: `\
name t 1048576
values b 1048576`,
    grant_value: `\
value t 1048576`,
    grant_query: `\
principal t 1048576
after t 1048576`,
};

/** What a COMMAND does. */
export const VERBS = {
    CLOSE: 1,
    GET_PROPERTIES: 2,
    LIST_SESSIONS: 3,
    SET_PROPERTIES: 4,
    CHANGE_ROLES: 5,
    SET_CONFLATED: 6,
    SUBSCRIBE: 7,
    UNSUBSCRIBE: 8,
    DISCONNECT: 9,
    MEMBERS: 16,
    HANDLERS: 17,
    STATUS: 18,
    COUNTERS: 19,
    VERDICTS: 20,
    HANDLER_STATS: 21,
    SETTINGS: 22,
    LOG_LINES: 23,
    GET_SHARED: 24,
    PUSH_SHARED: 25,
    ROOM_USERS: 26,
    ROOMS: 27,
    EXPLAIN: 28,
    REBALANCE: 40,
    REMOVE_NODE: 41,
    BACKUP: 29,
    TRACE: 44,
    RECENT: 45,
    TOP: 46,
    SUBSCRIBERS: 47,
    SET_GRANTS: 32,
    GRANTS: 33,
};

/** Outcomes and errors. */
export const ERRORS = {
    0: 'OK',
    1: 'REJECTED',
    2: 'HANDLER_ERROR',
    3: 'NO_HANDLER',
    4: 'UNHANDLED',
    5: 'NO_SUCH_SESSION',
    6: 'DENIED',
    7: 'OVERLOADED',
    8: 'HANDLER_LOST',
    9: 'TIMEOUT',
    10: 'CANCELLED',
    11: 'OFFLINE',
    32: 'SESSION_CLOSED',
    33: 'ACCESS_DENIED',
    34: 'INVALID_ARGUMENT',
    35: 'INVALID_FILTER',
    36: 'INVALID_PATH',
    37: 'INVALID_MESSAGE',
    38: 'HANDLER_CONFLICT',
    39: 'TOPIC_EXISTS_MISMATCH',
    40: 'NO_SUCH_TOPIC',
    41: 'UNSATISFIED_CONSTRAINT',
    42: 'CLUSTER_ROUTING',
    43: 'CLUSTER_REPARTITION',
    44: 'OUTCOME_UNKNOWN',
    45: 'NOT_READY',
    46: 'VERSION_MISMATCH',
    47: 'NAME_IN_USE',
    48: 'LIMIT_REACHED',
    49: 'INTERNAL',
    50: 'WRONG_MESH',
    96: 'MOVED',
    97: 'LEAVING',
};

/** Why a session was closed. */
export const REASONS = {
    1: 'closed_by_client',
    2: 'closed_by_controller',
    3: 'connection_lost',
    4: 'queue_limit_reached',
    5: 'message_too_large',
    6: 'invalid_message',
    7: 'access_denied',
    8: 'expired',
    9: 'internal_error',
    10: 'node_stopping',
    11: 'moved',
    12: 'replaced',
};
