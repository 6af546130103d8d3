"""SHOW statements about tables, for influxql_topics.py."""
from harness.influxql import Case

EQUAL = r'''
SHOW measurements
SHOW MEASUREMENTS ON d LIMIT 2
SHOW MEASUREMENTS LIMIT 2 OFFSET 3
SHOW MEASUREMENTS OFFSET 70
SHOW MEASUREMENTS WITH MEASUREMENT =~ /(?i)ME/ LIMIT 100
SHOW MEASUREMENTS WITH MEASUREMENT =~ /^.C$/
SHOW MEASUREMENTS WITH MEASUREMENT = cpu
SHOW MEASUREMENTS WITH MEASUREMENT = "none"
SHOW MEASUREMENTS WHERE "host" = 'a'
SHOW MEASUREMENTS WHERE host = 'z' OR kind =~ /ale/
SHOW MEASUREMENTS WITH MEASUREMENT =~ /e/ WHERE host =~ /^b$/ LIMIT 1 OFFSET 1
SHOW MEASUREMENTS WHERE _name =~ /^me/
SHOW MEASUREMENTS WHERE host != 'a'
SHOW MEASUREMENTS WHERE host != 'z'
SHOW MEASUREMENTS WHERE host !~ /^[cz]$/
SHOW MEASUREMENTS WHERE region !~ /asia/
SHOW MEASUREMENTS WHERE region = ''
SHOW MEASUREMENTS WHERE region != ''
SHOW MEASUREMENTS WHERE region =~ /.*/ OR dev =~ /^(lo)?$/
SHOW MEASUREMENTS WHERE host = 'a' AND host = 'z'
SHOW MEASUREMENTS WHERE host = 'c' AND region = 'eu'
SHOW MEASUREMENTS WHERE host !~ /z/ AND (dev != 'x' OR region = 'us') LIMIT 1 OFFSET 1
SHOW MEASUREMENTS WHERE _name != 'cpu' AND host != 'z' OR k = 'a'
SHOW SERIES
SHOW SERIES FROM cpu
SHOW SERIES FROM meter
SHOW SERIES ON d FROM net, mem LIMIT 3 OFFSET 2
SHOW SERIES FROM /C/
SHOW SERIES FROM "autogen"."net" WHERE dev != 'lo'
SHOW SERIES WHERE host = 'a' OR region = 'us'
SHOW SERIES FROM cpu WHERE region = ''
SHOW SERIES FROM none
SHOW SERIES FROM mem WHERE time > '2024-01-01'
SHOW SERIES FROM mem WHERE time > now() - 1h
SHOW SERIES FROM cpu WHERE usage > 21.5
SHOW SERIES FROM mem ORDER BY time DESC
SHOW SERIES ON nowhere
SHOW FIELD KEYS
SHOW FIELD KEYS FROM "cpu"
SHOW FIELD KEYS FROM "autogen"."°C"
SHOW FIELD KEYS FROM d..net, /^me/
SHOW FIELD KEYS ON d FROM cpu, net LIMIT 2 OFFSET 1
SHOW FIELD KEYS FROM none
SHOW FIELD KEYS ON nowhere
SHOW TAG KEYS
SHOW TAG KEYS FROM "cpu"
SHOW TAG KEYS FROM meter
SHOW TAG KEYS FROM cpu, net LIMIT 1
SHOW TAG KEYS FROM cpu, mem, net LIMIT 1 OFFSET 1
SHOW TAG KEYS WHERE host = 'c'
SHOW TAG KEYS FROM cpu WHERE time >= 1704844800000ms and time <= 1704848400000ms
SHOW TAG KEYS FROM cpu WHERE time < '2000-01-01' AND time > '1999-01-01'
SHOW TAG KEYS ON nowhere
SHOW TAG VALUES WITH KEY = "host"
SHOW TAG VALUES FROM "cpu" WITH KEY = host
SHOW TAG VALUES FROM "°C" WITH KEY = entity_id
SHOW TAG VALUES FROM cpu WITH KEY != host
SHOW TAG VALUES FROM cpu, net WITH KEY IN (region, "dev", host, region, none)
SHOW TAG VALUES WITH KEY =~ /^k/
SHOW TAG VALUES FROM /^(net|edge)$/ WITH KEY !~ /host/
SHOW TAG VALUES FROM cpu WITH KEY = none
SHOW TAG VALUES FROM cpu WITH KEY = ""
SHOW TAG VALUES WITH KEY = host LIMIT 2 OFFSET 2
SHOW TAG VALUES FROM cpu WITH KEY =~ /./ LIMIT 2 OFFSET 3
SHOW TAG VALUES FROM cpu WITH KEY = host WHERE "region"::tag = 'eu'
SHOW TAG VALUES FROM cpu WITH KEY = host WHERE region =~ /^(eu|us)$/ AND host <> 'a'
SHOW TAG VALUES FROM cpu WITH KEY = host WHERE region = 'us' OR host = 'c'
SHOW TAG VALUES FROM cpu WITH KEY = host WHERE region =~ /^$/
SHOW TAG VALUES FROM cpu WITH KEY = host WHERE value::tag = 'a'
SHOW TAG VALUES WITH KEY = host WHERE region !~ /us/
SHOW TAG VALUES FROM "°C" WITH KEY = entity_id WHERE entity_id =~ /k/
SHOW TAG VALUES FROM edge WITH KEY = k WHERE both::tag = 'tag'
SHOW TAG VALUES FROM cpu WITH KEY = host WHERE time > '2024-01-01' AND region = 'eu'
SHOW TAG VALUES FROM cpu WITH KEY = host WHERE time > now() - 1h AND time < now()
SHOW TAG VALUES FROM cpu WITH KEY = host WHERE usage > 21.5
SHOW TAG VALUES FROM mem WITH KEY = host ORDER BY time DESC
SHOW TAG VALUES ON nowhere WITH KEY = host
SHOW MEASUREMENT CARDINALITY
SHOW MEASUREMENT EXACT CARDINALITY ON d
SHOW MEASUREMENT CARDINALITY FROM /^me/
SHOW MEASUREMENT EXACT CARDINALITY WHERE host = 'a'
SHOW MEASUREMENT EXACT CARDINALITY FROM none
SHOW SERIES CARDINALITY
SHOW SERIES CARDINALITY FROM cpu
SHOW SERIES CARDINALITY WHERE host = 'a'
SHOW SERIES EXACT CARDINALITY FROM cpu, net LIMIT 1
SHOW SERIES EXACT CARDINALITY FROM cpu, net LIMIT 1 OFFSET 1
SHOW TAG KEY CARDINALITY
SHOW TAG KEY EXACT CARDINALITY FROM cpu
SHOW TAG VALUES CARDINALITY WITH KEY = host
SHOW TAG VALUES EXACT CARDINALITY FROM cpu WITH KEY IN (host, region) WHERE region = 'eu'
SHOW TAG VALUES CARDINALITY WITH KEY = host WHERE region !~ /asia/
SHOW TAG VALUES CARDINALITY WITH KEY = host WHERE region !~ /us/
SHOW TAG VALUES CARDINALITY WITH KEY = host WHERE host != 'z' AND host =~ /a|c/
SHOW MEASUREMENT CARDINALITY WHERE region !~ /us/
SHOW SERIES CARDINALITY FROM cpu, net WHERE region !~ /us/
SHOW TAG KEY CARDINALITY WHERE region !~ /us/
SHOW FIELD KEY CARDINALITY
SHOW FIELD KEY EXACT CARDINALITY FROM net
show tag keys from net; show field keys from net;
SHOW TAG VALUES FROM cpu
SHOW TAG VALUES WITH KEY = 'host'
SHOW TAG VALUES WITH KEY > host
SHOW TAG VALUES WITH KEY IN (a, b
SHOW MEASUREMENTS WITH cpu
SHOW MEASUREMENTS LIMIT x
SHOW MEASUREMENT
SHOW SERIES FROM (SELECT a FROM b)
SHOW FIELD KEYS WHERE a = 'b'
'''
DIFFERENT = {
    "value is the listed tag; InfluxDB 1.6 takes it for a field": [
        "SHOW TAG VALUES FROM cpu WITH KEY = host WHERE value = 'a'",
        "SHOW TAG VALUES FROM cpu WITH KEY = host WHERE value != 'a' AND region = 'eu'",
        "SHOW TAG VALUES FROM cpu WITH KEY = host WHERE value = 'c' OR region = 'us'",
        "SHOW TAG VALUES FROM cpu, net WITH KEY =~ /./ WHERE value =~ /^e/",
        "SHOW TAG VALUES WITH KEY IN (host, dev) WHERE value !~ /^[abe]/ LIMIT 1",
        "SHOW TAG VALUES FROM cpu WITH KEY = host WHERE value =~ /a|c/ AND time > '2024-01-10T00:05:00Z'",
        "SHOW TAG VALUES CARDINALITY WITH KEY = host WHERE value != 'a'",
    ],
    "InfluxDB 1.6 refuses or ignores the clause": [
        "SHOW MEASUREMENTS WHERE time > '2024-02-01'",
        "SHOW TAG KEYS SLIMIT 1 SOFFSET 1",
        "SHOW TAG KEYS FROM cpu WITH KEY =~ /reg/",
    ],
    "the same, with a warning": ["SHOW MEASUREMENTS ON nowhere"],
    "the name default stands for the default policy": [
        'SHOW FIELD KEYS FROM "default".net',
        'SHOW TAG KEYS FROM "default"."cpu"',
    ],
    "bounds of time are exact, where InfluxDB leaves out whole weeks": [
        "SHOW TAG KEYS FROM cpu WHERE time = '2024-01-10T00:00:06Z'",
        "SHOW TAG VALUES FROM cpu WITH KEY = host WHERE time > '2024-01-10T00:05:00Z'",
    ],
    "InfluxDB 1.6 counts a series again for each week": ["SHOW SERIES EXACT CARDINALITY"],
    "not built; refused by name": ["SHOW SERIES EXACT CARDINALITY FROM net GROUP BY host"],
}

CASES = [
    *map(Case, EQUAL.strip().splitlines()),
    *[Case(q, why) for why, statements in DIFFERENT.items() for q in statements],
    Case("SHOW MEASUREMENTS", url="db="),
    Case("SHOW TAG KEYS", url="db="),
    Case("SHOW SERIES ON d FROM mem", url="db="),
]
