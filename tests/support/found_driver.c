/*
 * found_driver.c - writes the keys with which a node founds a managed site, and nothing else.
 *
 *    found_driver DATA_DIR NAME [SITE_KEY_FILE]
 */
#include <stdio.h>

#include "client/common/net/keyring.h"

int main(int argc, char **argv)
{
    struct site_key key;
    enum err err = argc == 3 || argc == 4 ? ERR_OK : err_set(ERR_INVALID, "expected DIR and NAME");

    if (err == ERR_OK && argc == 4)
        err = keyring_read_site_key(argv[3], &key);
    if (err == ERR_OK)
        err = keyring_found(argv[1], argv[2], argc == 4 ? &key : NULL);
    if (err != ERR_OK)
        fprintf(stderr, "%s\n", err_detail());
    return err == ERR_OK ? 0 : 1;
}
