/* A link is full when FULL_FRAMES frames, or FULL_BYTES, were posted and are not written yet. The
 * core then waits and conflates updates, until the thread sends MESSAGE_WRITABLE. A larger window
 * would only make a slow client's data older. */
#include "daemon/gateway/gateway_clients.h"

#include <sodium.h>
#include <stdlib.h>

#include "daemon/auth/address_limits.h"
#include "daemon/base/clock.h"
#include "daemon/zmq/router.h"

enum { FULL_FRAMES = 4, FULL_BYTES = 256 * 1024, FIRST_CAPACITY = 256 };
enum { UNCHARGED_BYTES_MAX = 8 * 1024 }; /* of a frame; a larger one has a payload, which counts */

/* ---- the table ---- */

static struct gateway_entry *entry_at(const struct gateway_clients *clients, uint32_t serial)
{
    return &clients->table[serial & (clients->capacity - 1)];
}

/* Returns NULL if the link has ended. */
static struct gateway_entry *find_entry(const struct gateway_clients *clients, uint32_t number)
{
    struct gateway_entry *entry = entry_at(clients, clients->first - number);
    return entry->link != NULL && entry->number == number ? entry : NULL;
}

/* Doubles the table when it is 3/4 full. Without memory, free entries take longer to find. */
static void grow_table(struct gateway_clients *clients)
{
    uint32_t capacity = 2 * clients->capacity;
    struct gateway_entry *table =
        clients->open < clients->capacity / 4 * 3 ? NULL : calloc(capacity, sizeof(*table));
    if (table == NULL)
        return;
    for (uint32_t i = 0; i < clients->capacity; i++) {
        const struct gateway_entry *entry = &clients->table[i];
        if (entry->link != NULL)
            table[(clients->first - entry->number) & (capacity - 1)] = *entry;
    }
    free(clients->table);
    clients->table = table;
    clients->capacity = capacity;
}

/* Issues the next number whose entry is free. Returns false if the table is full. */
static bool add_entry(struct gateway_clients *clients, struct core_link *link)
{
    grow_table(clients);
    if (clients->open == clients->capacity)
        return false;
    while (entry_at(clients, clients->serials)->link != NULL)
        clients->serials++;
    link->number = clients->first - clients->serials;
    *entry_at(clients, clients->serials) =
        (struct gateway_entry){.link = link, .number = link->number, .thread = link->thread};
    clients->serials++;
    clients->open++;
    return true;
}

/* ---- to the threads ---- */

static void send_message(struct gateway_clients *clients, unsigned thread,
                         struct thread_message *message, enum thread_message_kind kind)
{
    message->kind = kind;
    mailbox_add(&clients->out[thread], &message->mail);
}

void gateway_clients_disconnect(struct gateway_clients *clients, uint32_t number)
{
    struct gateway_entry *entry = find_entry(clients, number);
    if (entry == NULL || entry->is_disconnected)
        return;
    entry->is_disconnected = true;
    send_message(clients, entry->thread, &entry->link->opened_or_disconnect, MESSAGE_DISCONNECT);
}

static void drop_payload(struct gateway_clients *clients)
{
    if (clients->payload != NULL)
        link_frame_release_payload(clients->payload,
                                   LINK_PAYLOAD_REFERENCES - clients->payload_frames);
    clients->payload = NULL;
    clients->payload_frames = 0;
}

/* Returns the frame of that output. Without memory returns NULL, and the output is not written. */
static struct link_frame *new_frame(struct gateway_clients *clients, struct core_input *core,
                                    const struct mesh_output *output)
{
    struct link_frame *frame;
    if (output->content == 0 && output->bytes <= UNCHARGED_BYTES_MAX) {
        frame = link_frame_new(output->bytes);
        if (frame != NULL)
            mesh_write_output(core->mesh, frame->data);
        return frame;
    }
    bool is_new = clients->payload_frames == 0 || clients->payload->id != output->content ||
                  output->content == 0;
    if (is_new) {
        drop_payload(clients);
        clients->payload = link_frame_new_payload(output->bytes, output->content);
    }
    frame = clients->payload == NULL ? NULL : link_frame_share(clients->payload);
    if (frame == NULL)
        return NULL;
    mesh_write_output(core->mesh, is_new ? clients->payload->data : NULL);
    if (is_new)
        link_frame_seal_payload(clients->payload);
    clients->payload_frames++;
    return frame;
}

static bool seems_full(const struct gateway_entry *entry)
{
    return entry->sent_frames - entry->seen_frames >= FULL_FRAMES ||
           entry->sent_bytes - entry->seen_bytes >= FULL_BYTES;
}

/* Reads the link's counts only when it must, because another core writes them. */
static bool is_full(struct gateway_entry *entry)
{
    if (!seems_full(entry))
        return false;
    entry->seen_frames = atomic_load(&entry->link->written_frames);
    entry->seen_bytes = atomic_load(&entry->link->written_bytes);
    return seems_full(entry);
}

bool gateway_clients_reply(struct gateway_clients *clients, struct core_input *core,
                           const struct mesh_output *output)
{
    struct gateway_entry *entry = find_entry(clients, output->connection);
    struct link_frame *frame = new_frame(clients, core, output);
    if (frame == NULL)
        return false;
    if (entry == NULL || entry->is_disconnected) {
        core_input_count(core, COUNTER_sends_refused, 1);
        link_frame_free(frame);
        return true;
    }
    frame->header.link = entry->link;
    send_message(clients, entry->thread, &frame->header.message, MESSAGE_FRAME);
    entry->sent_frames++;
    entry->sent_bytes += frame->bytes;
    if (!is_full(entry) || entry->is_full)
        return true;
    /* This frame is not posted yet, so the thread sees the flag before it has written all. */
    atomic_store(&entry->link->wants_writable, true);
    entry->is_full = true;
    core_input_connection(core, MESH_CONNECTION_FULL, CHANNEL_CLIENT, entry->number);
    return true;
}

void gateway_clients_login_failed(struct gateway_clients *clients, uint32_t number, uint64_t now_ns)
{
    const struct gateway_entry *entry = find_entry(clients, number);
    if (entry != NULL)
        address_limits_login_failed(clients->address_limits, entry->link->source, now_ns);
}

struct mailbox_item *gateway_clients_flush(struct gateway_clients *clients, bool is_secret)
{
    while (clients->read.first != NULL) {
        struct link_frame *frame = link_frame_dequeue(&clients->read);
        if (is_secret || frame->header.link == NULL) /* a cookie has no link */
            sodium_memzero(frame->data, frame->bytes);
        link_frame_free(frame);
    }
    for (unsigned i = 0; i <= clients->threads; i++) {
        if (clients->consumed_bytes[i] > 0)
            atomic_fetch_add(&clients->members[i].consumed_bytes, clients->consumed_bytes[i]);
        clients->consumed_bytes[i] = 0;
        if (i < clients->threads)
            mailbox_post(&clients->members[i].box, &clients->out[i]);
    }
    return mailbox_take_chain(&clients->out[clients->threads]);
}

/* ---- from the threads ---- */

static void on_opened(struct gateway_clients *clients, struct core_input *core,
                      struct core_link *link)
{
    struct address address;
    char formatted[ADDRESS_TEXT_BYTES];
    address_of_socket(&link->address, &address);
    address_format(&address, formatted);
    const char *text = address.port == 0 ? address.host : formatted; /* proxies name no port */
    link->source = address_limits_find(clients->address_limits, &link->address, core->now_ns);
    memset(link->address_text, 0, sizeof(link->address_text));
    memcpy(link->address_text, text, strnlen(text, sizeof(link->address_text) - 1));
    link->excess = (uint8_t)address_limits_client_accepted(clients->address_limits, link->source,
                                                           core->now_ns);
    core_input_count(core, COUNTER_connections_accepted, 1);
    link->is_known = add_entry(clients, link);
    if (!link->is_known)
        send_message(clients, link->thread, &link->opened_or_disconnect, MESSAGE_DISCONNECT);
}

/* Returns the link's cookie, the first time. */
static struct span take_cookie(struct gateway_clients *clients, struct core_link *link)
{
    struct link_frame *cookie = link->cookie;
    if (cookie == NULL)
        return (struct span){0};
    link->cookie = NULL;
    cookie->header.link = NULL;
    link_frame_enqueue(&clients->read, cookie);
    return link_frame_bytes(cookie);
}

static void on_lost(struct gateway_clients *clients, struct core_input *core,
                    struct core_link *link)
{
    address_limits_client_closed(link->source);
    (void)take_cookie(clients, link);
    core_input_count(core, COUNTER_connections_closed, 1);
    if (link->is_known) {
        entry_at(clients, clients->first - link->number)->link = NULL;
        clients->open--;
        core_input_connection(core, MESH_CONNECTION_LOST, CHANNEL_CLIENT, link->number);
    }
    send_message(clients, link->thread, &link->lost_or_forgotten, MESSAGE_FORGOTTEN);
}

static void on_frame(struct gateway_clients *clients, struct core_input *core,
                     struct link_frame *frame)
{
    struct core_link *link = frame->header.link;
    link_frame_enqueue(&clients->read, frame);
    clients->consumed_bytes[link->thread] += sizeof(*frame) + frame->bytes;
    if (!link->is_known || entry_at(clients, clients->first - link->number)->is_disconnected)
        return;
    enum mesh_address_limit excess = link->excess;
    if (excess == MESH_LIMIT_NONE &&
        address_limits_is_login_blocked(clients->address_limits, link->source, core->now_ns))
        excess = MESH_LIMIT_FAILURES;
    struct span proof = take_cookie(clients, link), none = {0};
    core_input_web_frame(core, link->transport, link->number, span_text(link->address_text),
                         link_frame_bytes(frame), excess, link->is_certified ? none : proof,
                         link->is_certified ? proof : none);
}

static void on_event(struct gateway_clients *clients, struct core_input *core,
                     struct link_frame *frame)
{
    const struct core_link *link = frame->header.link;
    link_frame_enqueue(&clients->read, frame);
    clients->consumed_bytes[frame->thread] += sizeof(*frame) + frame->bytes;
    core_input_client_event(core, link != NULL && link->is_known ? &link->number : NULL,
                            link_frame_bytes(frame));
}

static void handle_message(struct gateway_clients *clients, struct core_input *core,
                           struct thread_message *message)
{
    struct core_link *link = core_link_of(message);
    enum thread_message_kind kind = message->kind;
    if (kind == MESSAGE_FRAME) {
        on_frame(clients, core, (struct link_frame *)message);
    } else if (kind == MESSAGE_OPENED) {
        on_opened(clients, core, link);
    } else if (kind == MESSAGE_EVENT) {
        on_event(clients, core, (struct link_frame *)message);
    } else if (kind == MESSAGE_LOST) {
        on_lost(clients, core, link);
    } else { /* MESSAGE_WRITABLE; the link has got frames, so it has an entry */
        entry_at(clients, clients->first - link->number)->is_full = false;
        core_input_connection(core, MESH_CONNECTION_WRITABLE, CHANNEL_CLIENT, link->number);
    }
}

/* Returns the messages of either inbox; NULL: both are empty. */
static struct mailbox_item *take_messages(struct gateway_clients *clients)
{
    bool has_inline = clients->inline_inbox != NULL && clients->inline_inbox->newest != NULL;
    struct mailbox_item *messages = NULL;
    clients->prefers_inline = !clients->prefers_inline;
    if (!has_inline || !clients->prefers_inline)
        messages = mailbox_take(&clients->inbox);
    return messages == NULL && has_inline ? mailbox_take_chain(clients->inline_inbox) : messages;
}

bool gateway_clients_drain(struct gateway_clients *clients, struct core_input *core)
{
    size_t bytes = 0;
    uint64_t end_ns = UINT64_MAX;
    for (unsigned budget = ROUTER_BUDGET; budget > 0 && bytes < ROUTER_BUDGET_BYTES; budget--) {
        if (clients->waiting == NULL)
            clients->waiting = take_messages(clients);
        struct thread_message *message = (struct thread_message *)clients->waiting;
        if (message == NULL) {
            clients->is_inbox_awake =
                clients->is_inbox_awake && !mailbox_may_sleep(&clients->inbox);
            if (!clients->is_inbox_awake)
                return false;
            continue;
        }
        struct mailbox_item *next = message->mail.next;
        /* With thousands of clients, its link is in no cache. */
        if (next != NULL && ((struct thread_message *)next)->kind == MESSAGE_FRAME)
            __builtin_prefetch(&((struct link_message *)next)->link->number, 1);
        if (message->kind == MESSAGE_FRAME) {
            core_input_read_clock(core);
            if (core->now_ns >= end_ns || mesh_is_full(core->mesh, CHANNEL_CLIENT))
                break;
            end_ns = clock_earlier(end_ns, core->now_ns + ROUTER_BUDGET_NS);
            bytes += ((struct link_frame *)message)->bytes;
        }
        clients->waiting = next;
        handle_message(clients, core, message);
    }
    return true;
}

/* ---- start and end ---- */

bool gateway_clients_open(struct gateway_clients *clients, struct io_pool_member *members,
                          unsigned threads, struct address_limits *address_limits, uint32_t first)
{
    clients->members = members;
    clients->threads = threads;
    clients->address_limits = address_limits;
    clients->first = first - 1;
    clients->capacity = FIRST_CAPACITY;
    clients->table = calloc(FIRST_CAPACITY, sizeof(struct gateway_entry));
    return clients->table != NULL && mailbox_open(&clients->inbox);
}

void gateway_clients_clear(struct gateway_clients *clients)
{
    if (clients->table == NULL)
        return;
    while (clients->waiting != NULL || (clients->waiting = take_messages(clients)) != NULL) {
        struct thread_message *message = (struct thread_message *)clients->waiting;
        clients->waiting = message->mail.next;
        if (message->kind == MESSAGE_FRAME || message->kind == MESSAGE_EVENT) {
            link_frame_free((struct link_frame *)message);
        } else if (message->kind == MESSAGE_LOST) { /* the last about its link */
            free(core_link_of(message)->cookie);
            free(core_link_of(message));
        }
    }
    link_frame_free_all(&clients->read);
    mailbox_close(&clients->inbox);
    drop_payload(clients);
    free(clients->table);
    *clients = (struct gateway_clients){.inbox = {.fd = -1}};
}
