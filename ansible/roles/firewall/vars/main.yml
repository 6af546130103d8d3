---
millrace_firewall_text: "{{ lookup('ansible.builtin.template', 'firewall.nft.j2') }}"
millrace_firewall_trial_s: 180
