/*
 * payload_survey.h - replaces the reads of many series (payload_history.h) with one read of their
 * table.
 *
 * A broker's connection carries thousands of series, which are all unknown when it begins. They
 * cannot share a query if they arrive one by one, or have no preview (payload_preview.h). So once a
 * source has read PAYLOAD_SURVEY_AFTER single series of a table, it reads all rows of the table
 * from the current row's timestamp on. Usually there are few. That *survey* then serves as a cache
 * of the store, for this source alone.
 *
 * LIMITS  A survey is used for PAYLOAD_SURVEY_MS, and not for a series that was forgotten or is
 *         watched, since those depend on later writes. If a survey fails or is too large, series
 *         are read by name until it expires. Series that it serves are not watched.
 * Memory  Up to 8 MiB of values in all. A survey gets half of what the others have left.
 * Thread  One at a time. A source waits for one read at a time.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_SURVEY_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_SURVEY_H

#include "client/common/payload/payload_history.h"

enum { PAYLOAD_SURVEY_AFTER = 32, PAYLOAD_SURVEY_MS = 5000, PAYLOAD_SURVEYS_MAX = 128 };

/* Private. */
struct payload_survey {
    uint64_t source, table; /* The source's number, and a hash. */
    uint64_t expires_ms;
    uint32_t reads;    /* How many reads the source has waited for. */
    uint32_t attempts; /* Each doubles the reads that the next one waits for. */
    enum {
        PAYLOAD_SURVEY_COUNTING,
        PAYLOAD_SURVEY_RUNNING,
        PAYLOAD_SURVEY_READY,
        PAYLOAD_SURVEY_FAILED
    } state;
    int64_t from_ns;
    uint64_t rows;
    size_t bytes_max;
    struct bytes values; /* Owned. Sorted by series once it is ready. */
};

/** A zeroed struct is valid. */
struct payload_surveys {
    struct payload_survey of[PAYLOAD_SURVEYS_MAX];
};

/** Free the surveys that have expired and are not running. UINT64_MAX: all have expired. */
void payload_surveys_expire(struct payload_surveys *all, uint64_t now_ms);

/** Serve the query of `history` from a survey. Returns false if the query has to run. */
bool payload_surveys_serve(struct payload_surveys *all, struct payload_history *history);

/** Count a read that no survey has served. If a survey is due, this returns it, and otherwise NULL.
 * The caller then runs its query, and calls payload_survey_end() in any case. */
struct payload_survey *payload_surveys_count(struct payload_surveys *all,
                                             const struct payload_history *history,
                                             uint64_t now_ms);
/** Get the query of the survey that `history` has made due. It borrows from the history. */
void payload_survey_query(const struct payload_history *history, struct query *ret_query);

/** Add a batch of the query's result. */
void payload_survey_add(struct payload_survey *survey, const struct columns *columns);
/** `is_whole` is false if the query has failed or was abandoned. */
void payload_survey_end(struct payload_survey *survey, bool is_whole);

#endif
