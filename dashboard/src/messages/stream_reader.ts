import { parseResponse } from "../api/json";
import { Problem, queryOf, send } from "../api/request";
import type { GetStreamResponse } from "../api/schema_types";
import { Transcript } from "./transcript";

/** A page has about 256 KiB. After a much shorter one, the reader has caught up. */
const shortPageLength = 32 << 10;
/** The most that is read of a stream's backlog until the user asks for its end. */
const backlogLengthMax = 8 << 20;

/** Reads a task's stream into a transcript, each item once. */
export class StreamReader {
  transcript = new Transcript();
  itemsRead = 0;
  /** The backlog is too long to show, and the transcript has its beginning. */
  isPaused = false;
  /** The latest read has left items at the node. */
  isBehind = true;
  /** The reader has reached the end at least once. */
  hasCaughtUp = false;
  /** The transcript drops its oldest output to make room, instead of pausing. */
  isFollowing = false;
  private after?: string;
  private lengthRead = 0;

  constructor(private readonly taskId: string) {}

  skipToEnd() {
    this.isPaused = false;
    this.isFollowing = true;
  }

  /** Reads one page. Returns false if there was nothing new. */
  async read(signal: AbortSignal): Promise<boolean> {
    const text = await this.fetchPage(signal);
    signal.throwIfAborted();
    const { items } = parseResponse(text) as GetStreamResponse;
    this.isBehind = text.length > shortPageLength;
    for (const item of items) {
      this.isPaused = !this.isFollowing && (this.transcript.isFull || this.lengthRead > backlogLengthMax);
      if (this.isPaused) return true;
      this.transcript.add(item);
      this.after = item.id;
      ++this.itemsRead;
    }
    this.lengthRead += text.length;
    if (!this.isBehind) this.hasCaughtUp = this.isFollowing = true;
    if (this.isFollowing) this.transcript.trim();
    return items.length > 0;
  }

  private async fetchPage(signal: AbortSignal): Promise<string> {
    try {
      return await (
        await send("GET", `/tasks/${this.taskId}/stream${queryOf({ after: this.after })}`, { signal })
      ).text();
    } catch (problem) {
      if (!(problem instanceof Problem && problem.field === "after" && this.after) || signal.aborted) throw problem;
      // The next items are no longer kept, and discards may be among them.
      this.transcript = new Transcript();
      this.itemsRead = 0;
      this.after = undefined;
      return this.fetchPage(signal);
    }
  }
}
