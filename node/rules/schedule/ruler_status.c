#include "node/rules/schedule/ruler_status.h"

#include "node/worker/report_table.h"

enum { KEY_LOADED, KEY_STATUS };

static const struct report_slot loaded_slot = {.kind = REPORT_RULER, .key = KEY_LOADED};

struct loaded {
    struct rule_set *set; /* Owned; may be NULL. */
    char error[ERR_DETAIL_MAX];
};

static void swap_set(void *ctx, void *record)
{
    struct rule_set **other = ctx, *set = *other;
    struct loaded *loaded = record;

    *other = loaded->set;
    loaded->set = set;
    (void)snprintf(loaded->error, sizeof loaded->error, "%s",
                   set != NULL && set->failed_files > 0 ? (const char *)set->errors.data : "");
}

void ruler_status_put_set(struct rule_set *set)
{
    report_table_update(loaded_slot, sizeof(struct loaded), swap_set, &set);
    rule_set_unref(set);
}

static void share_set(void *ret_set, void *record)
{
    struct loaded *loaded = record;

    *(struct rule_set **)ret_set = loaded->set != NULL ? rule_set_ref(loaded->set) : NULL;
}

struct rule_set *ruler_status_take_set(void)
{
    struct rule_set *set = NULL;

    report_table_update(loaded_slot, sizeof(struct loaded), share_set, &set);
    return set;
}

static void set_error(void *why, void *record)
{
    (void)snprintf(((struct loaded *)record)->error, ERR_DETAIL_MAX, "%s", *(const char **)why);
}

void ruler_status_put_load_error(const char *why)
{
    report_table_update(loaded_slot, sizeof(struct loaded), set_error, &why);
}

void ruler_status_publish(const struct ruler_status *status)
{
    report_table_put((struct report_slot){.kind = REPORT_RULER, .key = KEY_STATUS}, status,
                     sizeof *status);
}

void ruler_status_read(struct ruler_status *ret_status, char ret_load_error[ERR_DETAIL_MAX])
{
    struct loaded loaded = {0};

    if (!report_table_get(REPORT_RULER, KEY_STATUS, 0, sizeof *ret_status, ret_status))
        memset(ret_status, 0, sizeof *ret_status);
    (void)report_table_get(REPORT_RULER, KEY_LOADED, 0, sizeof loaded, &loaded);
    memcpy(ret_load_error, loaded.error, sizeof loaded.error);
}
