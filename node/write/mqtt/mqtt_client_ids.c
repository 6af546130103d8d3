#include "node/write/mqtt/mqtt_client_ids.h"

#include <stdio.h>

#include "client/common/protocol/restore_record.h"
#include "storage/base/types.h"

enum { CLIENT_ID_MAX = 2 * OPTIONS_NAME_MAX + 24 };

struct id_entry {
    char name[OPTIONS_NAME_MAX], id[CLIENT_ID_MAX + 1];
    uint64_t target; /* See target_of(). */
    bool is_taken;   /* A present broker has the identifier. */
};

struct id_list {
    char site[OPTIONS_NAME_MAX];
    uint32_t count;
    struct id_entry entries[MQTT_CLIENT_IDS_KEPT];
};

static const struct document *ids_document(const struct documents *documents)
{
    return documents_find(documents, slice_from_text(RESTORE_RECORD_CLIENT_IDS));
}

uint64_t mqtt_client_ids_version(const struct documents *documents)
{
    const struct document *document = ids_document(documents);

    return document != NULL ? document->version : 0;
}

static void read_ids(struct slice body, const char *cluster, struct id_list *list)
{
    struct reader reader = reader_on(body.data, body.size);

    reader_copy_text(&reader, 1, sizeof list->site - 1, list->site);
    while (!reader.bad && reader_left(&reader) > 0 && list->count < MQTT_CLIENT_IDS_KEPT) {
        struct id_entry *entry = &list->entries[list->count++];

        reader_copy_text(&reader, 1, sizeof entry->name - 1, entry->name);
        entry->target = reader_u64(&reader);
        reader_copy_text(&reader, 1, CLIENT_ID_MAX, entry->id);
    }
    if (reader.bad) {
        list->count = 0;
        (void)snprintf(list->site, sizeof list->site, "%s", cluster);
    }
}

/* Which broker an entry connects to, as whom, and where its rows go. */
static uint64_t target_of(const struct options_broker *broker)
{
    char text[sizeof broker->host + sizeof broker->user + sizeof broker->database + 8];
    int size = snprintf(text, sizeof text, "%s:%u\n%s\n%s", broker->host, broker->port,
                        broker->user, broker->database);

    return key_hash(text, (size_t)size);
}

static bool was_renamed(const struct id_entry *entry, const struct options_mqtt *options,
                        const struct options_broker *broker)
{
    for (uint32_t at = 0; at < options->broker_count; at++) {
        if (strcmp(options->brokers[at].name, entry->name) == 0 ||
            strcmp(options->brokers[at].client_id, entry->id) == 0)
            return false;
    }
    return entry->target == target_of(broker);
}

static void take_stored(struct id_list *list, struct options_mqtt *options, bool follows_renames)
{
    for (uint32_t at = 0; at < options->broker_count; at++) {
        struct options_broker *broker = &options->brokers[at];

        for (uint32_t i = 0; i < list->count && broker->client_id[0] == '\0'; i++) {
            struct id_entry *entry = &list->entries[i];

            if (follows_renames ? was_renamed(entry, options, broker)
                                : strcmp(entry->name, broker->name) == 0) {
                (void)stpcpy(broker->client_id, entry->id);
                entry->is_taken = true;
            }
        }
    }
}

/* A removed entry may return, so its identifier is not free either. */
static bool is_stored_id(const struct id_list *list, const char *id)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (strcmp(list->entries[i].id, id) == 0)
            return true;
    }
    return false;
}

/* The rest of the array stays zeroed, as comparisons of brokers need. */
static void make_id(const struct id_list *list, struct options_broker *broker)
{
    char id[sizeof broker->client_id] = "";
    int size = snprintf(id, CLIENT_ID_MAX, "millrace-%s-%s", list->site, broker->name);

    for (uint32_t number = 2; is_stored_id(list, id); number++)
        (void)snprintf(id + size, 12, ".%u", number);
    memcpy(broker->client_id, id, sizeof id);
}

static void put_id(const char *name, uint64_t target, const char *id, struct bytes *out)
{
    bytes_put_slice(out, slice_from_text(name));
    bytes_put_u64(out, target);
    bytes_put_slice(out, slice_from_text(id));
}

/* `assigned` has a bit for each broker that had no client_id. Those come first. */
static void put_ids(const struct id_list *list, const struct options_mqtt *options,
                    uint32_t assigned, struct bytes *out)
{
    uint32_t count = (uint32_t)__builtin_popcount(assigned);

    bytes_put_slice(out, slice_from_text(list->site));
    for (uint32_t at = 0; at < options->broker_count; at++) {
        const struct options_broker *broker = &options->brokers[at];

        if ((assigned >> at & 1) != 0)
            put_id(broker->name, target_of(broker), broker->client_id, out);
    }
    for (uint32_t i = 0; i < list->count; i++) {
        const struct id_entry *entry = &list->entries[i];

        if (!entry->is_taken && count++ < MQTT_CLIENT_IDS_KEPT)
            put_id(entry->name, entry->target, entry->id, out);
    }
}

void mqtt_client_ids_assign(const struct documents *documents, const char *cluster,
                            struct options_mqtt *options, struct bytes *next)
{
    const struct document *document = ids_document(documents);
    struct slice body = document != NULL ? document_body(document) : slice_from_text("");
    struct id_list list = {.count = 0};
    uint32_t assigned = 0;

    read_ids(body, cluster, &list);
    for (uint32_t at = 0; at < options->broker_count; at++)
        assigned |= options->brokers[at].client_id[0] == '\0' ? 1U << at : 0;
    take_stored(&list, options, false);
    take_stored(&list, options, true);
    for (uint32_t at = 0; at < options->broker_count; at++) {
        if (options->brokers[at].client_id[0] == '\0')
            make_id(&list, &options->brokers[at]);
    }
    if (next == NULL)
        return;
    bytes_fini(next);
    if (assigned != 0)
        put_ids(&list, options, assigned, next);
    if (slice_equal(bytes_text(next), body))
        bytes_fini(next);
}
