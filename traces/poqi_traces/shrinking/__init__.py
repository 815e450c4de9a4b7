"""The parts of shrinking a run of PoQI: simpler plans, their replay, and a readable order."""
