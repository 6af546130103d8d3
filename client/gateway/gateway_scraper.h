/*
 * gateway_scraper.h - scrapes the targets of some jobs, and passes their samples to the writer.
 *
 * SLOTS    A job's slots are the multiples of its interval, in the site's time. Samples get the
 *          time of their slot, so two gateways that overlap store nothing twice.
 * SPREAD   Each target is scraped 50 ms after the one before it, or sooner if they would not all
 *          fit into the interval. Its turn is its slot, delayed by that much. A scrape begins in
 *          the first half of its turn and within 5 s, or not at all, and it ends with the turn.
 * RECORDS  A target is listed if it fills too few slots (gateway_share.h), or leaves out samples.
 * LEASES   Each job has one. While the site is unreachable, its last holder keeps scraping, but
 *          stores no failures. It may be the one that is cut off, and would later overwrite the
 *          samples of its successor with staleness markers.
 * BUFFER   Scrapes are discarded before they would crowd out the rows of devices in site.buffer.
 *          That is a loss of the job. Samples that are left out are losses of their target.
 * CHANGES  A target that keeps its database and labels keeps its state. The series of the others
 *          end with staleness markers.
 * Thread   One at a time changes it. Any may read the counts and problems. One thread of its own
 *          serves all targets, and exists only while there are jobs.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_SCRAPER_H
#define CLIENT_GATEWAY_GATEWAY_SCRAPER_H

#include "client/gateway/gateway_exporter.h"
#include "client/gateway/gateway_writer.h"
#include "client/gateway/scrape/scrape_config.h"

struct gateway_scraper;

/** Create a scraper without jobs. `own_metrics` is for SCRAPE_SELF, and runs on the scraper's
 * thread. All arguments are borrowed until the end. Returns NULL if memory is short. */
struct gateway_scraper *gateway_scraper_new(struct gateway_writer *writer,
                                            gateway_exporter_fn own_metrics, void *ctx);
/** Stop, and free. The series stay open, since another gateway may continue. NULL is allowed. */
void gateway_scraper_free(struct gateway_scraper *scraper);

/** Replace the jobs, which are borrowed until the next change. After an error, it has none. */
MUST_CHECK enum err gateway_scraper_change(struct gateway_scraper *scraper,
                                           const struct scrape_jobs *jobs,
                                           const struct local_site *site);

struct gateway_scraper_counts {
    char job[SCRAPE_NAME_MAX + 1], database[NAME_SIZE_MAX + 1];
    bool is_active;   /* This gateway scrapes the job now. */
    uint32_t failing; /* While it does: the targets whose last scrape failed. */
    uint64_t scrapes, failures, left_out;
};

/** Get the counts of a job. Returns false if there are no more. */
bool gateway_scraper_counts(struct gateway_scraper *scraper, uint32_t at,
                            struct gateway_scraper_counts *ret_counts);

/** Pass on the record of each job, and of each of its targets that fails and is not off. */
void gateway_scraper_flows(struct gateway_scraper *scraper, flow_fn take, void *ctx);

#endif
