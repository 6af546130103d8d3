---
- name: Notice a silent host
  ansible.builtin.import_tasks: ../../common/tasks/keepalive.yml

- name: See whether Prometheus is there
  ansible.builtin.stat:
    path: /etc/prometheus/prometheus.yml
  register: millrace_observe_config

- name: Install Prometheus
  ansible.builtin.apt:
    name: prometheus
    install_recommends: false
    update_cache: true
  when: not millrace_observe_config.stat.exists and not ansible_check_mode

- name: Configuration
  when: millrace_observe_config.stat.exists or not ansible_check_mode
  notify: Reload Prometheus
  block:
    - name: Authorities of the nodes
      ansible.builtin.copy:
        src: "{{ millrace_observe_pki }}/trusted.crt"
        dest: /etc/prometheus/millrace-ca.crt
        owner: root
        group: root
        mode: "0644"
      when: millrace_observe_secure | length > millrace_observe_managed | length

    - name: CA of each managed site
      ansible.builtin.copy:
        src: "{{ millrace_observe_pki }}/{{ item }}/ca.crt"
        dest: /etc/prometheus/millrace-{{ item }}.crt
        owner: root
        group: root
        mode: "0644"
      loop: "{{ millrace_observe_managed }}"

    - name: Token for each site
      ansible.builtin.copy:
        src: "{{ millrace_observe_pki }}/{{ item }}/prometheus.token"
        dest: /etc/prometheus/millrace-{{ item }}.token
        owner: root
        group: prometheus
        mode: "0640"
      loop: "{{ millrace_observe_secure }}"
      diff: false

    - name: Alerts
      ansible.builtin.copy:
        src: alerts.yml
        dest: /etc/prometheus/millrace-alerts.yml
        owner: root
        group: root
        mode: "0644"
        validate: promtool check rules %s

    - name: Their place in the configuration
      ansible.builtin.blockinfile:
        path: /etc/prometheus/prometheus.yml
        marker: "  # {mark} of what Ansible writes (millrace.edge.observe): {{ item.after }}"
        insertafter: "^{{ item.after }}:"
        block: "{{ item.block }}"
        validate: promtool check config %s
      loop:
        - after: rule_files
          block: "  - /etc/prometheus/millrace-alerts.yml"
        - after: scrape_configs
          block: "{{ lookup('ansible.builtin.template', 'scrape.yml.j2') }}"
      loop_control:
        label: "{{ item.after }}"

    - name: Start Prometheus
      ansible.builtin.systemd:
        name: prometheus
        enabled: true
        state: started
