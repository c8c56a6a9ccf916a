"""docs/start.md word by word on bare Debian systems, and what can go wrong in `palisade setup` and with disks."""
