#include "node/rules/evaluate/rule_set.h"

#include <stdlib.h>

#include "node/query/promql/parse/promql_tree.h"
#include "node/query/promql/series/promql_labels.h"

enum { ERRORS_BYTES_MAX = 16 * 1024 };

bool rule_set_next_entry(const char **list, struct slice *ret_entry)
{
    struct slice entry = {*list + strspn(*list, ", "), 0};

    entry.size = strcspn(entry.data, ",");
    *list = entry.data + entry.size;
    while (entry.size > 0 && entry.data[entry.size - 1] == ' ')
        entry.size--;
    *ret_entry = entry;
    return entry.size > 0;
}

void rule_set_label(struct bytes *labels, struct slice name, struct slice value)
{
    struct bytes changed = {.failed = labels->failed};

    if (!labels->failed)
        promql_labels_put_with(&changed, bytes_slice(labels), name, value);
    bytes_fini(labels);
    *labels = changed;
}

enum err rule_set_keep(struct rule_set *set, struct slice *text)
{
    const char *copy = text->size == 0 ? "" : arena_copy(&set->arena, *text);

    if (copy == NULL)
        return err_set(set->memory.refused, "the rules need more than %d MiB, or than is free",
                       RULE_SET_BYTES_MAX >> 20);
    text->data = copy;
    return ERR_OK;
}

uint32_t rule_set_find(const struct rule_set *set, enum rule_key kind, uint64_t hash)
{
    const uint64_t key[] = {kind, hash};
    uint32_t at = key_map_find(&set->keys, key_hash(key, sizeof key), key, sizeof key);

    return at != KEY_MAP_NONE ? set->numbers[at] : RULE_NONE;
}

enum err rule_set_note(struct rule_set *set, enum rule_key kind, uint64_t hash, uint32_t number)
{
    const uint64_t key[] = {kind, hash}, of_key = key_hash(key, sizeof key);
    uint32_t at = key_map_find(&set->keys, of_key, key, sizeof key);

    if (at == KEY_MAP_NONE) {
        at = set->keys.count;
        if (!ARRAY_GROW(set->numbers, set->number_capacity, at, 16) ||
            !key_map_add(&set->keys, &set->key_arena, of_key, key, sizeof key))
            return err_set(ERR_NO_MEMORY, "no memory for rules");
    }
    set->numbers[at] = number;
    return ERR_OK;
}

void rule_set_note_error(struct rule_set *set)
{
    set->failed_files++;
    if (set->errors.size < ERRORS_BYTES_MAX)
        bytes_put(&set->errors, err_detail(), strlen(err_detail()) + 1);
}

const struct rule_webhook *rule_set_webhook(const struct rule_set *set, struct slice name)
{
    for (uint32_t i = 0; set != NULL && i < set->webhook_count; i++) {
        if (slice_equal(set->webhooks[i].name, name))
            return &set->webhooks[i];
    }
    return NULL;
}

static enum err read_external_labels(struct rule_set *set)
{
    const char *list = set->options.external_labels;
    struct bytes labels = {0};
    struct slice entry;
    enum err err = ERR_OK;

    while (err == ERR_OK && rule_set_next_entry(&list, &entry)) {
        struct slice name = {entry.data, strcspn(entry.data, "=,")};

        if (name.size + 1 >= entry.size || !promql_tree_is_label_name(name))
            err = err_set(ERR_INVALID, "rules.external_labels: expected NAME=VALUE, not \"%.*s\"",
                          (int)entry.size, entry.data);
        else
            rule_set_label(&labels, name,
                           (struct slice){entry.data + name.size + 1, entry.size - name.size - 1});
    }
    set->external_labels = bytes_slice(&labels);
    if (err == ERR_OK)
        err = labels.failed ? err_set(ERR_NO_MEMORY, "no memory for rules.external_labels")
                            : rule_set_keep(set, &set->external_labels);
    bytes_fini(&labels);
    return err;
}

enum err rule_set_new(const struct options_rules *options, struct rule_set **ret_set)
{
    const char *url = options->external_url;
    struct rule_set *set;
    enum err err;

    if (url[0] != '\0' && ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) ||
                           strchr(url, ' ') != NULL))
        return err_set(ERR_INVALID, "rules.external_url: expected a URL such as http://host:7401");
    set = calloc(1, sizeof *set);
    if (set == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for rules");
    atomic_init(&set->owners, 1);
    set->options = *options;
    set->memory.limit = RULE_SET_BYTES_MAX;
    set->arena = (struct arena){.memory = &set->memory, .what = "the rules"};
    err = read_external_labels(set);
    if (err == ERR_OK)
        *ret_set = set;
    else
        rule_set_unref(set);
    return err;
}

struct rule_set *rule_set_ref(struct rule_set *set)
{
    atomic_fetch_add(&set->owners, 1);
    return set;
}

void rule_set_unref(struct rule_set *set)
{
    if (set == NULL || atomic_fetch_sub(&set->owners, 1) > 1)
        return;
    arena_fini(&set->arena);
    bytes_fini(&set->warnings);
    bytes_fini(&set->errors);
    bytes_fini(&set->files);
    bytes_fini(&set->file_digests);
    bytes_fini(&set->replaced_files);
    block_arena_fini(&set->key_arena);
    free(set->numbers);
    free(set->groups);
    free(set->rules);
    free(set);
}

int64_t rule_set_slot(const struct rule_group *group, uint64_t site, int64_t now_ms)
{
    int64_t phase_ms = (int64_t)((group->id ^ site) % (uint64_t)group->interval_ms);
    int64_t late_ms = (now_ms - phase_ms) % group->interval_ms;

    return now_ms - (late_ms < 0 ? late_ms + group->interval_ms : late_ms);
}
