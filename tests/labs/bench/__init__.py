"""The benchmarks of `make bench`. At their usual size they only show that they work; `--full` is the size of the docs."""
