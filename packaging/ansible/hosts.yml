# The machines for setup.yml. /usr/share/doc/palisade/docs/ansible.md has all variables.
palisade_hosts:
  hosts:
    proc1:
      ansible_host: 10.0.0.1
    proc2:
      ansible_host: 10.0.0.2
    proc3:
      ansible_host: 10.0.0.3
  vars:
    ansible_user: root
    ansible_python_interpreter: /usr/bin/python3
    palisade_repository: https://apt.example.com
    palisade_bridge_on: auto
    palisade_server_addresses: 10.0.0.20-10.0.0.99
    # The disks for servers. They are ERASED.
    # palisade_erase_disks: [/dev/sdb]
