---
# A dead machine can be removed, so it must not fail the run.
- name: Do not wait for it twice
  ansible.builtin.meta: end_host
  when: millrace_common_look | default({}) is unreachable

- name: See whether the absent host responds
  millrace_info:
  register: millrace_common_look
  ignore_unreachable: true

- name: Continue without it
  ansible.builtin.meta: end_host
  when: millrace_common_look is unreachable
