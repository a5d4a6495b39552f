// Keeps the open undo blocks in the journal, so that changed code cannot lose an undo that the run still owes.
import type * as Api from "../../generated/api.js";
import { digestOf } from "../digests.js";
import { cutName } from "../entries.js";
import { type Finding, findingOf } from "./findings.js";
import type { JournalCopy } from "./journal_copy.js";
import { ADVICE } from "./matching.js";

const PREFIX = "ctx.undo:";
const BLOCK_ADVICE = "restore the block, or guard the change with ctx.changed";

/** All undo blocks with one name and equal arguments. They stand in for each other. */
export interface EqualBlocks {
  /** The name of their memos. */
  readonly name: string;
  readonly digest: string;
  /** How many are open in the code. */
  open: number;
  /** How many are open in the journal. */
  recorded: number;
  /** How many of the recorded ones the code must still have. */
  owed: number;
}

/**
 * Compares the blocks that are open in the code with those that are open in the journal. A memo says how many equal
 * blocks are open, and replaces the earlier ones about them.
 *
 * A memo also counts the gaps in the numbers before it. If there are more now, a retry has removed a failure that may
 * have led the function into the block, so the block no longer counts as open.
 */
export class UndoBlocks {
  readonly #blocks = new Map<string, EqualBlocks>();
  readonly #ordinals = new Map<string, number>();
  /** The blocks whose count may differ from the recorded one. */
  readonly #unsent = new Set<EqualBlocks>();
  /** Empty once the code is judged. */
  #owed: EqualBlocks[];
  readonly #gaps: number;

  constructor(journal: JournalCopy, areCompared: boolean) {
    const closed = journal.closedEntries().sort((one, other) => one.number - other.number);
    this.#gaps = Math.max(journal.lastNumber, journal.knownNumber) - closed.length;
    for (const [index, memo] of closed.entries()) {
      if (!memo.is_memo || !memo.key.name.startsWith(PREFIX)) continue;
      this.#ordinals.set(memo.key.name, memo.key.count);
      if (memo.is_copied) continue; // a rerun may begin before the block, with other code
      const value = memo.value as { open: number; gaps?: number };
      const open = memo.number - (index + 1) <= (value.gaps ?? 0) ? value.open : 0;
      const blocks = Object.assign(this.#touch(memo.key.name, memo.digest ?? ""), { recorded: open, owed: open });
      if (open === 0) this.#settle(blocks);
    }
    this.#owed = areCompared ? [...this.#unsent] : [];
  }

  /** Notes that the function has entered a block. */
  enter(name: string, fingerprint: string): EqualBlocks {
    const blocks = this.#touch(cutName(PREFIX + name), digestOf(fingerprint, 0));
    blocks.open++;
    return blocks;
  }

  /**
   * Notes that a block has ended. `isPast`: an earlier attempt has gone on from here, and so would have recorded that
   * end if its code had had it.
   */
  leave(blocks: EqualBlocks, isPast: boolean): void {
    blocks.open--;
    if (!isPast) blocks.owed--;
    if (isPast && blocks.open === blocks.recorded) this.#settle(blocks);
    else this.#unsent.add(blocks);
  }

  /** A block that is open in the journal, and that the code has not reached yet, or has left too early. */
  get missing(): EqualBlocks | undefined {
    return this.#owed.find(({ owed, open }) => owed > open);
  }

  /** What is wrong with the code's blocks, if anything. Only the first call compares them. */
  judge(): Finding | undefined {
    const { missing } = this;
    this.#owed = [];
    if (!missing) return undefined;
    const undo = `ctx.undo(${missing.name.slice(PREFIX.length)})`;
    const hasOther = [...this.#unsent].some(({ name, recorded }) => name === missing.name && !recorded);
    if (!hasOther) {
      const problem = `the run is inside ${undo}, but this code lacks or has left it`;
      return findingOf("unasked", `the code has changed: ${problem}; ${BLOCK_ADVICE}`);
    }
    return findingOf("unasked", `${undo} was entered with other arguments; ${ADVICE}; otherwise ${BLOCK_ADVICE}`);
  }

  get hasUnsent(): boolean {
    return this.#unsent.size > 0;
  }

  /** The memos that bring the journal up to date. */
  *takeRecords(): Generator<Api.JournalRecord> {
    for (const blocks of this.#unsent) {
      const { name, digest, open, recorded } = blocks;
      blocks.recorded = open;
      this.#settle(blocks);
      if (open === recorded) continue;
      const count = (this.#ordinals.get(name) ?? 0) + 1;
      this.#ordinals.set(name, count);
      const step = { outcome: "completed" as const, value: { open, gaps: this.#gaps || undefined } };
      yield { key: { kind: "step", name, count }, step, digest, is_marker: true, is_memo: true };
    }
  }

  #touch(name: string, digest: string): EqualBlocks {
    const blocks = this.#blocks.get(digest + name) ?? { name, digest, open: 0, recorded: 0, owed: 0 };
    this.#blocks.set(digest + name, blocks);
    this.#unsent.add(blocks);
    return blocks;
  }

  /** Forgets what is the same in the code and in the journal. */
  #settle(blocks: EqualBlocks): void {
    this.#unsent.delete(blocks);
    if (blocks.open === 0) this.#blocks.delete(blocks.digest + blocks.name);
  }
}
