/*
 * problem_health.h - names the sick link or machine, from what all nodes have observed.
 *
 * One node cannot tell a dead peer from a broken link, or its own stalls from a load that hits all
 * nodes alike. So each node reports what it observes, and these rules compare the reports
 * (survey.h). The CLI applies them too, to the nodes that it cannot reach.
 *
 * RUNS        A node runs if a current report says that its frames arrive steadily.
 * CUT         A link is cut if one end runs, and the other has had no response from it for seconds.
 * UNRELIABLE  A link is unreliable if it has had repeated outages in the last minute, or lasting
 *             losses or delays while neither end is down.
 * HOST        If most links of one node are bad, and no other node has as many, that node's network
 *             is the problem.
 * STALLS      A node stalls if it has repeatedly not run, for far longer than most others.
 *
 * Limits   At most 32 links are listed.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_MONITORING_PROBLEM_HEALTH_H
#define CLIENT_COMMON_MONITORING_PROBLEM_HEALTH_H

#include "client/common/monitoring/problem.h"
#include "client/common/monitoring/survey.h"

/* The cause of a finding that problem_health_is_symptom() recognizes. */
#define PROBLEM_HEALTH_RETENTION_WAITS "retention waits until most clocks agree"

/** Add the findings on links, and on nodes that stall. */
void problem_health_add(json_t *list, const struct survey *survey);
/** Add that a node is down. `why` may be empty. Returns what problem_add() does. */
json_t *problem_health_add_down(json_t *list, uint64_t server, const char *why);

bool problem_health_runs(const struct survey *survey, uint64_t server);
/** Whether a node runs, but has a bad link. It is then not down, even if it cannot be reached. */
bool problem_health_is_cut_off(const struct survey *survey, uint64_t server);
/** Whether a node has long stopped responding to the surveying one, and no bad link explains that.
 * A frozen process keeps its connections, so it can be down although it is connected. */
bool problem_health_is_silent(const struct survey *survey, uint64_t server);
/** Whether a finding of another node only follows from its bad link. Such a node believes that the
 * site has lost its quorum, and would advise a recovery. */
bool problem_health_is_symptom(const struct survey *survey, const json_t *finding);

#endif
