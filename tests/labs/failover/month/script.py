"""The steps of a month with their choices, as in `move:acme:h2`.

Unlike a seed, they keep their meaning when the kinds of steps or their weights change.
"""

from collections.abc import Iterable
from typing import TypeVar

from labs.harness import Host, Lab, SetupError
from labs.harness.exchange import Customer

Choice = TypeVar("Choice")
Named = TypeVar("Named", Host, Customer)


class NothingToDo(SetupError):
    """The step that has begun last makes no sense in the company's present state."""


def only_if(condition: object) -> None:
    if not condition:
        raise NothingToDo("the last step of steps.log has nothing to do")


class Script:
    """The steps so far are in steps.log."""

    def __init__(self, lab: Lab) -> None:
        self.chance = lab.random
        self.log = lab.folder / "steps.log"
        self.steps: list[str] = []
        self.given_choices: list[str] = []

    def begin(self, step: str) -> str:
        """Returns the step's kind."""
        kind, *self.given_choices = step.split(":")
        self.steps.append(kind)
        self.save()
        return kind

    def take_back(self) -> None:
        self.steps.pop()
        self.save()

    def choose(self, among: dict[str, Choice]) -> Choice:
        """The step's next choice. One that it does not name is drawn."""
        only_if(among)
        word = self.given_choices.pop(0) if self.given_choices else self.chance.choice(list(among))
        if word not in among:
            raise SetupError(f"step {len(self.steps)} cannot choose '{word}' now, only {' or '.join(among)}")
        self.steps[-1] += f":{word}"
        self.save()
        return among[word]

    def choose_by_name(self, among: Iterable[Named]) -> Named:
        return self.choose({thing.name: thing for thing in among})

    def save(self) -> None:
        self.log.write_text("".join(f"{step}\n" for step in self.steps))
