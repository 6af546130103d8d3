/*
 * http_response.h - makes the response that the HTTP client would give for a text.
 */
#ifndef TESTS_SUPPORT_HTTP_RESPONSE_H
#define TESTS_SUPPORT_HTTP_RESPONSE_H

#include "client/common/http/http_transfer.h"

/** `text` is a status, such as "200 OK", and then headers, an empty line and a body. */
static inline struct http_transfer_response http_response_of(struct slice text)
{
    struct http_transfer_response response = {.body = text};
    struct slice line;

    for (size_t i = 0; i < 3 && i < text.size; i++)
        response.status = 10 * response.status + (text.data[i] & 15) % 10;
    while (http_headers_next(&response.body, &line) && line.size > 0)
        continue;
    response.head = (struct slice){text.data, text.size - response.body.size};
    return response;
}

#endif
