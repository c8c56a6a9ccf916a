"""The attack log in SQLite and in PostgreSQL, with an index for each question and a trigram index for searches.

SQLite is timed inside this process, as Palisade is inside its own. PostgreSQL is asked over a local socket, with
prepared statements. `ask` returns microseconds.
"""

import contextlib
import shutil
import sqlite3
import time
from pathlib import Path

from labs.bench.measuring import Stopwatch
from labs.harness import run

# In microseconds. `palisade bench query` has its last attack at END.
END = 1_700_000_000_000_000
DAY = 86_400_000_000
COLUMNS = "id, at, source, victim, type, agent, country, host, account, line"
PAGE = f"SELECT {COLUMNS} FROM attacks {{}} ORDER BY id DESC LIMIT 15"
# Equal to the order by id, but supported by the index on the type.
PAGE_OF_TYPE = PAGE.replace("ORDER BY id", "ORDER BY at")
# A question is repeated for so many seconds, and at most so many times.
SECONDS = 1
TIMES = 100


def counted(column: str, days: int) -> str:
    since = END - days * DAY
    return f"SELECT {column}, count(*) FROM attacks WHERE {since} <= at GROUP BY {column} ORDER BY 2 DESC LIMIT 15"


# {text} stands for a search in user agents, which the databases write differently.
QUESTIONS = {
    "newest-page": PAGE.format(""),
    "page-1000": PAGE.format("") + " OFFSET 14985",
    "page-of-a-rare-type": PAGE_OF_TYPE.format("WHERE type = 'DNS'"),
    "search-common-agent": PAGE.format("WHERE agent LIKE '%scanner%'"),
    "search-no-match": PAGE.format("WHERE {no-such-agent}"),
    "search-in-a-range-of-a-type": PAGE_OF_TYPE.format(
        f"WHERE at BETWEEN {END - 30 * DAY} AND {END - 10 * DAY} AND type = 'OPTIONS' AND agent LIKE '%scanner%'"
    ),
    "total-of-a-search-of-a-type": "SELECT count(*) FROM attacks WHERE type = 'OPTIONS' AND agent LIKE '%scanner%'",
    "countries-24-hours": counted("country", 1),
    "endpoints-24-hours": counted("victim", 1),
    "countries-30-days": counted("country", 30),
    "endpoints-30-days": counted("victim", 30),
    "countries-90-days": counted("country", 90),
    "endpoints-90-days": counted("victim", 90),
}
TABLE = (
    "CREATE TABLE attacks (id bigint PRIMARY KEY, at bigint, source text, victim text, type text, agent text,"
    " country text, host int, account text, line text)"
)
# For short periods, an index with the time first is better, for long ones with the time last. The
# database chooses.
INDEXES = [
    "CREATE INDEX by_type ON attacks (type, at)",
    "CREATE INDEX by_time_and_country ON attacks (at, country)",
    "CREATE INDEX by_country ON attacks (country, at)",
    "CREATE INDEX by_time_and_victim ON attacks (at, victim)",
    "CREATE INDEX by_victim ON attacks (victim, at)",
]


class Sqlite(contextlib.ExitStack):
    name = "sqlite"

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.file = folder / "attacks.sqlite"
        self.database = sqlite3.connect(self.file)
        self.callback(self.database.close)
        for setting in ("journal_mode = off", "synchronous = off", "cache_size = -2000000"):
            self.database.execute(f"PRAGMA {setting}")

    def load(self, rows: Path) -> None:
        self.database.execute(TABLE.replace("id bigint", "id integer"))
        with open(rows, encoding="utf-8", newline="\n") as lines:
            values = (line.rstrip("\n").split("\t") for line in lines)
            self.database.executemany(f"INSERT INTO attacks VALUES ({','.join('?' * 10)})", values)
        for statement in [
            *INDEXES,
            "CREATE VIRTUAL TABLE agents USING fts5(agent, content='attacks', content_rowid='id', tokenize='trigram')",
            "INSERT INTO agents(agents) VALUES ('rebuild')",
            "ANALYZE",
        ]:
            self.database.execute(statement)
        self.database.commit()

    def warm(self) -> None:
        with self.file.open("rb", buffering=0) as file:
            while file.read(1 << 20):
                pass

    def ask(self, question: str) -> list[float]:
        question = question.replace("{", "id IN (SELECT rowid FROM agents WHERE agents MATCH '\"").replace("}", "\"')")
        # This fills SQLite's own cache.
        self.database.execute(question).fetchall()
        times: list[float] = []
        watch = Stopwatch()
        while len(times) < TIMES and watch.seconds() < SECONDS:
            started = time.perf_counter_ns()
            self.database.execute(question).fetchall()
            times.append((time.perf_counter_ns() - started) / 1000)
        return times


class Postgresql(contextlib.ExitStack):
    """A server with its data and its socket in a folder, which the user postgres must be able to reach."""

    name = "postgresql"

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
        self.folder = folder / self.name
        data = self.folder / "data"
        if not self.folder.exists():
            self.folder.mkdir()
            shutil.chown(self.folder, "postgres")
            self.run("initdb", "-D", data, "-U", "bench", "-A", "trust", "--no-sync", "--locale=C", "-E", "UTF8")
        settings = "--shared_buffers=2GB --work_mem=256MB --maintenance_work_mem=1GB --fsync=off --max_wal_size=16GB"
        options = f"-k {self.folder} --listen_addresses='' {settings}"
        self.run("pg_ctl", "-D", data, "-l", self.folder / "server.log", "-w", "-o", options, "start")
        self.callback(self.run, "pg_ctl", "-D", data, "-m", "fast", "-t", 900, "stop")

    def run(self, program: str, *words: object) -> None:
        # PostgreSQL refuses to run as root.
        run("runuser", "-u", "postgres", "--", "env", "--chdir", self.folder, self.programs / program, *words)

    def sql(self, text: str) -> None:
        self.run("psql", "-h", self.folder, "-U", "bench", "-d", "postgres", "-v", "ON_ERROR_STOP=1", "-c", text)

    def load(self, rows: Path) -> None:
        for statement in [
            "CREATE EXTENSION pg_trgm",
            "CREATE EXTENSION pg_prewarm",
            TABLE,
            # These options disable quotes and escapes.
            rf"COPY attacks FROM '{rows}' (FORMAT csv, DELIMITER E'\t', QUOTE E'\x01')",
            *INDEXES,
            "CREATE INDEX by_agent ON attacks USING gin (agent gin_trgm_ops)",
            "VACUUM ANALYZE attacks",
        ]:
            self.sql(statement)

    def warm(self) -> None:
        """Reads the files into the kernel's cache. The first, untimed run of a question fills the shared buffers."""
        self.sql("SELECT pg_prewarm('attacks', 'read')")
        self.sql("SELECT pg_prewarm(indexrelid, 'read') FROM pg_index WHERE indrelid = 'attacks'::regclass")

    def ask(self, question: str) -> list[float]:
        script = self.folder / "question.sql"
        script.write_text(question.replace("{", "agent LIKE '%").replace("}", "%'") + ";\n")
        script.chmod(0o644)
        options = ["-h", self.folder, "-U", "bench", "-n", "-M", "prepared", "-f", script]
        watch = Stopwatch()
        self.run("pgbench", *options, "-t", 1, "postgres")
        times = max(1, min(TIMES, int(SECONDS / watch.seconds())))
        self.run("pgbench", *options, "-t", times, "-l", "--log-prefix", self.folder / "times", "postgres")
        [log] = self.folder.glob("times.*")
        lines = log.read_text().splitlines()
        log.unlink()
        return [float(line.split()[2]) for line in lines]
