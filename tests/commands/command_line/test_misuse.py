"""Misusing any command gives exit status 2, and one line that says what was wrong."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from poqi.command_line.errors import failure
from poqi.main import main
from poqi_common.errors import install_hint

MISUSE = """
chek                                      | no command or file 'chek'; did you mean poqi check?
shrinks                                   | 'shrinks'; did you mean poqi trace shrink?
trace shrnk                               | 'shrnk'; did you mean poqi trace shrink?
trace zzz                                 | no command 'zzz'; poqi trace --help lists the commands
out.itf.json                              | 'out.itf.json'; poqi --help lists the commands

check -n 4                                | the following arguments are required: -f
check -n 4 -f 4                           | f must be from 0 to 3, not 4
check -n 4 -f 1 --predictions ?AA         | pattern ?AA has 3 letters for 4 nodes
check -n 4 -f 1 --predictions ?AAx        | 'x' at place 4 of pattern '?AAx' is not a label
check -n 4 -f 1 --predictions ?AAB,A?AB   | patterns ?AAB and A?AB have ? for different nodes
check -n 4 -f 1 --faulty-nodes 4             | node 4 does not exist; the nodes are 0 to 3
check -n 4 -f 1 --faulty-nodes 0,x           | --faulty-nodes '0,x' is not a list of nodes
check -n 4 -f 1 --partition 0,1           | --partition:
check -n 4 -f 1 --property terminaton     | did you mean termination?
check -n 4 -f 1 --profile hopeful         | invalid choice: 'hopeful'
check -n 4 -f 1 --reading decide=perhaps  | reading decide cannot be 'perhaps'
check -n 4 -f 1 --reading quorum          | is not of the form NAME=VALUE
check -n 4 -f 1 --reading lock=none --reading lock=highest| --reading lock is given twice
check -n 4 -f 1 --max-seconds nan         | --max-seconds: must be more than 0, not nan
check -n 4 -f 1 --workers 0               | --workers: must be at least 1, not 0
check -n 4 -f 1 --trace no/out.itf.json   | cannot write no/out.itf.json: there is no folder no
check -n 4 -f 1 --trace .                 | it is a folder
check -n 4 -f 1 --prediction ?AAB         | did you mean --predictions?
check -n 4 -f 1 --timeout 60              | did you mean --max-seconds?
simulate -n 4 -f 1 --time-limit=60        | did you mean --max-seconds?
trace validate x.itf.json --timeout 60    | did you mean --max-seconds?
check -n 4 -f 1 --out run.json            | did you mean --trace?
check -n 4 -f 1 -o run.json               | did you mean --trace?
evaluate a.npy b.npy                      | did you mean --outputs a.npy b.npy?
certify -f 1 'my a.npy' .                 | did you mean --outputs 'my a.npy' .?
evaluate 3 0.5                            | 3 0.5; see poqi evaluate --help
check -n 30 -f 10 --samples 1             | more than 100,000 combinations of predictions
check -n 4 -f 1 --ballots 2               | --ballots applies only to --profile hardened
check -n 4 -f 1 --stolen 1                | list the new members with --members
compare -n 4 -f 1 --save kept             | --save is not supported here; use poqi check --save
check -n 4 -f 1 --members 0,1,2,new       | --members needs --profile hardened
check -n 4 -f 1 --members 0,1 --labels 3  | --labels cannot be used together with --members
check -n 4 -f 1 --profile hardened --members 0,1,2,4  | node 4 does not exist
check -n 4 -f 1 --profile hardened --members 0,1,2,2  | no node can be listed twice
check -n 4 -f 1 --profile hardened --members 0,1,2,x  | 'x' is not the number of a node
check -n 4 -f 4 --profile hardened --members 0,1,2    | f must be from 0 to 3, not 4
check -n 4 -f 1 --profile hardened --members 0,1,2 --faulty-nodes 0 | more faulty nodes would stay
check -n 4 -f 1 --labels 3 --predictions ?AAB | --predictions already fixes the labels
check -n 4 -f 1 --profile hardened --views 2 | --views applies only to the published protocol
check -n 4 -f 1 --network lossy           | say how many messages --network lossy may lose
simulate -n 4 -f 1 --first-run -1         | --first-run: must be at least 0, not -1
prove --only everything                   | no theorem 'everything'; poqi prove --list names them
explore                                   | name a trace file, or say with --nodes
explore -n 4 -f 1                         | there are 128 choices of predictions and faulty nodes
explore -n 4 -f 1 --predictions ?AAB --port 70000| port 70000
explore x.itf.json -n 4 | x.itf.json already says what to explore; leave out --nodes
explore x.itf.json --network rounds | x.itf.json already says what to explore; leave out --network
show                                      | name the trace file last
show nowhere.itf.json                     | cannot read nowhere.itf.json: No such file or directory

evaluate .                                | did you mean --outputs .?
evaluate --faulty-nodes 7                 | there is no node 7; the nodes are 0 to 6: resnet20,
evaluate --faulty-nodes 0,1,2,3,4,5,6     | all 7 nodes are faulty
evaluate --faulty-nodes 1,1               | names a node twice
evaluate --faulty-nodes vgg12             | no node called 'vgg12'; did you mean vgg1
evaluate -f 7               | f must be from 0 to 6
evaluate --samples 0                      | --samples must be from 1 to 10000, not 0
evaluate --amplitude 0                    | the amplitude must be a positive number
evaluate --seed -1                        | the seed must be a whole number from 0
evaluate --exclude *                      | is left out: resnet20,
evaluate --outputs nowhere                | there is no folder nowhere
evaluate --labels nowhere.npy             | there is no file nowhere.npy
evaluate --attack random                  | name them with --faulty-nodes
certify -f 7                              | -f must be from 0 to 6, not 7
certify -f 1 --faulty-nodes 0,1,2,3,4,5,6 | every node is faulty
evaluate --classes cat                    | write all names with commas between them, or a file
robustness --reading quorum=all           | it takes 2f+1 or majority or intersecting
robustness --nodes vgg11,vgg16            | needs at least three models, but there are only 2
paper tables --outputs nowhere.npz        | there is no folder nowhere.npz, nor a file
cluster create lab --nodes 0              | --nodes: must be at least 1, not 0
cluster create lab --port 65530           | the nodes need ports up to 65537, but the highest
paper train --network lenet --output w    | invalid choice: 'lenet'
"""


@pytest.mark.slow_after_first
@pytest.mark.parametrize("line", [line for line in MISUSE.splitlines() if line])
def test_misuse_is_told_in_one_line_with_exit_status_2(
    line: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(tmp_path)
    command, _, complaint = line.partition("|")
    assert main(shlex.split(command)) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert re.match("poqi [a-z]+", err)
    assert complaint.strip() in err
    assert err.count("\n") == 1


@pytest.mark.slow  # Starts other programs.
@pytest.mark.parametrize(
    ("command", "package", "extra"),
    [
        ("cluster status lab", "msgspec", "cluster"),
        ("paper train --network vgg11 --output w", "torch", "runner"),
        ("paper outputs --weights w --output o.npz", "torch", "runner"),
        ("check -n 4 -f 1 --predictions ?AAB --dask file", "distributed", "dask"),
    ],
)
def test_a_missing_package_is_named_with_what_installs_it(
    command: str, package: str, extra: str
) -> None:
    program = f"""
import sys
sys.modules[{package!r}] = None
from poqi.command_line.errors import failure
from poqi.main import main
sys.exit(main({command.split()}))
"""
    ran = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert ran.returncode == 2
    assert ran.stderr.endswith(
        f"this needs {package}, which is not installed; {install_hint(extra)}\n"
    )


@pytest.mark.parametrize(
    ("missing", "is_installed", "folder"),
    [
        ("poqi_ensembles", False, "ensembles"),
        ("poqi_custom.model", False, "extensions"),
        ("poqi_ensembles.typo", True, None),
        ("another_package", True, None),
    ],
)
def test_only_a_package_that_the_installation_lacks_asks_for_a_new_one(
    missing, is_installed, folder, monkeypatch
) -> None:
    if not is_installed:
        monkeypatch.delitem(sys.modules, missing.partition(".")[0])
    with pytest.raises(ModuleNotFoundError) as caught:
        raise ModuleNotFoundError("no such module", name=missing)
    message, status = failure(caught.value, ["evaluate"])
    assert re.findall(r"needs the folder (\w+)/", message) == ([folder] if folder else [])
    assert status == (2 if folder else 4)
