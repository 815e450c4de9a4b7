"""Create and inspect the folder of a cluster as an operator does: by commands, and in its files."""

import json
import tomllib
from base64 import b64decode
from contextlib import redirect_stdout
from io import StringIO
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
from nacl.signing import SigningKey

from poqi.client import Cluster
from poqi.main import main
from tests.extensions.cluster.helpers.cluster_world import free_port


def _run(*words):
    with redirect_stdout(StringIO()) as printed:
        return main(["cluster", *map(str, words)]), printed.getvalue()


def create_cluster(folder, *options, model="any:model"):
    """Run ``poqi cluster create``, by default for four nodes at free ports; return the folder."""
    assert _run("create", folder, "--model", model, "--port", free_port(8), *options)[0] == 0
    return folder


def description_in(folder):
    """Return what a client reads in the ``cluster.toml`` of a folder."""
    return Cluster(folder, token="").description


def settings_of(node):
    """Return the content of ``node.toml`` in the folder of a node."""
    return tomllib.loads((node / "node.toml").read_text("utf-8"))


def public_key(node):
    """Return the public key of the node in this folder."""
    return bytes(SigningKey(b64decode(settings_of(node)["key"])).verify_key)


def verified(folder, certificate, inputs):
    """Return what ``poqi cluster verify --json`` says of a certificate, given as a dictionary."""
    with TemporaryDirectory() as temporary:
        files = Path(temporary, "answer.cert"), Path(temporary, "inputs.npy")
        files[0].write_text(json.dumps(certificate), encoding="utf-8")
        np.save(files[1], inputs)
        status, printed = _run("verify", *files, "--cluster", folder, "--json")
    report = json.loads(printed)
    assert status == (0 if report["proved"] else 1)
    return report


def change_settings(folder, **settings):
    lines = (
        f"{name} = {json.dumps(value)}\n"
        for name, value in (settings_of(folder) | settings).items()
    )
    (folder / "node.toml").write_text("".join(lines), encoding="utf-8")
