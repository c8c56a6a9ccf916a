"""Each kind of network that a server can have: bridges, tunnels, routed addresses and forwards."""
