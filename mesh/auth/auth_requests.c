/* auth_requests.c - records, indexed by login and by handler. */
#include "mesh/auth/auth_requests.h"

#include "mesh/base/hashmap.h"
#include "proto/kind.h"

struct auth_requests {
    struct context *context;
    struct records *records; /* of struct auth_request */
    uint32_t sessions;
    struct list *of_handler;  /* by session slot */
    struct hashmap by_origin; /* -> slot */
};

struct auth_requests *auth_requests_new(struct context *context, uint32_t sessions)
{
    struct memory *memory = &context->memory;
    struct auth_requests *table = memory_new(memory, MEMORY_TABLES, sizeof *table);
    if (table == NULL)
        return NULL;
    *table = (struct auth_requests){
        .context = context,
        .records = records_new(memory, sizeof(struct auth_request), AUTH_REQUESTS_MAX),
        .sessions = sessions,
        .of_handler = memory_new(memory, MEMORY_TABLES, sessions * sizeof(struct list)),
    };
    hashmap_init(&table->by_origin, memory, MEMORY_TABLES, random_u64(&context->random));
    if (table->records == NULL || table->of_handler == NULL ||
        !hashmap_reserve(&table->by_origin, AUTH_REQUESTS_MAX))
        auth_requests_destroy(&table);
    return table;
}

void auth_requests_destroy(struct auth_requests **table)
{
    struct auth_requests *self = *table;
    struct auth_request *request = NULL;
    if (self == NULL)
        return;
    struct memory *memory = &self->context->memory;
    while (self->records != NULL && (request = records_next(self->records, request)) != NULL)
        timer_wheel_cancel(self->context->deadlines, &request->deadline);
    hashmap_clear(&self->by_origin);
    memory_free(memory, MEMORY_TABLES, self->of_handler, self->sessions * sizeof(struct list));
    records_destroy(&self->records);
    memory_free(memory, MEMORY_TABLES, self, sizeof *self);
    *table = NULL;
}

static struct hashmap_key origin_key(uint64_t origin, uint64_t number)
{
    return (struct hashmap_key){.high = origin, .low = number};
}

struct auth_request *auth_requests_at(struct auth_requests *table, uint32_t slot)
{
    return records_at(table->records, slot);
}

struct auth_request *auth_requests_add(struct auth_requests *table, uint64_t origin,
                                       uint64_t number, uint32_t handler, uint64_t ends_ns,
                                       struct deadline timer)
{
    require(handler < table->sessions);
    struct auth_request *request = records_take(table->records);
    if (request == NULL)
        return NULL;
    uint32_t slot = request->record.slot;
    *request = (struct auth_request){
        .record = request->record,
        .handler = handler,
        .origin = origin,
        .number = number,
        .ends_ns = ends_ns,
        .deadline = timer,
    };
    require(hashmap_put(&table->by_origin, origin_key(origin, number), slot));
    list_prepend(&table->of_handler[handler], &request->link);
    timer_wheel_set(table->context->deadlines, &request->deadline, ends_ns);
    return request;
}

void auth_requests_abandon(struct auth_requests *table, struct auth_request *request)
{
    request->state = AUTH_REQUEST_ABANDONED;
    hashmap_remove(&table->by_origin, origin_key(request->origin, request->number));
    list_remove(&table->of_handler[request->handler], &request->link);
}

void auth_requests_release(struct auth_requests *table, struct auth_request *request)
{
    timer_wheel_cancel(table->context->deadlines, &request->deadline);
    if (auth_requests_has_login(request))
        auth_requests_abandon(table, request);
    records_release(table->records, request);
}

bool auth_requests_has_spare(const struct auth_requests *table)
{
    return records_count(table->records) <= AUTH_REQUESTS_MAX / 2;
}

struct outgoing auth_requests_message(uint64_t number, const struct authenticate *fields,
                                      struct span properties)
{
    return (struct outgoing){
        .kind = KIND_AUTHENTICATE,
        .flags = MESSAGE_WANTS_ANSWER,
        .correlation = number,
        .schema = &authenticate_schema,
        .fields = fields,
        .body = properties,
        .consumes_credit = true,
    };
}

struct auth_request *auth_requests_of_number(struct auth_requests *table, uint64_t number)
{
    return records_find(table->records, number);
}

struct auth_request *auth_requests_of_origin(struct auth_requests *table, uint64_t origin,
                                             uint64_t number)
{
    uint32_t slot = hashmap_get(&table->by_origin, origin_key(origin, number));
    return slot == HASHMAP_NONE ? NULL : auth_requests_at(table, slot);
}

struct auth_request *auth_requests_of_handler(struct auth_requests *table, uint32_t handler)
{
    return LIST_ITEM(table->of_handler[handler].first, struct auth_request, link);
}

uint32_t auth_requests_count(const struct auth_requests *table, uint32_t handler)
{
    return table->of_handler[handler].count;
}

struct auth_request *auth_requests_next(struct auth_requests *table,
                                        const struct auth_request *after)
{
    struct auth_request *request = records_next(table->records, after);
    while (request != NULL && !auth_requests_has_login(request))
        request = records_next(table->records, request);
    return request;
}

void auth_requests_check(const struct auth_requests *table)
{
    const struct auth_request *request = NULL;
    uint32_t abandoned = 0;
    records_check(table->records);
    while ((request = records_next(table->records, request)) != NULL) {
        require(timer_wheel_is_set(&request->deadline));
        require((request->copy != NULL) == (request->state == AUTH_REQUEST_HELD));
        abandoned += !auth_requests_has_login(request);
        require(!auth_requests_has_login(request) ||
                hashmap_get(&table->by_origin, origin_key(request->origin, request->number)) ==
                    request->record.slot);
    }
    require(records_count(table->records) == table->by_origin.count + abandoned);
}
