_quorate_package_format: "{{ 'rpm' if quorate_package is search('[.]rpm$') else 'deb' }}"
_quorate_package_copy: /var/cache/quorate-from-ansible.{{ _quorate_package_format }}
_quorate_port_flags: "{{ ['--open-ports'] if quorate_open_ports | bool else [] }}"
_quorate_install:
  deb: [apt-get, install, --yes, --option, "DPkg::Lock::Timeout=300"]
  rpm: [dnf, install, --assumeyes]

# The reachable hosts, as tasks/cluster.yml has classified them.
_quorate_hosts: "{{ ansible_play_hosts | map('extract', hostvars, '_quorate_host') | list }}"
_quorate_nodes: "{{ _quorate_hosts | selectattr('is_node') | list }}"

# Commands that are known to change something begin with this, so that check mode only prints them.
_quorate_program: "{{ ['echo', 'quorate'] if ansible_check_mode else ['quorate'] }}"
_quorate_dry_run: "{{ ['--dry-run'] if ansible_check_mode else [] }}"

_quorate_absent_vms: >-
  {{ _quorate_declared_vms | selectattr('state', 'eq', 'absent') | map(attribute='name') | select('in', _quorate_known_vms) | list }}

# The command that defines the VM named `item`. The host that has a known VM sees its local disks.
_quorate_define: >-
  {{ ['vm', 'define', '-', '--json']
     + (['--node=' ~ _quorate_known_vms[item].keeper] if item in _quorate_known_vms else ['--stopped', '--anywhere'])
     + (['--force'] if (_quorate_declared_vms | selectattr('name', 'eq', item) | first).allow_replace | bool else []) }}

# What that command printed and why it failed, for its registered result `item`.
_quorate_answer: "{{ item.stdout | from_json if item.stdout | default('') is match('{') else {} }}"
_quorate_refusal: >-
  {{ _quorate_answer.error.message ~ ' ' ~ _quorate_answer.error.hint if 'error' in _quorate_answer
     else item.stderr | default('', true) or item.msg | default('The command failed.') }}

# The flags of `quorate vm policy` for the VM `item`.
_quorate_policy_flags: >-
  {%- set flags = ['--clear-rules'] if quorate_reset_unlisted | bool else [] -%}
  {%- for key, value in item.items() if key not in ['name', 'state', 'allow_replace'] -%}
    {%- if value is boolean -%}
      {%- set text = 'yes' if value else 'no' -%}
    {%- elif value is sequence and value is not string -%}
      {#- The last comma shows that none and default are names. -#}
      {%- set text = value | map('string') | map('regex_replace', '$', ',') | join -%}
    {%- else -%}
      {%- set text = value -%}
    {%- endif -%}
    {%- set _ = flags.append('--' ~ key | replace('_', '-') ~ '=' ~ text) -%}
  {%- endfor -%}
  {{ flags }}

# With quorate_reset_unlisted, a VM gets these unless it lists others.
_quorate_policy_defaults:
  prio: 0
  move: live
  relocate_after: default
  after: []
