"""An event loop on a thread of its own, for blocking programs."""

from __future__ import annotations

import asyncio
import threading
from contextlib import suppress

from .running_loop import separate_loop


class LoopThread:
    """Runs :attr:`loop` until :meth:`close`. The thread does not keep the process alive."""

    def __init__(self, name: str) -> None:
        self.loop = asyncio.new_event_loop()
        self._is_closed = False
        self._thread = threading.Thread(target=self._run, name=name, daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Ends what still runs there, then the loop. Does not wait for it."""
        self.loop.call_soon_threadsafe(self._stop)

    def join(self) -> None:
        """Blocks until the loop has ended."""
        self._thread.join()

    def _stop(self) -> None:
        self._is_closed = True
        self.loop.stop()

    def _run(self) -> None:
        separate_loop()
        asyncio.set_event_loop(self.loop)
        try:
            while not self._is_closed:
                # asyncio lets these two escape from any task and stop the loop. The task's awaiter gets them too.
                with suppress(SystemExit, KeyboardInterrupt):
                    self.loop.run_forever()
        finally:
            self.loop.run_until_complete(self._end_tasks())
            self.loop.run_until_complete(self.loop.shutdown_asyncgens())
            self.loop.close()

    async def _end_tasks(self) -> None:
        left = asyncio.all_tasks() - {asyncio.current_task()}
        for task in left:
            task.cancel()
        await asyncio.gather(*left, return_exceptions=True)
