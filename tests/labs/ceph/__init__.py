"""Servers in a pool of a real Ceph, while their hosts and that Ceph fail."""
