---
- name: Way back
  block:
    - name: What the node says
      ansible.builtin.command: journalctl --unit millraced --lines 15 --output cat --no-pager
      register: rolling_log
      changed_when: false
      failed_when: false

    - name: Show it
      ansible.builtin.assert:
        that: rolling_log is reachable
        success_msg: "{{ rolling_log.stdout | default('') }}"
        fail_msg: "{{ inventory_hostname }} cannot be reached."

    - name: Configuration that it ran with
      ansible.builtin.command:
        cmd: mv /etc/millrace/millraced.yaml.former /etc/millrace/millraced.yaml
        removes: /etc/millrace/millraced.yaml.former
      when: rolling_gate.machine.restart_noted

    - name: Change to the release before
      ansible.builtin.include_tasks: change.yml
      vars:
        change_to: "{{ rolling_from }}"

    - name: Back
      ansible.builtin.set_fact:
        rolling_outcome: back
  rescue:
    - name: Leave no node drained, unless its operator has made that persistent
      ansible.builtin.command:
        cmd: millrace node undrain
        creates: /var/lib/millrace/drained
      changed_when: true
      failed_when: false
      when: rolling_log is reachable
