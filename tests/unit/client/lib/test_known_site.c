/* What a client has learned replaces its invitation's CA, and only that invitation's. */
#include "client/lib/known_site.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/lib/login.h"
#include "tests/support/rotating_site.h"

#define HEADING LOGIN_JOINED "01, invitation a"
#define LEARNED "client.conf" KNOWN_SITE_SUFFIX
#define VALUES  "\nnode = first:7400\ntls-ca = ca.crt\n"

static char folder[] = "/tmp/millrace-known-XXXXXX";
static struct rotating_site site;
static struct known_site *first, *second;
static struct login login;

static void write_file(const char *name, const char *text)
{
    FILE *file = fopen(name, "w");

    cr_assert_not_null(file);
    cr_assert_geq(fputs(text, file), 0);
    cr_assert_eq(fclose(file), 0);
}

static void write_ca(uint32_t ca)
{
    struct site_directory directory = rotating_site_directory(&site, ca, 1);

    write_file("ca.crt", directory.ca);
}

static void load(struct known_site **known)
{
    free(*known);
    cr_assert_eq(known_site_load(LEARNED, HEADING, "first:7400", "ca.crt", known), ERR_OK);
}

static enum err learn(struct known_site *known, uint32_t ca, uint32_t version)
{
    struct site_directory offered = rotating_site_directory(&site, ca, version);

    return known_site_learn(known, &offered);
}

static void log_in(const char *nodes)
{
    login_fini(&login);
    cr_assert_eq(login_init_at(&login, NULL, nodes), ERR_OK, "%s", err_detail());
}

static void setup(void)
{
    cr_assert_not_null(mkdtemp(folder));
    cr_assert_eq(chdir(folder), 0);
    (void)unsetenv("MILLRACE_NODE");
    (void)unsetenv("MILLRACE_TLS_CA");
    (void)setenv("MILLRACE_CONFIG", "client.conf", 1);
    rotating_site_init(&site, 4);
    write_ca(0);
    write_file("client.conf", HEADING VALUES);
    load(&first);
    load(&second);
}

static void teardown(void)
{
    login_fini(&login);
    free(first);
    free(second);
    rotating_site_fini(&site);
    (void)remove(LEARNED);
    (void)remove("client.conf");
    (void)remove("ca.crt");
    (void)remove(folder);
}

TestSuite(known_site, .init = setup, .fini = teardown);

Test(known_site, a_login_reads_the_file_but_never_writes_it)
{
    log_in(NULL);
    cr_assert_str_eq(login.values[LOGIN_TLS_CA], "ca.crt");
    cr_assert_neq(access(LEARNED, F_OK), 0);

    cr_assert_eq(learn(first, 1, 2), ERR_OK);
    log_in(NULL);
    cr_assert_str_eq(login.values[LOGIN_TLS_CA], LEARNED);
    cr_assert_str_eq(login.values[LOGIN_NODE], "first:7400");
    cr_assert_str_eq(login.learned_nodes, "node-2:7400");
    cr_assert_not(login.known->is_read_only);
}

Test(known_site, what_the_user_names_stays_as_it_is)
{
    cr_assert_eq(learn(first, 1, 2), ERR_OK);
    log_in("other:7400");
    cr_assert_str_eq(login.values[LOGIN_TLS_CA], LEARNED);
    cr_assert_null(login.learned_nodes);

    cr_assert_eq(chmod("client.conf", 0400), 0);
    log_in(NULL);
    cr_assert(login.known->is_read_only);
    cr_assert_eq(chmod("client.conf", 0600), 0);

    (void)setenv("MILLRACE_TLS_CA", "ca.crt", 1);
    log_in(NULL);
    cr_assert_null(login.known);
    (void)unsetenv("MILLRACE_TLS_CA");

    write_file("client.conf", "# Mine." VALUES);
    log_in(NULL);
    cr_assert_null(login.known);
}

Test(known_site, edited_addresses_replace_the_members_but_not_the_ca)
{
    cr_assert_eq(learn(first, 1, 2), ERR_OK);
    write_file("client.conf", HEADING "\nnode = other:7400\ntls-ca = ca.crt\n");
    log_in(NULL);
    cr_assert_str_eq(login.values[LOGIN_TLS_CA], LEARNED);
    cr_assert_str_eq(login.learned_nodes, "");
}

Test(known_site, a_new_invitation_or_a_replaced_ca_overrides_it)
{
    cr_assert_eq(learn(first, 1, 2), ERR_OK);
    write_file("client.conf", HEADING "b" VALUES);
    log_in(NULL);
    cr_assert_str_eq(login.values[LOGIN_TLS_CA], "ca.crt");

    write_ca(2);
    load(&first);
    cr_assert_not(first->is_saved);
    write_file("ca.crt", "This is no CA of a managed site.\n");
    load(&first);
    cr_assert_null(first);
}

/* The second process may be connected to the holder of a stolen CA, who can claim any successor. */
Test(known_site, a_connection_of_a_replaced_ca_changes_nothing)
{
    cr_assert_eq(learn(first, 1, 2), ERR_OK);
    cr_assert_eq(learn(first, 2, 3), ERR_OK);
    cr_assert_eq(learn(second, 3, 4), ERR_OK);
    cr_assert(first->has_new_ca && second->has_new_ca);
    load(&first);
    cr_assert_str_eq(first->directory.nodes, "node-2:7400");
}

Test(known_site, the_slower_of_two_processes_does_not_go_back)
{
    cr_assert_eq(learn(first, 0, 5), ERR_OK);
    cr_assert_eq(learn(second, 0, 4), ERR_OK);
    load(&first);
    cr_assert_str_eq(first->directory.nodes, "node-5:7400,node-4:7400");
}

Test(known_site, a_failure_to_save_is_an_error_and_a_corrupt_file_is_replaced)
{
    cr_assert_eq(mkdir(LEARNED, 0700), 0);
    cr_assert_neq(learn(first, 1, 2), ERR_OK);
    cr_assert(first->is_ca_unsaved && !first->has_new_ca && !first->is_saved);
    cr_assert_eq(rmdir(LEARNED), 0);

    write_file(LEARNED, "# Millrace directory 1\n");
    cr_assert_eq(learn(first, 1, 2), ERR_OK);
    load(&second);
    cr_assert(second->is_saved && !first->is_ca_unsaved);
}
