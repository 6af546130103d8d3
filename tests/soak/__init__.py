"""The soak test: a packaged, managed site that does everything at once, through an upgrade and through faults.

    site.py         the hosts, and what an operator types on them
    machines.py     MQTT devices and their ledger          plcs.py        OPC UA servers
    exporter.py     a target for scraping                  alarms.py      planted excursions, and a webhook
    reports.py      a BI tool that queries throughout      backups.py     the scheduled backups, and a restore
    faults.py       the seeded faults                      journals.py    what systemd has seen fail
    resources.py    samples of memory and descriptors      leveling.py    the rule that judges them
    scenario.py     the order of events                    test_soak.py   the checks

Each source keeps its own record of what it has sent, and the checks compare the site with those records.
"""
