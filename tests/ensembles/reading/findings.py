"""The list of findings: all warnings of the reader that may stand beside a figure.

Each has the words by which it is known, and the test that shows that the figure is right: an
example in ``test_findings.py``, or a test elsewhere.  Any other remark must be a doubt, so a test
of reading or guessing fails if it meets one beside a figure.
"""

import re

import pytest

from poqi_ensembles import load

WITH_EXAMPLES = {
    # Who votes.
    "a copy": "has the same outputs as",
    "a perfect voter": "equals the true labels in all",
    "a contrary voter": "never has the same answer as",
    "a random voter": "agrees with the others only by chance",
    "a voter called like the truth": "votes as a model; if it has the true labels",
    "a single model": "has only one (model|annotator), so nothing is voted on",
    "a file with several voters": "and other files one each",
    "a less likely layout": "each column is a model, but",
    "a column without a vote": "no vote for .*; if these are models|has no vote, as it has",
    "a model of a cross-validation": "with crossval in its name",
    "a file that is left out": "is left out: |the sheet .* is left out|format is not supported",
    "a result that votes": "is read as a model, but",
    "larger folders": "folders that are left out have",
    # What they answer.
    "an unusable model": "has no vote: |more warnings? about single models",
    "an invalid answer": "; it has no vote there",
    "a marker of no answer": "' counts as no answer",
    "a text without a class": "such a text counts as no answer|does not name one class",
    "a model without a readable text": "no text of .* states|names none of the options",
    "several extracted parts": "extract matches different parts",
    "a sentence as a class": "counts as an answer of its own",
    "no common answer": "no two models ever give the same answer",
    "scores without a sum": "do not sum up to 1; they are read as",
    "a class without a score": "which counts as probability 0",
    "a second prediction": "the decisions in .* differ from the scores",
    "names from few models": "come only from",
    # Which samples there are.
    "samples of one model": "has the sample .* left out",
    "repeated names": "names repeat",
    "similar names": "count as different samples",
    "labels of other samples": "that the outputs lack|keys that are none of these samples",
    "a guessed file of labels": "has only labels, which are used as the true labels",
    # Only beside agree, which outvotes the voter.  All else stops.
    "one voter's spelling": "count as different answers|which does not count as",
    "one voter's second choice": "may be second or further choices",
    "one voter's lost class": "which tilts the vote|lack the part that is extracted",
    "one voter's true labels": "has other true labels than most files",
}
"""Name of a finding and of its example -> its words."""

_OWN = "ensembles/reading/test_findings.py::"
_PICTURES = "python/test_masks_and_detections.py::"

ELSEWHERE = {
    "has the tag .*, which is left out": f"{_OWN}test_a_tag_of_one_model_changes_no_other",
    "has no true label for the": f"{_OWN}test_there_is_no_accuracy_without_a_label",
    "same model with the same digest|one model, .* has answered for": (
        f"{_OWN}test_one_model_that_is_asked_twice_votes_twice"
    ),
    "are about other inputs|is about other inputs|no file answers exactly": (
        f"{_OWN}test_answers_about_other_inputs_do_not_count"
    ),
    "the vote is on .*, and not on": (
        "ensembles/guessing/test_label_studio.py::test_the_annotators_vote_and_comments_do_not"
    ),
    "abstains in .* images?: |no true mask": f"{_OWN}test_only_valid_masks_with_a_true_one_count",
    "it abstains where it is invalid|so none counts|has no answers: ": (
        f"{_PICTURES}test_a_model_with_an_invalid_box_abstains_there_and_keeps_its_other_boxes"
    ),
    "boxes of one size in one place": f"{_PICTURES}test_two_piles_of_boxes_are_thinned_to_the_best",
    # Only beside agree.
    "the foreground is 1 for some|in common with the other models|like most files": (
        f"{_OWN}test_one_model_with_other_pictures_is_outvoted_but_not_judged"
    ),
    "the first row of": f"{_OWN}test_one_file_with_a_doubtful_header_is_outvoted",
}
"""Words of a finding -> its test."""


@pytest.fixture(autouse=True)
def only_listed_findings(monkeypatch):
    """Fail a test in which a reading ends with a warning that is not in the list."""
    listed, real = re.compile("|".join([*WITH_EXAMPLES.values(), *ELSEWHERE])), load.without_doubts
    unlisted = []

    def watched(*arguments):
        warnings = real(*arguments)
        unlisted.extend(one for one in warnings if not listed.search(one))
        return warnings

    monkeypatch.setattr(load, "without_doubts", watched)
    yield
    assert not unlisted, "make these doubts, or list them with a test of their figure"
