"""The description of a module survives what other threads do to the module meanwhile."""

from types import ModuleType

from poqi_common.fingerprint import Fingerprint


def test_a_module_may_get_an_attribute_while_it_is_described() -> None:
    module = ModuleType("growing")

    class Intruder(ModuleType):
        """A member that adds another when it is looked at, as an import in a thread would."""

        def __getattribute__(self, name: str) -> object:
            vars(module)["late"] = 1
            return super().__getattribute__(name)

    vars(module).update(inner=Intruder("growing.inner"), constant=2)
    described = Fingerprint(lambda _: True)
    described.add_module(module)
    assert "late" in vars(module)
    assert described.digest
