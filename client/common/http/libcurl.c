#include "client/common/http/libcurl.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stddef.h>

#include "client/common/net/tls_keys_loan.h"
#include "storage/base/slice.h"

#define REMEDY "install the package libcurl4, version 7.87 or later"

enum { VERSION_MIN = 0x075700 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct libcurl functions; /* It is written under the lock, until `is_loaded`. */
static bool is_loaded;

static enum err find_functions(void *library)
{
    static const struct {
        const char *name;
        size_t offset;
    } symbols[] = {
#define SYMBOL(name) {"curl_" #name, offsetof(struct libcurl, name)},
        LIBCURL_FUNCTIONS(SYMBOL)
#undef SYMBOL
    };

    for (size_t i = 0; i < sizeof symbols / sizeof *symbols; i++) {
        void *address = dlsym(library, symbols[i].name);

        if (address == NULL)
            return err_set(ERR_IO, "libcurl lacks %s(); " REMEDY, symbols[i].name);
        memcpy((char *)&functions + symbols[i].offset, &address, sizeof address);
    }
    return ERR_OK;
}

static enum err load(void)
{
    const char *openssl = tls_keys_loan_prepare();
    void *library = dlopen("libcurl.so.4", RTLD_LAZY | RTLD_LOCAL);
    const curl_version_info_data *version;
    enum err err;

    if (library == NULL)
        return err_set(ERR_IO, "cannot load libcurl (%.150s); " REMEDY, dlerror());
    err = find_functions(library);
    if (err != ERR_OK)
        return err;
    version = functions.version_info(CURLVERSION_NOW);
    if (version->version_num < VERSION_MIN)
        return err_set(ERR_IO, "libcurl %s is too old; " REMEDY, version->version);
    functions.shares_openssl =
        version->ssl_version != NULL && text_starts_with(version->ssl_version, openssl);
    return functions.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK
               ? ERR_OK
               : err_set(ERR_IO, "libcurl could not be initialized");
}

enum err libcurl_load(void)
{
    enum err err;

    pthread_mutex_lock(&lock);
    err = is_loaded ? ERR_OK : load();
    is_loaded = err == ERR_OK;
    pthread_mutex_unlock(&lock);
    return err;
}

const struct libcurl *libcurl_get(void)
{
    return &functions;
}
