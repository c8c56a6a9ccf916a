"""The form of a case: one value for each choice that a sender has."""

import random
from dataclasses import dataclass


class Choice:
    """The values of a choice. The first is the plain one; `odds` is how often another is drawn.

    A value that is listed twice is drawn twice as often.
    """

    def __init__(self, odds, values, only=lambda form: True):
        self.odds = odds
        self.values = values.split()
        self.only = only


class Forms:
    def __init__(self, choices, useless=()):
        """`useless` has the choices, alone or together, that mean nothing to the server."""
        self.choices = choices
        self.useless = [set(words.split()) for words in useless]
        self.plain = {name: choice.values[0] for name, choice in choices.items()}

    def others(self, form, name):
        """The values that can replace the plain one of a choice in this form."""
        if form[name] != self.plain[name] or not self.choices[name].only(form):
            return []
        chosen = {f"{key}={value}" for key, value in form.items() if key != name}
        return [value for value in self.choices[name].values[1:]
                if not any(words <= chosen | {f"{name}={value}"} for words in self.useless)]

    def draw(self, seed, number):
        """The same seed and number give the same form, however many cases a run has."""
        prng = random.Random(f"{seed}/{number}")
        form = dict(self.plain)
        # Most oddities together would trip some rule, and hide what one of them alone achieves.
        boldness = prng.choice((0.4, 1, 1.6))
        for name, choice in self.choices.items():
            odds = choice.odds if choice.odds >= 0.3 else choice.odds * boldness
            if prng.random() < odds and (others := self.others(form, name)):
                form[name] = prng.choice(others)
        return form

    def read(self, words):
        form = dict(self.plain)
        for word in words.split():
            name, _, value = word.partition("=")
            if name not in self.choices or value not in self.choices[name].values:
                raise ValueError(f"no such choice: {word}")
            form[name] = value
        return form

    def around(self, form):
        """This form, and each that differs from it in one choice."""
        return [form] + [
            form | {name: value} for name in self.choices for value in dict.fromkeys(self.others(form, name))]

    def words(self, form):
        """The whole form: choices that are left out have their plain value."""
        return " ".join(f"{name}={value}" for name, value in form.items() if value != self.plain[name])


@dataclass
class Case:
    number: int
    form: dict

    def address(self, role=0, host=7):
        """Each role of each case has a /24 of its own."""
        return f"10.{1 + 80 * role + self.number // 250}.{self.number % 250}.{host}"

    def unwatched(self, host):
        return f"172.16.{self.number // 100}.{2 * (self.number % 100) + 1 + host}"

    @property
    def account(self):
        return str(50_000 + self.number)


MOST_CASES = 20_000


@dataclass
class Outcome:
    group: str
    count: int = 0
    fault: str = ""
    # The reason why the case proves nothing.
    empty: str = ""
    waited: float = 0
