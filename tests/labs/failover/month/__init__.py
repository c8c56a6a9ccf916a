"""The parts of test_month.py: a hosting company, the steps of its month, and the checks between them."""
