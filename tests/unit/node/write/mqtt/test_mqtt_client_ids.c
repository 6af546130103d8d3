/*
 * The client identifiers of brokers through changes of the settings, and of the site's name.
 */
#include "node/write/mqtt/mqtt_client_ids.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/restore_record.h"
#include "storage/disk/file.h"
#include "tests/support/seed.h"

static struct documents documents;
static struct options_mqtt options;

static void free_documents(void)
{
    documents_fini(&documents);
}

TestSuite(mqtt_client_ids, .fini = free_documents);

static void store(struct slice body)
{
    const struct document_edit edit = {.name = slice_from_text(RESTORE_RECORD_CLIENT_IDS),
                                       .body = body};
    const struct documents_change change = {documents.version, 0, slice_from_text(""), &edit, 1};

    cr_assert_eq(documents_apply(&documents, &change), ERR_OK);
}

/* Two letters for each broker: its name and its host. Returns whether the document must change. */
static bool assign(const char *site, const char *brokers, struct bytes *next)
{
    memset(&options, 0, sizeof options);
    for (; *brokers != '\0'; brokers += 2) {
        struct options_broker *broker = &options.brokers[options.broker_count++];

        broker->name[0] = brokers[0];
        broker->host[0] = brokers[1];
        broker->port = 1883;
    }
    mqtt_client_ids_assign(&documents, site, &options, next);
    return next->size > 0;
}

/* As the meta leader does. Returns the identifiers, with a space after each. */
static const char *ids_of(const char *site, const char *brokers)
{
    static char all[2][1024];
    struct bytes next = {0};

    for (int round = 0; round < 2; round++) {
        char *at = all[round];

        if (assign(site, brokers, &next)) {
            cr_assert_eq(round, 0, "the document does not settle");
            store(bytes_text(&next));
        }
        *at = '\0';
        for (uint32_t i = 0; i < options.broker_count; i++)
            at = stpcpy(stpcpy(at, options.brokers[i].client_id), " ");
    }
    cr_assert_str_eq(all[0], all[1]);
    return all[0];
}

Test(mqtt_client_ids, they_survive_a_new_name_of_the_site_or_of_the_broker)
{
    cr_assert_str_eq(ids_of("old", "aXbY"), "millrace-old-a millrace-old-b ");
    cr_assert_str_eq(ids_of("new", "aXbY"), "millrace-old-a millrace-old-b ");
    cr_assert_str_eq(ids_of("new", "bZcX"), "millrace-old-b millrace-old-a ");
    cr_assert_str_eq(ids_of("new", "aXcX"), "millrace-old-a.2 millrace-old-a ");
    cr_assert_str_eq(ids_of("new", ""), "");
    cr_assert_str_eq(ids_of("new", "cXdY"), "millrace-old-a millrace-old-d ");
}

Test(mqtt_client_ids, a_setting_wins_and_its_identifier_is_not_given_to_another)
{
    struct bytes next = {0};

    cr_assert_str_eq(ids_of("p", "aX"), "millrace-p-a ");
    (void)assign("p", "bXcX", &next);
    (void)stpcpy(options.brokers[1].client_id, "millrace-p-a");
    options.brokers[0].client_id[0] = '\0';
    mqtt_client_ids_assign(&documents, "p", &options, &next);
    cr_assert_str_eq(options.brokers[0].client_id, "millrace-p-b");
    cr_assert_str_eq(options.brokers[1].client_id, "millrace-p-a");
    bytes_fini(&next);
}

Test(mqtt_client_ids, no_two_brokers_ever_share_one)
{
    uint64_t chance = seed_of_run("mqtt_client_ids");

    for (int round = 0; round < 300; round++) {
        char brokers[2 * OPTIONS_BROKERS_MAX + 1] = "", *at = brokers;

        for (char name = 'a'; name <= 'z' && at < brokers + 2 * OPTIONS_BROKERS_MAX; name++) {
            if (seed_below(&chance, 5) == 0) {
                *at++ = name;
                *at++ = (char)('0' + seed_below(&chance, 9));
            }
        }
        (void)ids_of("p", brokers);
        for (uint32_t a = 0; a < options.broker_count; a++)
            for (uint32_t b = 0; b < a; b++)
                cr_assert_str_neq(options.brokers[a].client_id, options.brokers[b].client_id);
    }
}

Test(mqtt_client_ids, the_golden_document_is_read_and_written)
{
    struct bytes next = {0};
    uint8_t *golden;
    size_t size;

    cr_assert_eq(
        disk_read_all(disk_system(), GOLDEN_DIR "/client_ids_v1.bin", 4096, &golden, &size),
        ERR_OK);
    store((struct slice){(char *)golden, size});
    cr_assert_not(assign("new", "bX", &next));
    cr_assert_str_eq(options.brokers[0].client_id, "millrace-old-a");
    store((struct slice){(char *)golden, size - 1});
    cr_assert_str_eq(ids_of("new", "bX"), "millrace-new-b ");
    free(golden);
}
