/*
 * Configuration files from anybody. What is accepted is printed, and that has to be accepted with
 * the same result. The same text is also read as the site's stored settings, and as FRAME_POLICY.
 */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "node/settings/stored_settings.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char *print(const struct options *options, size_t *ret_size)
{
    char *text = NULL;
    FILE *out = open_memstream(&text, ret_size);

    CHECK(out != NULL);
    CHECK(options_print(options, out) == ERR_OK);
    (void)fclose(out);
    return text;
}

/* The policy has a reader of its own, which must agree with the parser of the whole document. */
static void read_as_stored(struct slice text)
{
    static const char base[] = "node: {id: 1, data_dir: d}\n"
                               "cluster: {id: a, nodes: [{id: 1, host: h}]}";
    static struct options own, effective;
    unsigned policy = stored_settings_policy(text, false);
    uint64_t keys;

    if (own.node.id == 0)
        CHECK(options_parse(&own, "base", base, strlen(base)) == ERR_OK);
    if (stored_settings_apply(&own, text, &effective, &keys) != ERR_OK)
        return;
    CHECK(effective.access.required == ((policy & STORED_ACCESS) != 0));
    CHECK(effective.tls.demand == ((policy & STORED_TLS) != 0));
    (void)stored_settings_ignored(&effective, &own);
}

static void read_as_report(struct slice bytes)
{
    struct stored_settings_report report, again;
    struct bytes out = {0};

    if (!stored_settings_get_report(bytes, &report))
        return;
    CHECK((report.policy & ~(unsigned)(STORED_ACCESS | STORED_TLS)) == 0);
    stored_settings_put_report(&report, &out);
    CHECK(out.size <= bytes.size);
    CHECK(stored_settings_get_report(bytes_text(&out), &again));
    CHECK(again.generation == report.generation);
    CHECK(again.version == report.version);
    CHECK(again.policy == report.policy);
    bytes_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct options options, again;
    size_t text_size, text_again_size;
    char *text, *text_again;

    read_as_stored((struct slice){(const char *)data, size});
    read_as_report((struct slice){(const char *)data, size});
    if (options_parse(&options, "fuzz", (const char *)data, size) != ERR_OK)
        return 0;
    text = print(&options, &text_size);
    CHECK(options_parse(&again, "printed", text, text_size) == ERR_OK);
    text_again = print(&again, &text_again_size);
    CHECK(text_size == text_again_size);
    CHECK(memcmp(text, text_again, text_size) == 0);
    free(text);
    free(text_again);
    return 0;
}
