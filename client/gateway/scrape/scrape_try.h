/*
 * scrape_try.h - `millrace-gateway try JOB`: scrapes each target once, and stores nothing.
 *
 * Standard output gets the samples as they would be stored, and a comment for each target. It needs
 * no site, and takes no lease.
 *
 * Thread   The main one.
 */
#ifndef CLIENT_GATEWAY_SCRAPE_SCRAPE_TRY_H
#define CLIENT_GATEWAY_SCRAPE_SCRAPE_TRY_H

#include "client/gateway/scrape/scrape_config.h"

/** ERR_IO, with the first problem: a scrape failed, or left out samples. ERR_NO_MEMORY. */
MUST_CHECK enum err scrape_try(const struct scrape_job *job);

#endif
