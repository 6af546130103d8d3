/*
 * set_aside.h - the folders of a data directory into which `millrace init` and `millrace join` move
 * the files of an earlier node.
 *
 * The files move one at a time, and a node would take the rest for a directory that has lost data.
 * So none starts while SET_ASIDE_PARTIAL exists. That folder is then renamed to former-N.
 */
#ifndef CLIENT_COMMON_PROTOCOL_SET_ASIDE_H
#define CLIENT_COMMON_PROTOCOL_SET_ASIDE_H

#define SET_ASIDE         "former"
#define SET_ASIDE_PARTIAL SET_ASIDE ".partial"

#endif
