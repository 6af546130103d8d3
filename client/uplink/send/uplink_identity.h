/*
 * uplink_identity.h - makes sure that both ends of an uplink are still the ones that its position
 * describes.
 *
 * A position says that the center has certain rows. That becomes false when either end is
 * reinstalled, restored or cloned, and none of those events changes a name or an address. The
 * sender therefore presents a chain of claims to the center's registry (registry_claim.h):
 *
 *     claim   read the record -> check the tag -> advance the chain at the center -> fence -> guard
 *     check   read the record; advance the chain if that is due; end the claim if anything changed
 *
 *     what happened                      how it shows                   consequence
 *     the center lost rows, or is new    another token                  `refills` grows
 *     it lost only the latest rows       a shard lacks stored pages     likewise
 *     this site lost history             another history, or takeover   a guard (uplink_fill.h)
 *     it is a clone, or superseded       the center refuses the claim   nothing is sent
 *     the uplink closes a cycle          likewise                       likewise
 *
 * Order    Each consequence is committed to the record (uplink_record.h) before a row is sent. The
 *          center's registry decides before the fence is raised, so a site that is refused does not
 *          disturb the one that is accepted.
 * Chain    The chain also advances after each delete, and every few rounds while rows flow. A copy
 *          of either end that is older than the last advance is recognized.
 * Invited  A stored uplink mixes its invitation into the installation that it presents. The copy of
 *          a site that uses a new invitation is thus new to the center: it supersedes the others,
 *          and is guarded, since it may be the one that has lost history.
 * Targets  There is no chain with a target that takes line protocol.
 * Thread   The sender's. All I/O and all times come from the source and the target.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_IDENTITY_H
#define CLIENT_UPLINK_SEND_UPLINK_IDENTITY_H

#include "client/uplink/send/uplink_source.h"
#include "client/uplink/uplink_config.h"
#include "client/uplink/uplink_record.h"
#include "storage/base/rand.h"

struct uplink_identity {
    const struct uplink_config *config; /* Borrowed, as are the next two. */
    struct uplink_source *source;
    struct target *target;
    struct rand random;

    struct bytes response;       /* The site's last response; empty before the first. */
    struct registry_view view;   /* Borrows from `response`, and is zeroed if that is empty. */
    struct uplink_record record; /* The record as the site has stored it. */
    struct bytes hops;           /* The hops for the next claim (registry_hops.h). */
    uint64_t read_ns;            /* When the record was last requested from the site. */

    uint64_t refills, takeover; /* Those of the record when the target was claimed. */
    uint64_t center_database;   /* A hash of its storage name and incarnation there. */
    int64_t center_ns;          /* The center's time in its last response; 0 if unknown. */
    struct {
        uint64_t time_ns, settled, deletes;
        uint64_t hops; /* A hash of the hops. */
    } advanced;        /* The state when the chain last advanced. */
    /* A field that the center has renamed since then. */
    char table[NAME_SIZE_MAX + 1], field[NAME_SIZE_MAX + 1];
    /* The center denied the last comparison, so the next claim does not try one. */
    bool was_denied;
    bool may_compare; /* Guarded rows may be compared during this claim. */
};

/** `seed` must differ between all senders, including those of cloned machines. */
void uplink_identity_init(struct uplink_identity *identity, const struct uplink_config *config,
                          struct uplink_source *source, struct target *target, uint64_t seed);
void uplink_identity_fini(struct uplink_identity *identity);

/** Use this instead of target_claim(). Every error sets the target's retry_ns, even an error of the
 * site. */
MUST_CHECK enum err uplink_identity_claim(struct uplink_identity *identity);

/**
 * Check that the claim is still valid. Call this before each page and each wait. An error ends the
 * claim.
 *
 * has_news   Marks were read or rows were listed since the last call. Anything that they depend on,
 *            such as a new source or a repair, was committed before them, so the record is read
 *            again now.
 * deletes    The total number of deletes that were forwarded.
 */
MUST_CHECK enum err uplink_identity_check(struct uplink_identity *identity, bool has_news,
                                          uint64_t deletes);

/** Use this instead of target_write(). It applies the guard. With `fills`, no value of the page
 * overwrites one at the center. */
MUST_CHECK enum err uplink_identity_write(struct uplink_identity *identity,
                                          const struct target_page *page, bool fills);

/** Call this from the target's on_rename. */
void uplink_identity_renamed(struct uplink_identity *identity, struct slice table, struct slice as);

/** Record how many hours a verification has left different. An error of the site is ignored. */
void uplink_identity_verified(struct uplink_identity *identity, uint64_t hours_different);

/** Describe why no row can flow, and what else an operator should know. Either text may be
 * empty. */
void uplink_identity_describe(const struct uplink_identity *identity,
                              char ret_error[MARK_TEXT_MAX + 1],
                              char ret_notice[MARK_TEXT_MAX + 1]);

#endif
