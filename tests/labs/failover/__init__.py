"""Faults of hosts and of management: servers fail over once, stay when they should, and come back from disasters."""
