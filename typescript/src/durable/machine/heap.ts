/** A binary heap. `first` is the item that goes before all others. */
export class Heap<Item> {
  readonly #items: Item[] = [];

  constructor(readonly isBefore: (left: Item, right: Item) => boolean) {}

  get first(): Item | undefined {
    return this.#items[0];
  }

  push(item: Item): void {
    let place = this.#items.length;
    for (let parent = (place - 1) >> 1; place > 0 && this.isBefore(item, this.#at(parent)); parent = (place - 1) >> 1) {
      this.#items[place] = this.#at(parent);
      place = parent;
    }
    this.#items[place] = item;
  }

  dropFirst(): void {
    const last = this.#items.pop() as Item;
    const { length } = this.#items;
    if (length === 0) return;
    let place = 0;
    for (let child = 1; child < length; child = 2 * place + 1) {
      if (child + 1 < length && this.isBefore(this.#at(child + 1), this.#at(child))) child++;
      if (!this.isBefore(this.#at(child), last)) break;
      this.#items[place] = this.#at(child);
      place = child;
    }
    this.#items[place] = last;
  }

  #at(place: number): Item {
    return this.#items[place] as Item;
  }
}
