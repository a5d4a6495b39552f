import type { Block } from "./log_text";

export const matchesMax = 10_000;

/** A match, by the id of its block and its position in that block's text. */
export interface Match {
  block: number;
  at: number;
}

/** A search for literal text, ignoring case. It remembers its results by block, so a growing log is searched only once. */
export class Search {
  private readonly pattern: RegExp;
  private readonly known = new WeakMap<Block, number[]>();

  constructor(readonly text: string) {
    this.pattern = new RegExp(text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "gi");
  }

  positionsIn(block: Block): number[] {
    if (this.text === "") return [];
    let positions = this.known.get(block);
    if (!positions) {
      positions = Array.from(block.text.matchAll(this.pattern), (one) => one.index);
      this.known.set(block, positions);
    }
    return positions;
  }

  /** The first `matchesMax` matches. */
  matchesIn(blocks: Block[]): Match[] {
    const matches: Match[] = [];
    for (const block of blocks) {
      for (const at of this.positionsIn(block))
        if (matches.push({ block: block.id, at }) === matchesMax) return matches;
    }
    return matches;
  }
}
