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
 *  !: required; ?: must be understood. */
export const TABLES = {
    client_hello: `\
version_min! uint8
version_max! uint8
mesh text 128
client_type text 128
environment text 1024
principal text 256
credentials bytes 16384
reconnect_ms uint32
session id
token bytes 32
received_seq uint
takes_packs bool
can_move bool
epoch uint32
returns_at_once bool
takes_pieces bool
takes_deltas bool
name? text 256
is_fresh bool
expiry_s? uint32
will? groups 8192
will_value bytes 32768
will_delay_s uint32
window uint16
closes_at_limit bool
previous id
28 takes_addresses bool
34 keepalive_s uint16
takes_rechecks bool
40 takes_large bool
mqtt_version uint8
resends_calls bool
takes_mergeable bool
takes_progress bool
takes_any_node bool
nodes text 2048
ping_interval_s uint16
takes_paths bool`,
    client_welcome: `\
version! uint8
session! id
token bytes 32
node! text 128
mesh text 128
instance uint
reconnect_ms uint32
message_bytes_max uint32
recovered bool
received_seq uint
resumed_seq uint
takes_packs bool
epoch uint32
dropped bytes 16
takes_deltas bool
takes_emit bool
is_resumed bool
expiry_s uint32
principal text 256
acknowledges bool
sends_progress bool
takes_paths bool`,
    client_refused: `\
code! uint16
text text 1024
retry_after_ms uint32
reason uint8`,
    property: `\
key! text 128
value text 4096
is_absent bool`,
    client_grant: `\
received_seq uint
messages_limit! uint32
bytes_limit! uint32`,
    client_pong: `\
next_bytes uint32`,
    client_goodbye: `\
reason! uint8
text text 1024
received_seq uint
detach bool
fire_will bool
expiry_s uint32
cause uint8
is_drained bool`,
    client_error: `\
code! uint16
text text 1024
line uint32
column uint32
retry_after_ms uint32`,
    client_move: `\
nodes text 2048
is_optional bool`,
    request: `\
path! text 1024
type! uint8
timeout_ms uint 300000
is_idempotent bool
sender id
7 to? id
filter? text 16384
properties groups 32768
13 affinity? text 256
affinity_used text 256
headers groups16
parent uint
may_hand_back bool
21 window uint 4194304
gap_ms uint 300000
total_ms uint32`,
    response: `\
outcome! uint16
type uint8
message text 1024
5 sent uint32
answered uint32
nodes_asked uint32
nodes_answered uint32
10 headers groups16
12 silent_nodes text 4096
stranded_nodes text 4096
stranded_sessions uint32
run_us uint32
wait_us uint32
is_stream bool
offset uint
app_code text 64
is_overloaded bool`,
    cancel: `\
is_recall bool`,
    stream_data: `\
type! uint8
offset uint
headers groups16`,
    stream_ack: `\
consumed uint`,
    registration: `\
kind! uint8
path! text 1024
keys text 512
is_shared bool
type uint8
concurrency uint16
is_sticky bool
hands_back bool
occupied uint16
is_update bool
has_share bool
share uint 10000
version text 64`,
    spread: `\
3 sent uint32
5 nodes_asked uint32
nodes_answered uint32`,
    part: `\
session! id
outcome! uint16
type uint8
message text 1024
6 name text 256
headers groups16
principal text 256
app_code text 64`,
    subscription: `\
selector! text 1024
wants_end bool
last uint32
late bool
amendments bool
emitted? bool
delivery uint8
group text 1024
skip_own bool
replay uint8
tag uint
restores bool
only_end? bool
keeps_pushed bool`,
    topic_update: `\
path! text 1024
type! uint8
term! uint
instance! uint
n! uint
is_snapshot bool
is_resync bool
number uint
at_ms uint
principal text 256
session id
from uint32
grows bool
is_late bool
amends_term uint
amends_instance uint
amends_n uint
is_erased bool
base_term uint
base_instance uint
base_n uint
is_emitted bool`,
    unsubscribed: `\
path text 1024
selector text 1024
reason! uint8
term uint
instance uint
n uint`,
    topic_set: `\
path! text 1024
type! uint8
policy uint8
mode uint8
constraint uint8
term uint
instance uint
n uint
expected_bytes uint32
remove_with_session bool
16 producer id
seq uint
after uint
settled uint
age_ms? uint
key? text8
ttl_ms? uint
amends? bool
is_erased bool
is_emitted bool
delivery uint8
headers groups 3072
30 notify bool
author? text 256
published_ms uint`,
    topic_remove: `\
selector text 1024`,
    topic_result: `\
code! uint16
text text 1024
term uint
instance uint
n uint
count uint32
10 number uint
is_final bool`,
    topic_fetch: `\
selector! text 1024
limit uint32
after text 1024
without_values bool
history? bool
term uint
instance uint
n uint
rules? bool
depth? uint16`,
    topic_rows: `\
code! uint16
text text 1024
total uint32`,
    topic_row: `\
path! text
type! uint
policy uint
term! uint
instance! uint
n! uint
value bytes
value_bytes uint
creator id
number uint
at_ms uint
principal text
session id
last uint
age_ms uint
authors bool
amended_ms uint
ttl_ms uint`,
    topic_missed: `\
path! text 1024
count uint
term uint
instance uint
n uint
number uint
is_unknown bool
is_selector bool`,
    topic_place: `\
path! text 1024
term! uint
instance! uint
n! uint
number uint`,
    topic_rule: `\
selector! text 1024
last uint32
age_ms uint
authors bool
is_removed bool`,
    missing_topic: `\
selector! text 1024
session! id
nodes text 512
coalesced uint32`,
    emit: `\
path! text 1024
type! uint8
headers groups16
delivery uint8
key uint
ttl_ms uint
retain bool
clears bool
is_first bool
12 with_sender bool
seq uint
after uint`,
    emit_header: `\
name text 32768
value bytes 32768`,
    emit_result: `\
dropped uint32`,
    emit_delivery: `\
path text 1024
type uint8
headers groups16
origin uint
seq uint
ttl_ms uint
is_retained bool
clears bool
12 principal text 256
is_event bool
16 position uint
delivery uint8
age_ms uint
is_replay bool
is_redelivery bool
is_stub bool
is_group bool
tag uint`,
    emit_ack: `\
position uint
more uint16
is_received bool
key uint
is_declined bool
unread_from uint`,
    reauthenticate: `\
principal text 256
credentials bytes 16384
is_renewal bool`,
    authenticate: `\
name! text 128
principal text 256
credentials bytes 4096
timeout_ms! uint 300000
session id`,
    decision: `\
code! uint8
lasts_ms uint
claims groups 65536
retry uint8`,
    command: `\
verb! uint8
session id
filter text 16384
text text 1024
keys text 16512
node text 128
limit uint32
timeout_ms uint 300000
includes_gone bool
12 add_roles groups 2304
remove_roles groups 2304
is_conflated bool
dry_run? bool
expect_max? uint32
sort text 128
19 selector text 1024
21 principal text 256
age_ms uint
versions bytes 64
room text 1024
permission text 128
is_hypothetical bool
is_paged? bool
after id
40 action uint8
fire_will bool
48 backup uint
backup_step uint8
52 name text 256
address text8
trace uint
with_details bool
reason? text 128
request? uint
trace_id? text 32
only_failed? bool
61 took_us? uint`,
    result: `\
code! uint16
text text 1024
session id
node text 128
matched uint32
applied uint32
failed uint32
total uint32
nodes_asked uint32
nodes_answered uint32
is_complete bool
took_us uint
14 state uint8
removed uint32
id bytes 16
versions bytes 64
ended uint32
presumed_crashed text 4096
23 silent_nodes text 4096
is_gone bool`,
    node_answer: `\
node! text 128
instance uint
code! uint16
text text 1024
matched uint32
applied uint32
failed uint32
total uint32
took_us uint
rows groups 1048576
removed uint32
has_changed_replicas bool`,
    role: `\
name! text 64`,
    session_row: `\
id! id
state! uint
node text
properties groups
is_conflated bool
queue_messages uint
queue_bytes uint
conflated_total uint
lag_ms uint
epoch uint
copies uint
selectors groups
selectors_total uint
rooms groups
peak_calls uint
peak_bytes uint
inbox_messages uint
inbox_bytes uint
expiry_s uint
24 has_stats bool
calls uint
received uint
sent uint
dropped uint
in_flight uint
active_ms uint
disconnect_reason text
oldest_ms uint
keepalive_s uint
will_path text
will_value bytes
will_type uint
will_delivery uint
will_retain bool
will_delay_s uint
grants groups
grants_total uint
inbox_messages_max uint
inbox_bytes_max uint
is_dormant bool`,
    member_row: `\
name! text
zone text
version text
address text
instance uint
incarnation uint
state! uint
sessions uint
lag_us uint
rtt_us uint
is_self bool
is_link_failed bool`,
    handler_row: `\
kind! uint
path! text
node text
session! id
state uint
in_flight uint
requests uint
errors uint
mean_us uint
p99_us uint
last_error text
concurrency uint
reserved uint
refused uint
subject uint
waiting uint
queued uint
is_silent bool
has_share bool
share uint
version text
principal text
address text`,
    status_row: `\
is_ready bool
members uint
sessions uint
handlers uint
sessions_here uint
members_hash uint
directory_hash uint
topics_hash uint
behind uint
topics uint
topics_full uint
rights_hash uint
copies_due uint
shared_versions bytes
shared_is_refused bool
wall_ms uint
everyone text
named_due uint
min_members uint
24 hints uint
syncs_always bool
overdue uint
expected text
links_failed uint
reports_conditions bool
conditions groups
33 uneven text
uneven_remedy text`,
    condition_row: `\
name! text
summary text
detail text
remedy text
is_critical bool
is_pending bool`,
    counter_row: `\
name! text
value uint`,
    log_line_row: `\
number! uint
at_ms uint
level uint
event! text
fields text`,
    trace_row: `\
event! text
at_ms uint
session id
principal text
name text
address text
transport text
path text
reason text
detail text
group text
delivery uint
position uint
count uint
bytes uint
type uint
payload bytes
cause uint
request uint
traceparent text
worker id
worker_principal text
worker_name text
worker_node text
took_us uint
waited_us uint
travelled_us uint
ran_us uint
is_timed bool
ahead uint
retries uint`,
    listen: `\
what! uint8
filter text 16384
keys text 16512
9 room text 1024`,
    event: `\
what! uint8
event! uint8
node text 128
zone text 128
instance uint
sequence uint
session id
state uint8
reason uint8
is_resync bool
14 is_last bool
16 room text 1024
users uint32
grace_ms uint32`,
    room_user: `\
principal text 256
session id
sessions uint32
type uint8
data bytes 512`,
    room_row: `\
room! text
users uint`,
    grant_record: `\
principal text 1048576
revision uint
grants groups 1048576`,
    grant_list: `\
name text 1048576
values groups 1048576`,
    grant_value: `\
value text 1048576`,
    grant_query: `\
principal text 1048576
after text 1048576`,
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
