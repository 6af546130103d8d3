---
# Says what is wrong in the fleet, and changes nothing there. -e millrace_report=/PATH/FILE writes it as JSON, too.
- name: Verify
  hosts: millrace
  become: true
  gather_facts: false
  ignore_unreachable: true
  vars:
    millrace_common_reports: true
  roles: [common]
  tasks:
    - name: Node
      ansible.builtin.include_role: {name: verify}
      when: millrace_common_look is reachable and not millrace_plan.outdated

    - name: Result of the host
      ansible.builtin.set_fact:
        verify_result:
          site: "{{ millrace_site }}"
          faults: "{{ millrace_verify_faults | default([millrace_plan.outdated or 'It cannot be reached.']) }}"
          warnings: "{{ millrace_verify_warnings | default([]) }}"

    - name: Report
      ansible.builtin.copy:
        content: "{{ dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, 'verify_result'))) | to_nice_json }}\n"
        dest: "{{ millrace_report }}"
        mode: "0644"
      delegate_to: localhost
      become: false
      run_once: true  # noqa: run-once[task]
      changed_when: false
      when: millrace_report is defined

    - name: Nothing is wrong
      ansible.builtin.assert:
        that: verify_result.faults | length == 0
        success_msg: "{{ ['No faults.'] + verify_result.warnings }}"
        fail_msg: "{{ verify_result.faults }}"
