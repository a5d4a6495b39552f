"""Lets a worker program use the same async code for its plain and its async functions."""


def without_loop(coroutine):
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise RuntimeError("a plain function got a call that needs an event loop")
