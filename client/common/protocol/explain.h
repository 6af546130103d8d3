/*
 * explain.h - how a client requests only the readers that a statement affects.
 *
 * EXPLAIN also counts the rows that the statement removes, which takes as long as reading them. A
 * text that begins with these words skips that. The hint is a comment, so that a node of any
 * release accepts it.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_EXPLAIN_H
#define CLIENT_COMMON_PROTOCOL_EXPLAIN_H

#define EXPLAIN_READERS "EXPLAIN /* readers */ "

#endif
