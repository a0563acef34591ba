/* receipts.c - implements manual acknowledgement, retries and dead letters.
 *
 * A receipt is one subscription's claim on a message. It exists only once a callback has called
 * weft_manual_ack, so other programs pay nothing for it.
 *
 *     weft_manual_ack --> HELD --weft_nack--> WAITING --timer--> CALLED
 *                          | ^---------- weft_manual_ack --------' |
 *                          '--weft_ack--> FINISHED <--it returns---'
 *
 * (R1) The number that the program gets names one attempt, so only its first verdict counts.
 * (R2) A running receipt is freed after its callback, which still reads the message. */
#include "client/lib/api/receipts.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/lib/api/emit_subscriptions.h"
#include "client/lib/api/inbox.h"
#include "client/lib/client.h"
#include "common/array.h"

enum {
    RETRY_MS = 1000, /* doubles with each failure, as in the other libraries */
    RETRY_MAX_MS = 30000,
    WINDOW = 1024, /* what a node grants to a HELLO without `window` */
    ERROR_BYTES = 256,
    ATTEMPT_BITS = 16, /* the low bits of a number (R1); the others are the ID */
};

enum receipt_state { HELD, WAITING, CALLED, FINISHED };

struct receipt {
    struct timer timer; /* must be first; set while WAITING */
    struct weft_client *client;
    struct inbox_held *message;
    uint64_t id;
    uint64_t tag; /* of its subscription */
    enum receipt_state state;
    uint32_t failures;
    uint16_t attempt;
    bool is_dead_letter;     /* the current attempt is that of the dead letter callback */
    char error[ERROR_BYTES]; /* of the last attempt of the subscription's own callback */
};

/* ---- the table ---- */

static uint64_t number_of(const struct receipt *receipt)
{
    return receipt->id << ATTEMPT_BITS | receipt->attempt;
}

static struct span id_key(const uint64_t *id)
{
    return span_of(id, sizeof *id);
}

static struct receipt *find_held(struct weft_client *client, uint64_t number)
{
    const uint64_t id = number >> ATTEMPT_BITS;
    reactor_claim(client->context);
    uint32_t index = path_map_get(&client->receipts.numbers, id_key(&id));
    struct receipt *receipt = index == 0 ? NULL : client->receipts.entries[index - 1];
    bool is_held = receipt != NULL && receipt->state == HELD && number_of(receipt) == number;
    return is_held ? receipt : NULL;
}

/* Returns a HELD receipt that owns the message, or NULL without memory. */
static struct receipt *add_receipt(struct weft_client *client, struct inbox_held *message,
                                   uint64_t tag)
{
    struct receipts *all = &client->receipts;
    const uint64_t id = ++all->last_id;
    if (!ARRAY_RESERVE(all->entries, &all->capacity, all->count + 1) ||
        !timer_heap_reserve(&client->context->timers, 1))
        return NULL;
    struct receipt *receipt = malloc(sizeof *receipt);
    if (receipt == NULL || path_map_put(&all->numbers, id_key(&id), all->count + 1) == NULL) {
        timer_heap_release(&client->context->timers, 1);
        free(receipt);
        return NULL;
    }
    *receipt = (struct receipt){.client = client, .message = message, .id = id, .tag = tag};
    all->entries[all->count++] = receipt;
    return receipt;
}

static void free_receipt(struct receipt *receipt)
{
    free(receipt->message);
    free(receipt);
}

static void remove_receipt(struct receipt *receipt)
{
    struct receipts *all = &receipt->client->receipts;
    struct timer_heap *timers = &receipt->client->context->timers;
    uint32_t index = path_map_get(&all->numbers, id_key(&receipt->id));
    struct receipt *last = all->entries[--all->count]; /* it fills the gap */
    all->entries[index - 1] = last;
    (void)path_map_put(&all->numbers, id_key(&last->id), index);
    path_map_remove(&all->numbers, id_key(&receipt->id));
    timer_heap_remove(timers, &receipt->timer);
    timer_heap_release(timers, 1);
    all->failed -= receipt->failures > 0;
    if (all->failed < WINDOW / 2)
        all->is_blockage_logged = false;
    receipt->state = FINISHED;
    if (receipt != all->running) /* R2 */
        free_receipt(receipt);
}

static void finish_receipt(struct receipt *receipt, bool is_processed)
{
    inbox_finish(receipt->client, receipt->message, is_processed);
    remove_receipt(receipt);
}

/* Gives up the messages of a subscription. Their ACKs follow its UNSUBSCRIBE, which has returned a
 * group's messages to the other members. */
static void drop_receipts(struct weft_client *client, uint64_t tag)
{
    for (uint32_t i = client->receipts.count; i > 0; i--)
        if (client->receipts.entries[i - 1]->tag == tag)
            finish_receipt(client->receipts.entries[i - 1], false);
}

void receipts_clear(struct weft_client *client)
{
    struct receipts *all = &client->receipts;
    /* As in a first attempt, a callback that destroys the client has consumed its message. */
    if (all->running != NULL && all->running->state == CALLED)
        finish_receipt(all->running, true);
    while (all->count > 0)
        remove_receipt(all->entries[all->count - 1]);
    free(all->entries);
    path_map_clear(&all->numbers);
    *all = (struct receipts){0};
}

/* ---- further attempts ---- */

static void on_retry(struct timer *timer, uint64_t now_ns);

static void schedule_retry(struct receipt *receipt, uint32_t delay_ms)
{
    receipt->state = WAITING;
    receipt->timer.fire = on_retry;
    reactor_set_timer(receipt->client->context, &receipt->timer,
                      reactor_now_ns() + client_ms_to_ns(delay_ms));
}

static const struct emit_subscription *subscription_of(const struct receipt *receipt)
{
    return emit_subscriptions_find(&receipt->client->emit_subscriptions, receipt->tag);
}

static bool is_exhausted(const struct receipt *receipt, const struct emit_subscription *entry)
{
    return entry != NULL && entry->max_attempts > 0 && receipt->failures >= entry->max_attempts;
}

static void fail_attempt(struct receipt *receipt, const char *error)
{
    const struct emit_subscription *entry = subscription_of(receipt);
    receipt->client->receipts.failed += receipt->failures++ == 0;
    if (!receipt->is_dead_letter)
        (void)snprintf(receipt->error, sizeof receipt->error, "%s", error);
    /* The dead letter callback is due at once, and its own delays start again. */
    uint32_t step = receipt->failures - (is_exhausted(receipt, entry) ? entry->max_attempts : 0);
    uint32_t delay_ms = step == 0 ? 0 : RETRY_MS;
    for (; step > 1 && delay_ms < RETRY_MAX_MS; step--)
        delay_ms *= 2;
    schedule_retry(receipt, delay_ms < RETRY_MAX_MS ? delay_ms : RETRY_MAX_MS);
}

/* Runs after a retry's callback, even if that throws. */
static void end_retry(struct receipt **running)
{
    struct receipt *receipt = *running;
    receipt->client->receipts.running = NULL;
    receipt->client->inbox.principal = (struct span){0};
    if (receipt->state == FINISHED)
        free_receipt(receipt);
    else if (receipt->state == CALLED)
        fail_attempt(receipt, "the callback threw an exception");
}

static void run_retry(struct receipt *receipt, const struct emit_subscription *entry)
{
    struct weft_client *client = receipt->client;
    __attribute__((cleanup(end_retry))) struct receipt *running = receipt;
    const struct weft_emitted message = inbox_repeat(receipt->message, &client->inbox.principal);
    client->receipts.running = running;
    receipt->state = CALLED;
    receipt->attempt++;
    receipt->is_dead_letter = is_exhausted(receipt, entry);
    if (receipt->is_dead_letter)
        entry->dead_letter(client, &message, receipt->error, entry->user);
    else
        entry->callback(client, &message, entry->user);
    if (receipt->state == CALLED)
        finish_receipt(receipt, true);
}

static void on_retry(struct timer *timer, uint64_t now_ns)
{
    struct receipt *receipt = (struct receipt *)timer;
    const struct emit_subscription *entry = subscription_of(receipt);
    (void)now_ns;
    if (!client_accepts_calls(receipt->client))
        return;
    if (entry == NULL) /* it has become unclaimed */
        schedule_retry(receipt, RETRY_MS);
    else
        run_retry(receipt, entry);
}

static void log_blockage(const struct receipt *receipt)
{
    struct receipts *all = &receipt->client->receipts;
    const struct emit_subscription *entry = subscription_of(receipt);
    char message[ERROR_BYTES + 512];
    if (all->failed < WINDOW || all->is_blockage_logged || entry == NULL ||
        (entry->max_attempts > 0 && !receipt->is_dead_letter))
        return;
    all->is_blockage_logged = true;
    (void)snprintf(message, sizeof message,
                   "%d failed messages fill the window and block all others; the last one was for "
                   "\"%.200s\" (%s). %s",
                   WINDOW, entry->memory, receipt->error,
                   receipt->is_dead_letter
                       ? "Its dead letter callback fails too"
                       : "Call weft_set_max_attempts to pass them to a dead letter callback");
    hints_report(receipt->client, message);
}

bool receipts_has_work(const struct weft_client *client)
{
    for (uint32_t i = 0; i < client->receipts.count; i++) {
        const struct receipt *receipt = client->receipts.entries[i];
        const struct emit_subscription *entry = subscription_of(receipt);
        if (receipt->state == HELD && entry != nullptr &&
            (client->hello.expiry_s > 0 || entry->fields.group.bytes > 0))
            return true;
    }
    return false;
}

/* ---- the API ---- */

uint64_t weft_manual_ack(struct weft_client *client)
{
    struct receipt *receipt = client->receipts.running;
    struct inbox_delivery *delivery = client->inbox.delivery;
    const uint64_t tag = client->emit_subscriptions.called_tag;
    if (receipt != NULL) {
        if (receipt->state == CALLED)
            receipt->state = HELD;
        return number_of(receipt);
    }
    if (delivery == NULL || delivery->fields->position == 0 ||
        emit_subscriptions_find(&client->emit_subscriptions, tag) == NULL)
        return 0;
    if (delivery->receipt != 0 && delivery->receipt_tag == tag)
        return delivery->receipt;
    struct inbox_held *message = inbox_defer(client);
    if (message == NULL || (receipt = add_receipt(client, message, tag)) == NULL) {
        free(message);
        return 0;
    }
    client->emit_subscriptions.ended = drop_receipts;
    delivery->receipt_tag = tag;
    delivery->receipt = number_of(receipt);
    return delivery->receipt;
}

void weft_ack(struct weft_client *client, uint64_t receipt)
{
    struct receipt *held = find_held(client, receipt);
    if (held == NULL)
        return;
    finish_receipt(held, true);
    reactor_make_ready(client->context, client); /* a shutdown may be waiting for it */
}

void weft_nack(struct weft_client *client, uint64_t receipt, const char *error)
{
    struct receipt *held = find_held(client, receipt);
    if (held == NULL)
        return;
    fail_attempt(held, error == NULL ? "" : error);
    reactor_make_ready(client->context, client);
    log_blockage(held);
}
