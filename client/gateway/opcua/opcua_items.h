/*
 * opcua_items.h - keeps a monitored item on the server for each selected variable.
 *
 *     opcua_tree.h --opcua_items_adopt()--> pending variables --opcua_items_step()--> monitored
 *
 * The variables that a new tree has in common with the last one keep their items, so browsing again
 * loses nothing. An array or a structure gets no item if each of its parts is a variable.
 * A variable that the server refuses does not affect the others. All items share one subscription,
 * unless the server limits their number in each.
 *
 * Silence does not prove that a value is constant: some servers delete or replace a node without a
 * word to its item. So the values that have not changed are read before they repeat.
 *
 * A value that is too large for a message, such as an image, often just ends the connection, and
 * nothing says which one it was. So the *suspects* are read, in halves while that fails. One is
 * left out if the server calls it too large, if it fails twice by itself while other values can be
 * read, or if it is large and cannot be stored anyway. It is tried again after a minute, and then
 * ever more rarely. What is known of suspects outlives the session, which a failed Read may end.
 *
 * Errors   Those of opcua_session.h, and ERR_NO_MEMORY. If one interrupts a change of the items,
 *          the session must be closed, because it is unknown which of them exist.
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_ITEMS_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_ITEMS_H

#include "client/gateway/opcua/opcua_publish.h"
#include "client/gateway/opcua/opcua_tree.h"

#define OPCUA_TOO_LARGE "its value is too large for a message; add its path to exclude"

/** Take the selected variables of a complete tree, and delete the items of all others. If a node
 * gets no variable, its `problem` says why. */
MUST_CHECK enum err opcua_items_adopt(struct opcua_publish *publish, struct opcua_tree *tree);

/** Monitor some of the pending variables. Returns ERR_END if there are none. */
MUST_CHECK enum err opcua_items_step(struct opcua_publish *publish);

/** Suspect the monitored variables whose type has no fixed size. */
void opcua_items_suspect(struct opcua_series *series);
/** Make those variables pending and suspect that are due for another try. False: there is none. */
bool opcua_items_retry(struct opcua_series *series);
/** Read some suspects, and leave out those that are too large. Returns ERR_END if there are none.
 * A Read that fails may end the connection, and is an error only if that of another variable fails
 * too. One that times out counts against its variables only with `blames_timeouts`. `*left_out` is
 * increased for each that is left out. */
MUST_CHECK enum err opcua_items_probe(struct opcua_publish *publish, bool blames_timeouts,
                                      uint32_t *left_out);

/** Read some of the variables that are in doubt, and clear `has_doubts` if there are none. */
MUST_CHECK enum err opcua_items_verify(struct opcua_publish *publish);

/** A pass over the variables that have had no sample since a slot. Zeroed, none is in progress. */
struct opcua_confirmation {
    int64_t slot_ns, period_ns; /* The slot, and the time since the one before. */
    int64_t through_ns;         /* All samples until then had been taken when the pass began. */
    uint32_t at;                /* The next variable. */
    bool is_retrying;           /* The last Read got no response, and is sent once more. */
};

/** Read some of these variables. One that differs is withheld, and becomes pending again if its
 * item stays silent. Returns ERR_END after the last. The pass can go on after ERR_UNAVAILABLE. */
MUST_CHECK enum err opcua_items_confirm(struct opcua_publish *publish,
                                        struct opcua_confirmation *pass);

#endif
