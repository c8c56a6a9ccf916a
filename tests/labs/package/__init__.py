"""The packages on Debian under systemd: installation, upgrade and removal, by the commands of the manual."""
