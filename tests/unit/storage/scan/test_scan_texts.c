/* A page keeps its texts while the memory of the dropped ones is freed. */
#include "storage/scan/scan_texts.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { TEXTS = 5000, TEXT_SIZE = 200, PAGE = 10 };

static struct slice text_of(unsigned number)
{
    static char text[TEXT_SIZE + 1];

    (void)snprintf(text, sizeof text, "%0*u", TEXT_SIZE, number);
    return (struct slice){text, TEXT_SIZE};
}

Test(scan_texts, memory_stays_bounded_when_each_text_displaces_another)
{
    struct scan_texts texts;

    scan_texts_init(&texts, &(struct query_list){.count = PAGE, .bytes = UINT32_MAX}, UINT32_MAX);
    cr_assert_eq(scan_texts_add(&texts, text_of(0)), ERR_OK); /* It is moved every time. */
    for (unsigned i = TEXTS; i > 0; i--)
        cr_assert_eq(scan_texts_add(&texts, text_of(i)), ERR_OK);
    cr_assert_eq(scan_texts_settle(&texts), ERR_OK);
    cr_assert_lt(texts.arena.used, TEXTS * TEXT_SIZE / 10);
    cr_assert_eq(texts.count, PAGE);
    for (unsigned i = 0; i < PAGE; i++)
        cr_assert(slice_equal(texts.texts[i], text_of(i)));
    cr_assert(slice_equal(texts.last, text_of(PAGE - 1)));
    scan_texts_fini(&texts);
}
