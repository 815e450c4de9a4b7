"""The reuse of similar samples steps aside if edited rules let only liars lead."""

from poqi_core import HARDENED, Config
from poqi_runner.simulation.equivalence import SimilarSamples
from poqi_runner.simulation.network import NETWORKS
from poqi_runner.simulation.roles import Roles


def test_no_result_is_reused_if_a_liar_leads_every_ballot(monkeypatch):
    def result_for(liar):
        similar = SimilarSamples(
            Config(4, 1, HARDENED), Roles(4, (liar,), ()), NETWORKS["rounds"](0)
        )
        return similar.result_for(0, {liar: [1, 1, 1, 1]})

    monkeypatch.setattr(Config, "leader", lambda config, sample, ballot: 0)
    assert result_for(3).signed == {3: 1}
    assert result_for(0) is None
