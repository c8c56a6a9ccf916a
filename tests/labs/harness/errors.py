"""The two ways in which a lab ends badly."""


class Failure(AssertionError):
    """The product has not done what it promises."""


class SetupError(Exception):
    """The lab could not run, which says nothing of the product."""
