#include "client/common/payload/sparkplug.h"

#include <search.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "client/common/payload/sparkplug_seq.h"
#include "storage/base/backoff.h"
#include "storage/base/check.h"
#include "storage/base/types.h"

#define NAMESPACE "spBv1.0/"

enum { OVERHEAD_BYTES = 64 }; /* What a tree node and the allocator add to each allocation. */

/* One allocation, in which `by_alias` and the texts follow `by_name`. A device that has sent only
 * data has one without metrics, so that the death of its node finds it. */
struct sparkplug_birth {
    struct slice device;
    const struct edge_node *node;
    uint64_t generation; /* The edge node's generation when the birth arrived. */
    size_t bytes;
    uint32_t count, alias_count;
    const struct sparkplug_metric **by_alias;
    struct sparkplug_metric by_name[];
};

struct edge_node {
    struct slice group, name; /* They follow in the same allocation. */
    struct edge_node *next, *next_dead;
    void *births;        /* Owned: a tree by device. */
    size_t birth_bytes;  /* The memory of all its births. */
    uint64_t generation; /* Grows with each restart and death, which end the aliases. */
    bool is_listed_dead; /* It is in the source's `dead`. */
    bool is_offline;     /* Its last message was a death. */

    struct sparkplug_seq seq;
    uint64_t session; /* The bdSeq of its birth. */
    bool has_aliases; /* One of the births has some that are valid. */
    bool has_gap;     /* There was a gap since its birth, so a later birth may have been missed. */
    bool has_restart; /* A restart has ended aliases since its birth. */

    uint64_t check_ms;       /* No rebirth is requested for a mere gap before this time. */
    uint32_t check_pause_ms; /* The pause that ends then. */
    bool wants_check;        /* A rebirth is to be requested at `check_ms`. */

    uint64_t requested_ms; /* When its last rebirth request was made. */
    uint64_t quiet_ms;     /* No rebirth is requested before this time. */
    uint8_t relapses;      /* Consecutive relapses, up to SPARKPLUG_RELAPSES_MAX + 1. */
    bool wants_request;    /* A rebirth is to be requested at `quiet_ms`. */
    bool has_responded;    /* It has sent a birth since the last request. */
    bool is_too_large;     /* A birth did not fit, so requesting it is of no use. */

    bool has_lost; /* The last message has lost a value, and sparkplug_rebirth() has not run yet. */
    bool is_stalled;
    uint64_t stalled_ms, lost_ms; /* When it lost the first and the last value of that stall. */
};

struct sparkplug {
    size_t bytes, bytes_max, total_max;
    void *tree;               /* Of `nodes`, by group and name. */
    struct edge_node *nodes;  /* Owned. */
    struct edge_node *dead;   /* Those that have died since the last birth of any node. */
    struct edge_node *missed; /* The last message lacked a birth of this one. */
    uint64_t sweep_ms;        /* When to drop the nodes of which nothing is remembered. */
    struct bytes request;     /* Owned: a topic, and then its payload. */
};

static _Atomic size_t total_bytes;

/* ---- Topics -------------------------------------------------------------------------------- */

static enum sparkplug_kind kind_of(struct slice type, bool has_device)
{
    struct slice verb = {type.data + 1, type.size - 1};

    if (type.data[0] != (has_device ? 'D' : 'N'))
        return SPARKPLUG_FOREIGN;
    return slice_is(verb, "DATA")    ? SPARKPLUG_DATA
           : slice_is(verb, "BIRTH") ? SPARKPLUG_BIRTH
           : slice_is(verb, "DEATH") ? SPARKPLUG_DEATH
           : slice_is(verb, "CMD")   ? SPARKPLUG_CONTROL
                                     : SPARKPLUG_FOREIGN;
}

static __attribute__((noinline)) struct sparkplug_topic read_levels(struct slice topic)
{
    const struct sparkplug_topic foreign = {.kind = SPARKPLUG_FOREIGN};
    struct slice levels[4] = {[3] = {"", 0}};
    size_t start = strlen(NAMESPACE), count = 0;

    for (size_t at = start; at <= topic.size; at++) {
        if (at < topic.size && topic.data[at] != '/')
            continue;
        if (at == start || count == 4)
            return foreign;
        levels[count++] = (struct slice){topic.data + start, at - start};
        start = at + 1;
    }
    if (count == 2 && slice_is(levels[0], "STATE"))
        return (struct sparkplug_topic){.kind = SPARKPLUG_CONTROL};
    if (count < 3)
        return foreign;
    return (struct sparkplug_topic){kind_of(levels[1], count == 4), levels[0], levels[2],
                                    levels[3]};
}

struct sparkplug_topic sparkplug_topic(struct slice topic)
{
    if (topic.size < strlen(NAMESPACE) || memcmp(topic.data, NAMESPACE, strlen(NAMESPACE)) != 0)
        return (struct sparkplug_topic){.kind = SPARKPLUG_FOREIGN};
    return read_levels(topic);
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

/* The other half is reserved for births. */
static bool is_half_full(const struct sparkplug *sparkplug)
{
    return sparkplug->bytes > sparkplug->bytes_max / 2 ||
           atomic_load(&total_bytes) > sparkplug->total_max / 2;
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
    node->is_too_large = node->has_aliases = false;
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

static void drop_birth(struct sparkplug *sparkplug, struct edge_node *node, struct slice device)
{
    struct sparkplug_birth *birth = find_birth(node, device);

    if (birth == NULL)
        return;
    (void)tdelete(birth, &node->births, compare_births);
    node->birth_bytes -= birth->bytes;
    refund(sparkplug, birth->bytes);
    free(birth);
}

void sparkplug_forget(struct sparkplug *sparkplug, const struct sparkplug_topic *topic)
{
    struct edge_node *node = find_node(sparkplug, topic);

    /* A death that is decoded again needs the names of its devices, but none is after a birth. */
    for (; sparkplug->dead != NULL; sparkplug->dead = sparkplug->dead->next_dead) {
        drop_births(sparkplug, sparkplug->dead);
        sparkplug->dead->is_listed_dead = false;
    }
    if (node == NULL)
        return;
    node->is_stalled = node->wants_request = false;
    if (topic->device.size > 0) {
        drop_birth(sparkplug, node, topic->device);
        return;
    }
    drop_births(sparkplug, node);
    node->is_offline = node->has_restart = false;
    node->has_responded = true;
}

/* Index the aliases, but for those that stand for more than one name. Members of templates may
 * repeat the aliases of their definition, so they give way to other metrics. */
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
        const struct sparkplug_metric *owner = all[first];
        bool is_unique = true;

        for (end = first + 1; end < count && all[end]->alias == owner->alias; end++) {
            if (owner->is_member && !all[end]->is_member) {
                owner = all[end];
                is_unique = true;
            } else if (owner->is_member == all[end]->is_member) {
                is_unique &= slice_equal(all[end]->name, owner->name);
            }
        }
        if (is_unique)
            all[birth->alias_count++] = owner;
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

static enum err add_birth(struct sparkplug *sparkplug, struct edge_node *node, struct slice device,
                          const struct sparkplug_metric *metrics, uint32_t count)
{
    size_t bytes = OVERHEAD_BYTES + sizeof(struct sparkplug_birth) + device.size;
    struct sparkplug_birth *birth;
    void *memory = NULL;
    enum err err;

    CHECK(find_birth(node, device) == NULL);
    for (uint32_t i = 0; i < count; i++)
        bytes += sizeof *metrics + sizeof(void *) + metrics[i].name.size;
    if ((err = allocate(sparkplug, bytes, &memory)) != ERR_OK)
        return err;
    birth = memory;
    *birth = (struct sparkplug_birth){
        .node = node, .generation = node->generation, .bytes = bytes, .count = count};
    fill_birth(birth, device, metrics);
    if (tsearch(birth, &node->births, compare_births) == NULL) {
        refund(sparkplug, bytes);
        free(birth);
        return no_memory();
    }
    node->birth_bytes += bytes;
    node->has_aliases |= birth->alias_count > 0;
    return ERR_OK;
}

enum err sparkplug_remember(struct sparkplug *sparkplug, const struct sparkplug_topic *topic,
                            uint64_t session, const struct sparkplug_metric *metrics,
                            uint32_t count)
{
    struct edge_node *node = NULL;
    enum err err = need_node(sparkplug, topic, &node);

    if (err != ERR_OK)
        return err;
    if (topic->device.size == 0)
        node->session = session;
    return add_birth(sparkplug, node, topic->device, metrics, count);
}

void sparkplug_refuse(struct sparkplug *sparkplug, const struct sparkplug_topic *topic)
{
    struct edge_node *node = NULL;

    if (need_node(sparkplug, topic, &node) == ERR_OK)
        node->is_too_large = true;
}

const struct sparkplug_birth *sparkplug_data(struct sparkplug *sparkplug,
                                             const struct sparkplug_topic *topic)
{
    struct edge_node *node = find_node(sparkplug, topic);
    const struct sparkplug_birth *birth = find_birth(node, topic->device);

    /* Its death was wrong, or its birth was missed. Only a birth records that it is online. */
    if (node != NULL && node->is_offline) {
        node->is_offline = false;
        sparkplug->missed = node;
    }
    if (birth == NULL && topic->device.size > 0 && !is_half_full(sparkplug) &&
        need_node(sparkplug, topic, &node) == ERR_OK &&
        add_birth(sparkplug, node, topic->device, NULL, 0) == ERR_OK)
        return find_birth(node, topic->device);
    return birth;
}

const struct sparkplug_metric *sparkplug_find(const struct sparkplug_birth *birth,
                                              const struct sparkplug_metric *wanted)
{
    const struct sparkplug_metric *const *found = NULL;

    if (wanted->name.size > 0)
        return bsearch(wanted, birth->by_name, birth->count, sizeof *wanted, compare_names);
    if (wanted->has_alias && birth->generation >= birth->node->generation)
        found =
            bsearch(&wanted, birth->by_alias, birth->alias_count, sizeof *found, compare_aliases);
    return found != NULL ? *found : NULL;
}

/* ---- Deaths -------------------------------------------------------------------------------- */

/* A broker may publish the will of an old connection after the birth on a new one. After a gap, a
 * higher bdSeq is that of a birth which was missed. */
static bool is_earlier_session(const struct edge_node *node, uint64_t session)
{
    if (session == SPARKPLUG_NO_SESSION || node->session == SPARKPLUG_NO_SESSION ||
        session == node->session)
        return false;
    return !node->has_gap || (uint8_t)(session - node->session) > INT8_MAX;
}

bool sparkplug_die(struct sparkplug *sparkplug, const struct sparkplug_topic *topic,
                   uint64_t session)
{
    struct edge_node *node = NULL;

    if (topic->device.size > 0) {
        drop_birth(sparkplug, find_node(sparkplug, topic), topic->device);
        return true;
    }
    if (need_node(sparkplug, topic, &node) != ERR_OK)
        return true; /* Nothing is known of it. */
    if (is_earlier_session(node, session))
        return false;
    node->generation++;
    node->seq = (struct sparkplug_seq){0};
    node->is_offline = true;
    node->is_stalled = node->wants_request = node->wants_check = node->is_too_large = false;
    if (!node->is_listed_dead) {
        node->is_listed_dead = true;
        node->next_dead = sparkplug->dead;
        sparkplug->dead = node;
    }
    return true;
}

struct device_walk {
    enum err (*visit)(void *ctx, struct slice device);
    void *ctx;
    enum err err;
};

static void visit_birth(const void *slot, VISIT order, void *ctx)
{
    const struct sparkplug_birth *birth = *(const struct sparkplug_birth *const *)slot;
    struct device_walk *walk = ctx;

    if ((order == postorder || order == leaf) && birth->device.size > 0 && walk->err == ERR_OK)
        walk->err = walk->visit(walk->ctx, birth->device);
}

enum err sparkplug_each_device(const struct sparkplug *sparkplug,
                               const struct sparkplug_topic *topic,
                               enum err (*visit)(void *ctx, struct slice device), void *ctx)
{
    const struct edge_node *node = find_node(sparkplug, topic);
    struct device_walk walk = {visit, ctx, ERR_OK};

    if (node != NULL)
        twalk_r(node->births, visit_birth, &walk);
    return walk.err;
}

/* ---- Gaps ---------------------------------------------------------------------------------- */

/* Senders mix up the widths of numbers, so only the kinds of values are compared. */
static bool fits_type(uint32_t type, uint64_t key)
{
    if (type >= SPARKPLUG_INT8 && type <= SPARKPLUG_UINT64)
        return key == SPARKPLUG_METRIC_INT || key == SPARKPLUG_METRIC_LONG;
    if (type == SPARKPLUG_FLOAT || type == SPARKPLUG_DOUBLE)
        return key == SPARKPLUG_METRIC_FLOAT || key == SPARKPLUG_METRIC_DOUBLE;
    if (type == SPARKPLUG_BOOLEAN)
        return key == SPARKPLUG_METRIC_BOOLEAN;
    return type != SPARKPLUG_STRING || key == SPARKPLUG_METRIC_STRING;
}

static bool contradicts(const struct sparkplug_birth *birth, struct slice metric)
{
    struct reader reader = protobuf_on(metric);
    struct sparkplug_metric wanted = {0};
    const struct sparkplug_metric *known;
    struct protobuf_field field;
    uint64_t key = 0;

    while (protobuf_next(&reader, &field)) {
        if ((field.key == SPARKPLUG_METRIC_NAME && field.bytes.size > 0) ||
            (field.key == SPARKPLUG_METRIC_IS_NULL && field.number != 0))
            return false;
        if (field.key == SPARKPLUG_METRIC_ALIAS)
            wanted = (struct sparkplug_metric){.alias = field.number, .has_alias = true};
        if (field.key >= SPARKPLUG_METRIC_INT && field.key <= SPARKPLUG_METRIC_EXTENSION)
            key = field.key;
    }
    known = key != 0 && !reader.bad ? sparkplug_find(birth, &wanted) : NULL;
    return known != NULL && !fits_type(known->type, key);
}

/* Whether a value that has only an alias is not of that alias's type. `birth` may be NULL. */
static bool has_contradiction(const struct sparkplug_birth *birth, struct slice payload)
{
    struct reader reader = protobuf_on(payload);
    struct protobuf_field field;

    while (birth != NULL && protobuf_next(&reader, &field)) {
        if (field.key == SPARKPLUG_PAYLOAD_METRIC && contradicts(birth, field.bytes))
            return true;
    }
    return false;
}

enum sparkplug_order sparkplug_follow(struct sparkplug *sparkplug,
                                      const struct sparkplug_topic *topic, struct slice payload,
                                      bool is_retained)
{
    struct edge_node *node = find_node(sparkplug, topic);
    enum sparkplug_order order;

    if (node == NULL &&
        (topic->kind != SPARKPLUG_BIRTH || need_node(sparkplug, topic, &node) != ERR_OK))
        return SPARKPLUG_IN_ORDER;
    if (topic->kind == SPARKPLUG_BIRTH && topic->device.size == 0)
        node->has_gap = node->wants_check = false;
    order = sparkplug_seq_next(&node->seq, topic, payload, is_retained);
    /* Without a gap no birth was missed, and the sender is merely careless with types. */
    if ((node->has_gap || order == SPARKPLUG_GAP) && node->has_aliases &&
        topic->kind == SPARKPLUG_DATA &&
        has_contradiction(find_birth(node, topic->device), payload))
        return SPARKPLUG_RESTART;
    return order;
}

static void end_aliases(struct edge_node *node)
{
    uint64_t quiet_ms = node->requested_ms + ((uint64_t)SPARKPLUG_GAP_REBIRTH_MS << node->relapses);

    node->session = SPARKPLUG_NO_SESSION; /* Its next death has to be believed. */
    if (!node->has_aliases)
        return;
    node->generation++;
    node->has_aliases = false;
    node->has_restart = true;
    node->is_too_large = false; /* Its other births are needed again. */
    if (node->has_responded && node->quiet_ms > quiet_ms)
        node->quiet_ms = quiet_ms;
}

void sparkplug_settle(struct sparkplug *sparkplug, const struct sparkplug_topic *topic,
                      enum sparkplug_order order)
{
    struct edge_node *node = find_node(sparkplug, topic);

    if (node == NULL || order == SPARKPLUG_IN_ORDER)
        return;
    if (order == SPARKPLUG_RESTART)
        end_aliases(node);
    node->has_gap = true;
    node->wants_check = node->has_aliases;
}

/* ---- Rebirth requests ---------------------------------------------------------------------- */

void sparkplug_miss(struct sparkplug *sparkplug, const struct sparkplug_topic *topic)
{
    /* If the node does not fit into memory, its birth would not fit either. */
    if (need_node(sparkplug, topic, &sparkplug->missed) == ERR_OK)
        sparkplug->missed->has_lost = true;
    else
        sparkplug->missed = NULL;
}

static void sweep(struct sparkplug *sparkplug, uint64_t now_ms)
{
    bool needs_memory = is_half_full(sparkplug);

    for (struct edge_node **link = &sparkplug->nodes; *link != NULL;) {
        const struct edge_node *node = *link;

        if (node->births == NULL && node->quiet_ms <= now_ms && !node->is_listed_dead &&
            !node->is_too_large && (!node->is_stalled || needs_memory))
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

static void note_request(struct edge_node *node, uint64_t now_ms)
{
    if (node->requested_ms == 0 || !node->has_responded ||
        now_ms >= node->requested_ms + SPARKPLUG_RELAPSE_MS)
        node->relapses = 0;
    else if (node->relapses <= SPARKPLUG_RELAPSES_MAX)
        node->relapses++;
    node->wants_request = node->has_responded = false;
    node->requested_ms = now_ms;
    node->quiet_ms = now_ms + SPARKPLUG_REBIRTH_MS;
}

/* Gaps may recur forever, as when a broker withholds a device. Their requests have a pause of their
 * own, so that they do not delay one for a lost value. */
static void note_check(struct edge_node *node, uint64_t now_ms)
{
    if (now_ms >= node->check_ms + SPARKPLUG_GAP_PAUSE_MS)
        node->check_pause_ms = 0;
    node->check_pause_ms = (uint32_t)backoff_next(node->check_pause_ms, SPARKPLUG_GAP_REBIRTH_MS,
                                                  SPARKPLUG_GAP_PAUSE_MS);
    node->check_ms = now_ms + node->check_pause_ms;
}

/* Make the request that a node wants, if it is due. */
static bool make_request(struct sparkplug *sparkplug, struct edge_node *node, uint64_t now_ms,
                         uint64_t wall_ms, struct slice *ret_topic, struct slice *ret_payload)
{
    bool is_due = node->wants_request ? now_ms >= node->quiet_ms
                                      : node->wants_check && now_ms >= node->check_ms;
    struct bytes *out = &sparkplug->request;
    size_t topic_size;

    if (!is_due || node->is_too_large)
        return false;
    topic_size = put_request(out, node, wall_ms);
    if (out->failed)
        return false;
    if (node->wants_request)
        note_request(node, now_ms);
    else
        note_check(node, now_ms);
    node->wants_check = false;
    *ret_topic = (struct slice){(const char *)out->data, topic_size};
    *ret_payload = (struct slice){(const char *)out->data + topic_size, out->size - topic_size};
    return true;
}

static bool has_relapses(const struct edge_node *node, uint64_t now_ms)
{
    return node->relapses >= SPARKPLUG_RELAPSES_MAX && !node->is_offline &&
           now_ms < node->lost_ms + SPARKPLUG_RELAPSE_MS;
}

bool sparkplug_rebirth(struct sparkplug *sparkplug, uint64_t now_ms, uint64_t wall_ms,
                       struct slice *ret_topic, struct slice *ret_payload)
{
    struct edge_node *node = sparkplug->missed;
    bool is_due = false;

    if (node != NULL) {
        if (node->has_lost) {
            if (!node->is_stalled && !has_relapses(node, now_ms))
                node->stalled_ms = now_ms;
            node->lost_ms = now_ms;
            node->is_stalled = true;
        }
        node->has_lost = false;
        node->wants_request = true;
        is_due = make_request(sparkplug, node, now_ms, wall_ms, ret_topic, ret_payload);
    }
    sparkplug->missed = NULL;
    if (now_ms >= sparkplug->sweep_ms)
        sweep(sparkplug, now_ms);
    return is_due;
}

void sparkplug_tick(struct sparkplug *sparkplug, uint64_t now_ms, uint64_t wall_ms,
                    const struct sparkplug_events *events, void *ctx)
{
    for (struct edge_node *node = sparkplug->nodes; node != NULL; node = node->next) {
        struct slice topic, payload;

        if (make_request(sparkplug, node, now_ms, wall_ms, &topic, &payload))
            events->rebirth(ctx, topic, payload);
        node->is_stalled &= now_ms < node->lost_ms + SPARKPLUG_STALL_MS;
        if (node->is_stalled || has_relapses(node, now_ms))
            events->stalled(ctx, &(struct sparkplug_stall){
                                     node->group, node->name, node->stalled_ms, node->is_too_large,
                                     node->has_restart, has_relapses(node, now_ms)});
    }
}
