---
# For the playbook rolling: what became of the nodes of a host's site. A node that was left alone says ''.
rolling_failures: "{{ rolling_mates | map('extract', hostvars, 'rolling_outcome') | reject('in', ['done', '']) | unique | list }}"
rolling_words:
  done: "runs {{ rolling_to }}"
  back: "went back to {{ rolling_from if rolling_from != rolling_to else 'what it ran with' }}"
  held: was not touched, since the site was not whole
  lost: is down on its way back, too
  "": stayed as it was
rolling_story: >-
  {% for name in rolling_mates %}{{ name }} {{ hostvars[name].rolling_words[hostvars[name].rolling_outcome] }}{{
  '.' if loop.last else '; ' }}{% endfor %}
