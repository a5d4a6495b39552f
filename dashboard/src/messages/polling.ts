import { useEffect, useRef, useState } from "preact/hooks";
import { isSeen, link } from "../api/live";
import { messageOf } from "../parts/form";

const retryMs = 2_000;

/**
 * Repeats `read` while `isWanted`, the page is visible and the node is reachable. Returns the latest failure's message.
 * `read` returns true to be called again at once. No request waits at the node, because a browser has only six
 * connections to it, for all its tabs.
 */
export function usePolling(
  isWanted: boolean,
  intervalMs: number,
  read: (signal: AbortSignal) => Promise<boolean>,
  firstDelayMs = 0,
): string {
  const [failure, setFailure] = useState("");
  const reader = useRef(read);
  reader.current = read;
  const isOn = isWanted && isSeen.value && link.value.state !== "offline";
  useEffect(() => {
    if (!isOn) return;
    const stop = new AbortController();
    const poll = async () => {
      let delayMs = retryMs;
      try {
        delayMs = (await reader.current(stop.signal)) ? 0 : intervalMs;
        setFailure("");
      } catch (problem) {
        if (!stop.signal.aborted) setFailure(messageOf(problem));
      }
      if (!stop.signal.aborted) timer = window.setTimeout(poll, delayMs);
    };
    let timer = window.setTimeout(poll, firstDelayMs);
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [isOn, intervalMs, firstDelayMs]);
  return isWanted ? failure : "";
}
