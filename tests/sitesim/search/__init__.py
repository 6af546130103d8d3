"""A search for faults of whole sites, by seeds. README.md describes it."""
