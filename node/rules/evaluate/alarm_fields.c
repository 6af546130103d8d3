#include "node/rules/evaluate/alarm_fields.h"

#include <stdio.h>

#include "storage/base/check.h"
#include "storage/query/marker.h"
#include "storage/query/row_filter.h"

/* The field of payloads that do not name one. */
static const char BARE[] = "value";

static void add(struct alarm_fields *fields, struct job_field field)
{
    CHECK(fields->count < ALARM_FIELDS_MAX);
    (void)snprintf(fields->names[fields->count], sizeof *fields->names, "%s", field.name);
    field.name = fields->names[fields->count];
    fields->all[fields->count++] = field;
    fields->has_text |= field.type == FIELD_STRING;
}

static bool selects_topic(const struct alarm *alarm)
{
    struct alarm_choice choice;

    for (struct slice rest = alarm->tags; alarm_next_choice(&rest, &choice);) {
        if (slice_is(choice.first.name, "topic"))
            return choice.count == 1;
    }
    return false;
}

/* All topics of a table share `value`, in which they have nothing else in common: one has a
 * temperature, and the next a door. So value_boolean and `value` stand for each other only within
 * one topic, and so does any other type as a sign of life. */
void alarm_fields_find(struct alarm_fields *fields, const struct alarm *alarm,
                       const struct job_table *table)
{
    const struct job_field *own = job_schema_field(table, alarm->field.data);
    bool is_silence = alarm->condition == ALARM_SILENT, has_topic = selects_topic(alarm);
    bool is_shared = slice_is(alarm->field, BARE) && !has_topic;
    const char *base = alarm->field.data;

    fields->has_own = own != NULL;
    if (own != NULL)
        add(fields, *own);
    if (own != NULL && has_topic && job_schema_typed(table, BARE, own->type) == own)
        base = BARE;
    for (enum field_type type = FIELD_FLOAT; type < FIELD_TYPE_END; type++) {
        const struct job_field *other = job_schema_typed(table, base, type);

        if (other != NULL && other != own && !(is_shared && (is_silence || type == FIELD_BOOL)))
            add(fields, *other);
    }
    if (own != NULL && own->type != FIELD_FLOAT && marker_is_in_value(own->name) && !is_silence)
        add(fields, (struct job_field){MARKER_PREFIX "value", FIELD_BOOL});
}

void alarm_fields_put_filter(const struct alarm_fields *fields, struct bytes *out)
{
    struct bytes pattern = {0};

    for (uint32_t i = 0; i < fields->count && !out->failed; i++) {
        struct slice name = slice_from_text(fields->all[i].name);

        row_filter_put_text(out, ROW_FILTER_FIELD, name);
        if (fields->all[i].type == FIELD_STRING) {
            bytes_clear(&pattern);
            alarm_put_unknown_pattern(i == 0 && fields->has_own, &pattern);
            out->failed |= pattern.failed;
            row_filter_put_text(out, ROW_FILTER_NOT_FINDS, bytes_text(&pattern));
        } else { /* Neither null nor NaN equals itself. */
            row_filter_put_text(out, ROW_FILTER_FIELD, name);
            row_filter_put(out, ROW_FILTER_EQUAL);
        }
        if (i > 0)
            row_filter_put(out, ROW_FILTER_OR);
    }
    bytes_fini(&pattern);
}
