/* news.c - see news.h. */
#include "hooks/news.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "hooks/bodies.h"

enum {
    SETTLE_MS = 15000, /* a user who is back by then was never gone */
    USERS_A_POST = 100,
    WAITING_MAX = 10000, /* posts; then a new list replaces them */
    POST_MS = 10000,
    WATCH_AGAIN_MS = 5000, /* an operator may have given the permission meanwhile */
};

struct notice {
    struct notice *next;
    char id[64];
    char *body;
};

static void drop_first(struct news *news)
{
    struct notice *notice = news->first;
    news->first = notice->next;
    if (news->first == NULL)
        news->last = NULL;
    news->waiting--;
    free(notice->body);
    free(notice);
}

static void drop_all(struct news *news)
{
    if (news->post != NULL)
        posts_cancel(news->post);
    news->post = NULL;
    while (news->first != NULL)
        drop_first(news);
    news->again_ms = 0;
    news->pause_ms = 0;
}

/* ---- what happens in the room ---- */

static void on_event(struct weft_client *client, const struct weft_room_event *event, void *user);

static void on_listening(struct weft_client *client, const struct weft_listening *listening,
                         void *user)
{
    struct news *news = user;
    char why[256];
    (void)client;
    if (listening->error == WEFT_OK)
        return;
    (void)snprintf(why, sizeof why, "the room can't be watched: %s: %.*s",
                   weft_error_name(listening->error), (int)listening->text.bytes,
                   listening->text.data);
    report_failure(news->report, why);
    news->watch_ms = reports_now_ms() + WATCH_AGAIN_MS;
}

/* Forgets what waits, and asks for a new list. */
static enum weft_error begin_anew(struct news *news)
{
    drop_all(news);
    news->watch_ms = 0;
    return weft_watch_room(news->client, news->room, SETTLE_MS, on_event, on_listening, news);
}

static bool add(struct news *news, const struct weft_room_event *event, struct weft_rows *users,
                bool is_first)
{
    struct notice *notice = calloc(1, sizeof *notice);
    int64_t order = turn_next_number(&news->turn);
    if (notice == NULL)
        return false;
    notice->body = body_of_room(event, users, USERS_A_POST, is_first, order);
    if (notice->body == NULL) {
        free(notice);
        return false;
    }
    (void)snprintf(notice->id, sizeof notice->id, "%s.%" PRId64, news->turn.path + 6, order);
    if (news->last == NULL)
        news->first = notice;
    else
        news->last->next = notice;
    news->last = notice;
    news->waiting++;
    return true;
}

static void on_event(struct weft_client *client, const struct weft_room_event *event, void *user)
{
    struct news *news = user;
    struct weft_rows users = event->users;
    bool is_list = event->event == WEFT_ROOM_LIST, is_first = true, is_added = true;
    (void)client;
    if (is_list) /* it replaces all that waits */
        drop_all(news);
    for (; is_added && (users.bytes > 0 || (is_list && is_first)); is_first = false)
        is_added = add(news, event, &users, is_first);
    if (is_added && (is_list || news->waiting <= WAITING_MAX))
        return;
    report_failure(news->report, "too much waits for it: the list will replace it");
    (void)begin_anew(news);
}

/* ---- posts ---- */

static void on_taken(const struct posts_answer *answer, void *user);

static void post_first(struct news *news)
{
    if (news->first != NULL && news->post == NULL && news->again_ms <= reports_now_ms())
        news->post = posts_send(news->posts, news->target, news->first->id, news->first->body,
                                POST_MS, on_taken, news);
}

static void on_taken(const struct posts_answer *answer, void *user)
{
    struct news *news = user;
    news->post = NULL;
    if (answer_is_taken(answer, news->report)) {
        drop_first(news);
        news->pause_ms = 0;
        news->again_ms = 0;
        post_first(news); /* at once: the loop's next turn may be a second away */
        return;
    }
    news->pause_ms = reports_next_pause_ms(news->pause_ms);
    news->again_ms = reports_now_ms() + news->pause_ms;
}

enum weft_error news_begin(struct news *news, struct weft_client *client, struct posts *posts,
                           struct posts_target *target, struct report *report)
{
    char name[2048];
    news->client = client;
    news->posts = posts;
    news->target = target;
    news->report = report;
    news->room = report->hook->name;
    (void)snprintf(name, sizeof name, "%s %s", news->room, target->url);
    turn_begin(&news->turn, client, name, report);
    enum weft_error error = begin_anew(news); /* judges the path */
    return error == WEFT_OK ? weft_unwatch_room(client, news->room) : error;
}

void news_progress(struct news *news)
{
    bool is_telling = turn_progress(&news->turn);
    bool was_refused = news->watch_ms != 0 && news->watch_ms <= reports_now_ms();
    if (is_telling && (!news->is_telling || was_refused)) {
        is_telling = begin_anew(news) == WEFT_OK;
    } else if (!is_telling && news->is_telling) {
        (void)weft_unwatch_room(news->client, news->room);
        drop_all(news);
    }
    news->is_telling = is_telling;
    post_first(news);
}

void news_end(struct news *news)
{
    turn_end(&news->turn);
}

void news_clear(struct news *news)
{
    drop_all(news);
}
