// A model of a loop device on a file of an NFS mount, which is how LTSP's PCs read their squashfs. The device reads
// through the page cache, whose readahead follows Linux's mm/readahead.c.
const pageBytes = 4096;
/** The largest readahead, which LTSP's set_readahead sets to 128 KiB. */
const windowPagesMax = (128 * 1024) / pageBytes;

export class LoopDevice {
  private readonly pageCount: number;
  private readonly readFile: (offset: number, bytes: number) => Promise<void>;
  /** The pages that are cached or on their way. */
  private readonly pages = new Map<number, Promise<void>>();
  /** The pages whose use starts the next readahead, with the size of the window that they are in. */
  private readonly triggers = new Map<number, number>();
  private lastPage = 0;

  constructor(fileBytes: number, readFile: (offset: number, bytes: number) => Promise<void>) {
    this.pageCount = Math.ceil(fileBytes / pageBytes);
    this.readFile = readFile;
  }

  async read(offset: number, bytes: number): Promise<void> {
    const end = Math.ceil((offset + bytes) / pageBytes);
    const needed = new Set<Promise<void> | undefined>();
    for (let page = Math.floor(offset / pageBytes); page < end; page++) {
      if (!this.pages.has(page)) this.onMiss(page, end - page);
      this.continueReadahead(page);
      needed.add(this.pages.get(page));
      this.lastPage = page;
    }
    await Promise.all(needed);
  }

  /** A read that continues no other gets only its own pages. */
  private onMiss(page: number, wanted: number): void {
    const cachedBefore = this.cachedFrom(page - 1, -1);
    if (wanted > windowPagesMax) this.readWindow(page, wanted, wanted >> 1);
    else if (page === this.lastPage + 1) {
      const size = Math.min(2 * 2 ** Math.ceil(Math.log2(wanted)), windowPagesMax);
      this.readWindow(page, size, size > wanted ? wanted : size >> 1);
    } else if (cachedBefore > wanted) {
      const size = Math.min(cachedBefore + wanted, windowPagesMax);
      this.readWindow(page, size, size - 1);
    } else this.fetch(page, wanted);
  }

  /** The next window begins at the first missing page, and is twice as large. */
  private continueReadahead(page: number): void {
    const size = this.triggers.get(page);
    if (size === undefined) return;
    this.triggers.delete(page);
    const cached = this.cachedFrom(page, 1);
    if (cached <= windowPagesMax) this.readWindow(page + cached, Math.min(2 * size, windowPagesMax), 0);
  }

  /** Counts the cached pages in one direction, up to one more than a window. */
  private cachedFrom(page: number, step: 1 | -1): number {
    let count = 0;
    while (count <= windowPagesMax && this.pages.has(page + count * step)) count++;
    return count;
  }

  private readWindow(first: number, size: number, triggerIndex: number): void {
    if (!this.pages.has(first + triggerIndex)) this.triggers.set(first + triggerIndex, size);
    this.fetch(first, size);
  }

  /** Sends one call for each run of missing pages. */
  private fetch(first: number, count: number): void {
    const end = Math.min(first + count, this.pageCount);
    for (let start = first; start < end; start++) {
      let stop = start;
      while (stop < end && !this.pages.has(stop)) stop++;
      if (stop === start) continue;
      const reply = this.readFile(start * pageBytes, (stop - start) * pageBytes);
      // A failure is thrown when the pages are needed.
      reply.catch(() => {});
      for (; start < stop; start++) this.pages.set(start, reply);
    }
  }
}
