"""Certificates from pebble, the test server of ACME, for the console and for servers."""
