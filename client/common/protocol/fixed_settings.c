#include "client/common/protocol/fixed_settings.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/crc32c.h"

enum { IDS_TEXT_MAX = FIXED_SETTINGS_NODES_MAX * 21 }; /* 20 digits, and a comma or the NUL. */

void fixed_settings_add_node(struct fixed_settings *settings, uint64_t id)
{
    uint32_t at = settings->node_count++;

    CHECK(at < FIXED_SETTINGS_NODES_MAX);
    for (; at > 0 && settings->nodes[at - 1] > id; at--)
        settings->nodes[at] = settings->nodes[at - 1];
    settings->nodes[at] = id;
}

/* ---- Text ---------------------------------------------------------------------------------- */

static void print_ids(const struct fixed_settings *settings, char ret_text[IDS_TEXT_MAX])
{
    size_t used = 0;

    ret_text[0] = '\0';
    for (uint32_t i = 0; i < settings->node_count; i++)
        used += (size_t)snprintf(ret_text + used, IDS_TEXT_MAX - used, "%s%" PRIu64,
                                 i == 0 ? "" : ",", settings->nodes[i]);
}

void fixed_settings_print(const struct fixed_settings *settings,
                          char ret_text[FIXED_SETTINGS_TEXT_MAX])
{
    char ids[IDS_TEXT_MAX], site[32] = "";

    print_ids(settings, ids);
    if (settings->site != 0)
        (void)snprintf(site, sizeof site, " site_id=%" PRIu64, settings->site);
    (void)snprintf(ret_text, FIXED_SETTINGS_TEXT_MAX,
                   "shards=%" PRIu32 " producers=%" PRIu32 " nodes=%s%s", settings->shards,
                   settings->producers_max, ids, site);
}

/* Remove the text up to and including the next separator, and return it without the separator. */
static struct slice take(struct slice *text, char separator)
{
    struct slice piece = {text->data, 0};

    while (text->size > 0) {
        text->size--;
        if (*text->data++ == separator)
            break;
        piece.size++;
    }
    return piece;
}

static struct slice value_of(struct slice text, const char *name)
{
    while (text.size > 0) {
        struct slice word = take(&text, ' ');
        struct slice key = take(&word, '=');

        if (key.size == strlen(name) && memcmp(key.data, name, key.size) == 0)
            return word;
    }
    return text;
}

/* Returns 0 if the text is not a number, or the number is above `max`. */
static uint64_t number_of(struct slice digits, uint64_t max)
{
    uint64_t number = 0;

    for (size_t i = 0; i < digits.size; i++) {
        uint64_t digit = (uint64_t)(digits.data[i] - '0');

        if (digit > 9 || number > (max - digit) / 10)
            return 0;
        number = number * 10 + digit;
    }
    return number;
}

uint64_t fixed_settings_number(struct slice text, const char *name)
{
    return number_of(value_of(text, name), UINT64_MAX);
}

bool fixed_settings_parse(struct slice text, struct fixed_settings *ret_settings)
{
    struct fixed_settings settings = {
        .shards = (uint32_t)number_of(value_of(text, "shards"), UINT32_MAX),
        .producers_max = (uint32_t)number_of(value_of(text, "producers"), UINT32_MAX),
        .site = fixed_settings_number(text, "site_id")};
    struct slice ids = value_of(text, "nodes");
    uint64_t last = 0;

    while (ids.size > 0) {
        uint64_t id = number_of(take(&ids, ','), UINT64_MAX);

        if (id <= last || settings.node_count == FIXED_SETTINGS_NODES_MAX)
            return false;
        settings.nodes[settings.node_count++] = last = id;
    }
    if (settings.shards == 0 || settings.producers_max == 0 || settings.node_count == 0)
        return false;
    *ret_settings = settings;
    return true;
}

/* ---- The file ------------------------------------------------------------------------------ */

enum { VERSION_WITHOUT_SITE = 1, VERSION = 2, SUM_SIZE = 14 };

static void put_sum(const void *text, size_t size, char ret_sum[SUM_SIZE + 1])
{
    (void)snprintf(ret_sum, SUM_SIZE + 1, " crc=%08" PRIx32 "\n", crc32c(0, text, size));
}

size_t fixed_settings_encode(const struct fixed_settings *settings,
                             char ret_text[FIXED_SETTINGS_FILE_MAX])
{
    char words[FIXED_SETTINGS_TEXT_MAX];
    size_t size;

    fixed_settings_print(settings, words);
    size = (size_t)snprintf(ret_text, FIXED_SETTINGS_FILE_MAX, "version=%d %s",
                            settings->site != 0 ? VERSION : VERSION_WITHOUT_SITE, words);
    put_sum(ret_text, size, ret_text + size);
    return size + SUM_SIZE;
}

enum err fixed_settings_decode(const char *bytes, size_t size, struct fixed_settings *ret_settings)
{
    struct slice text = {bytes, size < SUM_SIZE ? 0 : size - SUM_SIZE};
    uint64_t version = fixed_settings_number(text, "version");
    char sum[SUM_SIZE + 1];

    put_sum(text.data, text.size, sum);
    if (size < SUM_SIZE || memcmp(sum, bytes + text.size, SUM_SIZE) != 0)
        return err_set(ERR_CORRUPT, "bad checksum");
    if (version != VERSION_WITHOUT_SITE && version != VERSION)
        return err_set(ERR_VERSION,
                       "unsupported format version %" PRIu64 "; this release reads version %d",
                       version, VERSION);
    return fixed_settings_parse(text, ret_settings) &&
                   (ret_settings->site != 0) == (version == VERSION)
               ? ERR_OK
               : err_set(ERR_CORRUPT, "not a file of immutable cluster settings");
}

/* ---- Comparing ----------------------------------------------------------------------------- */

enum err fixed_settings_compare(const struct fixed_settings *here,
                                const struct fixed_settings *other, const char *where)
{
    if (here->site != 0 && other->site != 0 && here->site != other->site)
        return err_set(ERR_INVALID, "the site id is %016" PRIx64 " here, but %016" PRIx64 " %s",
                       here->site, other->site, where);
    if (here->site == 0 && other->site == 0 &&
        (here->node_count != other->node_count ||
         memcmp(here->nodes, other->nodes, here->node_count * sizeof *here->nodes) != 0)) {
        char ours[IDS_TEXT_MAX], theirs[IDS_TEXT_MAX];

        print_ids(here, ours);
        print_ids(other, theirs);
        return err_set(ERR_INVALID, "cluster.nodes has the ids %s here, but %s %s", ours, theirs,
                       where);
    }
    if (here->shards != other->shards)
        return err_set(ERR_INVALID, "cluster.shards is %" PRIu32 " here, but %" PRIu32 " %s",
                       here->shards, other->shards, where);
    if (here->producers_max != other->producers_max)
        return err_set(ERR_INVALID, "storage.producers_max is %" PRIu32 " here, but %" PRIu32 " %s",
                       here->producers_max, other->producers_max, where);
    return ERR_OK;
}
