#include <criterion/criterion.h>

#include "node/query/core/job.h"

Test(job, a_response_of_any_size_is_written_whole_in_the_fewest_pieces)
{
    static char text[2 * JOB_PIECE + 1];
    static const struct {
        size_t size, pieces;
    } cases[] = {{0, 1}, {1, 1}, {JOB_PIECE, 1}, {JOB_PIECE + 1, 2}, {sizeof text, 3}};

    for (size_t i = 0; i < sizeof text; i++)
        text[i] = (char)(i % 127);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice response = {cases[i].size > 0 ? text : NULL, cases[i].size};
        struct job_env env = {0};
        size_t written = 0;

        for (size_t piece = 1; piece < cases[i].pieces; piece++) {
            cr_assert_eq(job_put_piece(&env, response, &written), JOB_MORE);
            cr_assert_eq(env.out.size, piece * JOB_PIECE);
        }
        cr_assert_eq(job_put_piece(&env, response, &written), JOB_DONE);
        cr_assert(slice_equal(bytes_slice(&env.out), response));
        bytes_fini(&env.out);
    }
}
