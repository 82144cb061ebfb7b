"""Runs a program on a terminal, and closes that terminal when its own input ends."""

import os
import pty
import select
import sys

pid, terminal = pty.fork()
if pid == 0:
    os.execv(sys.argv[1], sys.argv[1:])
print(f"pid {pid}", flush=True)
while sys.stdin not in select.select([terminal, sys.stdin], [], [])[0]:
    os.write(sys.stdout.fileno(), os.read(terminal, 65536))
os.close(terminal)
os.waitpid(pid, 0)
print("ended")
