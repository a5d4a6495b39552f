"""Notices when the threads of a function replay in another way than they first ran.

Nothing tells the machine that a thread has started or ended, so it cannot hold a result back for a slower thread.
"""

from collections.abc import Callable, Sequence

_ADVICE = "a replay cannot repeat the timing of threads, so use ctx.start or an async def if the function depends on it"


class ThreadOrder:
    """Reports threads that replay differently. No policy makes that a bug, because most functions do not depend on the
    timing of their threads."""

    def __init__(self, recorded_number: int, note: Callable[[str], None]) -> None:
        self._recorded_number = recorded_number
        self._note = note
        self._leader = 0  # the thread that has received the highest number

    def note_result(self, thread: int, number: int, seen_number: int) -> None:
        """Warns if ``thread`` gets the recorded result ``number`` after another thread has got a later one.
        ``seen_number``: the highest that the function has received."""
        if number > seen_number:
            self._leader = thread
            return
        if thread != self._leader and number < seen_number and number <= self._recorded_number:
            self._note(f"threads have received their recorded results in another order; {_ADVICE}")

    def note_end(self, skipped: Sequence[str]) -> None:
        """Warns of the entries that no thread has asked for. Call when the function has ended for good."""
        if skipped:
            problem = f"no thread has asked again for {', '.join(skipped):.1000}, so its cleanup may not have run"
            self._note(f"{problem}; {_ADVICE}")
