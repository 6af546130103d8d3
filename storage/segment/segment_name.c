/*
 * The names of segment files.
 *
 * Releases up to 0.8.1 keep only the last eight digits of the number, so several segments can claim
 * the same file. Its header tells which of them it holds.
 */
#include "storage/segment/segment_format.h"

void segment_name(uint64_t number, char ret_name[SEGMENT_NAME_SIZE])
{
    (void)snprintf(ret_name, SEGMENT_NAME_SIZE, "%08" PRIu64 ".mrs", number);
}

static enum err open_file(const struct disk *disk, const char *dir, uint64_t number,
                          struct file **ret_file)
{
    char name[SEGMENT_NAME_SIZE], path[SEGMENT_PATH_SIZE];

    segment_name(number, name);
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return disk->open(disk->ctx, path, FILE_READ, ret_file);
}

/* ERR_NOT_FOUND: no file has the wrapped name, or it holds another segment. A file with a corrupt
 * header counts as found, so that it stays available for salvage. */
static enum err find_wrapped(const struct disk *disk, const char *dir, uint64_t number)
{
    struct segment_header header;
    struct file *file;
    enum err err = open_file(disk, dir, number % SEGMENT_NAME_WRAP, &file);

    if (err != ERR_OK)
        return err;
    err = disk->read(file, 0, &header, sizeof header);
    disk->close(file);
    if (err == ERR_OK && header.crc == segment_header_crc(&header) && header.number != number)
        return ERR_NOT_FOUND;
    return err == ERR_END ? ERR_OK : err;
}

enum err segment_name_on_disk(const struct disk *disk, const char *dir, uint64_t number,
                              char ret_name[SEGMENT_NAME_SIZE])
{
    if (number >= SEGMENT_NAME_WRAP) {
        struct file *file;
        enum err err = open_file(disk, dir, number, &file);

        if (err == ERR_OK) {
            disk->close(file);
        } else if (err == ERR_NOT_FOUND) {
            err = find_wrapped(disk, dir, number);
            if (err == ERR_OK)
                number %= SEGMENT_NAME_WRAP;
        }
        if (err != ERR_OK && err != ERR_NOT_FOUND)
            return err;
    }
    segment_name(number, ret_name);
    return ERR_OK;
}
