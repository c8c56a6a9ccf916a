#!/usr/bin/env python3
"""Compares queries of the attack log with SQLite and PostgreSQL on the same ten million attacks.

    tests/bench/query.py --palisade target/release/palisade [--rows 10000000] [--rounds 3]
        [--peers sqlite,postgresql] [--keep DIR [--load-only]] [--no-starts]

Needs Debian's package postgresql; SQLite is part of Python. Both databases have an index for each
query, and a trigram index for searches. Prints one JSON object per line for each measurement.

Palisade and SQLite are measured inside their process; PostgreSQL is queried over a local socket
with prepared statements.

Loading the databases takes minutes, and only the questions need a quiet machine. So load first:

    tests/bench/query.py --palisade target/release/palisade --keep /var/tmp/peers --load-only
    tests/bench/query.py --palisade target/release/palisade --keep /var/tmp/peers --no-starts

A kept database is loaded again if its rows or indexes would differ. Its files are read into memory
before the questions. When root runs this, the user postgres must be able to reach the folder.
"""

import argparse
import hashlib
import http.client
import json
import os
import shutil
import sqlite3
import subprocess
import tempfile
import time
from contextlib import closing
from pathlib import Path

from failover import until

END = 1_700_000_000_000_000  # Microseconds: the time of the last attack of `palisade bench query`.
DAY = 86_400_000_000
COLUMNS = "id, at, source, victim, type, agent, country, host, account, line"
PAGE = f"SELECT {COLUMNS} FROM attacks {{}} ORDER BY id DESC LIMIT 15"
# Equal to the order by id, but supported by the index on the type.
PAGE_OF_TYPE = PAGE.replace("ORDER BY id", "ORDER BY at")
# Limits for each query: the total time in seconds, and the number of runs.
SECONDS = 1
TIMES = 100
# The console's port of a seeded host, and the time limit for a start or a checkpoint.
CONSOLE = 7091
WAIT = 900


def counted(column, days):
    return f"SELECT {column}, count(*) FROM attacks WHERE {END - days * DAY} <= at GROUP BY {column} ORDER BY 2 DESC LIMIT 15"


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
    "CREATE TABLE attacks (id bigint PRIMARY KEY, at bigint, source text, victim text, type text, agent text, country text,"
    " host int, account text, line text)"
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


def say(**members):
    print(json.dumps(members), flush=True)


class Sqlite:
    name = "sqlite"

    def __init__(self, folder):
        self.folder = folder
        self.database = sqlite3.connect(folder / "attacks.sqlite")
        for setting in ("journal_mode = off", "synchronous = off", "cache_size = -2000000"):
            self.database.execute(f"PRAGMA {setting}")

    def load(self, rows):
        execute = self.database.execute
        execute(TABLE.replace("id bigint", "id integer"))
        with open(rows, encoding="utf-8", newline="\n") as lines:
            values = (line.rstrip("\n").split("\t") for line in lines)
            self.database.executemany(f"INSERT INTO attacks VALUES ({','.join('?' * 10)})", values)
        for index in INDEXES:
            execute(index)
        execute("CREATE VIRTUAL TABLE agents USING fts5(agent, content='attacks', content_rowid='id', tokenize='trigram')")
        execute("INSERT INTO agents(agents) VALUES ('rebuild')")
        execute("ANALYZE")
        self.database.commit()

    def warm(self):
        with open(self.folder / "attacks.sqlite", "rb", buffering=0) as file:
            while file.read(1 << 20):
                pass

    def ask(self, question):
        question = question.replace("{", "id IN (SELECT rowid FROM agents WHERE agents MATCH '\"").replace("}", "\"')")
        self.database.execute(question).fetchall()  # Fills SQLite's own cache.
        times = []
        end = time.monotonic() + SECONDS
        while len(times) < TIMES and (not times or time.monotonic() < end):
            started = time.perf_counter_ns()
            self.database.execute(question).fetchall()
            times.append((time.perf_counter_ns() - started) / 1000)
        return times

    def close(self):
        self.database.close()


class Postgresql:
    """A server with its data and socket in a folder. PostgreSQL refuses to run as root."""

    name = "postgresql"

    def __init__(self, folder):
        self.programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
        self.folder = folder
        self.user = "postgres" if os.geteuid() == 0 else None
        if self.user:
            shutil.chown(self.folder, self.user)
        if not (self.folder / "data").exists():
            self.run("initdb", "-D", self.folder / "data", "-U", "bench", "-A", "trust", "--no-sync", "--locale=C", "-E", "UTF8")
        settings = "-c shared_buffers=2GB -c work_mem=256MB -c maintenance_work_mem=1GB -c fsync=off -c max_wal_size=16GB"
        options = f"-k {self.folder} -c listen_addresses='' {settings}"
        self.run("pg_ctl", "-D", self.folder / "data", "-l", self.folder / "log", "-w", "-o", options, "start")

    def load(self, rows):
        self.sql("CREATE EXTENSION pg_trgm")
        self.sql("CREATE EXTENSION pg_prewarm")
        self.sql(TABLE)
        with open(rows, "rb") as lines:
            # These options disable quotes and escapes.
            self.run("psql", *self.where(), "-c", r"COPY attacks FROM STDIN (FORMAT csv, DELIMITER E'\t', QUOTE E'\x01')", stdin=lines)
        for index in [*INDEXES, "CREATE INDEX by_agent ON attacks USING gin (agent gin_trgm_ops)", "VACUUM ANALYZE attacks"]:
            self.sql(index)

    def warm(self):
        # Reads the files into the kernel's cache. The first, untimed run of a query fills the
        # shared buffers.
        self.sql("SELECT pg_prewarm('attacks', 'read')")
        self.sql("SELECT pg_prewarm(indexrelid, 'read') FROM pg_index WHERE indrelid = 'attacks'::regclass")

    def where(self):
        return ["-h", str(self.folder), "-U", "bench", "-d", "postgres", "-q", "-v", "ON_ERROR_STOP=1"]

    def sql(self, text):
        self.run("psql", *self.where(), "-c", text)

    def run(self, program, *arguments, **options):
        command = [str(self.programs / program), *map(str, arguments)]
        if self.user:
            command = ["runuser", "-u", self.user, "--", *command]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, cwd=self.folder, **options)

    def ask(self, question):
        script = self.folder / "question.sql"
        script.write_text(question.replace("{", "agent LIKE '%").replace("}", "%'") + ";\n")
        script.chmod(0o644)
        for old in self.folder.glob("times.*"):
            old.unlink()
        where = ["-h", self.folder, "-U", "bench", "-n", "-M", "prepared", "-f", script]
        started = time.monotonic()
        self.run("pgbench", *where, "-t", 1, "postgres", stderr=subprocess.DEVNULL)
        often = max(1, min(TIMES, int(SECONDS / (time.monotonic() - started))))
        self.run("pgbench", *where, "-t", often, "-l", "--log-prefix", self.folder / "times", "postgres", stderr=subprocess.DEVNULL)
        lines = [line for log in self.folder.glob("times.*") for line in log.read_text().splitlines()]
        return [float(line.split()[2]) for line in lines]

    def close(self):
        self.run("pg_ctl", "-D", self.folder / "data", "-m", "fast", "-t", WAIT, "stop")


PEERS = {peer.name: peer for peer in (Sqlite, Postgresql)}


def write_rows(palisade, rows, path):
    subprocess.run([palisade, "bench", "query", "--rows", str(rows), "--write-rows", path], check=True)


def load_peers(options, folder, scratch):
    """Loads each database into a folder of its name, unless that holds the same rows already."""
    # A sample shows whether the program generates other rows than it did.
    sample = scratch / "sample.tsv"
    rows = scratch / "rows.tsv"
    write_rows(options.palisade, 1000, sample)
    wanted = hashlib.sha256(repr((options.rows, TABLE, INDEXES)).encode() + sample.read_bytes()).hexdigest()
    for name in options.peers:
        home = folder / f"palisade-{name}"
        mark = folder / f"palisade-{name}.json"
        known = json.loads(mark.read_text()) if mark.exists() and home.exists() else {}
        if known.get("contents") == wanted:
            say(peer=name, figure="loaded", seconds=known["seconds"], kept=True)
            continue
        if not rows.exists():
            write_rows(options.palisade, options.rows, rows)
        mark.unlink(missing_ok=True)
        if home.exists():
            shutil.rmtree(home)
        home.mkdir()
        started = time.monotonic()
        with closing(PEERS[name](home)) as peer:
            peer.load(rows)
            seconds = round(time.monotonic() - started, 1)
        mark.write_text(json.dumps({"contents": wanted, "seconds": seconds}))
        say(peer=name, figure="loaded", seconds=seconds, kept=False)
    rows.unlink(missing_ok=True)


def ask_peer(name, folder):
    with closing(PEERS[name](folder / f"palisade-{name}")) as peer:
        peer.warm()
        for figure, question in QUESTIONS.items():
            times = sorted(peer.ask(question))
            say(peer=name, figure=figure, p50_us=round(times[len(times) // 2], 1), times=len(times))


def measure_starts(palisade, rows, rounds, folder):
    """Measures how soon a host shows these attacks, once without a checkpoint and then with one."""
    seed = [palisade, "bench", "query", "--seed-only", "--rows", rows, "--data", folder / "host"]
    made = subprocess.run(list(map(str, seed)), check=True, capture_output=True, text=True).stdout
    config = Path(made.split()[-1])
    data = config.parent / "data"

    def ask(path):
        try:
            token = (data / "local-token").read_text().strip()
            connection = http.client.HTTPConnection("127.0.0.1", CONSOLE, timeout=60)
            connection.request("GET", f"/api/v1{path}", headers={"authorization": f"Bearer {token}"})
            answer = connection.getresponse()
            return json.loads(answer.read()) if answer.status == 200 else None
        except OSError:
            return None

    def has_checkpoint():
        return all(item["checkpoint"] and rows <= item["checkpoint"] for item in ask("/projections")["items"])

    for checkpoint in ["none"] + ["whole"] * rounds:
        started = time.monotonic()
        with open(folder / "host.log", "a", encoding="utf-8") as log:
            host = subprocess.Popen([palisade, "serve", "--config", config], stdout=subprocess.DEVNULL, stderr=log)
        try:
            until("the host shows its attacks", lambda: (ask("/attacks?per=15") or {}).get("total") == rows, WAIT, pause=0.01)
            seconds = round(time.monotonic() - started, 2)
            status = Path(f"/proc/{host.pid}/status").read_text()
            memory = {name: int(status.split(f"{name}:")[1].split()[0]) // 1024 for name in ("VmRSS", "VmHWM")}
            say(bench="query", figure="start", checkpoint=checkpoint, seconds=seconds, mib=memory["VmRSS"], peak_mib=memory["VmHWM"])
            until("a checkpoint is written", has_checkpoint, WAIT, pause=1)
        finally:
            host.kill()
            host.wait()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--palisade", required=True, type=lambda path: Path(path).resolve())
    parser.add_argument("--rows", default=10_000_000, type=int)
    parser.add_argument("--rounds", default=3, type=int)
    parser.add_argument("--peers", default=list(PEERS), type=lambda names: names.split(","))
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the loaded databases in this folder, and reuse them")
    parser.add_argument("--load-only", action="store_true", help="load the databases and ask nothing")
    parser.add_argument("--no-starts", action="store_true", help="do not measure how soon a host shows the attacks")
    options = parser.parse_args()
    if options.load_only and not options.keep:
        parser.error("--load-only needs a folder, such as --keep /var/tmp/peers")
    for name in set(options.peers) - set(PEERS):
        parser.error(f"'{name}' is not a database to compare with; use --peers {','.join(PEERS)}")
    with tempfile.TemporaryDirectory(prefix="palisade-query-") as scratch:
        scratch = Path(scratch)
        scratch.chmod(0o755)
        folder = (options.keep or scratch).resolve()
        folder.mkdir(parents=True, exist_ok=True)
        load_peers(options, folder, scratch)
        if options.load_only:
            return
        for _ in range(options.rounds):
            subprocess.run([options.palisade, "bench", "query", "--rows", str(options.rows)], check=True)
            for name in options.peers:
                ask_peer(name, folder)
        if not options.no_starts:
            measure_starts(options.palisade, options.rows, options.rounds, scratch)


if __name__ == "__main__":
    main()
