"""The log of a cluster, and the changes of its hosts."""
