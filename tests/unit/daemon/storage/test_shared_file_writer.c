/* test_shared_file_writer.c - a thread writes the newest documents, and tries again what
 * failed. */
#include "daemon/storage/shared_file.h"
#include "tests/unit/daemon/world.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char folder[64], path[96];

static void begin(void)
{
    world_open();
    snprintf(folder, sizeof folder, "/tmp/weft-writer-XXXXXX");
    cr_assert_not_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/below/mesh", folder);
    cr_assert(shared_file_writer_open(&world.shared_writer, &world.poller, path));
}

static void end(void)
{
    char below[96];
    cr_assert(shared_file_writer_clear(&world.shared_writer));
    snprintf(below, sizeof below, "%s/below", folder);
    unlink(path);
    rmdir(below);
    rmdir(folder);
    world_close();
}

TestSuite(shared_file_writer, .init = begin, .fini = end);

static void make_folder(void)
{
    char below[96];
    snprintf(below, sizeof below, "%s/below", folder);
    cr_assert_eq(mkdir(below, 0700), 0);
}

static void put(uint64_t number, struct span documents)
{
    shared_file_writer_submit(&world.shared_writer, &world.core, &world.batch, number, documents);
}

static bool has(const char *documents)
{
    char errmsg[DISK_ERRMSG_BYTES];
    struct shared_file file;
    cr_assert(shared_file_read(path, &file, errmsg), "%s", errmsg);
    bool is_same = span_equal(file.documents, span_text(documents));
    shared_file_clear(&file);
    return is_same;
}

Test(shared_file_writer, the_newest_documents_reach_the_disk)
{
    make_folder();
    put(1, span_text("first"));
    put(2, span_text("second"));
    put(3, span_text("third"));
    cr_assert(world_until_told(MESH_SHARED_PERSISTED, 2), "the first one, and the last one");
    const struct fake_input *kept = fake_core_last(MESH_SHARED_PERSISTED);
    cr_assert_eq(kept->input.number, 3);
    cr_assert_eq(kept->input.bytes.bytes, 0);
    cr_assert(has("third"));
}

Test(shared_file_writer, what_fails_is_told_and_tried_again)
{
    put(1, span_text("first"));
    cr_assert(world_until_told(MESH_SHARED_PERSISTED, 1));
    cr_assert_str_eq(fake_core_last(MESH_SHARED_PERSISTED)->text, "No such file or directory");
    cr_assert_gt(world.shared_writer.next_ns, world.core.now_ns + 50 * UINT64_C(1000000000));
    shared_file_writer_retry(&world.shared_writer, &world.core, &world.batch);
    cr_assert_not(world.shared_writer.is_in_progress, "not before a minute has passed");
    make_folder();
    world.shared_writer.next_ns = 0;
    shared_file_writer_retry(&world.shared_writer, &world.core, &world.batch);
    cr_assert(world_until_told(MESH_SHARED_PERSISTED, 2));
    cr_assert_eq(fake_core_last(MESH_SHARED_PERSISTED)->input.bytes.bytes, 0);
    cr_assert(has("first"));
}

Test(shared_file_writer, newer_documents_do_not_wait_for_the_minute)
{
    put(1, span_text("first"));
    cr_assert(world_until_told(MESH_SHARED_PERSISTED, 1));
    make_folder();
    put(2, span_text("second"));
    cr_assert(world_until_told(MESH_SHARED_PERSISTED, 2));
    cr_assert(has("second"));
}

Test(shared_file_writer, the_end_is_a_last_attempt)
{
    put(1, span_text("first"));
    cr_assert(world_until_told(MESH_SHARED_PERSISTED, 1));
    make_folder();
    cr_assert(shared_file_writer_clear(&world.shared_writer));
    cr_assert(has("first"));
    cr_assert(shared_file_writer_clear(&world.shared_writer), "a second time is harmless");
}
