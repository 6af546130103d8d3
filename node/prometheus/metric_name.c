#include "node/prometheus/metric_name.h"

#include "node/prometheus/remote_write.h"

static struct slice slice_of(const char *text)
{
    return (struct slice){text, strnlen(text, RANGE_NAME_ROOM)};
}

static bool is_listed(const char *list, const char *name)
{
    while (*list != '\0') {
        struct slice word = {list, strcspn(list, ", ")};

        if (slice_equal(word, slice_of(name)))
            return true;
        list += word.size + strspn(list + word.size, ", ");
    }
    return false;
}

void metric_name_of(const char *table, const char *field, const char *plain_tables,
                    char name[RANGE_NAME_ROOM])
{
    bool has_field = strcmp(field, REMOTE_WRITE_FIELD) != 0;
    size_t size = 0;

    if (!has_field || !is_listed(plain_tables, table))
        size = range_labels_put_classic(name, size, slice_of(table), true);
    if (has_field && size > 0)
        name[size++] = '_';
    if (has_field)
        size = range_labels_put_classic(name, size, slice_of(field), true);
    name[size] = '\0';
}

bool metric_name_is_label(struct slice tag, const char *label)
{
    char name[RANGE_NAME_ROOM];

    return slice_equal((struct slice){name, range_labels_put_classic(name, 0, tag, false)},
                       slice_from_text(label));
}
