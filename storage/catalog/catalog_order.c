#include "storage/catalog/catalog_order.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* Skipping this many series of an order takes about as long as reading one key. */
enum { SKIPS_PER_KEY = 128 };

struct remembered {
    struct catalog_selection selection; /* First, so that a pointer to it leads to the whole. */
    atomic_uint references;
    struct bytes conditions;
    uint32_t view_series;
    uint64_t generation;
};

struct catalog_order {
    atomic_uint references;
    struct catalog_sorted sorted;
    struct bytes name; /* Identifies the table and the grouping. */
    uint32_t layout;   /* That of the views in which its positions are valid. */
    uint32_t end;      /* The largest position plus 1. */
    uint64_t *has;     /* Owned: a bit for each position below `end`. NULL if it is not cached. */
    uint64_t used_ns;  /* When it was found last. The mutex guards it. */
    struct remembered *remembered; /* Counted, or NULL. The mutex guards it. */
};

struct catalog_orders {
    pthread_mutex_t mutex;
    struct catalog_order *orders[CATALOG_ORDERS_MAX]; /* Counted; the most recently used first. */
    uint32_t count;
    uint64_t bytes_max;
    _Atomic uint64_t searched; /* Relaxed: it is only a statistic. */
};

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "scan: no memory for the order of series");
}

/* ---- Orders -------------------------------------------------------------------------------- */

static struct catalog_order *order_ref(struct catalog_order *order)
{
    atomic_fetch_add_explicit(&order->references, 1, memory_order_relaxed);
    return order;
}

void catalog_order_release(struct catalog_selection *selection)
{
    struct remembered *remembered = (struct remembered *)(void *)selection;

    if (remembered == NULL ||
        atomic_fetch_sub_explicit(&remembered->references, 1, memory_order_acq_rel) > 1)
        return;
    free(selection->ids);
    free(selection->bits);
    bytes_fini(&remembered->conditions);
    free(remembered);
}

void catalog_order_unref(struct catalog_order *order)
{
    /* Each release pairs with the acquire of the last one, so all reads precede the free. */
    if (order == NULL || atomic_fetch_sub_explicit(&order->references, 1, memory_order_acq_rel) > 1)
        return;
    catalog_order_release((struct catalog_selection *)order->remembered);
    catalog_sort_fini(&order->sorted);
    bytes_fini(&order->name);
    free(order->has);
    free(order);
}

const struct catalog_sorted *catalog_order_series(const struct catalog_order *order)
{
    return &order->sorted;
}

static bool has_position(const struct catalog_order *order, uint32_t position)
{
    return position < order->end && (order->has[position / 64] >> position % 64 & 1) != 0;
}

static uint64_t selection_bytes(const struct remembered *remembered)
{
    if (remembered == NULL)
        return 0;
    return sizeof *remembered + remembered->conditions.size +
           (uint64_t)remembered->selection.count * sizeof(uint32_t) +
           (remembered->selection.bits != NULL ? remembered->view_series / 8 : 0);
}

/* The size of an order without its selection. */
static uint64_t order_bytes(const struct catalog_order *order)
{
    return sizeof *order + order->name.size + (uint64_t)order->sorted.count * 2 * sizeof(uint32_t) +
           order->end / 8;
}

static void write_name(const struct query *query, uint32_t table, struct bytes *name)
{
    bytes_put_u32(name, table);
    bytes_put_u8(name, query->but);
    bytes_put_u8(name, query->slice.by_labels);
    for (uint32_t i = 0; i < query->group_count; i++)
        bytes_put_slice(name, slice_from_text(query->group_by[i]));
}

/* ---- The cache ----------------------------------------------------------------------------- */

enum err catalog_order_cache_new(struct catalog_orders **ret_orders)
{
    struct catalog_orders *orders = calloc(1, sizeof *orders);

    if (orders == NULL)
        return no_memory();
    CHECK(pthread_mutex_init(&orders->mutex, NULL) == 0);
    orders->bytes_max = UINT64_MAX;
    *ret_orders = orders;
    return ERR_OK;
}

void catalog_order_cache_free(struct catalog_orders *orders)
{
    if (orders == NULL)
        return;
    while (orders->count > 0)
        catalog_order_unref(orders->orders[--orders->count]);
    pthread_mutex_destroy(&orders->mutex);
    free(orders);
}

/* Keep the most recently used orders that fit, and return their size. A selection saves much less
 * work than an order, so it gets only the space that remains. The caller holds the mutex. */
static uint64_t fit(struct catalog_orders *orders, uint64_t series_max)
{
    uint64_t bytes = 0, series = 0;
    uint32_t fitting = 0;

    for (; fitting < orders->count; fitting++) {
        const struct catalog_order *order = orders->orders[fitting];

        series += order->sorted.count;
        if (series > series_max || order_bytes(order) > orders->bytes_max - bytes)
            break;
        bytes += order_bytes(order);
    }
    while (orders->count > fitting)
        catalog_order_unref(orders->orders[--orders->count]);
    for (uint32_t i = 0; i < fitting; i++) {
        struct catalog_order *order = orders->orders[i];

        if (selection_bytes(order->remembered) > orders->bytes_max - bytes) {
            catalog_order_release((struct catalog_selection *)order->remembered);
            order->remembered = NULL;
        }
        bytes += selection_bytes(order->remembered);
    }
    return bytes;
}

struct catalog_order_usage catalog_order_cache_trim(struct catalog_orders *orders, uint64_t now_ns,
                                                    uint64_t bytes_max)
{
    const uint64_t idle_ns = (uint64_t)CATALOG_ORDER_IDLE_S * NS_PER_S;
    struct catalog_order_usage usage = {
        .searched = atomic_load_explicit(&orders->searched, memory_order_relaxed)};

    pthread_mutex_lock(&orders->mutex);
    while (orders->count > 0 && orders->orders[orders->count - 1]->used_ns + idle_ns <= now_ns)
        catalog_order_unref(orders->orders[--orders->count]);
    orders->bytes_max = bytes_max;
    usage.bytes = fit(orders, UINT64_MAX);
    pthread_mutex_unlock(&orders->mutex);
    return usage;
}

/* Remove the order with this name, and return it, or NULL. The caller holds the mutex. */
static struct catalog_order *take_out(struct catalog_orders *orders, const struct bytes *name)
{
    for (uint32_t i = 0; i < orders->count; i++) {
        struct catalog_order *order = orders->orders[i];

        if (slice_equal(bytes_slice(&order->name), bytes_slice(name))) {
            memmove(&orders->orders[i], &orders->orders[i + 1],
                    (--orders->count - i) * sizeof(void *));
            return order;
        }
    }
    return NULL;
}

static void put_first(struct catalog_orders *orders, struct catalog_order *order)
{
    if (orders->count == CATALOG_ORDERS_MAX)
        catalog_order_unref(orders->orders[--orders->count]);
    memmove(&orders->orders[1], &orders->orders[0], orders->count++ * sizeof(void *));
    orders->orders[0] = order;
    order->used_ns = clk_now_ns();
}

/* Returns a reference to the order with this name, or NULL. */
static struct catalog_order *look_up(struct catalog_orders *orders, const struct bytes *name)
{
    struct catalog_order *order;

    pthread_mutex_lock(&orders->mutex);
    order = take_out(orders, name);
    if (order != NULL)
        put_first(orders, order_ref(order));
    pthread_mutex_unlock(&orders->mutex);
    return order;
}

/* Cache a new order in place of the one with its name. One that does not fit is not cached. */
static void keep(const struct catalog_view *view, struct catalog_order *order)
{
    struct catalog_orders *orders = catalog_view_orders(view);

    order->has = calloc(order->end / 64 + 1, sizeof *order->has);
    if (order->has == NULL)
        return;
    for (uint32_t i = 0; i < order->sorted.count; i++) {
        uint32_t position = catalog_view_position(view, order->sorted.ids[i]);

        order->has[position / 64] |= UINT64_C(1) << position % 64;
    }
    pthread_mutex_lock(&orders->mutex);
    if (order_bytes(order) <= orders->bytes_max) {
        catalog_order_unref(take_out(orders, &order->name));
        put_first(orders, order_ref(order));
        (void)fit(orders, 2 * (uint64_t)view->series);
    }
    pthread_mutex_unlock(&orders->mutex);
}

/* ---- Finding ------------------------------------------------------------------------------- */

struct search {
    const struct catalog_view *view;
    const struct query *query;
    const struct scan_limits *limits;
    struct bytes name;
};

/* Sort series, with those of `cached` unless that is NULL. The order takes over the name. */
static enum err make(struct search *search, const uint32_t *ids, uint32_t count,
                     const struct catalog_order *cached, struct catalog_order **ret_order)
{
    struct catalog_order *order = calloc(1, sizeof *order);
    enum err err;

    if (order == NULL)
        return no_memory();
    err = catalog_sort(search->view, search->query, search->limits, ids, count,
                       cached != NULL ? &cached->sorted : NULL, &order->sorted);
    if (err != ERR_OK) {
        free(order);
        return err;
    }
    atomic_init(&order->references, 1);
    order->layout = catalog_view_layout(search->view);
    order->end = max_u32(catalog_view_position(search->view, ids[count - 1]) + 1,
                         cached != NULL ? cached->end : 0);
    order->name = search->name;
    search->name = (struct bytes){0};
    *ret_order = order;
    return ERR_OK;
}

/* Return `cached` if it has all the series, and otherwise a copy with the missing ones. */
static enum err extend(struct search *search, const uint32_t *ids, uint32_t count,
                       struct catalog_order *cached, struct catalog_order **ret_order)
{
    struct bytes missing = {0};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < count; i++) {
        if (!has_position(cached, catalog_view_position(search->view, ids[i])))
            bytes_put(&missing, &ids[i], sizeof *ids);
    }
    if (missing.failed)
        err = no_memory();
    else if (missing.size == 0)
        *ret_order = order_ref(cached);
    else
        err = make(search, (const uint32_t *)(void *)missing.data,
                   (uint32_t)(missing.size / sizeof *ids), cached, ret_order);
    bytes_fini(&missing);
    return err;
}

enum err catalog_order_find(const struct catalog_view *view, const struct query *query,
                            const struct scan_limits *limits, uint32_t table, const uint32_t *ids,
                            uint32_t count, struct catalog_order **ret_order)
{
    struct search search = {.view = view, .query = query, .limits = limits};
    struct catalog_order *cached = NULL;
    bool caches = count >= CATALOG_ORDER_SERIES_MIN;
    enum err err;

    atomic_fetch_add_explicit(&catalog_view_orders(view)->searched, count, memory_order_relaxed);
    if (caches) {
        write_name(query, table, &search.name);
        caches = !search.name.failed;
    }
    if (caches)
        cached = look_up(catalog_view_orders(view), &search.name);
    if (cached != NULL && cached->layout != catalog_view_layout(view)) {
        catalog_order_unref(cached);
        cached = NULL;
    }
    /* A scan with a later view may have added series whose keys this view cannot read. */
    if (cached != NULL)
        caches = cached->end <= view->series && cached->sorted.count / SKIPS_PER_KEY <= count;
    err = cached != NULL && caches ? extend(&search, ids, count, cached, ret_order)
                                   : make(&search, ids, count, NULL, ret_order);
    if (err == ERR_OK && caches && *ret_order != cached)
        keep(view, *ret_order);
    catalog_order_unref(cached);
    bytes_fini(&search.name);
    return err;
}

/* ---- Selections ---------------------------------------------------------------------------- */

static void write_conditions(const struct query *query, struct bytes *out)
{
    bytes_put_u32(out, query->where_count);
    for (uint32_t i = 0; i < query->where_count; i++) {
        bytes_put_u32(out, query->where[i].op);
        bytes_put(out, query->where[i].name, strlen(query->where[i].name) + 1);
        bytes_put(out, query->where[i].value, strlen(query->where[i].value) + 1);
    }
    if (query->filter.size > 0)
        bytes_put(out, query->filter.data, query->filter.size);
}

void catalog_order_remember(const struct catalog_view *view, const struct query *query,
                            struct catalog_order *order, struct catalog_selection *selection)
{
    struct catalog_orders *orders = catalog_view_orders(view);
    struct remembered *remembered = order->has != NULL ? calloc(1, sizeof *remembered) : NULL;

    if (remembered == NULL) {
        free(selection->ids);
        free(selection->bits);
        *selection = (struct catalog_selection){0};
        return;
    }
    remembered->selection = *selection;
    *selection = (struct catalog_selection){0};
    atomic_init(&remembered->references, 1);
    remembered->view_series = view->series;
    remembered->generation = catalog_view_generation(view);
    write_conditions(query, &remembered->conditions);
    if (!remembered->conditions.failed) {
        struct remembered *replaced;

        pthread_mutex_lock(&orders->mutex);
        replaced = order->remembered;
        order->remembered = remembered;
        remembered = replaced;
        (void)fit(orders, UINT64_MAX);
        pthread_mutex_unlock(&orders->mutex);
    }
    catalog_order_release((struct catalog_selection *)remembered);
}

struct catalog_selection *catalog_order_recall(const struct catalog_view *view,
                                               const struct query *query, uint32_t table,
                                               struct catalog_order **ret_order)
{
    struct catalog_orders *orders = catalog_view_orders(view);
    struct bytes name = {0}, conditions = {0};
    struct remembered *found = NULL;
    struct catalog_order *order;

    write_name(query, table, &name);
    write_conditions(query, &conditions);
    order = name.failed || conditions.failed ? NULL : look_up(orders, &name);
    pthread_mutex_lock(&orders->mutex);
    if (order != NULL && order->remembered != NULL &&
        order->remembered->view_series == view->series &&
        order->remembered->generation == catalog_view_generation(view) &&
        slice_equal(bytes_slice(&order->remembered->conditions), bytes_slice(&conditions))) {
        found = order->remembered;
        atomic_fetch_add_explicit(&found->references, 1, memory_order_relaxed);
        *ret_order = order_ref(order);
    }
    pthread_mutex_unlock(&orders->mutex);
    catalog_order_unref(order);
    bytes_fini(&name);
    bytes_fini(&conditions);
    return (struct catalog_selection *)found;
}
