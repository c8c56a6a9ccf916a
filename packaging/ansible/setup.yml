# Makes one cluster of the Debian machines in the group palisade_hosts: ansible-playbook -i hosts.yml setup.yml
# It upgrades nothing, since that must go host by host. See /usr/share/doc/palisade/docs/install.md.
- name: Install Palisade
  hosts: palisade_hosts
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Install Python, which Ansible needs
      ansible.builtin.raw: >-
        /usr/bin/python3 -c 'import apt' 2>/dev/null ||
        { apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y python3-apt ca-certificates && echo installed; }
      register: python
      changed_when: "'installed' in python.stdout_lines"

    - name: Look for the repository
      ansible.builtin.stat:
        path: /etc/apt/sources.list.d/palisade.sources
      register: sources

    # Only once: the file has the key, which the web server must not be able to replace later.
    - name: Add the repository
      ansible.builtin.get_url:
        url: "{{ palisade_repository }}/palisade.sources"
        dest: /etc/apt/sources.list.d/palisade.sources
        mode: "0644"
      when: not sources.stat.exists

    - name: Install the packages
      ansible.builtin.apt:
        name: palisade-host
        install_recommends: false
        update_cache: true

    - name: Look for a configuration
      ansible.builtin.stat:
        path: /etc/palisade/palisade.toml
      register: configuration

    - name: Note which machines are hosts already
      ansible.builtin.set_fact:
        palisade_is_member: "{{ configuration.stat.exists }}"

- name: Set up one host after the other
  hosts: palisade_hosts
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  vars:
    seen: "{{ groups.palisade_hosts | map('extract', hostvars) | map(attribute='palisade_is_member', default='unknown') | list }}"
    members: "{{ groups.palisade_hosts | zip(seen) | selectattr(1, 'true') | map('first') | list }}"
    joins: "{{ members | length > 0 and not palisade_is_member }}"
  tasks:
    - name: Refuse to begin a second cluster
      ansible.builtin.fail:
        msg: A machine that this run leaves out may have the cluster already. Run without --limit, or name a host of the cluster too.
      when: members | length == 0 and 'unknown' in seen

    - name: Get a token from a host of the cluster
      ansible.builtin.command: palisade cluster token add --hosts 1 --format json
      delegate_to: "{{ members[0] | default(inventory_hostname) }}"
      when: joins | bool
      register: token
      failed_when: false
      no_log: true

    - name: Say why there is no token
      ansible.builtin.fail:
        msg: "{{ token.stderr | default(token.msg) }}"
      when: token.rc | default(0) != 0

    - name: Run palisade setup
      ansible.builtin.command:
        cmd: >-
          palisade setup --no-questions --format json
          --name {{ inventory_hostname_short | quote }}
          --address {{ palisade_address | default(ansible_host) | quote }}
          --bridge-on {{ palisade_bridge_on | default('none') | quote }}
          --erase-disks {{ [palisade_erase_disks | default([])] | flatten | join(',') | default('none', true) | quote }}
          --own-networks {{ [palisade_own_networks | default([])] | flatten | join(',') | default('none', true) | quote }}
          {% if joins | bool %} --join-file - {% elif not members %} --new --invite 0 {% endif %}
          {% if palisade_server_addresses is defined and members[:1] in ([], [inventory_hostname]) %}
          --server-addresses {{ palisade_server_addresses | quote }}
          {% endif %}
        stdin: "{{ (token.stdout | from_json)['join'] if joins | bool else omit }}"
      register: result
      changed_when: result.rc == 0 and (result.stdout | from_json).changed
      failed_when: false
      no_log: true

    - name: Say why it has failed
      ansible.builtin.fail:
        msg: "{{ result.stderr | default(result.msg) }}"
      when: result.rc | default(1) != 0

    - name: Note the new host
      ansible.builtin.set_fact:
        palisade_is_member: true
