// Binary min-heap. Items store their index, so any item can be removed in O(log n).

export interface HeapItem {
  /** Sort key, smallest first. Only `push` changes it. */
  rank: number;
  /** Index in the heap, maintained by `Heap`. */
  place: number;
}

export class Heap<Item extends HeapItem> {
  private readonly items: Item[] = [];

  get size(): number {
    return this.items.length;
  }

  /** Returns the item with the smallest rank. */
  first(): Item | undefined {
    return this.items[0];
  }

  has(item: Item): boolean {
    return this.items[item.place] === item;
  }

  /** Adds an item, which must not already be in a heap. */
  push(item: Item, rank: number): void {
    item.rank = rank;
    this.items.push(item);
    this.siftUp(item, this.items.length - 1);
  }

  /** Takes an item out; does nothing if the item is not in this heap. */
  remove(item: Item): void {
    if (!this.has(item)) return;
    const last = this.items.pop();
    if (last === undefined || last === item) return;
    this.siftUp(last, item.place);
    this.siftDown(last, last.place);
  }

  private put(item: Item, place: number): void {
    this.items[place] = item;
    item.place = place;
  }

  private siftUp(item: Item, from: number): void {
    let place = from;
    while (place > 0) {
      const parent = (place - 1) >> 1;
      const other = this.items[parent];
      if (other === undefined || other.rank <= item.rank) break;
      this.put(other, place);
      place = parent;
    }
    this.put(item, place);
  }

  private siftDown(item: Item, from: number): void {
    let place = from;
    for (;;) {
      const left = this.items[2 * place + 1];
      const right = this.items[2 * place + 2];
      const child = right !== undefined && left !== undefined && right.rank < left.rank ? right : left;
      if (child === undefined || child.rank >= item.rank) break;
      const next = child.place;
      this.put(child, place);
      place = next;
    }
    this.put(item, place);
  }
}
