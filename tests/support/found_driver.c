/*
 * found_driver.c - writes the keys with which a node founds a managed site, and nothing else.
 *
 *    found_driver DATA_DIR NAME [SITE_KEY_FILE]
 *    found_driver --ca-key DATA_DIR FILE          then saves the key of the new CA, in DER
 */
#include <stdio.h>
#include <string.h>

#include "client/common/net/keyring.h"
#include "client/common/net/site_ca.h"

static int save_ca_key(const char *dir, const char *path)
{
    struct keyring keyring;
    struct bytes der = {0};
    struct reader record;
    FILE *file;
    bool done;

    if (keyring_load(dir, &keyring) != ERR_OK)
        return 1;
    record = reader_on(keyring.founder.data, keyring.founder.size);
    (void)reader_u8(&record);
    file = fopen(path, "we");
    done = file != NULL &&
           site_key_decrypt(&keyring.site_key, slice_from_text(SITE_CA_DOCUMENT),
                            reader_slice(&record, SITE_CA_RECORD_MAX), &der) == ERR_OK &&
           fwrite(der.data, 1, der.size, file) == der.size;
    if (file != NULL && fclose(file) != 0)
        done = false;
    bytes_wipe(&der);
    keyring_fini(&keyring);
    return done ? 0 : 1;
}

int main(int argc, char **argv)
{
    struct site_key key;
    enum err err = argc == 3 || argc == 4 ? ERR_OK : err_set(ERR_INVALID, "expected DIR and NAME");

    if (argc == 4 && strcmp(argv[1], "--ca-key") == 0)
        return save_ca_key(argv[2], argv[3]);
    if (err == ERR_OK && argc == 4)
        err = keyring_read_site_key(argv[3], &key);
    if (err == ERR_OK)
        err = keyring_found(argv[1], argv[2], argc == 4 ? &key : NULL);
    if (err != ERR_OK)
        fprintf(stderr, "%s\n", err_detail());
    return err == ERR_OK ? 0 : 1;
}
