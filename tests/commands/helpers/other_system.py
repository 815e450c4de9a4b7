"""Run ``poqi`` or Python code on emulated macOS or Windows, by removing Linux-only functions.

    python other_system.py windows check -n 4 -f 1
    python other_system.py macos -c "import poqi; ..."

The standard library, psutil and numpy are imported first, as they must know the real system.
"""

import asyncio
import concurrent.futures
import errno
import http.server
import logging
import os
import selectors
import signal
import sys
import tempfile

import numpy
import psutil

LOADED = (
    concurrent.futures.ProcessPoolExecutor,
    http.server,
    logging,
    numpy,
    psutil,
    selectors,
    tempfile,
)
MACOS = {
    os: "sched_getaffinity sched_setaffinity fdatasync posix_fadvise posix_fallocate getrandom "
    "memfd_create eventfd pidfd_open copy_file_range O_PATH",
    signal: "SIGPWR SIGSTKFLT SIGRTMIN SIGRTMAX sigtimedwait sigwaitinfo",
}
WINDOWS = {
    os: "sched_getaffinity sched_setaffinity fdatasync posix_fadvise posix_fallocate fork forkpty "
    "register_at_fork sysconf uname getuid geteuid getgid getpgid getpgrp getloadavg killpg nice "
    "openpty pread pwrite setsid chown fchmod mkfifo statvfs wait wait3 wait4 waitid WNOHANG "
    "O_DIRECTORY O_NOFOLLOW O_NONBLOCK O_CLOEXEC O_SYNC",
    signal: "SIGKILL SIGHUP SIGQUIT SIGSTOP SIGCONT SIGCHLD SIGPIPE SIGALRM SIGUSR1 SIGUSR2 alarm "
    "setitimer pause pthread_kill pthread_sigmask sigwait SIG_BLOCK SIG_UNBLOCK",
}
MODULES = "fcntl resource termios tty pty pwd grp syslog readline curses uvloop"
"""Modules that Windows lacks."""


def no_signals(*_: object) -> None:
    raise NotImplementedError


def unlimited(_: int) -> tuple[int, int]:
    return 256, -1


def set_limit(_: int, limits: tuple[int, int]) -> None:
    """Set the limit of open files, but fail above 10,240, as macOS does."""
    if not 0 <= limits[0] <= 10_240:
        raise ValueError("current limit exceeds maximum limit")
    sys.modules["resource"].taken = limits


def no_process(*_: object, **__: object) -> None:
    raise OSError(errno.ENOSYS, "there is no fork")


def become(system: str) -> None:
    """Emulate ``macos`` or ``windows``: remove the functions and modules that the system lacks."""
    for place, names in {"macos": MACOS, "windows": WINDOWS}[system].items():
        for name in names.split():
            if hasattr(place, name):
                delattr(place, name)
    os.process_cpu_count = os.cpu_count  # As Python defines it without sched_getaffinity.
    if system == "windows":
        sys.modules.update(dict.fromkeys(MODULES.split()))
        asyncio.SelectorEventLoop.add_signal_handler = no_signals
    else:
        import resource

        resource.getrlimit, resource.setrlimit = unlimited, set_limit


if __name__ == "__main__":
    become(sys.argv.pop(1))
    if sys.argv[1] == "-c":
        exec(sys.argv[2])
    else:
        from poqi.main import entry

        entry()
