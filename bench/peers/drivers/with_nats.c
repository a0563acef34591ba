/* with_nats.c - the C driver's calls with libnats. Its requests block, so concurrent ones are
 * messages with a reply subject. A lone request is written at once, and others are buffered. */
#include <nats/nats.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bench/peers/drivers/driver.h"

enum { TIMEOUT_MS = 10000, SUBJECT_BYTES = 32 };

static natsConnection *connection;
static _Atomic int64_t received;
static _Atomic int outstanding;
static sem_t idle;

static void respond(natsMsg *request, const void *data, int bytes)
{
    const char *subject = natsMsg_GetReply(request);
    driver_check(natsConnection_Publish(connection, subject, data, bytes) == NATS_OK, "respond");
    natsMsg_Destroy(request);
}

static void on_echo(natsConnection *, natsSubscription *, natsMsg *message, void *)
{
    respond(message, natsMsg_GetData(message), natsMsg_GetDataLength(message));
}

static void on_count(natsConnection *, natsSubscription *, natsMsg *message, void *)
{
    const int64_t count = received;
    respond(message, &count, sizeof count);
}

static void on_message(natsConnection *, natsSubscription *, natsMsg *message, void *)
{
    received++;
    natsMsg_Destroy(message);
}

static void send_request(void)
{
    const natsStatus status = natsConnection_PublishRequest(connection, driver_next_request('.'),
                                                            "answer", driver.data, driver.bytes);
    driver_check(status == NATS_OK, "request");
}

static void on_response(natsConnection *, natsSubscription *, natsMsg *message, void *)
{
    natsMsg_Destroy(message);
    if (driver_is_running())
        send_request();
    else if (--outstanding == 0)
        (void)sem_post(&idle);
}

static void subscribe(const char *subject, natsMsgHandler callback)
{
    natsSubscription *subscription = nullptr;
    const natsStatus status =
        natsConnection_Subscribe(&subscription, connection, subject, callback, nullptr);
    driver_check(status == NATS_OK, "subscribe");
}

void library_open(void)
{
    natsOptions *options = nullptr;
    driver_check(natsOptions_Create(&options) == NATS_OK && sem_init(&idle, 0, 0) == 0, "start");
    (void)natsOptions_SetURL(options, driver.url);
    (void)natsOptions_SetSendAsap(options, driver.in_flight == 1);
    /* By default, each subscription would have a thread of its own. */
    (void)natsOptions_UseGlobalMessageDelivery(options, driver.subscriptions > 0);
    driver_check(natsConnection_Connect(&connection, options) == NATS_OK, "connect");
    if (driver.is_receiver) {
        subscribe(driver.has_paths ? "echo.*" : "echo", on_echo);
        subscribe("count", on_count);
        for (int device = 0; device == 0 || device < driver.subscriptions; device++) {
            char subject[SUBJECT_BYTES];
            snprintf(subject, sizeof subject, "feed.%d.*", device);
            subscribe(subject, on_message);
        }
    } else {
        subscribe("answer", on_response);
    }
    driver_check(natsConnection_Flush(connection) == NATS_OK, "flush");
}

void library_serve(void)
{
    for (;;)
        (void)pause();
}

void library_request(void)
{
    outstanding = driver.in_flight;
    for (int i = 0; i < driver.in_flight; i++)
        send_request();
    (void)sem_wait(&idle);
}

void library_emit(void)
{
    const natsStatus status =
        natsConnection_Publish(connection, driver_next_message('.'), driver.data, driver.bytes);
    driver_check(status == NATS_OK, "publish");
}

int64_t library_count(void)
{
    natsMsg *response = nullptr;
    int64_t count = 0;
    const natsStatus status =
        natsConnection_Request(&response, connection, "count", "", 0, TIMEOUT_MS);
    driver_check(status == NATS_OK, "get the count");
    memcpy(&count, natsMsg_GetData(response), sizeof count);
    natsMsg_Destroy(response);
    return count;
}
