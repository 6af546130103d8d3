#!/bin/sh
# What a user of the first release has in a script. With that release's `millrace` and `millraced`,
# `use` after `fill` prints script_0.txt. Neither file is ever changed.
set -u

run() {
    echo "\$ $*"
    millrace "$@"
    echo "exit $?"
}

pump() {
    run query --db plant --table pump "$@"
}

if [ "$1" = fill ]; then
    set -e
    millrace db create plant --retention 36500d --retention-bytes 10GiB
    millrace db create trial
    # Enough for some segments. The rows after them stay in the log.
    awk 'BEGIN { for (i = 0; i < 30000; i++)
        printf "pump,hall=h%d,id=%d bar=%d.25,rpm=%di,on=%s,note=\"%d, ok\" %d\n",
            i % 2, i % 4, i % 7, i * 7919 % 10007, i % 3 ? "t" : "f", i, 1700000000 + i * 10 }' |
        millrace write --db plant --precision s -
    millrace delete --db plant --table pump --where id=3 --to 2023-11-16
    echo 'valve,hall=süd turns=18446744073709551615u 1700000000123456789' | millrace write --db plant
    exit
fi

for format in table csv json; do
    pump --to 1700000050s --format $format
done
for aggregate in count min max sum mean first last; do
    pump --field rpm,bar --agg $aggregate --group-by hall --format csv
done
pump --agg mean --every 1d --from 2023-11-15 --to 2023-11-17T12:00:00+01:00 --consistency linearizable
pump --where id=1 --from 1700000000000ms --limit 2 --json
pump --last --where 'id=~[12],hall!=h0'
pump --series
pump --labels
pump --values id --limit 3
pump --from -1h --format csv
pump --field nothing
pump --every 1m
for format in lp csv jsonl; do
    millrace export --db plant --table pump --to 1700000030s --format $format | sort
done
millrace export --db plant | sort | cksum
millrace export --db plant --table valve | millrace import --db trial - >/dev/null
run query --db trial --table valve --json
run db create plant --retention 1d
run db alter plant --retention 30000d --series-max 1000
run delete --db plant --table pump
run delete --db plant --table pump --where hall=h0 --from 1700100000s
run delete --db plant --table valve --all
run db drop trial
run db drop nothing
pump --agg count
millrace db list | head -n 2 | cut -c 1-70
millrace db list | head -n 1
millrace status | grep -E '^(node|shard) '
millrace status | awk '$3 == "up" { print $1, NF }'
