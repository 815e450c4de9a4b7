"""How ``poqi trace validate`` starts and ends Java, and what it says of Java's output.

Java is a shell script here.
"""

import json
import os
import select
import shlex
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import BYZANTINE, SILENCE
from poqi_core.runs.run import Excerpt
from poqi_traces.tla.tlc import SPEC

LYING = SPEC.parent / "traces" / "examples" / "lying-primary.itf.json"
VALIDATE = ["trace", "validate", str(LYING)]
VARIABLES = "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"

STARTED = "TLC2 Version 2.99 of 1 May\n"
ONE_STEP = STARTED + '<<"step", 1, TRUE, TRUE, FALSE, {}>>\n<<"step", 2, FALSE, TRUE, FALSE, {}>>\n'
FINISHED = "Model checking completed. No error has been found."
CONFIRMS = STARTED + '<<"step", 2, TRUE, TRUE, TRUE, {}>>\n' + FINISHED


@pytest.fixture
def java(tmp_path, monkeypatch):
    """Return a function that installs a java, which prints a text and then runs a command."""
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setenv("TLA2TOOLS_JAR", __file__)
    for name in VARIABLES:
        monkeypatch.delenv(name, raising=False)

    def install(printed: str, then: str = "") -> None:
        (tmp_path / "java").write_text(f"#!/bin/sh\nprintf %s {shlex.quote(printed)}\n{then}\n")
        (tmp_path / "java").chmod(0o755)

    return install


COLLECTOR, HEAP, STACK = {"-XX:+UseSerialGC"}, {"-Xmx1500m", "-Xmn32m"}, {"-Xss16m"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("variable", "options", "dropped"),
    [
        (0, "-Dmail=a@b -XX:+UseGCOverheadLimit", set()),
        (0, "-Da=b -XX:+UseParallelGC", COLLECTOR),
        (1, "'-XX:+UseG1GC'", COLLECTOR),
        (2, "-XX:+UseZGC -Xss1m", COLLECTOR | STACK),
        (0, "-Xmx4g", HEAP),
        (1, "-Xms2g", HEAP),
        (0, "-XX:MaxRAMPercentage=50", HEAP),
        (0, "-XX:MaxHeapSize=4g", HEAP),
        (1, "@options", COLLECTOR | HEAP),
    ],
)
def test_the_options_of_the_user_come_first(
    java, variable, options, dropped, tmp_path, monkeypatch
) -> None:
    java(CONFIRMS, 'echo "$@" > "$0.arguments"')
    monkeypatch.setenv(VARIABLES[variable], options)
    assert main(VALIDATE) == 0
    given = (tmp_path / "java.arguments").read_text().split()
    assert (COLLECTOR | HEAP | STACK) - set(given) == dropped


@pytest.mark.slow
@pytest.mark.parametrize(
    ("printed", "status", "words"),
    [
        ("UnsupportedClassVersionError: tlc2/TLC (class file version 61.0)", 2, "use Java 17 or"),
        ("Could not find or load main class tlc2.TLC", 2, "TLC; name a complete tla2tools.jar"),
        ("NoClassDefFoundError: a/B", 2, "a/B; name a complete tla2tools.jar"),
        ("Could not reserve enough space", 2, "enough space; check that java -version works"),
        ("", 2, "status 7, and printed nothing"),
        (STARTED + "No space left" + "\n\tat a.B(B.java)" * 99, 4, "No space left"),
        (ONE_STEP + "Error: Overflow in 2*3", 3, "2*3 (its integers have 32 bits); TLC has"),
        (ONE_STEP + "Error: Odd", 3, "Odd; TLC has checked 1 of 2 steps, and no property; check"),
        (STARTED + "Error: Java ran out of memory.", 3, "no step; give Java a larger heap"),
        (STARTED + "java.lang.OutOfMemoryError: heap", 3, "no step; give Java a larger heap"),
    ],
    ids=range(10),
)
def test_a_failure_is_quoted_with_its_remedy(java, printed, status, words, capsys) -> None:
    java(printed, "exit 7")
    assert main(VALIDATE) == status
    said = "".join(capsys.readouterr())
    assert words in said
    assert ("or later" in said) == ("ClassVersion" in printed)


OVERFLOW = (
    "Error: TLC threw an unexpected exception.\nThe exception was a java.lang.StackOverflowError"
)
NO_HEAP = "Error: Java ran out of memory.  Running Java with a larger memory allocation"
NO_SYSTEM_MEMORY = "# There is insufficient memory for the Java Runtime Environment to continue."


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize(
    ("printed", "status", "cause", "setting"),
    [
        (ONE_STEP + OVERFLOW, 3, "out of stack; TLC has checked 1 of 2 steps", "-Xss200k"),
        (STARTED + OVERFLOW + "\nParsing or semantic analysis failed", 3, "out of stack", "-Xss1m"),
        (ONE_STEP + "java.lang.StackOverflowError\n" + FINISHED, 3, "out of stack", "-Xss1m"),
        ("The Java thread stack size specified is too small.", 2, "too small", "-Xss1k"),
        (ONE_STEP + NO_HEAP, 3, "out of memory; TLC has checked 1 of 2 steps", "-Xmx14m"),
        (STARTED + NO_HEAP, 3, "out of memory", "@options"),
        (STARTED + "java.lang.OutOfMemoryError", 3, "out of memory", "-XX:MaxMetaspaceSize=1m"),
        ("Too small maximum heap", 2, "Too small", "-Xmx1m"),
        (ONE_STEP + NO_SYSTEM_MEMORY, 3, "the system gives it no more", "-Xmx900g"),
    ],
    ids=range(9),
)
@pytest.mark.parametrize("variable", [None, "_JAVA_OPTIONS"])
def test_a_lack_of_stack_or_memory_is_named_with_the_setting(
    java, printed, status, cause, setting, variable, monkeypatch, capsys
) -> None:
    java(printed, "exit 1")
    unrelated = "-Xmx2g" if setting.startswith("-Xss") else "-Xss2m"
    monkeypatch.setenv("JDK_JAVA_OPTIONS", f"-Dsecret {unrelated}")
    if variable is not None:
        monkeypatch.setenv(variable, f"-Dsecret {setting}")
    assert main(VALIDATE) == status
    said = " ".join("".join(capsys.readouterr()).split())
    assert cause in said
    example = f"as with JAVA_TOOL_OPTIONS={'-Xss' if setting.startswith('-Xss') else '-Xmx'}"
    assert (example if variable is None else f"than with {setting} in {variable}") in said
    assert not [words for words in ("secret", unrelated, "32 bits") if words in said]


@pytest.mark.slow
def test_an_option_that_names_an_error_is_no_error(java) -> None:
    java(
        "Picked up JAVA_TOOL_OPTIONS: -XX:+ExitOnOutOfMemoryError -Da=StackOverflowError\n"
        + CONFIRMS
    )
    assert main(VALIDATE) == 0


@pytest.mark.slow  # Waits for the time limit.
def test_a_java_that_hangs_after_a_lack_of_memory_needs_no_more_time(java, capsys) -> None:
    java(ONE_STEP + "java.lang.OutOfMemoryError: Java heap space", "exec sleep 100")
    assert main([*VALIDATE, "--max-seconds", "3"]) == 3
    said = capsys.readouterr().out
    assert ("out of memory" in said, "--max-seconds" in said) == (True, False)


@pytest.mark.slow
def test_a_bad_option_is_quoted_without_the_others(java, monkeypatch, capsys) -> None:
    monkeypatch.setenv("JDK_JAVA_OPTIONS", "-Dsecret -Xodd")
    java("NOTE: Picked up JDK_JAVA_OPTIONS: -Dsecret -Xodd\nUnrecognized option: -Xodd")
    assert main(VALIDATE) == 2
    said = capsys.readouterr().err
    assert "Unrecognized option: -Xodd; check the options in JDK_JAVA_OPTIONS" in said
    assert "secret" not in said


def test_a_java_that_is_no_program_is_named(java, tmp_path, monkeypatch, capsys) -> None:
    java("")
    (tmp_path / "java").write_text("no program")
    monkeypatch.setenv("PATH", str(tmp_path))
    assert main(VALIDATE) == 2
    assert f"cannot execute {tmp_path / 'java'}" in capsys.readouterr().err


@pytest.mark.slow  # Waits for the time limit.
def test_the_steps_before_the_time_limit_are_counted(java, capsys) -> None:
    java(ONE_STEP, "exec sleep 100")
    assert main([*VALIDATE, "--max-seconds", "3"]) == 3
    assert "1 of 2 steps, and no property; raise --max-seconds" in capsys.readouterr().out


@pytest.mark.slow  # Starts Python.
@pytest.mark.parametrize("name", ["SIGTERM", "SIGHUP", *["SIGKILL"] * (sys.platform == "linux")])
def test_java_ends_with_poqi(java, name: str, tmp_path: Path) -> None:
    number, temporary = signal.Signals[name], tmp_path / "tmp"
    temporary.mkdir()
    os.mkfifo(tmp_path / "java.alive")
    java("", 'exec sleep 100 > "$0.alive"')
    with (
        subprocess.Popen(
            [sys.executable, "-m", "poqi", *VALIDATE],
            env=os.environ | {"TMPDIR": str(temporary)},
            preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL),  # Also under nohup.
        ) as poqi,
        (tmp_path / "java.alive").open() as alive,
    ):
        assert list(temporary.iterdir())
        poqi.send_signal(number)
        assert poqi.wait(60) == -number
        assert select.select([alive], [], [], 30)[0], "java still has the pipe open"
    if name != "SIGKILL":
        assert list(temporary.iterdir()) == []


@pytest.mark.slow
@pytest.mark.parametrize("handler", [signal.SIG_DFL, signal.SIG_IGN])
def test_the_handler_of_a_signal_stays_also_in_a_thread(java, handler) -> None:
    java(CONFIRMS)
    before = signal.signal(signal.SIGHUP, handler)
    try:
        with ThreadPoolExecutor() as threads:
            assert threads.submit(main, VALIDATE).result() == main(VALIDATE) == 0
        assert signal.getsignal(signal.SIGHUP) == handler
    finally:
        signal.signal(signal.SIGHUP, before)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("faults", "fault", "is_excerpt", "notes"),
    [
        (1, BYZANTINE, False, []),
        (0, BYZANTINE, False, ["the run has 1 liar, more than f = 0"]),
        (0, SILENCE, False, ["the run has 1 faulty node, more than f = 0"]),
        (1, BYZANTINE, True, ["the first states, the scores and their average were not checked"]),
    ],
)
def test_an_answer_names_what_it_rests_on(
    java, faults, fault, is_excerpt, notes, tmp_path, capsys
) -> None:
    java(CONFIRMS)
    trace, file = poqi_traces.read(LYING), str(tmp_path / "run.json")
    config = replace(trace.run.config, faults=faults, readings=replace(PAPER, decide="obey"))
    excerpt = Excerpt(0, (*trace.snapshots[0].nodes.values(),)) if is_excerpt else None
    run = replace(trace.run, config=config, fault=fault, excerpt=excerpt)
    origin = trace.origin._replace(profile="paper")
    Path(file).write_text(poqi_traces.write(replace(trace, run=run, origin=origin)))
    basis = ["profile paper with decide=obey, TLC 2.99", *notes]
    assert main(["trace", "validate", file]) == 0
    assert capsys.readouterr().out.splitlines()[1:] == basis
    main(["trace", "validate", file, file])
    assert f"violates agreement ({'; '.join(basis)})" in capsys.readouterr().out
    main(["trace", "validate", file, "--json"])
    fields = {"profile": "paper", "readings": {"decide": "obey"}, "tlc_version": "2.99"}
    fields |= {"faults": faults, "faulty": [*run.faulty], "steps_checked": 2}
    assert fields.items() <= json.loads(capsys.readouterr().out).items()
