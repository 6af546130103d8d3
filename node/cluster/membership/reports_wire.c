#include "node/cluster/membership/reports_wire.h"

#include <assert.h>

enum { HAS_NEXT_ID = 1 << 15 };
static_assert((int)SITE_GROUPS_MAX <= (int)HAS_NEXT_ID, "the flag is no part of a group's number");

void reports_wire_put_node(const struct node_report *report, struct bytes *out)
{
    bytes_put_u64(out, report->disk_total_bytes);
    bytes_put_u64(out, report->disk_free_bytes);
    bytes_put_u8(out, report->replicas.intact);
    bytes_put_u16(out, (uint16_t)report->replicas.copy_group);
    bytes_put_u64(out, report->replicas.copied_bytes);
    bytes_put_u64(out, report->replicas.copy_bytes);
}

void reports_wire_put_group(uint32_t group, const struct group_report *report, struct bytes *out)
{
    bytes_put_u16(out, (uint16_t)(report->next_id != 0 ? group + HAS_NEXT_ID : group));
    bytes_put_u64(out, report->term);
    bytes_put_u64(out, report->map_version);
    bytes_put_u64(out, report->index);
    bytes_put_u32(out, report->voters);
    bytes_put_u32(out, report->learners);
    bytes_put_u64(out, report->bytes);
    bytes_put_u32(out, report->series);
    bytes_put_u64(out, report->drop);
    bytes_put_u64(out, report->cutoffs);
    if (report->next_id != 0)
        bytes_put_u32(out, report->next_id);
}

bool reports_wire_next_group(struct reader *rest, uint32_t *ret_group,
                             struct group_report *ret_report)
{
    struct group_report report = {0};
    uint32_t group;

    if (reader_left(rest) == 0)
        return false;
    group = reader_u16(rest);
    report.term = reader_u64(rest);
    report.map_version = reader_u64(rest);
    report.index = reader_u64(rest);
    report.voters = reader_u32(rest);
    report.learners = reader_u32(rest);
    report.bytes = reader_u64(rest);
    report.series = reader_u32(rest);
    report.drop = reader_u64(rest);
    report.cutoffs = reader_u64(rest);
    if (group >= HAS_NEXT_ID) {
        group -= HAS_NEXT_ID;
        report.next_id = reader_u32(rest);
        rest->bad |= report.next_id <= report.series;
    }
    if (rest->bad)
        return false;
    *ret_group = group;
    *ret_report = report;
    return true;
}

enum err reports_wire_open(struct reader payload, uint32_t groups, struct node_report *ret_node,
                           struct reader *ret_rest)
{
    struct node_report node = {0};
    struct group_report report;
    struct reader rest;
    uint8_t intact;

    node.disk_total_bytes = reader_u64(&payload);
    node.disk_free_bytes = reader_u64(&payload);
    intact = reader_u8(&payload);
    payload.bad |= intact > 1;
    node.replicas.intact = intact == 1;
    node.replicas.copy_group = reader_u16(&payload);
    node.replicas.copied_bytes = reader_u64(&payload);
    node.replicas.copy_bytes = reader_u64(&payload);
    rest = payload;
    for (uint32_t group, lowest = 0; reports_wire_next_group(&payload, &group, &report);
         lowest = group + 1) {
        if (group < lowest || group >= groups)
            return err_set(ERR_INVALID, "group %u is out of order, or does not exist", group);
        if (report.voters == 0 || (report.voters & report.learners) != 0)
            return err_set(ERR_INVALID, "group %u has an invalid configuration", group);
    }
    if (!reader_done(&payload))
        return err_set(ERR_INVALID, "the report is truncated or malformed");
    *ret_node = node;
    *ret_rest = rest;
    return ERR_OK;
}

/* ---- Cutoffs ------------------------------------------------------------------------------- */

void reports_wire_put_cutoff(const struct report_cutoff *cutoff, struct bytes *out)
{
    bytes_put_string(out, cutoff->database.data, cutoff->database.size);
    bytes_put_u64(out, cutoff->drop);
    bytes_put_u64(out, (uint64_t)cutoff->before_ns);
}

bool reports_wire_next_cutoff(struct reader *rest, struct report_cutoff *ret_cutoff)
{
    struct report_cutoff cutoff;

    if (reader_left(rest) == 0)
        return false;
    cutoff.database = reader_slice(rest, NAME_SIZE_MAX);
    cutoff.drop = reader_u64(rest);
    cutoff.before_ns = (int64_t)reader_u64(rest);
    if (rest->bad)
        return false;
    *ret_cutoff = cutoff;
    return true;
}

enum err reports_wire_open_cutoffs(struct reader payload, uint32_t shards, uint32_t *ret_shard,
                                   struct reader *ret_rest)
{
    uint32_t shard = reader_u32(&payload);
    struct reader rest = payload;
    struct report_cutoff cutoff;

    while (reports_wire_next_cutoff(&payload, &cutoff))
        continue;
    if (!reader_done(&payload) || shard >= shards)
        return err_set(ERR_INVALID, "the list is truncated, or shard %u does not exist", shard);
    *ret_shard = shard;
    *ret_rest = rest;
    return ERR_OK;
}
