"""Labs: tests with real hosts, phones and faults. docs/internals/labs.md says how to run and write one."""
