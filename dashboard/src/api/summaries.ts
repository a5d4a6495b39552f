// Short texts that a list does not include, read once for each row in view. A list with payloads would end after
// 512 KiB, and would load them all again with every update.
import { useLayoutEffect, useState } from "preact/hooks";
import { parseResponse } from "./json";
import { link } from "./live";
import { send } from "./request";

const keptMax = 5_000;
/** A browser opens six connections to a host, and the page needs the others. */
const readersMax = 2;
/** Large payloads slow a reader down to about 1 MB/s. */
const bytesPerMs = 1_000;

const summaries = new Map<string, string>();
const waiting = new Set<() => Promise<void>>();
let readers = 0;

async function readWaiting(): Promise<void> {
  if (readers === readersMax) return;
  ++readers;
  for (const read of waiting) {
    waiting.delete(read);
    await read().catch(() => undefined); // The row keeps its placeholder.
  }
  --readers;
}

/** The summary of the response to `path`, once it has been read. A new `version` reads it again. */
export function useSummary<Response>(
  path: string | null,
  summarize: (response: Response) => string,
  version = 0,
): string | undefined {
  const key = `${path} ${version}`;
  const [, setReadKey] = useState("");
  const summary = summaries.get(key);
  const isWanted = summary === undefined && path !== null && link.value.state !== "offline";
  useLayoutEffect(() => {
    if (!isWanted) return;
    const abort = new AbortController();
    const read = async () => {
      const text = await (await send("GET", path, { signal: abort.signal })).text();
      summaries.set(key, summarize(parseResponse(text) as Response));
      const [oldest] = summaries.keys();
      if (summaries.size > keptMax) summaries.delete(oldest);
      setReadKey(key);
      await new Promise((resume) => setTimeout(resume, text.length / bytesPerMs));
    };
    waiting.add(read);
    void readWaiting();
    return () => {
      waiting.delete(read);
      abort.abort();
    };
  }, [key, isWanted]);
  return summary;
}
