---
argument_specs:
  main:
    short_description: Kernel settings for a machine that stores time series
    description: >-
      They hold at once and after each start. In a container they belong to the machine around it: the file is
      written, nothing is applied.
    options:
      millrace_tuning_sysctl:
        type: dict
        description: Kernel settings by name. What is given here takes the place of all that the role sets.
