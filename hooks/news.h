/* news.h - tells a shop who is in a room: first the list, then who comes, changes and goes. Posts
 * go one after the other, each until it is taken. So the shop ends up with what is true.
 * Memory: the struct owns what waits. */
#ifndef WEFT_HOOKS_NEWS_H
#define WEFT_HOOKS_NEWS_H

#include "client/weft_rooms.h"
#include "hooks/posts.h"
#include "hooks/reports.h"
#include "hooks/turns.h"

struct news {
    struct weft_client *client;
    struct posts *posts;
    struct posts_target *target;
    struct report *report;
    const char *room;
    struct turn turn;
    bool is_telling;             /* it watches the room */
    uint64_t watch_ms;           /* when to ask again, as the node has refused that; 0: never */
    struct notice *first, *last; /* in the order to post them */
    unsigned waiting;
    struct post *post; /* of the first */
    uint64_t again_ms;
    uint32_t pause_ms;
};

/* Begins. The struct is zeroed at first. Returns an error if the path is none. */
enum weft_error news_begin(struct news *news, struct weft_client *client, struct posts *posts,
                           struct posts_target *target, struct report *report);

/* Posts what waits, and takes its turn. Call it every second. */
void news_progress(struct news *news);

/* Lets another weft-hooks tell. news_clear frees what waits. */
void news_end(struct news *news);
void news_clear(struct news *news);

#endif
