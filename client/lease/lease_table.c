#include "client/lease/lease_table.h"

#include "storage/base/types.h"

void lease_table_start(struct lease_table *table, uint64_t now_ns)
{
    table->started_ns = now_ns;
    table->count = 0;
}

void lease_table_expire(struct lease_table *table, uint64_t now_ns)
{
    for (uint32_t i = table->count; i-- > 0;)
        if (now_ns >= table->entries[i].until_ns)
            table->entries[i] = table->entries[--table->count];
}

static struct lease_entry *find(struct lease_table *table, uint64_t hash)
{
    for (uint32_t i = 0; i < table->count; i++)
        if (table->entries[i].hash == hash)
            return &table->entries[i];
    return NULL;
}

static enum lease_verdict decide(struct lease_table *table, const struct lease_request *request,
                                 const struct lease_item *item, uint64_t now_ns)
{
    uint64_t hash = key_hash(item->name.data, item->name.size);
    struct lease_entry *entry = find(table, hash);

    if (entry != NULL && entry->holder != request->holder)
        return LEASE_NOT_HELD;
    if (item->op == LEASE_RELEASE) {
        if (entry != NULL && request->sequence > entry->sequence)
            *entry = table->entries[--table->count];
        return LEASE_NOT_HELD;
    }
    /* Even if the holder has an entry: a renewal that was delayed for long may have made it. */
    if (item->op == LEASE_ACQUIRE && now_ns - table->started_ns < LEASE_RESERVE_NS)
        return LEASE_NOT_HELD;
    if (entry == NULL && table->count == LEASE_TABLE_MAX)
        return LEASE_NO_ROOM;
    if (entry == NULL) {
        entry = &table->entries[table->count++];
        *entry = (struct lease_entry){.hash = hash, .holder = request->holder};
    }
    if (request->sequence > entry->sequence)
        entry->sequence = request->sequence;
    entry->until_ns = now_ns + LEASE_RESERVE_NS;
    return LEASE_GRANTED;
}

uint32_t lease_table_decide(struct lease_table *table, const struct lease_request *request,
                            uint64_t now_ns, struct lease_response *ret_response)
{
    uint32_t acquired = 0;

    lease_table_expire(table, now_ns);
    ret_response->count = request->count;
    for (uint32_t i = 0; i < request->count; i++) {
        uint32_t before = table->count;

        ret_response->verdicts[i] = (uint8_t)decide(table, request, &request->items[i], now_ns);
        acquired += request->items[i].op == LEASE_ACQUIRE && table->count > before;
    }
    return acquired;
}
