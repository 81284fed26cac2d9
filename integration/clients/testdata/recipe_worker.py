"""Runs the guide's worker.py with a model that a test controls by creating the files fail and finish."""

import asyncio
from collections.abc import AsyncIterator
from itertools import count
from pathlib import Path
from uuid import uuid4

import worker


async def generate(_prompt: str) -> AsyncIterator[dict[str, str]]:
    """Each word names its attempt. The file answer gets what a page must show of a finished attempt."""
    attempt, shown = uuid4().hex[:8], "[search] "
    yield {"tool": "search"}
    for n in count(1):
        if Path("fail").exists():
            Path("fail").unlink()
            raise OSError("the model is overloaded")
        if Path("finish").exists():
            Path("answer").write_text(shown, encoding="utf-8")
            return
        word = f'{attempt} {n} "é😀"\n\n'
        shown += word
        yield {"text": word}
        await asyncio.sleep(0.05)


worker.generate = generate
asyncio.run(worker.main())
