/*
 * mqtt_client_ids.h - the client identifiers of brokers without a client_id, which the document
 * site/client-ids keeps from changing.
 *
 * A broker queues messages for an identifier, so those are lost if the site takes another. An entry
 * of mqtt.brokers gets the first of these that applies:
 *
 *    1. the stored identifier of its name;
 *    2. that of a name which is no longer in the settings, and had the same host, port, user and
 *       database, since the entry was then renamed;
 *    3. millrace-SITE-NAME, where SITE is the stored name of the site, or else cluster.id. If a
 *       renamed entry has kept that, a number is appended.
 *
 * INVARIANT  With the same settings, the document that results gives the same identifiers. Without
 *            a document, they are those that release 0.14.0 uses.
 * LIMITS     It remembers MQTT_CLIENT_IDS_KEPT names. One that cannot be read counts as missing.
 * BYTES      See "Broker sessions" in docs/internals/formats.md.
 * Thread     That of the documents.
 */
#ifndef NODE_WRITE_MQTT_MQTT_CLIENT_IDS_H
#define NODE_WRITE_MQTT_MQTT_CLIENT_IDS_H

#include "client/common/protocol/documents.h"
#include "node/settings/options.h"

enum { MQTT_CLIENT_IDS_KEPT = 2 * OPTIONS_BROKERS_MAX };

/** The version of the document; 0: there is none. */
uint64_t mqtt_client_ids_version(const struct documents *documents);

/** Fill in each empty client_id. Unless `next` is NULL, its contents are replaced by what the
 * document should become, or by nothing if it needs no change. */
void mqtt_client_ids_assign(const struct documents *documents, const char *cluster,
                            struct options_mqtt *options, struct bytes *next);

#endif
