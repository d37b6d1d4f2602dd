// Files that a node removed while one of its programs had them open. NFS cannot do that, so its client gives them another name until they are closed
// (RFC 1813 4.9). If the node goes down before, they stay, and nobody removes them.
import { type Name, type ObjectId, type Tree, TreeError } from '../tree.ts';

/** The name that Linux gives to such a file: its number and a counter, in hexadecimal digits (fs/nfs/unlink.c). */
const leftName = /^\.nfs[0-9a-f]{24}$/;

/** The places of all such files of a tree. */
export class LeftOpen {
  private readonly places = new Map<string, readonly [directory: ObjectId, name: Name]>();

  named(directory: ObjectId, name: Name): void {
    if (name[0] === '.' && leftName.test(name)) this.places.set(`${directory}/${name}`, [directory, name]);
  }

  unnamed(directory: ObjectId, name: Name): void {
    if (this.places.size > 0) this.places.delete(`${directory}/${name}`);
  }

  /** Removes the files. If the disk refuses changes, they stay for the next time, because the node must boot all the same. */
  removeFrom(tree: Tree): void {
    for (const [directory, name] of this.places.values()) {
      try {
        if (tree.attributes(tree.lookup(directory, name)).kind === 'file') tree.remove(directory, name);
      } catch (error) {
        if (!(error instanceof TreeError)) throw error;
        if (error.code !== 'NOENT') return;
      }
    }
  }
}
