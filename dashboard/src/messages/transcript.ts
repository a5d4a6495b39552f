// A stream as people read it: the output of each step, without discarded tries. Only the end of a long one is kept.
import type { StreamItem } from "../api/schema_types";
import type { JournalKey } from "../api/workflow_types";

/** The most that is kept, in characters. A browser lays this out within a few frames. */
export const costMax = 200_000;
export const stepsMax = 200;
/** A line break takes as long to lay out as this many characters. */
const lineCost = 20;

const costOf = (piece: string) => 1 + piece.length + lineCost * (piece.split("\n").length - 1);

export interface StepOutput {
  id: number;
  step: JournalKey;
  /** The task's attempt that ran the latest try. */
  attempt: number;
  /** The try whose values are shown. Not set after a discard. */
  tryId?: string;
  /** The text of each value. */
  pieces: string[];
  /** Whether the try's first values are missing. */
  isCut: boolean;
  retractedTries: number;
}

export class Transcript {
  readonly steps: StepOutput[] = [];
  /** Whether any output was dropped to make room. */
  isCut = false;
  private cost = 0;
  private nextId = 0;

  get isFull(): boolean {
    return this.cost > costMax || this.steps.length > stepsMax;
  }

  add(item: StreamItem) {
    const output = this.steps.findLast((one) => one.tryId === item.try_id) ?? this.beginTry(item);
    if (item.kind === "discard") {
      for (const piece of output.pieces) this.cost -= costOf(piece);
      Object.assign(output, { tryId: undefined, pieces: [], isCut: false, retractedTries: output.retractedTries + 1 });
      return;
    }
    const json = item.value ?? "null";
    const isInLine = !(output.pieces.at(-1) ?? "\n").endsWith("\n");
    const piece: string = json.startsWith('"')
      ? JSON.parse(json)
      : `${isInLine ? "\n" : ""}${json.replace(/[\r\n]\s*/g, "")}\n`;
    if (piece === "") return;
    output.pieces.push(piece);
    this.cost += costOf(piece);
  }

  /** Drops the oldest output until the rest fits. The newest value always stays. */
  trim() {
    while (this.isFull) {
      const [oldest] = this.steps;
      const isAlone = this.steps.length === 1;
      const droppable = oldest.pieces.length - Number(isAlone);
      let dropped = 0;
      while (dropped < droppable && this.isFull) this.cost -= costOf(oldest.pieces[dropped++]);
      if (isAlone && dropped === 0) return;
      oldest.pieces.splice(0, dropped);
      oldest.isCut = this.isCut = true;
      if (oldest.pieces.length === 0) this.steps.shift();
    }
  }

  /** A retry takes the place of the retracted try, unless a restart, which reuses the steps' names, may lie between them. */
  private beginTry({ step, attempt, try_id, index }: StreamItem): StepOutput {
    const earlier = this.steps.findLast((one) => one.step.name === step.name && one.step.count === step.count);
    const begun = { attempt, tryId: try_id, isCut: index > 0 };
    if (earlier && !earlier.tryId && (earlier.attempt === attempt || earlier === this.steps.at(-1)))
      return Object.assign(earlier, begun);
    const output = { ...begun, id: this.nextId++, step, pieces: [], retractedTries: 0 };
    this.steps.push(output);
    return output;
  }
}
