/*
 * lineage.h - the history of one data directory: its last starts, and how far its log came in each.
 *
 *     the directory   life 7 ------------ life 8 ---- life 9 --
 *     a copy of it    life 7 ----- life 8' --                      forked: 7 is shorter, 8' not 8
 *
 * A life is one start, named by a random number. Its position is where the log was synced to, which
 * no crash takes back. So any two lineages of one directory lie on one line, and a copy that is
 * started leaves it. A node that begins with an empty log is born again, which ends all before.
 *
 * Thread   Any.
 */
#ifndef REPLICATION_WITNESS_LINEAGE_H
#define REPLICATION_WITNESS_LINEAGE_H

#include <stdint.h>

/* Lives that are remembered: the lineages of the largest site fill one page. Of two lineages that
 * are further apart, the longer one counts as the newer. */
enum { LINEAGE_LIVES = 24 };

struct lineage {
    uint32_t birth;  /* Higher with each empty log. */
    uint32_t length; /* Lives since that birth; 0: nothing is known. */
    struct lineage_life {
        uint64_t id, position;
    } lives[LINEAGE_LIVES]; /* The newest first. */
};

enum lineage_order { LINEAGE_OLDER, LINEAGE_SAME, LINEAGE_NEWER, LINEAGE_FORKED };

/** What `a` is, compared with `b`. */
enum lineage_order lineage_compare(const struct lineage *a, const struct lineage *b);
/** Begin another life. */
void lineage_add(struct lineage *lineage, uint64_t id, uint64_t position);

#endif
