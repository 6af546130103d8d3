/*
 * dashboard.h - the names and limits of the documents (documents.h) that are dashboards.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_DASHBOARD_H
#define CLIENT_COMMON_PROTOCOL_DASHBOARD_H

#include "client/common/protocol/documents.h"

#define DASHBOARD_PREFIX "dashboards/"

enum {
    DASHBOARD_SIZE_MAX = 64 * 1024,
    DASHBOARD_PANELS_MAX = 50,
    DASHBOARD_VARIABLES_MAX = 8,
    DASHBOARDS_COUNT_MAX = 200,
    DASHBOARDS_SIZE_MAX = DOCUMENTS_SIZE_MAX / 2,
};

#endif
