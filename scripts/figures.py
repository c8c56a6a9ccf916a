"""Turns what benchmarks record into the tables of the docs. Nothing here reads a file or runs a program.

A benchmark records JSON objects: see tests/labs/bench/recording.py. The name of a number is its path in them,
joined by dots. The numbers of a list, and those of several rounds, share their name.

A table is Markdown with such names in braces:

    {idle.resident_mib}             the median
    {max leader.all}                the highest, or with `min` the lowest
    {start.seconds.palisade*1000}   in another unit, also with `/`
    {idle.resident_mib <= 60}       a goal: it shows 60, and its cell is bold if the figure misses that
"""

import math
import re
from collections.abc import Iterator
from dataclasses import dataclass
from statistics import median

# Fewer rounds say nothing about the spread.
MIN_ROUNDS = 3
FIELD = re.compile(
    r"\{(?:(?P<which>min|max) )?(?P<name>(?P<benchmark>[a-z-]+)\.[\w.-]+)"
    r"(?:(?P<operator>[*/])(?P<factor>\d+))?(?: (?P<relation><=|>=) (?P<goal>[\d,.]+))?\}"
)
BLOCK = re.compile(r"(<!-- Written by `make bench`: (?P<table>[a-z-]+) -->\n).*?(<!-- End of the table -->)", re.DOTALL)
UNKNOWN = "–"


@dataclass(frozen=True)
class Record:
    """What one benchmark has measured."""

    commit: str
    machine: str
    rounds: int
    # The other programs that were measured, each with its version.
    peers: list[str]
    # The lowest value, the median and the highest.
    figures: dict[str, list[float]]


def numbers(name: str, value: object) -> Iterator[tuple[str, float]]:
    if isinstance(value, dict):
        for member, inner in value.items():
            yield from numbers(f"{name}.{member}", inner)
    elif isinstance(value, list):
        for inner in value:
            yield from numbers(name, inner)
    elif isinstance(value, int | float) and not isinstance(value, bool) and math.isfinite(value):
        yield name, value


def read_values(recorded: list[dict[str, object]]) -> dict[str, list[float]]:
    values: dict[str, list[float]] = {}
    for found in recorded:
        for case, figures in found.items():
            for name, value in numbers(case, figures):
                values.setdefault(name, []).append(value)
    return values


def benchmarks(tables: dict[str, str]) -> list[str]:
    """The benchmarks whose figures the tables show."""
    return sorted({field["benchmark"] for table in tables.values() for field in FIELD.finditer(table)})


def names(tables: dict[str, str], benchmark: str) -> list[str]:
    """The figures of a benchmark that the tables show."""
    fields = [field for table in tables.values() for field in FIELD.finditer(table)]
    return sorted({field["name"] for field in fields if field["benchmark"] == benchmark})


def summarise(wanted: list[str], values: dict[str, list[float]]) -> dict[str, list[float]]:
    if missing := [name for name in wanted if name not in values]:
        raise ValueError(f"it has recorded no {', '.join(missing)}")
    return {name: [float(f"{of(values[name]):.6g}") for of in (min, median, max)] for name in wanted}


def text_of(value: float) -> str:
    """Three digits, or two below 1. No benchmark is more precise than that."""
    if abs(value) >= 99.5 or value == int(value):
        return f"{value:,.0f}"
    digits = 3 if abs(value) >= 1 else 2
    return f"{value:.{digits - 1 - math.floor(math.log10(abs(value)))}f}"


def value_of(field: re.Match[str], records: dict[str, Record]) -> float | None:
    record = records.get(field["benchmark"])
    if record is None or field["name"] not in record.figures:
        return None
    value = record.figures[field["name"]][["min", None, "max"].index(field["which"])]
    factor = int(field["factor"] or 1)
    return value / factor if field["operator"] == "/" else value * factor


def fill_cell(cell: str, records: dict[str, Record]) -> str:
    def misses(field: re.Match[str]) -> bool:
        value = value_of(field, records)
        if value is None or not field["goal"]:
            return False
        goal = float(field["goal"].replace(",", ""))
        return value > goal if field["relation"] == "<=" else value < goal

    def show(field: re.Match[str]) -> str:
        value = value_of(field, records)
        return field["goal"] or (UNKNOWN if value is None else text_of(value))

    fields = list(FIELD.finditer(cell))
    if any(value_of(field, records) is None and not field["goal"] for field in fields):
        return f" {UNKNOWN} "
    filled = FIELD.sub(show, cell)
    if "{" in filled:
        raise ValueError(f"'{cell.strip()}' is no figure; write it as {{idle.resident_mib}} or {{idle.resident_mib <= 60}}")
    return f" **{filled.strip()}** " if any(map(misses, fields)) else filled


def command_of(benchmarks: list[str]) -> str:
    only = " ".join(benchmarks)
    return f"`make bench ONLY='{only}'`" if " " in only else f"`make bench ONLY={only}`"


def caption(table: str, records: dict[str, Record]) -> str:
    """A sentence for each commit and machine, and one for what has not been measured."""
    groups: dict[tuple[str, str] | None, list[str]] = {}
    for name in dict.fromkeys(field["benchmark"] for field in FIELD.finditer(table)):
        groups.setdefault((records[name].commit, records[name].machine) if name in records else None, []).append(name)
    lines = []
    for origin, group in groups.items():
        if origin is None:
            lines.append(f"Not measured: {command_of(group)}.")
            continue
        rounds = [str(records[name].rounds) for name in group]
        counted = rounds[0] if len(set(rounds)) == 1 else f"{', '.join(rounds[:-1])} and {rounds[-1]}"
        peers = ", ".join(dict.fromkeys(peer for name in group for peer in records[name].peers))
        beside = f", beside {peers}" if peers else ""
        lines.append(f"{command_of(group)}: {counted} rounds of the release build of {origin[0]}{beside},\non {origin[1]}.")
    return "\n".join(lines)


def render(table: str, records: dict[str, Record]) -> str:
    rows = ["|".join(fill_cell(cell, records) for cell in row.split("|")) for row in table.strip().splitlines()]
    rows.insert(1, "|---" * (rows[0].count("|") - 1) + "|")
    return "\n".join([*rows, "", caption(table, records), ""])


def fill_page(page: str, tables: dict[str, str], records: dict[str, Record]) -> str:
    def fill(block: re.Match[str]) -> str:
        if block["table"] not in tables:
            raise ValueError(f"'{block['table']}' is no table; there are {', '.join(tables)}")
        return f"{block[1]}\n{render(tables[block['table']], records)}\n{block[3]}"

    return BLOCK.sub(fill, page)
