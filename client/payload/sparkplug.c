#include "client/payload/sparkplug.h"

#include <search.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "storage/base/check.h"

#define NAMESPACE "spBv1.0/"

enum { OVERHEAD_BYTES = 64 }; /* Of a tree's node and the allocator, for each allocation. */

/* One allocation, in which `by_alias` and the texts follow `by_name`. */
struct sparkplug_birth {
    struct slice device;
    size_t bytes;
    uint32_t count, alias_count;
    const struct sparkplug_metric **by_alias;
    struct sparkplug_metric by_name[];
};

struct edge_node {
    struct slice group, name; /* They follow in the same allocation. */
    struct edge_node *next;
    void *births;       /* Owned: a tree by device. */
    size_t birth_bytes; /* Of all of them. */
    uint64_t session;   /* The bdSeq of its birth. */
    uint64_t quiet_ms;  /* No rebirth is requested before this time. */
    bool is_too_large;  /* A birth did not fit, so requesting it is of no use. */
};

struct sparkplug {
    size_t bytes, bytes_max, total_max;
    void *tree;               /* Of `nodes`, by group and name. */
    struct edge_node *nodes;  /* Owned. */
    struct edge_node *missed; /* The last message lacked a birth of this one. */
    uint64_t sweep_ms;        /* When to drop the nodes of which nothing is remembered. */
    struct bytes request;     /* Owned: a topic, and then its payload. */
};

static _Atomic size_t total_bytes;

/* ---- Topics -------------------------------------------------------------------------------- */

static bool is(struct slice text, const char *word)
{
    return slice_equal(text, slice_from_text(word));
}

static enum sparkplug_kind kind_of(struct slice type, bool has_device)
{
    struct slice verb = {type.data + 1, type.size - 1};

    if (type.data[0] != (has_device ? 'D' : 'N'))
        return SPARKPLUG_FOREIGN;
    return is(verb, "DATA")    ? SPARKPLUG_DATA
           : is(verb, "BIRTH") ? SPARKPLUG_BIRTH
           : is(verb, "DEATH") ? SPARKPLUG_DEATH
           : is(verb, "CMD")   ? SPARKPLUG_CONTROL
                               : SPARKPLUG_FOREIGN;
}

struct sparkplug_topic sparkplug_topic(struct slice topic)
{
    const struct sparkplug_topic foreign = {.kind = SPARKPLUG_FOREIGN};
    struct slice levels[4] = {[3] = {"", 0}};
    size_t start = strlen(NAMESPACE), count = 0;

    if (topic.size < start || memcmp(topic.data, NAMESPACE, start) != 0)
        return foreign;
    for (size_t at = start; at <= topic.size; at++) {
        if (at < topic.size && topic.data[at] != '/')
            continue;
        if (at == start || count == 4)
            return foreign;
        levels[count++] = (struct slice){topic.data + start, at - start};
        start = at + 1;
    }
    if (count == 2 && is(levels[0], "STATE"))
        return (struct sparkplug_topic){.kind = SPARKPLUG_CONTROL};
    if (count < 3)
        return foreign;
    return (struct sparkplug_topic){kind_of(levels[1], count == 4), levels[0], levels[2],
                                    levels[3]};
}

/* ---- Memory -------------------------------------------------------------------------------- */

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "no memory for a Sparkplug birth");
}

static void refund(struct sparkplug *sparkplug, size_t bytes)
{
    sparkplug->bytes -= bytes;
    atomic_fetch_sub(&total_bytes, bytes);
}

static enum err allocate(struct sparkplug *sparkplug, size_t bytes, void **ret_memory)
{
    size_t total = atomic_fetch_add(&total_bytes, bytes) + bytes;
    bool fits =
        (sparkplug->bytes += bytes) <= sparkplug->bytes_max && total <= sparkplug->total_max;

    if (fits && (*ret_memory = malloc(bytes - OVERHEAD_BYTES)) != NULL)
        return ERR_OK;
    refund(sparkplug, bytes);
    return fits ? no_memory() : err_set(ERR_LIMIT, "the memory for Sparkplug births is full");
}

static struct slice copy(char **at, struct slice text)
{
    struct slice copied = {*at, text.size};

    *at = mempcpy(*at, text.data, text.size);
    return copied;
}

struct sparkplug *sparkplug_new(size_t bytes_max, size_t total_max)
{
    struct sparkplug *sparkplug = malloc(sizeof *sparkplug);

    if (sparkplug != NULL)
        *sparkplug = (struct sparkplug){.bytes_max = bytes_max, .total_max = total_max};
    return sparkplug;
}

/* ---- Nodes --------------------------------------------------------------------------------- */

static int compare_nodes(const void *left, const void *right)
{
    const struct edge_node *a = left, *b = right;
    int order = slice_compare(a->name, b->name);

    return order != 0 ? order : slice_compare(a->group, b->group);
}

static size_t node_bytes(struct slice group, struct slice name)
{
    return OVERHEAD_BYTES + sizeof(struct edge_node) + group.size + name.size;
}

static struct edge_node *find_node(const struct sparkplug *sparkplug,
                                   const struct sparkplug_topic *topic)
{
    struct edge_node key = {.group = topic->group, .name = topic->node};
    void **found = tfind(&key, &sparkplug->tree, compare_nodes);

    return found != NULL ? *found : NULL;
}

static enum err need_node(struct sparkplug *sparkplug, const struct sparkplug_topic *topic,
                          struct edge_node **ret_node)
{
    size_t bytes = node_bytes(topic->group, topic->node);
    struct edge_node *node = find_node(sparkplug, topic);

    if (node == NULL) {
        void *memory = NULL;
        enum err err = allocate(sparkplug, bytes, &memory);
        char *text;

        if (err != ERR_OK)
            return err;
        node = memory;
        text = (char *)(node + 1);
        *node = (struct edge_node){.next = sparkplug->nodes, .session = SPARKPLUG_NO_SESSION};
        node->group = copy(&text, topic->group);
        node->name = copy(&text, topic->node);
        if (tsearch(node, &sparkplug->tree, compare_nodes) == NULL) {
            refund(sparkplug, bytes);
            free(node);
            return no_memory();
        }
        sparkplug->nodes = node;
    }
    *ret_node = node;
    return ERR_OK;
}

static void drop_births(struct sparkplug *sparkplug, struct edge_node *node)
{
    tdestroy(node->births, free);
    refund(sparkplug, node->birth_bytes);
    node->births = NULL;
    node->birth_bytes = 0;
    node->session = SPARKPLUG_NO_SESSION;
    node->is_too_large = false;
}

static void drop_node(struct sparkplug *sparkplug, struct edge_node **link)
{
    struct edge_node *node = *link;

    *link = node->next;
    drop_births(sparkplug, node);
    (void)tdelete(node, &sparkplug->tree, compare_nodes);
    refund(sparkplug, node_bytes(node->group, node->name));
    free(node);
}

void sparkplug_free(struct sparkplug *sparkplug)
{
    if (sparkplug == NULL)
        return;
    while (sparkplug->nodes != NULL)
        drop_node(sparkplug, &sparkplug->nodes);
    CHECK(sparkplug->bytes == 0);
    bytes_fini(&sparkplug->request);
    free(sparkplug);
}

/* ---- Births -------------------------------------------------------------------------------- */

static int compare_births(const void *left, const void *right)
{
    return slice_compare(((const struct sparkplug_birth *)left)->device,
                         ((const struct sparkplug_birth *)right)->device);
}

static int compare_names(const void *left, const void *right)
{
    return slice_compare(((const struct sparkplug_metric *)left)->name,
                         ((const struct sparkplug_metric *)right)->name);
}

static int compare_aliases(const void *left, const void *right)
{
    return array_compare_u64(&(*(const struct sparkplug_metric *const *)left)->alias,
                             &(*(const struct sparkplug_metric *const *)right)->alias);
}

static struct sparkplug_birth *find_birth(const struct edge_node *node, struct slice device)
{
    struct sparkplug_birth key = {.device = device};
    void **found = node != NULL ? tfind(&key, &node->births, compare_births) : NULL;

    return found != NULL ? *found : NULL;
}

void sparkplug_forget(struct sparkplug *sparkplug, const struct sparkplug_topic *topic,
                      uint64_t session)
{
    struct edge_node *node = find_node(sparkplug, topic);
    struct sparkplug_birth *birth = find_birth(node, topic->device);

    if (node != NULL && topic->device.size == 0) {
        /* A broker may publish the will of an old connection after the birth on a new one. */
        if (session == SPARKPLUG_NO_SESSION || session == node->session)
            drop_births(sparkplug, node);
    } else if (birth != NULL) {
        (void)tdelete(birth, &node->births, compare_births);
        node->birth_bytes -= birth->bytes;
        refund(sparkplug, birth->bytes);
        free(birth);
    }
}

/* Index the aliases, but for those that stand for more than one name. */
static void index_aliases(struct sparkplug_birth *birth)
{
    const struct sparkplug_metric **all = birth->by_alias;
    uint32_t count = 0;

    for (uint32_t i = 0; i < birth->count; i++) {
        if (birth->by_name[i].has_alias)
            all[count++] = &birth->by_name[i];
    }
    qsort(all, count, sizeof *all, compare_aliases);
    for (uint32_t first = 0, end; first < count; first = end) {
        bool is_unique = true;

        for (end = first + 1; end < count && all[end]->alias == all[first]->alias; end++)
            is_unique &= slice_equal(all[end]->name, all[first]->name);
        if (is_unique)
            all[birth->alias_count++] = all[first];
    }
}

static void fill_birth(struct sparkplug_birth *birth, struct slice device,
                       const struct sparkplug_metric *metrics)
{
    char *text;

    birth->by_alias = (void *)(birth->by_name + birth->count);
    text = (char *)(birth->by_alias + birth->count);
    birth->device = copy(&text, device);
    for (uint32_t i = 0; i < birth->count; i++) {
        birth->by_name[i] = metrics[i];
        birth->by_name[i].name = copy(&text, metrics[i].name);
    }
    qsort(birth->by_name, birth->count, sizeof *metrics, compare_names);
    index_aliases(birth);
}

enum err sparkplug_remember(struct sparkplug *sparkplug, const struct sparkplug_topic *topic,
                            uint64_t session, const struct sparkplug_metric *metrics,
                            uint32_t count)
{
    size_t bytes = OVERHEAD_BYTES + sizeof(struct sparkplug_birth) + topic->device.size;
    struct sparkplug_birth *birth;
    struct edge_node *node = NULL;
    void *memory = NULL;
    enum err err = need_node(sparkplug, topic, &node);

    if (err != ERR_OK)
        return err;
    CHECK(find_birth(node, topic->device) == NULL);
    if (topic->device.size == 0)
        node->session = session;
    for (uint32_t i = 0; i < count; i++)
        bytes += sizeof *metrics + sizeof(void *) + metrics[i].name.size;
    err = allocate(sparkplug, bytes, &memory);
    node->is_too_large |= err == ERR_LIMIT;
    if (err != ERR_OK)
        return err;
    birth = memory;
    *birth = (struct sparkplug_birth){.bytes = bytes, .count = count};
    fill_birth(birth, topic->device, metrics);
    if (tsearch(birth, &node->births, compare_births) == NULL) {
        refund(sparkplug, bytes);
        free(birth);
        return no_memory();
    }
    node->birth_bytes += bytes;
    return ERR_OK;
}

const struct sparkplug_birth *sparkplug_birth(const struct sparkplug *sparkplug,
                                              const struct sparkplug_topic *topic)
{
    return find_birth(find_node(sparkplug, topic), topic->device);
}

const struct sparkplug_metric *sparkplug_find(const struct sparkplug_birth *birth,
                                              const struct sparkplug_metric *wanted)
{
    const struct sparkplug_metric *const *found = NULL;

    if (wanted->name.size > 0)
        return bsearch(wanted, birth->by_name, birth->count, sizeof *wanted, compare_names);
    if (wanted->has_alias)
        found =
            bsearch(&wanted, birth->by_alias, birth->alias_count, sizeof *found, compare_aliases);
    return found != NULL ? *found : NULL;
}

/* ---- Rebirth requests ---------------------------------------------------------------------- */

void sparkplug_miss(struct sparkplug *sparkplug, const struct sparkplug_topic *topic)
{
    /* Without room for the node there is none for its birth either. */
    if (need_node(sparkplug, topic, &sparkplug->missed) != ERR_OK)
        sparkplug->missed = NULL;
}

static void sweep(struct sparkplug *sparkplug, uint64_t now_ms)
{
    for (struct edge_node **link = &sparkplug->nodes; *link != NULL;) {
        if ((*link)->births == NULL && (*link)->quiet_ms <= now_ms)
            drop_node(sparkplug, link);
        else
            link = &(*link)->next;
    }
    sparkplug->sweep_ms = now_ms + SPARKPLUG_REBIRTH_MS;
}

/* Returns the size of the topic. */
static size_t put_request(struct bytes *out, const struct edge_node *node, uint64_t wall_ms)
{
    struct slice name = slice_from_text("Node Control/Rebirth");
    size_t topic_size;

    bytes_clear(out);
    bytes_put_text(out, NAMESPACE);
    bytes_put(out, node->group.data, node->group.size);
    bytes_put_text(out, "/NCMD/");
    bytes_put(out, node->name.data, node->name.size);
    topic_size = out->size;
    protobuf_put(out, SPARKPLUG_PAYLOAD_TIME, wall_ms);
    protobuf_put(out, SPARKPLUG_PAYLOAD_METRIC,
                 protobuf_bytes_size(name.size) + 1 + protobuf_varint_size(wall_ms) + 2 + 2);
    protobuf_put_bytes(out, SPARKPLUG_METRIC_NAME, name);
    protobuf_put(out, SPARKPLUG_METRIC_TIME, wall_ms);
    protobuf_put(out, SPARKPLUG_METRIC_TYPE, SPARKPLUG_BOOLEAN);
    protobuf_put(out, SPARKPLUG_METRIC_BOOLEAN, true);
    return topic_size;
}

bool sparkplug_rebirth(struct sparkplug *sparkplug, uint64_t now_ms, uint64_t wall_ms,
                       struct slice *ret_topic, struct slice *ret_payload)
{
    struct edge_node *node = sparkplug->missed;
    struct bytes *out = &sparkplug->request;
    size_t topic_size = 0;

    if (node != NULL && node->quiet_ms <= now_ms && !node->is_too_large) {
        node->quiet_ms = now_ms + SPARKPLUG_REBIRTH_MS;
        topic_size = put_request(out, node, wall_ms);
    }
    sparkplug->missed = NULL;
    if (now_ms >= sparkplug->sweep_ms)
        sweep(sparkplug, now_ms);
    if (topic_size == 0 || out->failed)
        return false;
    *ret_topic = (struct slice){(const char *)out->data, topic_size};
    *ret_payload = (struct slice){(const char *)out->data + topic_size, out->size - topic_size};
    return true;
}
