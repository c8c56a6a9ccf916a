"""The protection of a real Asterisk and a real Kamailio: attackers are stopped, and honest phones are not."""
