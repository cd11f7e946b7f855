"""Waits for calls, and shows their progress."""

import sys
import warnings
from concurrent.futures import Future, wait

from tqdm import TqdmWarning

from ._native import Progress

# Without ipywidgets, a notebook gets a bar of text, which needs no warning.
with warnings.catch_warnings(action="ignore", category=TqdmWarning):
    from tqdm.auto import tqdm


BAR_DELAY = 1.0
"""Seconds after which a bar appears. Most calls are faster, and a bar that flashes up is distracting."""

PAUSE = 0.1
"""Seconds between progress checks of a running call."""


def result[ResultT](future: Future[ResultT]) -> ResultT:
    """Returns what the call returns. Ctrl-C ends the call, too."""
    try:
        return future.result()
    except BaseException:
        future.cancel()
        raise


def result_shown[ResultT](future: Future[ResultT], progress: Progress, title: str, unit: str | None = None) -> ResultT:
    """Does the same, with a bar in a notebook or on a terminal if it takes long. Without a unit, it counts bytes."""
    # The rate at which workers publish does not predict when the last one will.
    form = f"{{desc}}: {{n_fmt}}/{{total_fmt}} {unit}, {{elapsed}}" if unit else None
    try:
        if wait([future], BAR_DELAY).not_done:
            shown = progress.step or title
            with tqdm(
                desc=shown,
                total=progress.total or None,
                bar_format=form,
                unit="B",
                unit_scale=not unit,
                leave=False,
                disable=False if "ipykernel" in sys.modules else None,
            ) as bar:
                while wait([future], PAUSE).not_done:
                    if (step := progress.step or title) != shown:
                        bar.set_description_str(shown := step, refresh=False)
                        bar.reset()
                    bar.total = progress.total or None
                    bar.update(progress.done - bar.n)
                    bar.refresh()
    except BaseException:
        future.cancel()
        raise
    return result(future)
