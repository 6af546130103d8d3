/*
 * Runs InfluxQL, and prints how many values each column of each result has.
 *
 *     cc example_arrow.c $(pkg-config --cflags --libs millrace)
 *     ./a.out 'millrace://10.0.0.1,10.0.0.2/plant' 'SELECT * FROM pump'
 */
#include <inttypes.h>
#include <millrace_arrow.h>
#include <stdio.h>

static int print_result(struct ArrowArrayStream *stream)
{
    struct ArrowSchema schema;
    struct ArrowArray batch;
    int error = stream->get_schema(stream, &schema);

    if (error != 0)
        return error;
    while ((error = stream->get_next(stream, &batch)) == 0 && batch.release != NULL) {
        for (int64_t i = 0; i < batch.n_children; i++)
            printf("%s (%s): %" PRId64 " values\n", schema.children[i]->name,
                   schema.children[i]->format, batch.length - batch.children[i]->null_count);
        batch.release(&batch);
    }
    schema.release(&schema);
    return error;
}

int main(int argc, char **argv)
{
    struct millrace *m = NULL;
    struct millrace_cursor *cursor = NULL;
    struct ArrowArrayStream stream;
    enum millrace_code code;

    if (argc != 3) {
        fprintf(stderr, "usage: %s CONNECTION-STRING STATEMENTS\n", argv[0]);
        return 2;
    }
    code = millrace_connect(argv[1], &m);
    if (code == MILLRACE_OK)
        code = millrace_influxql(m, argv[2], NULL, &cursor);
    while (code == MILLRACE_OK && (code = millrace_cursor_stream(cursor, &stream)) == MILLRACE_OK) {
        if (print_result(&stream) != 0)
            code = MILLRACE_IO;
        stream.release(&stream);
    }
    if (code != MILLRACE_END)
        fprintf(stderr, "%s\n", millrace_last_error(NULL));
    millrace_cursor_close(cursor);
    millrace_close(m);
    return code != MILLRACE_END;
}
