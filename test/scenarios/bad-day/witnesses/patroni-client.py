"""Watches the PostgreSQL of one host. While that is a primary, writes rows and reads all back.

Arguments: its address, its port, and the first number of this host's rows.
"""
import itertools
import json
import os
import sys
import threading
import time

import psycopg2

address, port, first = sys.argv[1:]
numbers = itertools.count(int(first))
pace = 0.25


def now():
    return time.monotonic() * 1000 - float(os.environ["BAD_DAY_BEGIN"])


def record(kind, **fields):
    os.write(1, (json.dumps({"at": now(), "kind": kind, **fields}) + "\n").encode())


def repeat(work):
    """Gives the work a cursor on a primary. A primary stops being one only by closing its connections."""
    while True:
        try:
            connection = psycopg2.connect(host=address, port=port, user="postgres")
            connection.autocommit = True
            cursor = connection.cursor()
            while cursor.execute("select pg_is_in_recovery()") or cursor.fetchone()[0]:
                time.sleep(pace)
            work(cursor)
        except psycopg2.Error:
            time.sleep(4 * pace)


def watch(cursor):
    since = now()
    try:
        while True:
            at = now()
            cursor.execute("select 1")
            record("primary", at=at, since=since)
            time.sleep(pace)
    finally:
        record("demoted")


def write(cursor):
    # No statement has a timeout: a cancelled wait for the standby would count as a commit.
    cursor.execute("create table if not exists ledger (number int primary key)")
    for number in numbers:
        cursor.execute("insert into ledger values (%s)", [number])
        record("row", number=number)
        time.sleep(pace)


def audit(cursor):
    while True:
        call = now()
        cursor.execute(
            "select min(number), max(number) from"
            " (select number, number - row_number() over (order by number) as run from ledger) runs"
            " group by run"
        )
        record("audit", call=call, runs=cursor.fetchall())
        time.sleep(8 * pace)


for each in (watch, write, audit):
    threading.Thread(target=repeat, args=[each]).start()
