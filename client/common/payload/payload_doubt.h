/*
 * payload_doubt.h - notices from their structure that the rows of JSON messages have missed an
 * identity or a time, and says which rule to write. It never changes a row.
 *
 * A doubt is likely only if ordinary devices rarely have that structure. Otherwise it is possible.
 *
 * COLLISION    Neighboring records have one series, time and numeric field, and most of them differ
 *              in one text. Or they are numbered, and their numbers do not count on in the next
 *              message.
 * ALTERNATION  A text with a digit returns to earlier values of its series, about once in four rows
 *              or more. States and actions do that too, but an identity partitions a measurement:
 *              a number returns with the text to near its last value, though not always exactly.
 * LISTS        The records of a list that is stored by position have different times in one place,
 *              or begin with texts that keep changing.
 * CLOCKS       A row has the arrival time, and a member is a time that changes with every row and
 *              is more than two minutes off. It is a backlog if it has been on time before, or
 *              catches up. A local time is compared with the offset at which it has been seen to
 *              keep pace with the site. Until then, one that is named like a timestamp is a
 *              possible doubt.
 *
 * A rule settles a doubt by naming the member, by declaring its type, or with `flatten: true`.
 *
 * Memory   Fixed. The member that was seen longest ago is forgotten first. Decoding a message again
 *          changes nothing.
 * Thread   That of the `struct payload`.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_DOUBT_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_DOUBT_H

#include "client/common/payload/payload_build.h"

/* A number of fewer bytes raises no doubt. */
enum { PAYLOAD_DOUBT_NUMBER_SIZE = 10 };

/** Doubt a list whose records have their own times. False: they have none. */
bool payload_doubt_list(struct payload *payload, struct json_node *list);

/** How much to doubt a list that is stored by position, and whose records seem to have names. */
enum payload_doubt payload_doubt_positions(struct payload *payload, struct slice name,
                                           struct json_node *list);

/** Check the finished rows of payload->json, which is parsed on demand if it has no nodes. */
void payload_doubt_rows(struct payload *payload);

#endif
