/* test_inbox.c - tests that the ring keeps its entries and holes when it grows in place. */
#include <criterion/criterion.h>

#include "mesh/emit/delivery/inbox.h"

Test(inbox, grows_wherever_its_entries_wrap_around)
{
    struct memory memory = {.limit[MEMORY_INBOXES] = UINT64_MAX};
    struct inbox_store store = {.pool.memory = &memory};
    const uint64_t start = UINT32_MAX - 10;
    for (uint64_t consumed = 0; consumed < 20; consumed++) {
        struct inbox inbox;
        inbox_init(&inbox, start);
        for (uint64_t at = start; at < start + 100; at++) {
            if (at % 3 != 0)
                (void)inbox_put(&store, &inbox, at, &(struct inbox_entry){.tag = at, .level = 1});
            if (inbox.count > 2 && inbox.first < start + consumed)
                inbox_settle(&store, &inbox, inbox.first);
        }
        inbox_skip_to(&store, &inbox, start + 1000);
        for (uint64_t at = inbox.first; at < inbox.next; at++) {
            const struct inbox_entry *entry = inbox_at(&inbox, at);
            require((entry == NULL ? 0 : entry->tag) == (at % 3 != 0 && at < start + 100 ? at : 0));
        }
        inbox_check(&inbox);
        inbox_clear(&store, &inbox);
    }
    cr_assert_eq(memory.used[MEMORY_INBOXES], 0);
}
