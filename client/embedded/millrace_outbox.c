/*
 * A position is a page's sequence number times the page size, plus an offset, modulo 2^32. It
 * identifies a record even after its page is reused. A page's end counts as part of that page.
 */
#include "millrace_outbox.h"

#if defined(__BYTE_ORDER__) && __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
#error "The outbox and the sender need a little-endian CPU."
#endif

#define PAGE_MAGIC 0x314f524du /* MRO1 */

enum { HEADER_SIZE = 16, UNIT_MAX = 16 }; /* The headers of pages and records have one size. */
enum { TIMED_ROW = 1, UNTIMED_ROW = 2, ANCHOR = 3 };

struct page_header {
    uint32_t magic, sequence, geometry, crc;
};

/* In flash, the header is followed by the text, padded to a unit, and by one unit for the mark. */
struct record {
    uint32_t crc; /* Begins with the position, so that a record of an earlier lap is invalid. */
    uint32_t start;
    uint32_t time_low; /* In ms: a row's time or uptime, or the time of an anchor's start. */
    uint16_t time_high;
    uint8_t size, kind;
    uint32_t at, end; /* Its position and the next. These two are not stored. */
};

uint32_t millrace_outbox_crc(uint32_t crc, const void *data, size_t size)
{
    crc = ~crc;
    for (size_t i = 0; i < size; i++) {
        crc ^= ((const uint8_t *)data)[i];
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (0x82f63b78u & (0 - (crc & 1)));
    }
    return ~crc;
}

uint32_t millrace_outbox_divide(uint64_t *number, uint32_t divisor)
{
    uint32_t rest = 0;

    for (int bit = 0; bit < 64; bit++) {
        rest = rest << 1 | (uint32_t)(*number >> 63);
        *number = *number << 1 | (rest >= divisor);
        rest -= rest >= divisor ? divisor : 0;
    }
    return rest;
}

/* ---- Flash ---- */

static uint32_t page_end(const struct millrace_outbox *box, uint32_t at)
{
    return ((at - 1) | (box->device->page_size - 1)) + 1;
}

static uint32_t address_of(const struct millrace_outbox *box, uint32_t at)
{
    uint32_t total = box->device->page_size * box->device->page_count;
    uint32_t address = box->address + at - box->sequence * box->device->page_size;

    return address >> 31 ? address + total : address >= total ? address - total : address;
}

static bool flash_read(const struct millrace_outbox *box, uint32_t at, void *data, size_t size)
{
    return box->device->read(box->device->context, address_of(box, at), data, size);
}

/* Whether up to UNIT_MAX bytes are readable and equal to `data`, or all ones if that is NULL. */
static bool flash_holds(const struct millrace_outbox *box, uint32_t at, const void *data,
                        size_t size)
{
    uint8_t found[UNIT_MAX];
    bool equal = flash_read(box, at, found, size);

    for (size_t i = 0; equal && i < size; i++)
        equal = found[i] == (data != NULL ? ((const uint8_t *)data)[i] : 0xff);
    return equal;
}

/* Pads the last unit with zeros. */
static bool flash_write(const struct millrace_outbox *box, uint32_t at, const void *data,
                        uint32_t size)
{
    const struct millrace_device *device = box->device;
    uint32_t unit[UNIT_MAX / 4];

    for (uint32_t done = 0; done < size; done += device->unit) {
        for (uint32_t i = 0; i < device->unit; i++)
            ((uint8_t *)unit)[i] = done + i < size ? ((const uint8_t *)data)[done + i] : 0;
        if (!device->program(device->context, address_of(box, at + done), unit, device->unit) ||
            !flash_holds(box, at + done, unit, device->unit))
            return false;
    }
    return true;
}

/* ---- Reading records ---- */

static uint32_t span_of(const struct millrace_outbox *box, uint32_t size)
{
    return HEADER_SIZE + ((size + 2 * box->device->unit - 1) & (0 - box->device->unit));
}

static uint64_t time_of(const struct record *record)
{
    return (uint64_t)record->time_high << 32 | record->time_low;
}

static uint32_t header_crc(const struct record *record)
{
    return millrace_outbox_crc(record->at, (const char *)record + 4, HEADER_SIZE - 4);
}

/* Whether there is a valid record at `at`. Its text is copied unless `text` is NULL. */
static bool read_record(const struct millrace_outbox *box, uint32_t at, struct record *record,
                        char *text)
{
    uint32_t left = page_end(box, at) - at, crc;
    char piece[16];

    if (left < HEADER_SIZE || !flash_read(box, at, record, HEADER_SIZE) ||
        record->kind < TIMED_ROW || record->kind > ANCHOR || span_of(box, record->size) > left)
        return false;
    record->at = at;
    record->end = at + span_of(box, record->size);
    crc = header_crc(record);
    for (uint32_t done = 0; done < record->size; done += sizeof piece) {
        size_t size = record->size - done < sizeof piece ? record->size - done : sizeof piece;
        char *into = text != NULL ? text + done : piece;

        if (!flash_read(box, at + HEADER_SIZE + done, into, size))
            return false;
        crc = millrace_outbox_crc(crc, into, size);
    }
    return crc == record->crc;
}

/* Whether the lack of a record at `at` is due to anything but erased flash. */
static bool is_torn(const struct millrace_outbox *box, uint32_t at)
{
    return page_end(box, at) - at >= HEADER_SIZE && !flash_holds(box, at, NULL, HEADER_SIZE);
}

/* Read the first valid record from `record->end` on. A tail that has no record moves along. */
static bool read_next(struct millrace_outbox *box, struct record *record, char *text)
{
    for (uint32_t at = record->end, next; at != box->head; at = next) {
        if (read_record(box, at, record, text))
            return true;
        next = page_end(box, at) + HEADER_SIZE;
        if (page_end(box, at) == page_end(box, box->head))
            next = box->head = page_end(box, at); /* Nobody would find a later record here. */
        if (at == box->tail) {
            box->torn_pages += is_torn(box, at);
            box->tail = next;
        }
    }
    return false;
}

static bool is_pending(const struct millrace_outbox *box, const struct record *record)
{
    return record->kind != ANCHOR &&
           flash_holds(box, record->end - box->device->unit, NULL, box->device->unit);
}

/* Move the tail to the oldest undelivered row, and read that. */
static bool read_oldest(struct millrace_outbox *box, struct record *record)
{
    for (record->end = box->tail; read_next(box, record, NULL); box->tail = record->end) {
        if (is_pending(box, record))
            return true;
    }
    return false;
}

static uint32_t geometry_of(const struct millrace_device *device)
{
    return millrace_outbox_crc(0, device, 12); /* Its first three members. */
}

enum millrace_outbox_result millrace_outbox_open(struct millrace_outbox *box,
                                                 const struct millrace_device *device)
{
    uint32_t size = device->page_size, unit = device->unit, at = 0, live;
    struct page_header page;
    struct record record;

    for (size_t i = 0; i < sizeof *box; i++)
        ((volatile char *)box)[i] = 0; /* A compiler would otherwise call memset(). */
    if (size < 64 || (size & (size - 1)) != 0 || device->page_count < 3 || unit - 1 >= UNIT_MAX ||
        (unit & (unit - 1)) != 0)
        return MILLRACE_OUTBOX_INVALID;
    for (uint32_t i = 0; i < device->page_count; i++, at += size) {
        if ((at + size) >> 30 != 0)
            return MILLRACE_OUTBOX_INVALID;
        if (!device->read(device->context, at, &page, HEADER_SIZE) || page.magic != PAGE_MAGIC ||
            page.crc != millrace_outbox_crc(0, &page, HEADER_SIZE - 4))
            continue;
        if (page.geometry != geometry_of(device))
            return MILLRACE_OUTBOX_INVALID;
        if (page.sequence > box->sequence) {
            box->sequence = page.sequence;
            box->address = at;
        }
    }
    box->device = device;
    box->clock_ms = device->clock_ms(device->context);
    /* With ECC, a torn erase can make a torn header readable. That must not use up the page. */
    if (box->sequence > 0 && !read_record(box, box->sequence * size + HEADER_SIZE, &record, NULL)) {
        box->address = address_of(box, (box->sequence - 1) * size);
        box->sequence--;
        box->torn_pages++;
    }
    box->head = box->tail = (box->sequence + 1) * size;
    if (box->sequence > 0) {
        live = box->sequence < device->page_count ? box->sequence : device->page_count - 1;
        box->tail -= live * size - HEADER_SIZE;
        for (at = box->head - size + HEADER_SIZE; read_record(box, at, &record, NULL);)
            at = record.end;
        box->head = is_torn(box, at) ? box->head : at;
    }
    box->start = box->head;
    return MILLRACE_OUTBOX_OK;
}

/* ---- Writing records ---- */

/* Whether a record may go to `at`. An anchor always may: the page that was kept free for it can
 * hold only repeats, unless an earlier anchor has become corrupt. */
static bool make_space(struct millrace_outbox *box, uint32_t at, uint8_t kind)
{
    const struct millrace_device *device = box->device;
    uint32_t pages = device->page_count - 2 - (kind == UNTIMED_ROW && !device->drop_oldest);
    struct record oldest;

    while (read_oldest(box, &oldest) &&
           page_end(box, at) - page_end(box, box->tail) > pages * device->page_size) {
        if (!device->drop_oldest && kind != ANCHOR)
            return false;
        box->dropped++;
        box->tail = oldest.end;
    }
    return true;
}

/* Make the page that begins at the head live. A failed program may still have done that. */
static bool commit_page(struct millrace_outbox *box)
{
    struct page_header page = {PAGE_MAGIC, box->sequence + 1, geometry_of(box->device), 0};
    bool written;

    page.crc = millrace_outbox_crc(0, &page, HEADER_SIZE - 4);
    written = flash_write(box, box->head, &page, HEADER_SIZE);
    if (written || flash_holds(box, box->head, &page, HEADER_SIZE)) {
        box->address = address_of(box, box->head);
        box->sequence++;
        box->head += box->device->page_size;
    }
    return written;
}

static enum millrace_outbox_result append(struct millrace_outbox *box, uint8_t kind,
                                          uint64_t time_ms, const char *text, uint8_t size)
{
    const struct millrace_device *device = box->device;
    uint32_t span = span_of(box, size), end = page_end(box, box->head), at;
    struct record record;

    read_oldest(box, &record); /* This can end the newest page. */
    at = span > end - box->head ? end + HEADER_SIZE : box->head;
    if (!make_space(box, at, kind))
        return MILLRACE_OUTBOX_FULL;
    record.at = at;
    record.start = box->start;
    record.time_low = (uint32_t)time_ms;
    record.time_high = (uint16_t)(time_ms >> 32);
    record.size = size;
    record.kind = kind;
    record.crc = millrace_outbox_crc(header_crc(&record), text, size);
    box->head = end; /* A failure ends the page. */
    if ((at == end + HEADER_SIZE && !device->erase(device->context, address_of(box, end))) ||
        !flash_holds(box, at + span - device->unit, NULL, device->unit) ||
        !flash_write(box, at, &record, HEADER_SIZE) ||
        !flash_write(box, at + HEADER_SIZE, text, size) ||
        (at == end + HEADER_SIZE && !commit_page(box))) {
        box->flash_errors++;
        return MILLRACE_OUTBOX_FLASH;
    }
    box->head = at + span;
    return MILLRACE_OUTBOX_OK;
}

static uint64_t read_uptime(struct millrace_outbox *box)
{
    uint32_t before_ms = box->clock_ms;

    box->clock_ms = box->device->clock_ms(box->device->context);
    return box->uptime_ms += box->clock_ms - before_ms;
}

/* Only the flash can tell, since an anchor whose write has failed may still be valid. */
static bool needs_anchor(struct millrace_outbox *box)
{
    struct record record;
    bool needed = false;

    for (bool more = read_oldest(box, &record); more; more = read_next(box, &record, NULL)) {
        if (record.kind != TIMED_ROW)
            needed = record.kind == UNTIMED_ROW;
    }
    return needed;
}

enum millrace_outbox_result millrace_outbox_set_time(struct millrace_outbox *box, uint64_t time_ms)
{
    uint64_t started_ms;

    if (box->device == NULL || time_ms < 1000000000000 || time_ms > 9000000000000)
        return MILLRACE_OUTBOX_INVALID;
    started_ms = time_ms - read_uptime(box);
    if (!box->is_anchored && needs_anchor(box) &&
        append(box, ANCHOR, started_ms, NULL, 0) != MILLRACE_OUTBOX_OK)
        return MILLRACE_OUTBOX_FLASH;
    /* Network delays move the time back and forth. That must not give two rows one timestamp. */
    if (box->started_ms - started_ms < 1000)
        box->unused_ms += box->started_ms - started_ms;
    box->is_anchored = true;
    box->started_ms = started_ms;
    return MILLRACE_OUTBOX_OK;
}

/* Whether the text could end with a field, and not with a timestamp, a space or a newline. */
static bool ends_with_field(const char *text, size_t size)
{
    while (size > 0 && text[size - 1] >= '0' && text[size - 1] <= '9')
        size--;
    return size > 0 && (uint8_t)text[size - 1] > ' ' && text[0] != '#';
}

enum millrace_outbox_result millrace_outbox_put(struct millrace_outbox *box, const char *text,
                                                size_t size)
{
    enum millrace_outbox_result result = MILLRACE_OUTBOX_INVALID;

    if (box->device != NULL && size <= MILLRACE_OUTBOX_TEXT_MAX && ends_with_field(text, size) &&
        span_of(box, (uint32_t)size) <= box->device->page_size - HEADER_SIZE) {
        if (read_uptime(box) > box->unused_ms)
            box->unused_ms = box->uptime_ms;
        result = append(box, box->started_ms != 0 ? TIMED_ROW : UNTIMED_ROW,
                        box->started_ms + box->unused_ms, text, (uint8_t)size);
        box->unused_ms += result != MILLRACE_OUTBOX_FULL;
    }
    box->refused += result == MILLRACE_OUTBOX_INVALID || result == MILLRACE_OUTBOX_FULL;
    return result;
}

/* ---- Delivering rows ---- */

/* Find when the start of an untimed row began. Starts without an anchor are taken to have ended
 * with their last row, and to have followed each other without a pause. */
static bool cache_start(struct millrace_outbox *box, const struct record *row)
{
    uint64_t earlier_ms = 0, last_ms = time_of(row);
    uint32_t start = row->start, size = 0;
    struct record later;

    if (row->at - box->cached_at < box->cached_size)
        return true;
    for (later.end = row->end; read_next(box, &later, NULL);) {
        if (earlier_ms == 0)
            size = later.at - row->at;
        if (later.start != start)
            earlier_ms += last_ms + 1;
        if (later.kind == ANCHOR) {
            box->cached_at = row->at;
            box->cached_size = size;
            box->cached_ms = time_of(&later) - earlier_ms;
            box->cached_is_estimate = earlier_ms > 0;
            return true;
        }
        start = later.start;
        last_ms = later.kind == UNTIMED_ROW ? time_of(&later) : 0;
    }
    box->is_anchored = false; /* An anchor may have been written, and become corrupt. */
    return false;
}

/* Write the digits so that they end at `end`, and return their beginning. */
static char *format_number(char *end, uint64_t number, unsigned decimals)
{
    for (unsigned count = 0; number > 0 || count <= decimals; count++) {
        if (count == decimals && count > 0)
            *--end = '.';
        *--end = (char)('0' + millrace_outbox_divide(&number, 10));
    }
    return end;
}

static char *copy_text(char *to, const char *text)
{
    while ((*to = *text++) != '\0')
        to++;
    return to;
}

enum millrace_outbox_result millrace_outbox_next(struct millrace_outbox *box, uint32_t *id,
                                                 char ret_line[MILLRACE_OUTBOX_LINE_SIZE],
                                                 size_t *ret_size)
{
    struct record row;
    uint64_t time_ms;
    char digits[16], *end;

    read_oldest(box, &row);
    row.end = *id != 0 && *id - box->tail < box->head - box->tail ? *id : box->tail;
    do {
        if (!read_next(box, &row, ret_line))
            return MILLRACE_OUTBOX_EMPTY;
    } while (row.at == *id || !is_pending(box, &row));
    time_ms = time_of(&row);
    end = ret_line + row.size;
    if (row.kind == UNTIMED_ROW) {
        if (!cache_start(box, &row))
            return MILLRACE_OUTBOX_NO_TIME;
        time_ms += box->cached_ms;
        if (box->cached_is_estimate)
            end = copy_text(end, ",time_estimated=true");
    }
    *end++ = ' ';
    digits[15] = '\0'; /* 48 bits have at most 15 digits. */
    end = copy_text(end, format_number(digits + 15, time_ms & 0xffffffffffff, 0));
    *ret_size = (size_t)(end - ret_line);
    *id = row.at;
    return MILLRACE_OUTBOX_OK;
}

enum millrace_outbox_result millrace_outbox_pop(struct millrace_outbox *box, uint32_t id)
{
    struct record row;

    if (id - box->tail >= box->head - box->tail || !read_record(box, id, &row, NULL) ||
        !is_pending(box, &row))
        return MILLRACE_OUTBOX_OK;
    if (id == box->tail)
        box->tail = row.end; /* A mark that cannot be programmed must not block the queue. */
    if (flash_write(box, row.end - box->device->unit, "", 1))
        return MILLRACE_OUTBOX_OK;
    box->flash_errors++;
    return MILLRACE_OUTBOX_FLASH;
}

/* ---- Formatting a row ---- */

static void fail_if(struct millrace_line *line, bool mistake)
{
    if (mistake)
        line->size = MILLRACE_OUTBOX_TEXT_MAX + 1;
}

static void add_char(struct millrace_line *line, char c)
{
    fail_if(line, line->size >= MILLRACE_OUTBOX_TEXT_MAX);
    if (line->size < MILLRACE_OUTBOX_TEXT_MAX)
        line->text[line->size++] = c;
}

/* A backslash cannot be escaped in a name, and might escape the separator after it. */
static void add_name(struct millrace_line *line, const char *name, char separator)
{
    fail_if(line, *name == '\0');
    for (; *name != '\0'; name++) {
        fail_if(line, *name == '\\' || (uint8_t)*name < ' ');
        if (*name == ',' || *name == ' ' || *name == '=')
            add_char(line, '\\');
        add_char(line, *name);
    }
    add_char(line, separator);
}

/* Until its first field, a line ends with a space, so millrace_outbox_put() refuses it. */
void millrace_line_begin(struct millrace_line *line, const char *table)
{
    line->size = 0;
    line->has_field = false;
    add_name(line, table, ' ');
}

void millrace_line_tag(struct millrace_line *line, const char *name, const char *value)
{
    fail_if(line, line->has_field);
    if (line->size <= MILLRACE_OUTBOX_TEXT_MAX)
        line->text[line->size - 1] = ',';
    add_name(line, name, '=');
    add_name(line, value, ' ');
}

static void add_field(struct millrace_line *line, const char *name)
{
    if (line->has_field)
        add_char(line, ',');
    line->has_field = true;
    add_name(line, name, '=');
}

void millrace_line_decimal(struct millrace_line *line, const char *name, int64_t value,
                           unsigned decimals)
{
    uint64_t magnitude = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
    char digits[20], *end = digits + sizeof digits;

    add_field(line, name);
    fail_if(line, decimals > 18);
    if (value < 0)
        add_char(line, '-');
    for (char *at = decimals > 18 ? end : format_number(end, magnitude, decimals); at < end; at++)
        add_char(line, *at);
}

void millrace_line_integer(struct millrace_line *line, const char *name, int64_t value)
{
    millrace_line_decimal(line, name, value, 0);
    add_char(line, 'i');
}

void millrace_line_string(struct millrace_line *line, const char *name, const char *value)
{
    add_field(line, name);
    add_char(line, '"');
    for (; *value != '\0'; value++) {
        if (*value == '"' || *value == '\\')
            add_char(line, '\\');
        add_char(line, *value);
    }
    add_char(line, '"');
}
