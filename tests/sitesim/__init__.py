"""Whole sites in a deterministic simulation. README.md explains it."""
