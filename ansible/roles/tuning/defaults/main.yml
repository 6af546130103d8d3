---
millrace_tuning_sysctl:
  # Small pieces go to the disk early, so that a sync of the log seldom waits for much else.
  vm.dirty_background_bytes: 67108864
  vm.dirty_bytes: 268435456
  # Memory that is swapped out makes a leader miss its heartbeats.
  vm.swappiness: 1
  # Nobody is there to press the button.
  kernel.panic: 10
  kernel.panic_on_oops: 1
  net.core.somaxconn: 65535
