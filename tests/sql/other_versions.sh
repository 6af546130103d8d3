#!/bin/sh
# Runs the extension's quick tests on an older minor release of PostgreSQL, and on the newest version.
# Debian 12 has neither, so they come from conda-forge. They are installed under /var/tmp, because
# their account cannot enter every checkout. The arguments are for pytest.
set -eu
cd "$(dirname "$0")/../.."

for version in 15.14 18; do
    prefix=/var/tmp/millrace-postgresql-$(id -u)-$version build=build/postgresql-$version
    [ -x "$prefix/bin/postgres" ] || micromamba create -q -y -p "$prefix" -c conda-forge "postgresql=$version"
    # These builds expect a header that glibc has since merged into locale.h.
    echo '#include <locale.h>' >"$prefix/include/server/xlocale.h"
    cmake -G Ninja -B "$build" -D BUILD_TESTING=OFF -D WERROR=ON -D PG_CONFIG="$prefix/bin/pg_config"
    cmake --build "$build" --target millrace_postgresql
    cp -R "$build/postgresql$prefix/." "$prefix"
    # Not all of these builds have ICU, which one test needs.
    MILLRACE_POSTGRESQL=$prefix /usr/bin/python3 -m pytest tests/integration/query/test_sql.py \
        tests/integration/query/test_sql_aggregates.py tests/integration/query/test_sql_plans.py \
        -k 'not collation_that_ignores_case' "$@"
done
