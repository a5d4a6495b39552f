/** First in, first out. `Array.shift` takes linear time on long arrays. */
export class Queue<Item> {
  #items: (Item | undefined)[] = [];
  #head = 0;

  get size(): number {
    return this.#items.length - this.#head;
  }

  get first(): Item | undefined {
    return this.#items[this.#head];
  }

  push(item: Item): void {
    this.#items.push(item);
  }

  shift(): Item | undefined {
    if (this.size === 0) return undefined;
    const item = this.first;
    this.#items[this.#head++] = undefined;
    if (this.#head > 1024 && this.#head > this.size) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  /** Takes items from the front, within a count and a total weight. The first one is taken whatever it weighs. */
  take(countMax: number, weightMax = 0, weigh: (item: Item) => number = () => 0): Item[] {
    const taken: Item[] = [];
    for (let weight = 0; this.size > 0 && taken.length < countMax; ) {
      weight += weigh(this.first as Item);
      if (weight > weightMax && taken.length > 0) break;
      taken.push(this.shift() as Item);
    }
    return taken;
  }
}
