"""What the formulas assume, and what discharges each premise; for those who audit or change them.

What one formula assumes, another must show; a test fails if an assumption is missing here.  A
*stand-in* replaces a function during symbolic execution, and a *summary* is what the duties see of
a state or message.  A *move* is one call of the rules, with a new event or one from the buffer.

``invariant``, ``_of_safety``, ``state``
    Assumed: the state before a step has the invariant, the layout and its declared types.
    Discharged by: ``first_state.of_first_state``, ``obligations.obligations``,
    ``arbitrary.Arbitrary.fits``.

``is_verified``, ``is_possible``
    Assumed: the signatures in an event exist, and so does the lock with which a node resumes.
    Discharged by: the caller; what a step counts beyond these fails ``invariant.invariant``.

``is_kept_verified``
    Assumed: the buffer holds only messages that have arrived.
    Discharged by: ``invariant.invariant``.

``is_valid``
    Assumed: stored evidence is valid, as a named fact.
    Discharged by: ``steps.StepFormula.meaning_of_valid``, ``invariant.invariant``.

``each_of``, ``by_source``, ``ballots_to_try``
    Assumed: z3 picks the item, record or ballot for which an obligation fails.
    Discharged by: ``obligations.failure_of`` runs all in CPython; they are used only where all must
    hold.

``compute_outcome``
    Assumed: it is a function of its arguments, the same at all nodes, and does not raise.
    Discharged by: ``concrete_checks.impure_function``, ``outcome.outcome_obligations``,
    ``outcome.totality_obligations``; or else the caller runs it within the bounds of its question.

``rewards``
    Assumed: a state and an outcome have a fraction for each node.
    Discharged by: ``first_state.of_first_state``, and as for the outcome; ``check.read_rewards``
    tells the caller whether the steps depend on it.

``Fraction``
    Assumed: it is a function of two integers.
    Discharged by: ``formulas.Formulas.fraction`` refuses other arguments, and the denominator 0.

``leader``
    Assumed: all nodes have the same leaders, next samples, limit on labels and first rewards.
    Discharged by: ``concrete_checks.impure_function``, ``first_state.of_first_state``,
    ``summaries.of_leaders``.

``retry``, ``tuple``
    Assumed: ``step`` ends with its retries, and returns what they leave.
    Discharged by: ``buffer.BeforeRetries.cut``, ``buffer.AnyRetry``.

``logging``
    Assumed: a log call has no effect, and the level can be any.
    Discharged by: ``log_calls.LogCalls`` refuses arguments with which a call raises.

``_of_details``, ``_of_summary``
    Assumed: the state before a move has the duties of a state.
    Discharged by: ``summaries.duties_of``, ``summaries.of_first_state``.

``is_covered``
    Assumed: ballots and samples are within their limits, and a node gets each input once.
    Discharged by: the caller; ``duties.of_move`` has a node keep its input.

``due``
    Assumed: a node of ``synchronous`` gets its input.
    Discharged by: the caller; ``broadcast.of_input`` has the node ask for it.

``is_answer``
    Assumed: an input has a label that nodes take.
    Discharged by: ``concrete_checks.refused_label``.

``is_signed``, ``is_sendable``
    Assumed: peers can verify what an honest node sends.
    Discharged by: ``ballots.of_message``, ``broadcast.in_rounds``, ``quotes.of_quotes``.

``call_rules``
    Assumed: a move does not depend on earlier outputs, or on other fields of the ``Node``.
    Discharged by: ``duty_check.MoveFormula`` refuses rules that read these.

``HANDLE``
    Assumed: the rules have any effect, but change the state only with an output, and leave alone
    the buffer and an event that waits.
    Discharged by: ``summaries.duties_of``.

``sorted``, ``any_kept``
    Assumed: the buffer holds any messages of the protocol, in any order, and their sort key does
    not raise.
    Discharged by: ``buffer_duties.check_buffer``, ``steps.StepFormula.goals``.

``StateSummary``, ``PeerKnowledge``, ``MessageSummary``, ``RuleMove``, ``Peer``, ``ProofAge``
    Assumed: the model's moves are all that a node does, and only the caller's timers expire.
    Discharged by: ``summaries.duties_of``, ``rule_stand_in.StandInFormula.of_passing_on``,
    ``buffer_duties.check_buffer``.

``KeptMessage``
    Assumed: a node rests only when each kept message is tried, and it does come to rest.
    Discharged by: ``buffer_duties.check_buffer``, ``retry_duties.check_retries``.

``Rotation``, ``LeaderTurn``
    Assumed: f+1 ballots in a row have an honest leader.
    Discharged by: ``summaries.of_leaders``.

``any_config``
    Assumed: the rules at the asked N and f are those that are proved.
    Discharged by: ``check.gap_in_size``, ``check.gap_in_certificate``, ``shipped.is_edited``.
"""
