"""The memory of processes, in MiB."""

import os
import re
from pathlib import Path

MIB = 1 << 20
PAGE = os.sysconf("SC_PAGE_SIZE")
# In an entry of /proc/PID/pagemap.
IS_PRESENT = 1 << 63
FRAME = (1 << 55) - 1


def mib_in(text: str, field: str) -> float:
    return int(text.split(f"\n{field}:")[1].split()[0]) / 1024


def sum_of(field: str, processes: list[int]) -> float:
    """The sum of a field of /proc/PID/status. It counts the program once for each process, as `ps` does."""
    return sum(mib_in(Path(f"/proc/{process}/status").read_text(), field) for process in processes)


def reset_peaks(processes: list[int]) -> None:
    for process in processes:
        Path(f"/proc/{process}/clear_refs").write_text("5")


def resident(processes: list[int]) -> float:
    """What these processes have in memory. A page that several have counts once."""
    anonymous = 0.0
    frames_of_files: set[int] = set()
    for process in processes:
        mappings = re.split(r"\n(?=[0-9a-f]+-)", Path(f"/proc/{process}/smaps").read_text())
        with open(f"/proc/{process}/pagemap", "rb", buffering=0) as pages:
            for mapping in mappings:
                heading = mapping.partition("\n")[0]
                if " /" not in heading:
                    anonymous += mib_in(mapping, "Rss")
                    continue
                first, last = (int(address, 16) // PAGE for address in heading.split()[0].split("-"))
                pages.seek(first * 8)
                entries = memoryview(pages.read((last - first) * 8)).cast("Q")
                frames_of_files.update(entry & FRAME for entry in entries if entry & IS_PRESENT)
    return anonymous + len(frames_of_files) * PAGE / MIB
