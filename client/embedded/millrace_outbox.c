/*
 * A position is a page's sequence number times the page size, plus an offset, modulo 2^32. It
 * identifies a record even after its page is reused. A page's end counts as part of that page.
 */
#include "millrace_outbox.h"

#if defined(__BYTE_ORDER__) && __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
#error "The outbox and the sender need a little-endian CPU."
#endif

/* Even when they optimize for size, compilers copy these functions into each caller. */
#ifdef __GNUC__
#define NOINLINE __attribute__((noinline))
#else
#define NOINLINE
#endif

#define PAGE_MAGIC  0x314f524du /* MRO1 */
#define TIME_MIN_MS 1000000000000u
#define TIME_MAX_MS 9000000000000u
#define EXACT_MS    1000u     /* A timestamp that is this far ahead of the clock is an estimate. */
#define RESET_MS    86400000u /* One that is further ahead than this is taken to be wrong. */

enum { HEADER_SIZE = 16 }; /* The headers of pages and records have one size. */
enum { UNIT_MAX = MILLRACE_OUTBOX_UNIT_MAX };
enum { TIMED_ROW = 1, UNTIMED_ROW = 2, ANCHOR = 3 };
enum { ESTIMATED = 0 };    /* As the start of a record: its time is an estimate. */
enum { TIME_DIGITS = 13 }; /* Of a time in ms, until the year 2286. */
enum { TRIES = 8 };        /* A page that fails this often in a row is worn out, and is skipped. */
enum { SKIP_MAX = 3 };     /* Adjacent pages. If more fail, the fault is not one of a page. */
enum { PROOF_ROWS = 4 };   /* A torn mark can look ordered by chance, but not so many in a row. */

struct page_header {
    uint32_t magic, sequence, geometry, crc;
};

/* In flash, the header and the text are padded to a unit, and followed by one for the mark. */
struct record {
    uint32_t crc; /* Begins with the position, so that a record of an earlier lap is invalid. */
    uint32_t start;
    uint32_t time_low; /* In ms: a row's time or uptime, or the time of an anchor's start. */
    uint16_t time_high;
    uint8_t size, kind;

    uint32_t at, end; /* Its position and the next. These and the rest are not stored. */
    bool is_pending;  /* It is a row that has not been delivered. */
    bool is_ordered;  /* It is a row with an ordered mark. */
    bool is_torn;     /* If it is not valid: the flash at its position is not erased either. */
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
    uint64_t bits = *number;
    uint32_t rest = 0;

    for (int i = 0; i < 64; i++) {
        rest = rest << 1 | (uint32_t)(bits >> 63);
        bits += bits;
        if (rest >= divisor) {
            rest -= divisor;
            bits |= 1;
        }
    }
    *number = bits;
    return rest;
}

/* ---- Flash ---- */

static uint32_t page_end(const struct millrace_outbox *box, uint32_t at)
{
    return ((at - 1) | (box->page_size - 1)) + 1;
}

/* The offset of the first record in a page. */
static uint32_t first_offset(const struct millrace_outbox *box)
{
    return (int)UNIT_MAX > (int)HEADER_SIZE && box->unit > HEADER_SIZE ? box->unit : HEADER_SIZE;
}

/* The position of the oldest live page. */
static NOINLINE uint32_t oldest_page(const struct millrace_outbox *box)
{
    return (box->sequence <= box->pages ? 1 : box->sequence - box->pages) * box->page_size;
}

static uint32_t address_of(const struct millrace_outbox *box, uint32_t at)
{
    uint32_t address = at + box->offset;

    return address >> 31           ? address + box->total
           : address >= box->total ? address - box->total
                                   : address;
}

/* Make the page that is `pages` after the newest one the newest. */
static void turn_pages(struct millrace_outbox *box, uint32_t pages)
{
    uint32_t at = (box->sequence += pages) * box->page_size;

    box->offset = address_of(box, at) - at;
}

static bool flash_read(const struct millrace_outbox *box, uint32_t at, void *data, size_t size)
{
    return box->device->read(box->device->context, address_of(box, at), data, size);
}

/* Program and read back `size` bytes: those of a header, and then those of a text. The last unit is
 * padded with zeros. */
static bool flash_write(const struct millrace_outbox *box, uint32_t at, const void *header,
                        const char *text, uint32_t size)
{
    uint32_t words[2 * UNIT_MAX / 4];
    uint8_t *unit = (uint8_t *)words, *found = unit + UNIT_MAX;

    for (uint32_t done = 0; done < size; at += box->unit) {
        /* The analyzer does not follow the bytes and the size of a header whose fields are set. */
        /* NOLINTBEGIN(clang-analyzer-core.*) */
        for (uint32_t i = 0; i < box->unit; i++, done++)
            unit[i] = done >= size         ? 0
                      : done < HEADER_SIZE ? ((const uint8_t *)header)[done]
                                           : (uint8_t)text[done - HEADER_SIZE];
        /* NOLINTEND(clang-analyzer-core.*) */
        if (!box->device->program(box->device->context, address_of(box, at), unit, box->unit) ||
            !flash_read(box, at, found, box->unit))
            return false;
        for (uint32_t i = 0; i < box->unit; i++) {
            if (found[i] != unit[i])
                return false;
        }
    }
    return true;
}

/* ---- Reading records ---- */

static NOINLINE uint32_t span_of(const struct millrace_outbox *box, uint32_t size)
{
    return (HEADER_SIZE + size + 2 * box->unit - 1) & (0 - box->unit);
}

static uint64_t time_of(const struct record *record)
{
    return (uint64_t)record->time_high << 32 | record->time_low;
}

static uint32_t header_crc(const struct record *record)
{
    return millrace_outbox_crc(record->at, (const char *)record + 4, HEADER_SIZE - 4);
}

/* It has the two zeros of any mark, and a one that a plain mark lacks. The other bits depend on the
 * record, so that cells which an erase has missed do not look like it. */
static uint8_t ordered_mark(const struct record *record)
{
    return (uint8_t)(record->crc << 3 | 4);
}

/* Whether there is a valid record at `at`. Its text is copied unless `text` is NULL. */
static bool read_record(const struct millrace_outbox *box, uint32_t at, struct record *record,
                        char *text)
{
    uint32_t left = page_end(box, at) - at, crc;
    char piece[16];

    record->is_torn = left >= HEADER_SIZE;
    if (left < HEADER_SIZE || !flash_read(box, at, record, HEADER_SIZE))
        return false;
    record->is_torn = (record->crc & record->start) != UINT32_MAX;
    if (record->kind < TIMED_ROW || record->kind > ANCHOR || span_of(box, record->size) > left)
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
    /* A mark can lose one bit or become unreadable by itself, which must not lose the row. */
    record->is_pending =
        record->kind != ANCHOR && (!flash_read(box, record->end - box->unit, piece, 1) ||
                                   (uint8_t)(piece[0] | (piece[0] + 1)) == 255);
    record->is_ordered =
        record->kind != ANCHOR && !record->is_pending && (uint8_t)piece[0] == ordered_mark(record);
    return crc == record->crc;
}

/* Read the first valid record from `record->end` on. The size of a bad record cannot be trusted,
 * so the search tries each unit. The tail moves along, up to the oldest undelivered row. */
static bool read_next(struct millrace_outbox *box, struct record *record, char *text)
{
    uint32_t from = record->end, at = from;
    bool torn = false;

    while (at != box->head && !read_record(box, at, record, text)) {
        torn |= record->is_torn;
        at = at == page_end(box, at) ? at + first_offset(box) : (at | (box->unit - 1)) + 1;
    }
    if (from == box->tail) {
        box->torn_pages += torn;
        box->tail = at == box->head || record->is_pending ? at : record->end;
    }
    return at != box->head;
}

/* Read the first undelivered row from `at` on. */
static bool read_pending(struct millrace_outbox *box, uint32_t at, struct record *record,
                         char *text)
{
    for (record->end = at; read_next(box, record, text);) {
        if (record->is_pending)
            return true;
    }
    return false;
}

/* Account for the newest record. Starts without an anchor are taken to follow without a pause. */
static void note_time(struct millrace_outbox *box, const struct record *record)
{
    uint64_t time_ms = time_of(record) + (record->kind != ANCHOR);

    if (record->start != box->noted_start)
        box->used_ms = 0;
    box->noted_start = record->start;
    box->needs_anchor = record->kind == UNTIMED_ROW;
    if (record->kind == UNTIMED_ROW) {
        box->unused_ms += time_ms - box->used_ms;
        box->used_ms = time_ms;
    } else {
        box->unused_ms = record->kind == ANCHOR ? time_ms + box->used_ms : time_ms;
    }
}

/* Learn from the newest records which times have been used. They must include a row whose time is
 * known, so the search doubles its reach until they do. An open leaves this for later, since a
 * device that never learns the time would otherwise read all its rows at each start. */
static void recall_time(struct millrace_outbox *box)
{
    uint32_t newest = box->sequence * box->page_size, all = newest - oldest_page(box);
    struct record record;

    for (uint32_t back = 0; !box->has_recalled && box->sequence != 0;
         back += back + box->page_size) {
        box->has_recalled = back >= all;
        box->needs_anchor = false;
        box->unused_ms = 0;
        box->noted_start = ~box->start;
        for (record.end = newest - (back < all ? back : all); read_next(box, &record, NULL);) {
            box->has_recalled |=
                record.kind == TIMED_ROW || (record.kind == ANCHOR && box->needs_anchor);
            note_time(box, &record);
        }
        if (box->noted_start != box->start)
            box->used_ms = 0;
    }
}

/* Find a page before which all rows are delivered: the newest that begins with ordered marks. */
static uint32_t find_tail(struct millrace_outbox *box)
{
    uint32_t at = box->sequence * box->page_size;
    struct record record;

    for (; box->sequence != 0 && at != oldest_page(box); at -= box->page_size) {
        uint32_t count = 0;

        for (record.end = at;
             read_next(box, &record, NULL) && (record.is_ordered || record.kind == ANCHOR);) {
            count += record.is_ordered;
            if (count == PROOF_ROWS)
                return at;
        }
    }
    return oldest_page(box);
}

/* The last record is in the page with the highest valid header, or in the next page if that one's
 * header has become corrupt. A page without a record does not count, so cuts cannot use it up. */
static void find_records(struct millrace_outbox *box)
{
    uint32_t size = box->page_size, at, end;
    struct record record;

    /* One record is no proof. 0.8.0 programs it before the header, and a torn erase can make a
     * stale one valid, since a change of its start cancels one of its position in the checksum. */
    if (read_record(box, (box->sequence + 1) * size + first_offset(box), &record, NULL)) {
        box->torn_pages++;
        turn_pages(box, read_record(box, record.end, &record, NULL));
    }
    at = box->sequence * size;
    end = box->head = at + size;
    box->tail = at - 1; /* No search begins there, so nothing is counted twice. */
    for (record.end = at; read_next(box, &record, NULL);)
        at = record.end;
    if (box->sequence == 0) {
        at = end;
    } else if (at == end - size) {
        end = at;
        turn_pages(box, UINT32_MAX);
        box->torn_pages++;
    }
    read_record(box, at, &record, NULL);
    box->start = box->head = record.is_torn ? end : at;
    box->tail = find_tail(box);
    read_pending(box, box->tail, &record, NULL);
}

enum millrace_outbox_result millrace_outbox_open(struct millrace_outbox *box,
                                                 const struct millrace_device *device)
{
    uint32_t size = device->page_size, unit = device->unit, at = 0;
    struct page_header page;

    for (size_t i = 0; i < sizeof *box; i++)
        ((volatile char *)box)[i] = 0; /* A compiler would otherwise call memset(). */
    if (size < 64 || (size & (size - 1)) != 0 || device->page_count < 3 || unit - 1 >= UNIT_MAX ||
        (unit & (unit - 1)) != 0 || ((int)UNIT_MAX > (int)HEADER_SIZE && size < 4 * unit))
        return MILLRACE_OUTBOX_INVALID;
    box->page_size = size;
    box->unit = unit;
    box->geometry = millrace_outbox_crc(0, device, 12); /* Its first three members. */
    for (uint32_t i = 0; i < device->page_count; i++, at += size) {
        if ((at + size) >> 30 != 0)
            return MILLRACE_OUTBOX_INVALID;
        if (!device->read(device->context, at, &page, HEADER_SIZE) || page.magic != PAGE_MAGIC ||
            page.crc != millrace_outbox_crc(0, &page, HEADER_SIZE - 4))
            continue;
        if (page.geometry != box->geometry)
            return MILLRACE_OUTBOX_INVALID;
        if (page.sequence > box->sequence) {
            box->sequence = page.sequence;
            box->offset = at - page.sequence * size;
        }
    }
    box->total = at;
    box->pages = device->page_count - 2;
    box->device = device;
    box->clock_ms = device->clock_ms(device->context);
    find_records(box);
    return MILLRACE_OUTBOX_OK;
}

/* ---- Writing records ---- */

/* Whether all undelivered rows are at most `pages` before the page of `at`. */
static bool make_space(struct millrace_outbox *box, uint32_t at, uint32_t pages, bool may_drop)
{
    struct record oldest;

    while (read_pending(box, box->tail, &oldest, NULL) &&
           page_end(box, at) - page_end(box, box->tail) > pages * box->page_size) {
        if (!may_drop)
            return false;
        box->dropped++;
        box->tail = oldest.end;
    }
    return true;
}

static bool begin_page(struct millrace_outbox *box, uint32_t sequence)
{
    struct page_header page = {PAGE_MAGIC, sequence, box->geometry, 0};
    uint32_t at = sequence * box->page_size;

    page.crc = millrace_outbox_crc(0, &page, HEADER_SIZE - 4);
    if (at - box->dated_at > box->total - box->page_size) /* That row is about to be erased. */
        box->dated_size = 0;
    /* An open takes the highest number for the newest page, so numbers must not wrap. */
    return sequence > box->sequence &&
           box->device->erase(box->device->context, address_of(box, at)) &&
           flash_write(box, at, &page, NULL, HEADER_SIZE);
}

/* Write a record at the head, or else in one of the next pages, but at most `pages` after the
 * oldest undelivered row. */
static enum millrace_outbox_result append(struct millrace_outbox *box, struct record *record,
                                          const char *text, uint32_t pages)
{
    enum millrace_outbox_result result = MILLRACE_OUTBOX_FULL;
    uint32_t span = span_of(box, record->size), end = page_end(box, box->head);

    for (uint32_t tries = 0; tries < TRIES * (SKIP_MAX + 1); tries++) {
        uint32_t ahead = 0, at = box->head;
        struct record found;
        bool written;

        if (span > end - at) {
            ahead = tries / TRIES + 1;
            at = (box->sequence + ahead) * box->page_size + first_offset(box);
        }
        /* The page that is kept free for an anchor may be worn out, so leave space here too. */
        if (ahead > box->pages + 1 ||
            !make_space(
                box, record->kind == UNTIMED_ROW ? at + span + first_offset(box) + box->unit : at,
                pages, box->device->drop_oldest))
            break;
        record->at = at;
        record->crc = millrace_outbox_crc(header_crc(record), text, record->size);
        box->head = end; /* A failure ends the page. */
        result = MILLRACE_OUTBOX_FLASH;
        /* The next open ignores a single record in a page that has no valid header. */
        if (ahead > 0 && !begin_page(box, box->sequence + ahead)) {
            box->flash_errors++;
            continue;
        }
        written = flash_write(box, at, record, text, HEADER_SIZE + record->size);
        /* A write that has failed may still be valid, and the next open would then find it. Any
         * other record there has survived a failed erase. */
        if (read_record(box, at, &found, NULL) && found.crc == record->crc) {
            turn_pages(box, ahead);
            box->head = found.end;
            note_time(box, &found);
            make_space(box, at, box->pages, true); /* An anchor may have displaced a page. */
            if (written && found.is_pending == (text != NULL))
                return MILLRACE_OUTBOX_OK;
            tries = TRIES * (SKIP_MAX + 1);
        }
        box->flash_errors++;
    }
    return result;
}

static void read_clock(struct millrace_outbox *box)
{
    uint32_t before_ms = box->clock_ms;

    box->clock_ms = box->device->clock_ms(box->device->context);
    box->now_ms += box->clock_ms - before_ms;
}

/* Begin a record with `time_ms`, or with a later time if that one may have been used. For an
 * anchor, it is the time at which the rows of this start end. An anchor that is an estimate poses
 * as a later start, so that those rows are placed just before it, and marked. */
static NOINLINE void stamp(const struct millrace_outbox *box, struct record *record,
                           uint64_t time_ms, uint8_t kind)
{
    uint64_t ahead_ms = (kind == UNTIMED_ROW ? box->used_ms : box->unused_ms) - time_ms;

    record->start = box->start;
    record->size = 0;
    record->kind = kind;
    if (ahead_ms >> 63 == 0) {
        time_ms += ahead_ms;
        if (ahead_ms >= EXACT_MS && kind != UNTIMED_ROW)
            record->start = ESTIMATED;
    }
    if (kind == ANCHOR && record->start != ESTIMATED)
        time_ms -= box->used_ms;
    record->time_low = (uint32_t)time_ms;
    record->time_high = (uint16_t)(time_ms >> 32);
}

enum millrace_outbox_result millrace_outbox_set_time(struct millrace_outbox *box, uint64_t time_ms)
{
    struct record anchor;

    if (box->device == NULL || time_ms >> 32 < TIME_MIN_MS >> 32 ||
        time_ms >> 32 > TIME_MAX_MS >> 32)
        return MILLRACE_OUTBOX_INVALID;
    recall_time(box);
    read_clock(box);
    if (box->unused_ms > time_ms + RESET_MS) {
        box->time_resets++;
        box->unused_ms = box->used_ms;
    }
    if (box->needs_anchor) {
        stamp(box, &anchor, time_ms - box->now_ms + box->used_ms, ANCHOR);
        append(box, &anchor, NULL, box->pages + 1);
        if (box->needs_anchor)
            return MILLRACE_OUTBOX_FLASH;
        append(box, &anchor, NULL, box->pages); /* A copy, in case it becomes corrupt. */
    }
    box->knows_time = true;
    box->now_ms = time_ms;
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
        span_of(box, (uint32_t)size) <= box->page_size - first_offset(box)) {
        struct record row;

        read_clock(box);
        stamp(box, &row, box->now_ms, box->knows_time ? TIMED_ROW : UNTIMED_ROW);
        row.size = (uint8_t)size;
        result =
            append(box, &row, text, box->pages - !(box->knows_time | box->device->drop_oldest));
    }
    box->refused += result == MILLRACE_OUTBOX_INVALID || result == MILLRACE_OUTBOX_FULL;
    return result;
}

/* ---- Delivering rows ---- */

static bool is_queued(const struct millrace_outbox *box, uint32_t id)
{
    return id - box->tail < box->head - box->tail;
}

/* Find when the start of an untimed row began. Starts without an anchor are taken to have ended
 * with their last row, and to have followed each other without a pause. So the first row is dated
 * backward from the anchor, and each later one forward from the row that was dated before it. */
static bool date_start(struct millrace_outbox *box, const struct record *row)
{
    bool is_forward = row->at - box->dated_at < box->dated_size;
    uint32_t anchor_at = box->dated_at + box->dated_size, start = 0;
    uint64_t sum_ms = 0, length_ms = 0;
    struct record later;

    box->dated_size = 0;
    for (later.end = is_forward ? box->dated_at : row->at;; start = later.start) {
        if (!read_next(box, &later, NULL)) {
            box->needs_anchor = true; /* An anchor may have been written, and become corrupt. */
            return false;
        }
        if (later.kind == TIMED_ROW) /* Both anchors are corrupt, so it stands in for them. */
            later.start = ESTIMATED;
        if (later.start != start)
            sum_ms += length_ms;
        length_ms = time_of(&later) + 1;
        if (is_forward && later.at == row->at) {
            box->dated_ms += sum_ms;
            break;
        }
        if (later.kind != UNTIMED_ROW) {
            box->dated_ms = length_ms - 1 - sum_ms;
            box->anchor_start = later.start;
            anchor_at = later.at;
            break;
        }
    }
    box->dated_at = row->at;
    box->dated_size = anchor_at - row->at;
    return true;
}

enum millrace_outbox_result millrace_outbox_next(struct millrace_outbox *box, uint32_t *id,
                                                 char ret_line[MILLRACE_OUTBOX_LINE_SIZE],
                                                 size_t *ret_size)
{
    struct record row;
    uint64_t time_ms;
    char *end;

    if (!read_pending(box, *id != 0 && is_queued(box, *id) ? *id + 1 : box->tail, &row, ret_line))
        return MILLRACE_OUTBOX_EMPTY;
    time_ms = time_of(&row);
    end = ret_line + row.size;
    if (row.kind == UNTIMED_ROW) {
        if (!date_start(box, &row))
            return MILLRACE_OUTBOX_NO_TIME;
        time_ms += box->dated_ms;
        if (row.start != box->anchor_start)
            row.start = ESTIMATED;
    }
    for (const char *field = ",time_estimated=true"; row.start == ESTIMATED && *field != '\0';)
        *end++ = *field++;
    *end = ' ';
    for (int i = TIME_DIGITS; i > 0; i--)
        end[i] = (char)('0' + millrace_outbox_divide(&time_ms, 10));
    end[TIME_DIGITS + 1] = '\0';
    *ret_size = (size_t)(end - ret_line) + TIME_DIGITS + 1;
    *id = row.at;
    return MILLRACE_OUTBOX_OK;
}

enum millrace_outbox_result millrace_outbox_pop(struct millrace_outbox *box, uint32_t id)
{
    struct record row;
    uint8_t mark = 0;

    if (!read_pending(box, box->tail, &row, NULL))
        return MILLRACE_OUTBOX_OK;
    if (id == row.at) {
        box->tail = row.end; /* A mark that cannot be programmed must not block the queue. */
        mark = ordered_mark(&row);
    } else if (!is_queued(box, id) || !read_record(box, id, &row, NULL) || !row.is_pending) {
        return MILLRACE_OUTBOX_OK;
    }
    if (flash_write(box, row.end - box->unit, &mark, NULL, 1))
        return MILLRACE_OUTBOX_OK;
    box->flash_errors++;
    /* The next open finds the row again, until the ring has moved past its page. If those rows
     * fill the outbox at each start, no put can move the ring, so a spare anchor does that. */
    recall_time(box);
    stamp(box, &row, 0, ANCHOR);
    if (!box->needs_anchor)
        append(box, &row, NULL, box->pages);
    return MILLRACE_OUTBOX_FLASH;
}

/* ---- Formatting a row ---- */

static void fail_if(struct millrace_line *line, bool mistake)
{
    if (mistake)
        line->size = MILLRACE_OUTBOX_TEXT_MAX + 1;
}

static NOINLINE void add_char(struct millrace_line *line, char c)
{
    if (line->size < MILLRACE_OUTBOX_TEXT_MAX)
        line->text[line->size] = c;
    line->size++;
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

static NOINLINE void add_field(struct millrace_line *line, const char *name)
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
    char digits[19];
    unsigned count = 0;

    add_field(line, name);
    fail_if(line, decimals > 18);
    if (value < 0)
        add_char(line, '-');
    while (count < sizeof digits && (magnitude > 0 || count <= decimals))
        digits[count++] = (char)('0' + millrace_outbox_divide(&magnitude, 10));
    while (count > 0) {
        if (count == decimals)
            add_char(line, '.');
        add_char(line, digits[--count]);
    }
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
