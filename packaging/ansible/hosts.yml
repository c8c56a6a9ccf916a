# The machines for setup.yml: see /usr/share/doc/palisade/docs/install.md. Each variable can be set for the group or for one machine.
#   palisade_repository         your own apt repository; required
#   palisade_address            the IP address at which the other hosts reach this one; by default ansible_host
#   palisade_bridge_on          the interface that goes into the servers' bridge, or auto; by default no bridge is made
#   palisade_erase_disks        a list of unused disks for the pool, of which two make a mirror; by default no pool is made
#   palisade_server_addresses   the addresses that servers get on the bridge; by default no network is made
#   palisade_own_networks       a list of networks that the host never blocks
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
