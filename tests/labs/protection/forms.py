"""The form of a case: one value for each choice that a sender has."""

import random
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

Form = dict[str, str]

# Further cases would have addresses in the control's network.
MOST_CASES = 19_000


class Choice:
    """The values of a choice. The first is the plain one; `odds` is how often another is drawn.

    A value that is listed twice is drawn twice as often.
    """

    def __init__(self, odds: float, values: str, only: Callable[[Form], bool] = lambda form: True) -> None:
        self.odds = odds
        self.values = values.split()
        self.only = only


class Forms:
    def __init__(self, choices: dict[str, Choice], useless: Iterable[str]) -> None:
        """`useless` has the choices, alone or together, that mean nothing to the server."""
        self.choices = choices
        self.useless = [set(words.split()) for words in useless]
        self.plain = {name: choice.values[0] for name, choice in choices.items()}

    def others(self, form: Form, name: str) -> list[str]:
        """The values that can replace the plain one of a choice in this form."""
        if form[name] != self.plain[name] or not self.choices[name].only(form):
            return []
        chosen = {f"{key}={value}" for key, value in form.items() if key != name}

        def is_useless(value: str) -> bool:
            return any(words <= chosen | {f"{name}={value}"} for words in self.useless)

        return [value for value in self.choices[name].values[1:] if not is_useless(value)]

    def draw(self, seed: int, number: int) -> Form:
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

    def read(self, words: str) -> Form:
        form = dict(self.plain)
        for word in words.split():
            name, _, value = word.partition("=")
            if name not in self.choices or value not in self.choices[name].values:
                raise ValueError(f"no such choice: {word}")
            form[name] = value
        return form

    def around(self, form: Form) -> list[Form]:
        """This form, and each that differs from it in one choice."""
        forms = [form]
        for name in self.choices:
            forms += [form | {name: value} for value in dict.fromkeys(self.others(form, name))]
        return forms

    def words(self, form: Form) -> str:
        """The whole form: choices that are left out have their plain value."""
        return " ".join(f"{name}={value}" for name, value in form.items() if value != self.plain[name])


@dataclass
class Case:
    number: int
    form: Form

    def address(self, role: int = 0, host: int = 7) -> str:
        """Each role of each case has a /24 of its own."""
        return f"10.{1 + 80 * role + self.number // 250}.{self.number % 250}.{host}"

    def unwatched(self, host: int) -> str:
        return f"172.16.{self.number // 100}.{2 * (self.number % 100) + 1 + host}"

    @property
    def account(self) -> str:
        return str(50_000 + self.number)


@dataclass
class Outcome:
    group: str
    count: int = 0
    faults: list[str] = field(default_factory=list)
    # The reason why the case proves nothing.
    empty: str = ""
    waited: float = 0
