// Remembers which contents of a private tree are not used any more, and which may not change because a backup reads them.

/**
 * Files of unused contents are removed when the journal is on disk, because after a power failure before that, the old journal still uses them; and not while a
 * backup reads the tree as it was at an earlier moment.
 */
export class UnusedContents {
  private free: number[] = [];
  private kept: number[] = [];
  /** Contents with smaller numbers belong to the moment that a backup reads; 0 if there is no backup. */
  private heldBelow = 0;

  /** Returns true if the content must stay as it is, because a backup reads it. */
  isHeld(content: number): boolean {
    return content < this.heldBelow;
  }

  /** Keeps all contents with numbers below `next` as they are, until `letGo`. */
  hold(next: number): void {
    this.heldBelow = next;
    this.kept = this.kept.concat(this.take());
  }

  letGo(): void {
    this.heldBelow = 0;
    this.free = this.free.concat(this.kept);
    this.kept = [];
  }

  add(contents: readonly number[]): void {
    for (const content of contents) (this.isHeld(content) ? this.kept : this.free).push(content);
  }

  get hasFree(): boolean {
    return this.free.length > 0;
  }

  /** Returns the contents that can be removed, and forgets them. */
  take(): readonly number[] {
    return this.free.splice(0);
  }
}
